/**
 * A service cannot start if its volumes are on several nodes. Such a mistake must not stop the rounds of what runs, so
 * the volumes on other nodes stay out of a group. They are still pinned, or the task would start on an empty one. Pure.
 */
import type { ClusterView, Service, ServiceSpec } from '#libs/model';
import {
  dataNodesOf,
  fixedVolumesOf,
  hasStandbyOrLease,
  presentTasksOf,
  servingVersionOf,
  stableVersion,
  volumeHomes,
} from '#libs/orchestrator';

const namesIn = (view: ClusterView, spec: ServiceSpec | undefined): string[] =>
  [...fixedVolumesOf(spec?.TaskTemplate ?? {}).keys()].filter(
    (name) => !volumeHomes.rows(view).get(name)?.isShared,
  );

const nodesOf = (view: ClusterView, names: readonly string[]): string[] => [
  ...new Set(names.flatMap((name) => dataNodesOf(view, name).map(({ id }) => id))),
];

/** False if the version has run, because its volumes are then being moved one by one, and their copies must stay. */
export const isStraddling = (view: ClusterView, service: Readonly<Service>): boolean =>
  nodesOf(view, namesIn(view, service.spec)).length > 1 &&
  presentTasksOf(view, service).every(({ nodeId }) => nodeId === undefined);

/** Where the service's earlier version has its data. */
export const formerHomesOf = (view: ClusterView, service: Readonly<Service>): string[] =>
  nodesOf(
    view,
    namesIn(view, (servingVersionOf(view, service) ?? stableVersion(service))?.spec ?? service.previousSpec),
  );

/** The nodes of the group that `owner` asks for. */
export function homesOf(view: ClusterView, owner: Readonly<Service>): string[] {
  const names = namesIn(view, owner.spec);
  const all = nodesOf(view, names);
  if (!isStraddling(view, owner)) return all;
  const copied = names.filter((name) => hasStandbyOrLease(view, name));
  return (
    [formerHomesOf(view, owner), nodesOf(view, copied)].find(
      (nodes) => nodes.length === 1 && all.includes(nodes[0]!),
    ) ?? all
  );
}

export function strayVolumesOf(
  view: ClusterView,
  service: Readonly<Service>,
  homes: readonly string[],
): string[] {
  if (homes.length === 0 || !isStraddling(view, service)) return [];
  return namesIn(view, service.spec).filter((name) =>
    nodesOf(view, [name]).some((id) => !homes.includes(id)),
  );
}
