/** Finds the data that a service stops using although its mounts stay, because it gets another image or node. */
import type { ApiClient, Operations } from '#libs/api-client';
import type { ClusterState, DataPlan, ServicePlan } from '#libs/compose';
import { forEachLimited } from '#libs/concurrency';
import { posix } from 'node:path';
import { requestsAtOnce } from './stack-client.js';

type Fit = Operations['checkPlacement']['response'];

/** Marks the anonymous volumes and host paths whose service leaves their node. A pinned volume prevents that. */
export function withDepartures(
  data: readonly DataPlan[],
  fit: Fit | undefined,
  services: readonly Pick<ServicePlan, 'spec'>[],
): DataPlan[] {
  // Skip global services, because the check omits a paused node, on which they keep their task.
  const replicated = (fit?.services ?? []).filter(
    ({ name }) => !services.some(({ spec }) => spec.Name === name && spec.Mode?.Global),
  );
  return data.map((each) => {
    const mayBeLeft = each.kind === 'anonymous' || (each.kind === 'host-path' && !each.isPerNode);
    const users = each.services.flatMap((user) => replicated.find(({ name }) => name === user) ?? []);
    const isPlaced = users.length === each.services.length && users.every(({ fits }) => fits);
    const next = users.flatMap(({ nodes }) => nodes.map(({ node }) => node));
    if (!mayBeLeft || each.state !== 'kept' || !isPlaced || next.length === 0) return each;
    const leftNodes = each.nodes.filter((node) => !next.includes(node));
    return leftNodes.length === 0 ? each : { ...each, leftNodes };
  });
}

/** Corrects the anonymous volumes by the `VOLUME` directories of the next images. `services`: those that may change. */
export async function withImageVolumes(
  api: ApiClient,
  data: readonly DataPlan[],
  services: readonly ServicePlan[],
  { anonymousPaths = [] }: Pick<ClusterState, 'anonymousPaths'>,
): Promise<DataPlan[]> {
  const planned = new Map(data.map((each) => [each.name, each]));
  await forEachLimited(anonymousPaths, requestsAtOnce, async ({ service: name, paths }) => {
    const service = services.find(({ spec }) => spec.Name === name);
    const own = data.find(
      (each) => each.kind === 'anonymous' && each.state !== 'new' && each.services.includes(name),
    );
    if (!service?.live || !own || service.action === 'recreate') return;
    const targetsOf = ({ TaskTemplate }: ServicePlan['spec']) =>
      new Map(
        TaskTemplate.ContainerSpec?.Mounts?.map((each) => [posix.resolve('/', each.Target ?? ''), each]),
      );
    const [before, after] = [targetsOf(service.live.Spec), targetsOf(service.spec)];
    const declared = await volumesOfImage(api, service);
    const isKept = (path: string): boolean | undefined => {
      const mount = after.get(path);
      if (mount) return mount.Type === 'volume' && !mount.Source;
      return declared === 'same' ? !before.has(path) : declared?.includes(path);
    };
    const all = paths.map((path) => posix.resolve('/', path));
    const unnamed = all.filter((path) => isKept(path) && !before.has(path) && !after.has(path));
    if (unnamed.length === 0) planned.delete(`${name}:VOLUME`);
    for (const path of all.filter((each) => !unnamed.includes(each))) {
      const key = `${name}:${(after.get(path) ?? before.get(path))?.Target ?? path}`;
      const state = isKept(path) === false ? 'unmounted' : 'kept';
      const { isUnchecked: _isUnchecked, ...rest } = own;
      planned.set(key, {
        ...rest,
        name: key,
        state,
        ...(isKept(path) === undefined && { isUnchecked: true }),
      });
    }
  });
  return [...planned.values()].sort((a, b) => a.name.localeCompare(b.name, 'en'));
}

/** Undefined if the image is yet to be built, or the manager does not have it. */
async function volumesOfImage(
  api: ApiClient,
  { spec, live, needsBuild }: ServicePlan,
): Promise<string[] | 'same' | undefined> {
  if (needsBuild) return undefined;
  const image = spec.TaskTemplate.ContainerSpec?.Image;
  const found = await api
    .json<{ Config?: { Volumes?: object | null } }>('GET', `/images/${image}/json`)
    .catch(() => undefined);
  if (found) return Object.keys(found.Config?.Volumes ?? {}).map((path) => posix.resolve('/', path));
  return image === live?.Spec.TaskTemplate.ContainerSpec?.Image ? 'same' : undefined;
}
