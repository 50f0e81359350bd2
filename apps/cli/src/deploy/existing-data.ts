/** Reads which volumes the cluster has. */
import { isCommandRun } from '#libs/model';
import { ApiError, type ApiClient } from '#libs/api-client';
import {
  stackLabel,
  type ClusterState,
  type ExistingData,
  type LiveService,
  type LiveVolume,
} from '#libs/compose';

/** The local volumes that services have used. */
async function readVolumes(
  api: ApiClient,
): Promise<{ volumes: LiveVolume[] } & Pick<ClusterState, 'withAnonymousVolumes' | 'anonymousPaths'>> {
  const { homes, withAnonymousVolumes, anonymousPaths } = await api.call('listVolumeHomes');
  const volumes = homes.flatMap(({ volume, node, hasData, copies, fault }) =>
    hasData && node
      ? {
          name: volume,
          nodes: copies.length > 0 ? copies.map((copy) => copy.node) : [node],
          missingOn: fault?.node,
        }
      : [],
  );
  return { volumes, withAnonymousVolumes, anonymousPaths };
}

/**
 * Reads the volumes and the nodes' hostnames, to locate the plan's data. Tokens that are limited to stacks may not be
 * allowed to list nodes.
 */
export async function readDataPlaces(
  api: ApiClient,
): Promise<Pick<ClusterState, 'volumes' | 'withAnonymousVolumes' | 'anonymousPaths' | 'hostnames'>> {
  const [data, nodes] = await Promise.all([
    readVolumes(api),
    unless(403, api.json<{ ID: string; Description: { Hostname: string } }[]>('GET', '/nodes')),
  ]);
  return { ...data, hostnames: new Map(nodes?.map(({ ID, Description }) => [ID, Description.Hostname])) };
}

export async function readExistingData(api: ApiClient, stack: string): Promise<ExistingData> {
  const filters = JSON.stringify({ label: [`${stackLabel}=${stack}`] });
  const services = await api.json<LiveService[]>('GET', '/services', { query: { filters } });
  return {
    services: services.map(({ Spec }) => Spec).filter((spec) => !isCommandRun(spec)),
    volumes: (await readVolumes(api)).volumes.map(({ name }) => name),
  };
}

/** Returns undefined if the request fails with the given HTTP status. */
export async function unless<T>(status: number, request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof ApiError && error.status === status) return undefined;
    throw error;
  }
}
