/** `docker network prune` of the cluster's networks. */
import type { PruneCandidate } from '#libs/docker-api';
import { EnxameError } from '#libs/model';

interface ShownNetwork {
  Id: string;
  Name: string;
  Created: string;
  Ingress: boolean;
  Labels: Record<string, string> | null;
}

/** A call of the cluster's API. */
export type CallCluster = (
  method: 'GET' | 'DELETE',
  path: string,
) => Promise<{ status: number; body: unknown }>;

/** Removes what no service uses, and gives the names. The ingress network goes only when a user says so. */
export async function pruneClusterNetworks(
  call: CallCluster,
  isPrunable: (network: PruneCandidate) => boolean,
): Promise<string[]> {
  const unused = encodeURIComponent(JSON.stringify({ dangling: ['true'] }));
  const { status, body } = await call('GET', `/networks?filters=${unused}`);
  if (status !== 200 || !Array.isArray(body)) {
    throw new EnxameError(
      'unavailable',
      `cannot list the cluster's networks: the manager returned status ${status}`,
    );
  }
  const removed: string[] = [];
  for (const network of body as ShownNetwork[]) {
    if (network.Ingress) continue;
    const candidate = { labels: network.Labels ?? {}, createdAtMs: Date.parse(network.Created) };
    if (!isPrunable(candidate)) continue;
    // A network that came into use since the list was read is refused and stays.
    const answer = await call('DELETE', `/networks/${network.Id}`);
    if (answer.status < 300) removed.push(network.Name);
  }
  return removed;
}
