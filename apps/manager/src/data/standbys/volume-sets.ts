/** Sets of volumes: those of a service, and those of each stored group. Pure. */
import { memoized, type ClusterView, type Service } from '#libs/model';
import { dataNodesOf, fixedVolumesOf, standbys } from '#libs/orchestrator';
import { sharedVolumesOf } from '../volume-backups/backup-sources.js';

export function localVolumeNames(view: ClusterView, service: Readonly<Service>): string[] {
  const shared = sharedVolumesOf(view, service);
  return [...fixedVolumesOf(service.spec.TaskTemplate).keys()].filter((name) => !shared.includes(name));
}

export const nodeIdsOf = (view: ClusterView, volumes: readonly string[]): string[] => [
  ...new Set(volumes.flatMap((name) => dataNodesOf(view, name).map(({ id }) => id))),
];

/** The volumes of each stored group. A group has several standbys while one replaces another. */
export const storedSetsIn = memoized((view: ClusterView): { volumes: string[] }[] => {
  let sets: { volumes: string[] }[] = [];
  for (const row of standbys.rows(view).all()) {
    if (row.isDiscarded) continue;
    const volumes = new Set(
      [row, ...sets.filter((set) => overlap(set, row))].flatMap((each) => each.volumes),
    );
    sets = [...sets.filter((set) => !overlap(set, row)), { volumes: [...volumes].sort() }];
  }
  return sets;
});

export const overlap = (a: { volumes: readonly string[] }, b: { volumes: readonly string[] }): boolean =>
  a.volumes.some((name) => b.volumes.includes(name));
