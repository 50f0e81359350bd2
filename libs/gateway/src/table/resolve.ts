/** Resolves one service's routes: looks up its references to other services and settles its conflicts with them. */
import { invalidArgument, settingsOf } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import type { Middleware, Route, Rule, Scheme, Target } from '../contract.js';
import type { DeclaredRoute } from '../labels/declaration.js';
import { isOwnRoute } from '../labels/own-labels.js';
import { hostsOf, wildcardOf } from '../rules/match.js';
import { attempt } from '../rules/values.js';
import { middlewaresOf, traefikServiceNamed, type Others } from './definitions.js';
import { nameClaim, ruleClaims, type ServiceFacts } from './service-facts.js';

/** HAProxy has three counters for each request, and basic auth uses one. */
const rateLimitsMax = 2;

/** One line of `enxame routes`. */
export interface RouteStatus {
  name: string;
  /** Empty for a rule that cannot be read. */
  rule: string;
  hosts: string[];
  schemes: Scheme[];
  /** A `closed` route returns 404. A `refused` route is not served, so other routes may get its requests. */
  state: 'open' | 'closed' | 'refused';
  error?: string;
  target?: Target;
}

export interface ServiceRoutes {
  service: ServiceFacts;
  routes: Route[];
  statuses: RouteStatus[];
}

export function offersOf({ name, networks, middlewares, services, routes }: ServiceFacts): string[] {
  return [
    ...routes.flatMap((route) => (route.mayServeHttps ? [] : siteKeys(route))),
    `host ${name.toLowerCase()}`,
    ...networks.flatMap(({ id, aliases }) => aliases.map((alias) => `alias ${id} ${alias.toLowerCase()}`)),
    ...Array.from(middlewares.keys(), (each) => `middleware ${each}`),
    ...Array.from(services.keys(), (each) => `service ${each}`),
  ];
}

function siteKeys({ rules }: DeclaredRoute): string[] {
  return rules.flatMap(({ match }) => {
    const hosts = hostsOf(match);
    return (hosts.length > 0 ? hosts : ['*']).map((host) => `site ${host}`);
  });
}

export function resolveService(service: ServiceFacts, others: Others): ServiceRoutes {
  const resolved: ServiceRoutes = { service, routes: [], statuses: [] };
  for (const declared of service.routes) {
    const { name, redirectsToHttps } = declared;
    const { value, error } = attempt(() => pipelineOf(declared, service, others));
    const schemes: Scheme[] = gainsHttps(declared, value?.middlewares, others)
      ? ['http', 'https']
      : declared.schemes;
    const note = (rule: Rule | undefined, more: Pick<RouteStatus, 'state' | 'error' | 'target'>): void => {
      const hosts = rule ? hostsOf(rule.match) : [];
      resolved.statuses.push({
        name,
        rule: rule?.text ?? '',
        hosts,
        schemes,
        ...more,
      });
    };
    if (declared.rules.length === 0) note(undefined, { state: 'refused', error });
    const rules = declared.rules.filter((rule) => {
      const holder = ruleClaims(rule, declared.schemes)
        .map(others.holderOf)
        .find(({ id }) => id !== service.id);
      if (holder)
        note(rule, {
          state: 'refused',
          error: `${rule.text} is already used by service ${holder.name}`,
          target: value?.target,
        });
      return holder === undefined;
    });
    if (rules.length === 0) continue;
    // One of its middlewares may be a password, so its requests must not fall through to another route.
    const state = value ? 'open' : mayBeGuarded(declared) ? 'closed' : 'refused';
    for (const rule of rules) note(rule, { state, error, target: value?.target });
    if (state === 'refused') continue;
    const certificateNames = isOwnRoute(declared)
      ? [...new Set(rules.flatMap(({ match }) => hostsOf(match)))]
      : declared.certificateNames;
    resolved.routes.push({
      name,
      rules,
      schemes,
      certificateNames: schemes.includes('https') ? certificateNames : [],
      ...(redirectsToHttps && { redirectsToHttps }),
      // A closed route keeps its login, because its visitors' cookies must still not reach other routes.
      ...(value ?? {
        middlewares: declared.steps?.filter((step) => step.kind === 'login') ?? [],
        isClosed: true,
      }),
    });
  }
  return resolved;
}

function mayBeGuarded({ hasBrokenGuard, steps, entryPointMiddlewares, middlewares }: DeclaredRoute): boolean {
  return hasBrokenGuard ?? [steps, entryPointMiddlewares, middlewares].some((list) => list?.length);
}

/**
 * Whether a router that names no entry point also answers HTTPS. That is a guess, so it must never let a request bypass
 * another route's password. `middlewares` is undefined for a route with an error.
 */
function gainsHttps(route: DeclaredRoute, middlewares: Middleware[] | undefined, others: Others): boolean {
  if (!route.mayServeHttps) return false;
  const keys = siteKeys(route);
  const mayRedirect = middlewares?.some(({ kind }) => kind.startsWith('redirect-')) ?? true;
  if (mayRedirect && keys.includes('site *')) return false;
  const routesAt = (key: string): DeclaredRoute[] =>
    others
      .offering(key)
      .flatMap(({ routes }) => routes.filter((each) => !each.mayServeHttps && siteKeys(each).includes(key)));
  const wider = mayRedirect ? ['*', ...route.certificateNames.map(wildcardOf)] : [];
  const isSecureGuard = (other: DeclaredRoute) => other.schemes.includes('https') && mayBeGuarded(other);
  if (wider.some((host) => routesAt(`site ${host}`).some(isSecureGuard))) return false;
  return !keys.flatMap(routesAt).some((other) => {
    const isSameRule = other.rules.some(({ match }) => isDeepStrictEqual(match, route.rules[0]?.match));
    // Do not add HTTPS if another HTTPS router has the same rule, or the same site while this route may redirect. Nor
    // if the site has a guarded HTTP-only route with a different rule, which HTTPS requests would bypass.
    return other.schemes.includes('https') ? isSameRule || mayRedirect : !isSameRule && mayBeGuarded(other);
  });
}

function pipelineOf(
  route: DeclaredRoute,
  service: ServiceFacts,
  others: Others,
): Pick<Route, 'middlewares' | 'target'> {
  if (route.error !== undefined) throw invalidArgument(route.error);
  const holder = isOwnRoute(route) ? service : others.holderOf(nameClaim(route));
  if (holder.id !== service.id)
    throw invalidArgument(`the router's name is already used by service ${holder.name}. Rename the router`);
  const middlewares = middlewaresOf(route, service, others);
  if (middlewares.filter(({ kind }) => kind === 'rate-limit').length > rateLimitsMax)
    throw invalidArgument(`a router can have at most ${rateLimitsMax} rate limits`);
  if (route.target === undefined) return { middlewares };
  const { owner, value } =
    typeof route.target === 'string'
      ? traefikServiceNamed(route.target, service, others)
      : { owner: service, value: route.target };
  const target: Target = {
    ...value,
    serviceId: owner.id,
    ...(owner.holds && { holds: true }),
    ...(owner.splits && { splits: true }),
  };
  return { middlewares, target: owner.pauseMs > 0 ? outlasting(owner.pauseMs, target) : target };
}

/** Extends the timeouts by `pauseMs`, so that a task that a backup freezes fails neither requests nor health checks. */
function outlasting(pauseMs: number, target: Target): Target {
  const { healthCheck, timeoutMs = settingsOf({}).http.timeoutMs } = target;
  return {
    ...target,
    timeoutMs: timeoutMs + pauseMs,
    ...(healthCheck && { healthCheck: { ...healthCheck, timeoutMs: healthCheck.timeoutMs + pauseMs } }),
  };
}
