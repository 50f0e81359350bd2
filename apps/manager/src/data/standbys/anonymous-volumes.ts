/** A handover takes the services' anonymous volumes along. They have no standby, so they are copied whole while the tasks are stopped. */
import type { ClusterView, ReplicaVolume } from '#libs/model';
import {
  needsSeveralNodes,
  replicaNodes,
  usersOf,
  usesAnonymousVolumes,
  type NodeReference,
} from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import type { VolumeGroup } from './volume-groups.js';

/**
 * Before a failover or a restore, makes the target give up the anonymous volumes that replicas once left there,
 * because they may be very old.
 */
export async function disownAnonymousVolumes(
  nodes: Pick<NodeVolumes, 'ask'>,
  view: ClusterView,
  { volumes, to }: { volumes: readonly string[]; to: NodeReference },
  signal: AbortSignal,
): Promise<void> {
  const isThere = (id: string): boolean =>
    replicaNodes
      .rows(view)
      .startingWith(`${id}/`)
      .some(({ nodeId }) => nodeId === to.id);
  for (const { id, spec } of usersOf(view, volumes))
    if (!needsSeveralNodes(spec) && usesAnonymousVolumes(view, id) && !isThere(id))
      await nodes.ask({ node: to, method: 'POST', path: `/${id}/disown-replica-volumes`, signal });
}

export async function sendAnonymousVolumes(
  nodes: Pick<NodeVolumes, 'ask' | 'copy'>,
  view: ClusterView,
  {
    standbyId,
    group,
    from,
    to,
  }: { standbyId: string; group: Pick<VolumeGroup, 'services'>; from: NodeReference; to: NodeReference },
  signal: AbortSignal,
): Promise<void> {
  for (const { id, spec } of group.services) {
    if (needsSeveralNodes(spec) || !usesAnonymousVolumes(view, id)) continue;
    const volumes = await nodes.ask<ReplicaVolume[]>({
      node: from,
      method: 'GET',
      path: `/${id}/replica-volumes`,
      signal,
    });
    for (const { name, ...rest } of volumes) {
      const digest = await nodes.copy({ volume: name, from, to, progress: () => undefined, signal });
      const body = { ...rest, digest, moveId: standbyId };
      await nodes.ask({ node: to, method: 'POST', path: `/${name}/replica-volume`, body, signal });
    }
  }
}
