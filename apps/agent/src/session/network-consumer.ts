/** Programs the kernel's network from the node's assignments. */
import { outsideHostKinds, type NodeId, type OutsideHostsItem } from '#libs/model';
import type { NetworkProgram, NodeNetwork } from '#libs/network';
import type { AssignmentSet } from './assignment-set.js';
import type { Consumer } from './consumers.js';

export function networkConsumer(network: Pick<NodeNetwork, 'apply'>, self: NodeId): Consumer {
  return {
    name: 'the network',
    kinds: ['network', 'peer', 'balance', 'attachment', 'settings', ...outsideHostKinds],
    async apply(set) {
      const program = networkProgramOf(set, self);
      if (program !== undefined) await network.apply(program);
    },
  };
}

/** Undefined until the cluster's settings are known. */
export function networkProgramOf(set: AssignmentSet, self: NodeId): NetworkProgram | undefined {
  const { settings, network, peer, balance, attachment } = set.tables;
  const clusterSettings = settings.get('settings');
  if (!clusterSettings) return undefined;
  const outsideHosts = outsideHostKinds.flatMap(
    (kind) => set.items<OutsideHostsItem>(kind).get('hosts')?.hosts ?? [],
  );
  return {
    generation: set.generation,
    self,
    settings: clusterSettings,
    networks: [...network.values()],
    peers: [...peer.values()],
    balance: [...balance.values()],
    attachments: [...attachment.values()],
    ...(outsideHosts.length > 0 && { outsideHosts }),
  };
}
