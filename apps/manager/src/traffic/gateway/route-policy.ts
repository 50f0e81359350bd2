/**
 * Decides which routes a token below `admin` may declare. Anything that the stored service already has is allowed, so
 * an admin can deploy a stack once with any routes, and the stack's token can keep updating it. Pure.
 */
import {
  anyHost,
  borrowedMiddlewares,
  declarationOf,
  hostsOf,
  matchersOf,
  requires,
  serviceNameIn,
  wildcardOf,
  type Declaration,
  type DeclaredRoute,
  type ForwardAuth,
  type Reading,
} from '#libs/gateway';
import { serviceLabels, settingsOf, type ClusterView, type Labelled, type ServiceSpec } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { readingOf, routesIn, widestReading, type Routes } from './cluster-routes.js';

/** The services in the scope of a token that is limited to stacks. */
export interface RouteScope {
  hasService(id: string): boolean;
  hasServiceName(name: string): boolean;
}

/** Returns the rest of the sentence "the token may not ...", or undefined if the spec is allowed. */
export function routeRefusal(view: ClusterView, spec: ServiceSpec, scope?: RouteScope): string | undefined {
  const before = view.serviceByName(spec.Name)?.spec;
  const isDefault = (each: Labelled = {}) =>
    settingsOf(each).http.sites?.some(({ host }) => host === anyHost);
  if (isDefault(spec) && !isDefault(before)) return 'set the default route, which needs the admin role';
  // Labels that have no effect today are checked too, because an admin may turn them on later.
  return (
    refusalIn(view, readingOf(view), { spec, before }, scope) ??
    refusalIn(view, widestReading, { spec, before }, scope)
  );
}

/**
 * Lists in a label the middlewares that a limited token has added, so that they never resolve to another stack's. A
 * check at admission would not be enough, because another stack may define the name later.
 */
export function withLimitedMiddlewares(spec: ServiceSpec, before: Labelled = {}): ServiceSpec {
  const { name } = serviceLabels.http.limitedMiddlewares;
  const { limitedMiddlewares = [] } = settingsOf(before).http;
  const granted = borrowedMiddlewares(before.Labels).filter((each) => !limitedMiddlewares.includes(each));
  const limited = borrowedMiddlewares(spec.Labels).filter((each) => !granted.includes(each));
  return limited.length === 0 ? spec : { ...spec, Labels: { ...spec.Labels, [name]: limited.join() } };
}

export function refusalIn(
  view: ClusterView,
  reading: Reading,
  { spec, before }: { spec: ServiceSpec; before?: ServiceSpec },
  scope: RouteScope | undefined,
): string | undefined {
  const wanted = declarationOf(spec, reading);
  const stored = declarationOf(before ?? { ...spec, Labels: {} }, reading);
  const known = forwardAuthsOf(stored).map(({ address }) => address);
  for (const { address } of forwardAuthsOf(wanted).filter((auth) => !known.includes(auth.address))) {
    const name = serviceNameIn(address);
    // The node sends this request, so any other host could be the node itself or its cloud's metadata service.
    if (name === undefined)
      return `use forward auth at ${new URL(address).host}: forward auth to a host that is not a service needs the admin role`;
    if (scope?.hasServiceName(name) === false)
      return `use forward auth at ${name}: give the full name of a service in the token's stacks, such as STACK_${name}`;
  }
  if (scope === undefined || wanted.routes.length + wanted.middlewares.size + wanted.services.size === 0)
    return undefined;
  const table = routesIn(view, reading);
  // Skip names that Traefik's own middlewares have. Those take precedence for other stacks, so they cannot be replaced.
  const { traefik } = readingOf(view);
  const isKept = (name: string) => traefik?.middlewares.has(name) && traefik.service?.name !== spec.Name;
  const middlewares = new Map([...wanted.middlewares].filter(([name]) => !isKept(name)));
  return (
    targetRefusal(wanted, stored) ??
    hostRefusal(table, wanted, stored, scope) ??
    definitionRefusal(table, { ...wanted, middlewares }, scope)
  );
}

function forwardAuthsOf({ middlewares }: Declaration): ForwardAuth[] {
  return [...middlewares.values()].flatMap(({ value = [] }) =>
    value.filter((step) => step.kind === 'forward-auth'),
  );
}

/** A route to another stack's service would get around that stack's passwords. */
function targetRefusal(wanted: Declaration, stored: Declaration): string | undefined {
  for (const { name, target } of wanted.routes) {
    if (typeof target !== 'string' || wanted.services.has(target)) continue;
    const isKnown = !stored.services.has(target) && stored.routes.some((route) => route.target === target);
    if (!isKnown)
      return `point router ${name} to the Traefik service ${target}, which is not defined in the same labels`;
  }
  return undefined;
}

function hostRefusal(
  table: Routes,
  wanted: Declaration,
  stored: Declaration,
  scope: RouteScope,
): string | undefined {
  const rulesOf = ({ rules, schemes }: DeclaredRoute) =>
    rules.map((rule) => ({ rule, key: JSON.stringify([rule, schemes]) }));
  const knownRules = new Set(stored.routes.flatMap(rulesOf).map(({ key }) => key));
  const knownNames = new Set(stored.routes.flatMap(({ certificateNames }) => certificateNames));
  const rules = wanted.routes.flatMap(rulesOf).flatMap(({ rule, key }) => (knownRules.has(key) ? [] : rule));
  const open = rules.find(({ match }) => !requires(match, ['host']));
  if (open) return `use the rule ${open.text}, which matches any host: add Host(...)`;
  const names = new Set([
    ...rules.flatMap(({ match }) => hostsOf(match)),
    ...wanted.routes
      .flatMap(({ certificateNames }) => certificateNames)
      .filter((name) => !knownNames.has(name)),
  ]);
  const wildcard = [...names].find((name) => name.startsWith('*'));
  if (wildcard) return `route the wildcard ${wildcard}, which could match the host names of other stacks`;
  if (names.size === 0) return undefined;
  const foreign = [...table.all()].flatMap(({ service }) =>
    scope.hasService(service.id) ? [] : service.routes,
  );
  const matchers = foreign.flatMap((route) => route.rules).flatMap(({ match }) => matchersOf(match));
  const taken = new Set([
    ...foreign.flatMap(({ certificateNames }) => certificateNames),
    ...matchers.flatMap((each) => (each.kind === 'host' ? each.name : [])),
  ]);
  const domains = matchers.flatMap((each) => (each.kind === 'host-pattern' ? domainsIn(each.pattern) : []));
  const name = [...names].find(
    (each) =>
      taken.has(each) || taken.has(wildcardOf(each)) || domains.some((domain) => each.includes(domain)),
  );
  return name && `route ${name}: a service outside the token's stacks uses that host name`;
}

/**
 * Returns the literal domains in a pattern. A catch-all has none, so it owns no name. The pattern is never executed,
 * because that could take unbounded time.
 */
function domainsIn(pattern: string): string[] {
  const literal = pattern
    .replace(/\\[^x]|\[[^\]]*\]|\.[*+?{]/g, ' ')
    .replaceAll('\\x2E', '.')
    .replaceAll('\\x2D', '-');
  return literal.toLowerCase().match(/\.?[a-z0-9-]+(?:\.[a-z0-9-]+)+/g) ?? [];
}

/**
 * Refuses to define a middleware or service under a name that another stack's router uses. That could disable the other
 * route, or replace its password.
 */
function definitionRefusal(table: Routes, wanted: Declaration, scope: RouteScope): string | undefined {
  for (const [noun, field] of [
    ['middleware', 'middlewares'],
    ['service', 'services'],
  ] as const) {
    for (const [name, definition] of wanted[field]) {
      const { definers, users } = table.referencesTo(noun, name);
      const isCopy =
        noun === 'middleware' &&
        definers.some((each) => isDeepStrictEqual(each[field].get(name), definition));
      const isKnown = noun === 'service' && definers.some(({ id }) => scope.hasService(id));
      const stacks = new Set(definers.flatMap(({ stack }) => stack ?? []));
      const isUsed = users.some(
        ({ id, stack }) => !scope.hasService(id) && (stack === undefined || !stacks.has(stack)),
      );
      if (isUsed && !isCopy && !isKnown)
        return `define the Traefik ${noun} ${name}: a service outside the token's stacks uses that name`;
    }
  }
  return undefined;
}
