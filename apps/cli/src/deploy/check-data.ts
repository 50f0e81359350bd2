/**
 * Corrects the plan's volumes, which come from the cluster's records, with the volumes and backups that actually exist.
 */
import type { ApiClient } from '#libs/api-client';
import type { ClusterState, DataPlan } from '#libs/compose';

type Places = Pick<ClusterState, 'volumes' | 'hostnames'>;

/** A short timeout: listing volumes makes every node measure their sizes, which must not hold up a deployment. */
const listWaitMs = 10_000;

const isNewVolume = ({ kind, state }: DataPlan): boolean => kind === 'volume' && state === 'new';

export async function checkData(
  api: ApiClient,
  data: readonly DataPlan[],
  places: Places,
): Promise<DataPlan[]> {
  const list = data.some(isNewVolume)
    ? await api.call('listVolumes', { signal: AbortSignal.timeout(listWaitMs) }).catch(() => undefined)
    : undefined;
  const checked = data.map((each): DataPlan => {
    if (!isNewVolume(each)) return withLoss(each, places);
    const copies = list?.volumes.filter(({ name, sizeBytes }) => name === each.name && sizeBytes !== 0) ?? [];
    if (copies.length > 0) return { ...each, state: 'found', nodes: copies.map(({ node }) => node) };
    return list?.unreachable.length === 0 ? each : { ...each, isUnchecked: true };
  });
  return Promise.all(checked.map((each) => withBackup(api, each)));
}

/**
 * For a volume without its data, adds the standby or backup that has the data. This includes new volumes, because the
 * backup target may have backups from before it was attached to this cluster.
 */
async function withBackup(api: ApiClient, data: DataPlan): Promise<DataPlan> {
  if (data.kind !== 'volume' || !['new', 'missing', 'node-removed'].includes(data.state)) return data;
  const request = { params: { name: data.name }, signal: AbortSignal.timeout(listWaitMs) };
  const { backup, standby } = (await api.call('getVolumeData', request).catch(() => undefined)) ?? {};
  if (standby) {
    const { at: _at, ...offer } = standby;
    return { ...data, standby: offer };
  }
  return backup ? { ...data, backup: { description: backup.description, command: backup.command } } : data;
}

function withLoss(data: DataPlan, { volumes, hostnames }: Places): DataPlan {
  if (data.kind !== 'volume' || data.state !== 'kept' || data.isPerNode) return data;
  const missingOn = volumes?.find(({ name }) => name === data.name)?.missingOn;
  if (missingOn !== undefined) return { ...data, state: 'missing', nodes: [missingOn] };
  // `members` is empty if the token may not list nodes.
  const members = new Set(hostnames?.values());
  const isRemoved =
    members.size > 0 && data.nodes.length > 0 && !data.nodes.some((node) => members.has(node));
  return isRemoved ? { ...data, state: 'node-removed' } : data;
}
