/**
 * Finds the sites that a change would open. It compares routes and not labels, because Enxame's and Traefik's labels can
 * describe the same site. Pure.
 */
import { hasTraefikLabels, isOwnRoute, siteThatLosesGuard, type Middleware, type Route } from '#libs/gateway';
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
  { label: serviceLabels.http.login, title: 'login', kinds: ['login'] },
  { label: serviceLabels.http.allow, title: 'allow list', kinds: ['allow-list'] },
] satisfies { label: unknown; title: string; kinds: Middleware['kind'][] }[];

export function openedSiteErrors(
  view: ClusterView,
  { id }: Pick<Service, 'id'>,
  spec: ServiceSpec,
): EnxameError[] {
  // Only these labels declare routes. The route table, which looks at every service, is not needed without them.
  const { Labels = {} } = view.services.get(id)?.spec ?? {};
  if (!hasTraefikLabels(Labels) && !serviceLabels.http.sites.isSetOn({ Labels })) return [];
  const routesOf = (each: ClusterView): readonly Route[] => routesIn(each).get(id)?.routes ?? [];
  const before = routesOf(view);
  // A route that is closed for its password file has kept its guard. In a dry run, a new secret has no content yet.
  const lacksSecret = (spec.TaskTemplate.ContainerSpec?.Secrets ?? []).some(
    ({ SecretName = '' }) => !view.secretByName(SecretName)?.spec.Data,
  );
  const unlessAwaited = ({ isClosed, ...route }: Route): Route =>
    isClosed && !lacksSecret && !isOwnRoute(route) ? { ...route, isClosed } : route;
  return protections.flatMap(({ label, title, kinds }) => {
    const isGuarded = ({ middlewares }: Route): boolean =>
      middlewares.some(({ kind }) => (kinds as string[]).includes(kind));
    if (!before.some(isGuarded) || label.textIn(spec)?.trim().toLowerCase() === 'off') return [];
    const change = { op: 'patch', table: 'services', id, fields: { spec } } as const;
    const after = routesOf(withChanges(view, [change], { index: view.index + 1, atMs: 0 }));
    const site = siteThatLosesGuard(before, after.map(unlessAwaited), isGuarded);
    if (site === undefined) return [];
    const cause = after.some(({ isClosed }) => isClosed)
      ? 'A label may be misspelt, or name a secret or middleware that does not exist. Keep the guard'
      : 'Keep it on every route that serves the site';
    return invalidArgument(
      `the site ${site} would lose its ${title}. ${cause} (in a Compose file, under deploy.labels), or set ${label.name}=off`,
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
