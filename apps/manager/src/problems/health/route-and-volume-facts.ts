/** Reads the facts for the route and volume checks from the store. Pure. */
import type { ClusterView, Service } from '#libs/model';
import { volumeLocations } from '#libs/orchestrator';
import type { ClusterFacts } from '#libs/status';
import { gatewayProblems, presentRoutes } from '../../traffic/gateway/route-list.js';
import type { VolumeHomeDto } from '../../data/volumes/volumes.dto.js';
import { presentLocation } from '../../data/volumes/volumes.presenter.js';

export type RouteAndVolumeFacts = Required<Pick<ClusterFacts, 'routes' | 'volumeHomes' | 'volumeLocations'>>;

export function routeAndVolumeFacts(
  view: ClusterView,
  services: readonly Readonly<Service>[],
  volumeHomes: VolumeHomeDto[],
): RouteAndVolumeFacts {
  const items = presentRoutes(view, services);
  return {
    routes: { items, problems: items.length > 0 ? gatewayProblems(view) : [], ignoredTraefikServices: 0 },
    volumeHomes,
    volumeLocations: Array.from(volumeLocations.rows(view).all(), (row) => presentLocation(view, row)),
  };
}
