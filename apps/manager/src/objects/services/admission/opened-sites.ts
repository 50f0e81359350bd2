/**
 * Finds the sites that a change would open. It compares routes and not labels, because Enxame's and Traefik's labels can
 * describe the same site. Pure.
 */
import type { Match, Middleware, Route } from '#libs/gateway';
import {
  invalidArgument,
  serviceLabels,
  type ClusterView,
  type EnxameError,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { withChanges } from '#libs/store';
import { routesIn } from '../../../traffic/gateway/cluster-routes.js';

const protections = [
  { label: serviceLabels.http.auth, title: 'password', kinds: ['basic-auth', 'forward-auth'] },
  { label: serviceLabels.http.allow, title: 'allow list', kinds: ['allow-list'] },
] satisfies { label: unknown; title: string; kinds: Middleware['kind'][] }[];

export function openedSiteErrors(
  view: ClusterView,
  { id }: Pick<Service, 'id'>,
  spec: ServiceSpec,
): EnxameError[] {
  const routesOf = (each: ClusterView): readonly Route[] => routesIn(each).get(id)?.routes ?? [];
  const before = routesOf(view);
  return protections.flatMap(({ label, title, kinds }) => {
    const isGuarded = ({ middlewares }: Route): boolean =>
      middlewares.some(({ kind }) => (kinds as string[]).includes(kind));
    const guarded = before.filter(isGuarded).flatMap(sitesOf);
    if (guarded.length === 0 || label.textIn(spec)?.trim().toLowerCase() === 'off') return [];
    const after = routesOf(
      withChanges(view, [{ op: 'patch', table: 'services', id, fields: { spec } }], {
        index: view.index + 1,
        atMs: 0,
      }),
    );
    const kept = after.filter((route) => isGuarded(route) || route.isClosed).flatMap(sitesOf);
    const open = after
      .filter((route) => route.target && !isGuarded(route) && !route.isClosed)
      .flatMap(sitesOf);
    return guarded
      .filter(
        (site) => !kept.some((each) => site.startsWith(each)) && open.some((each) => site.startsWith(each)),
      )
      .map((site) =>
        invalidArgument(
          `the site ${site.replace(/\/$/, '')} would lose its ${title}. Keep that (in a Compose file, under deploy.labels), or set ${label.name}=off`,
        ),
      );
  });
}

/** For going back. Keeps the present middlewares if the earlier labels would open a site, or else all of its present routes. */
export function withClosedSites(
  view: ClusterView,
  service: Readonly<Service>,
  earlier: ServiceSpec,
): ServiceSpec {
  return [
    /^traefik\.http\.(middlewares\.|routers\.[^.]+\.middlewares$)/i,
    /^(traefik\.|enxame\.http\b)/i,
  ].reduce((spec, kept) => {
    if (openedSiteErrors(view, service, spec).length === 0) return spec;
    const own = Object.entries(spec.Labels ?? {}).filter(([name]) => !kept.test(name));
    const present = Object.entries(service.spec.Labels ?? {}).filter(([name]) => kept.test(name));
    return { ...spec, Labels: Object.fromEntries([...own, ...present]) };
  }, earlier);
}

/** Each as `HOST/PATH`. */
function sitesOf({ rules }: Route): string[] {
  const partsOf = (match: Match): Match[] =>
    match.kind === 'all' || match.kind === 'any' ? match.of.flatMap(partsOf) : [match];
  return rules.flatMap(({ match }) => {
    const parts = partsOf(match);
    const hosts = parts.flatMap((part) =>
      part.kind === 'host' ? part.name : part.kind === 'host-pattern' ? part.pattern : [],
    );
    const paths = parts.flatMap((part) =>
      part.kind === 'path' || part.kind === 'path-prefix' ? part.path : [],
    );
    return (hosts.length > 0 ? hosts : ['*']).flatMap((host) =>
      (paths.length > 0 ? paths : ['/']).map((path) => host + path),
    );
  });
}
