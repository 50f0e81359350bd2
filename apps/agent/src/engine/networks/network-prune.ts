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

interface ShownSpec {
  Networks?: { Target?: string }[];
  TaskTemplate?: { Networks?: { Target?: string }[] };
}

/** A call of the cluster's API. */
export type CallCluster = (
  method: 'GET' | 'DELETE',
  path: string,
) => Promise<{ status: number; body: unknown }>;

/** Removes the networks that no service or rollback needs, except ingress. Returns their names. */
export async function pruneClusterNetworks(
  call: CallCluster,
  isPrunable: (network: PruneCandidate) => boolean,
): Promise<string[]> {
  const unused = encodeURIComponent(JSON.stringify({ dangling: ['true'] }));
  const networks = await listOfCluster<ShownNetwork>(call, `/networks?filters=${unused}`);
  const services =
    networks.length > 0 ? await listOfCluster<{ PreviousSpec?: ShownSpec }>(call, '/services') : [];
  const forRollbacks = new Set(
    services
      .flatMap(({ PreviousSpec: spec }) => [
        ...(spec?.TaskTemplate?.Networks ?? []),
        ...(spec?.Networks ?? []),
      ])
      .map(({ Target }) => Target),
  );
  const removed: string[] = [];
  for (const network of networks) {
    if (network.Ingress || forRollbacks.has(network.Id)) continue;
    const candidate = { labels: network.Labels ?? {}, createdAtMs: Date.parse(network.Created) };
    if (!isPrunable(candidate)) continue;
    // If the network has come into use since it was listed, the manager refuses to remove it.
    const answer = await call('DELETE', `/networks/${network.Id}`);
    if (answer.status < 300) removed.push(network.Name);
  }
  return removed;
}

export async function listOfCluster<T>(call: CallCluster, path: string): Promise<T[]> {
  const { status, body } = await call('GET', path);
  if (status === 200 && Array.isArray(body)) return body as T[];
  throw new EnxameError(
    'unavailable',
    `cannot list the cluster's networks: the manager returned status ${status}`,
  );
}
