/** Replaces the volume `data` as an import does, on a node that accepts anything. */
import type { ClusterStore } from '#libs/model';
import type { NodeReference } from '#libs/orchestrator';
import { NodeVolumes } from '../../volumes/node-volumes.js';
import type { HeldLock } from '../../volumes/volume-locks.js';
import { partOn, transfer } from '../transfer.js';

export function importData(store: ClusterStore, lock: HeldLock, node: NodeReference): Promise<unknown> {
  const nodes = { commit: async () => null } as unknown as NodeVolumes;
  return transfer({ view: () => store.view(), nodes, clock: { nowMs: () => 0 } }, lock, {
    mode: 'import',
    stage: async () => [partOn(store.view(), 'data', node, lock)],
  });
}
