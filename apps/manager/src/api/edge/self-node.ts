/** The node that this manager runs on. */
import { joinHostPort, type ClusterView, type NodeConfig, type NodeId } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { configToken } from './providers.js';

@Injectable()
export class SelfNode {
  constructor(@Inject(configToken) private readonly config: NodeConfig) {}

  /** Finds this node by the address of its cluster port, which is unique among managers. */
  idIn(view: ClusterView): NodeId | undefined {
    const address = joinHostPort(this.config.address, this.config.clusterPort);
    return view.managers().find(({ manager }) => manager?.address === address)?.id;
  }
}
