/** Asks the other managers what they have sent about a lost quorum. */
import { managerOfNode, type ClusterStore } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { SelfNode } from '../../api/edge/self-node.js';
import { askNode } from '../../api/engine/ask-node.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import type { QuorumAlertsDto } from './alerts.dto.js';

/** The only public route that a manager answers without a quorum. */
export const quorumAlertsPath = '/enxame/v1/alerts/quorum';
const answerWaitMs = 3_000;

export interface QuorumPeer extends QuorumAlertsDto {
  /** True if the peer's turn to send comes before this manager's. */
  isAhead: boolean;
}

@Injectable()
export class QuorumPeers {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(SelfNode) private readonly self: SelfNode,
  ) {}

  /** Omits managers that do not respond. */
  async ask(): Promise<QuorumPeer[]> {
    const view = this.store.view();
    const ownId = this.self.idIn(view) ?? '';
    const others = view.managers().filter(({ id }) => id !== ownId);
    const answers = others.map(async ({ id }) => {
      const path = managerOfNode + quorumAlertsPath;
      const sent = await askNode<QuorumAlertsDto>(this.client, id, path, answerWaitMs);
      return sent ? [{ ...sent, isAhead: id < ownId }] : [];
    });
    return (await Promise.all(answers)).flat();
  }
}
