/** One service's routes, with its references to other services looked up and its conflicts with them settled. */
import { invalidArgument } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import type { ForwardAuth, Middleware, Route, Rule, Scheme, Target } from '../contract.js';
import type { DeclaredRoute } from '../labels/declaration.js';
import { isOwnRoute } from '../labels/own-labels.js';
import { hostsOf } from '../rules/match.js';
import { attempt, quoted, type Parsed } from '../rules/values.js';
import { nameClaim, ruleClaims, type ServiceFacts } from './service-facts.js';

const stepsPerRouteMax = 50;
/** HAProxy has three counters for each request, and basic auth uses one. */
const rateLimitsMax = 2;

/** The rest of the cluster. The table notes each question, to know whom a change affects. */
export interface Others {
  holderOf(claim: string): ServiceFacts;
  /** Services that offer a key of `offersOf`. */
  offering(key: string): readonly ServiceFacts[];
}

/** One line of `enxame routes`. */
export interface RouteStatus {
  name: string;
  /** Empty for a rule that cannot be read. */
  rule: string;
  hosts: string[];
  schemes: Scheme[];
  /** `closed`: it answers 404. `refused`: it is not served, so other routes may get its requests. */
  state: 'open' | 'closed' | 'refused';
  error?: string;
  target?: Target;
}

export interface ServiceRoutes {
  service: ServiceFacts;
  routes: Route[];
  statuses: RouteStatus[];
}

export function offersOf({ name, networks, middlewares, services }: ServiceFacts): string[] {
  return [
    `host ${name.toLowerCase()}`,
    ...networks.flatMap(({ id, aliases }) => aliases.map((alias) => `alias ${id} ${alias.toLowerCase()}`)),
    ...Array.from(middlewares.keys(), (each) => `middleware ${each}`),
    ...Array.from(services.keys(), (each) => `service ${each}`),
  ];
}

export function resolveService(service: ServiceFacts, others: Others): ServiceRoutes {
  const resolved: ServiceRoutes = { service, routes: [], statuses: [] };
  for (const declared of service.routes) {
    const { middlewares, target: _target, error: mistake, ...common } = declared;
    const note = (rule: Rule | undefined, more: Pick<RouteStatus, 'state' | 'error' | 'target'>): void => {
      const hosts = rule ? hostsOf(rule.match) : [];
      resolved.statuses.push({
        name: common.name,
        rule: rule?.text ?? '',
        hosts,
        schemes: common.schemes,
        ...more,
      });
    };
    if (common.rules.length === 0) note(undefined, { state: 'refused', error: mistake });
    const rules = common.rules.filter((rule) => {
      const holder = ruleClaims(rule, common.schemes)
        .map(others.holderOf)
        .find(({ id }) => id !== service.id);
      if (holder)
        note(rule, { state: 'refused', error: `${rule.text} is already used by service ${holder.name}` });
      return holder === undefined;
    });
    if (rules.length === 0) continue;
    const { value, error } = attempt(() => pipelineOf(declared, service, others));
    // One of its middlewares may be a password, so its requests must not fall through to another route.
    const state = value ? 'open' : middlewares.length > 0 ? 'closed' : 'refused';
    for (const rule of rules) note(rule, { state, error, target: value?.target });
    if (state === 'refused') continue;
    const certificateNames = isOwnRoute(declared)
      ? [...new Set(rules.flatMap(({ match }) => hostsOf(match)))]
      : common.certificateNames;
    resolved.routes.push({
      ...common,
      rules,
      certificateNames,
      ...(value ?? { middlewares: [], isClosed: true }),
    });
  }
  return resolved;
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
  const middlewares = expand(route.middlewares, service, others, { count: 0 });
  if (middlewares.filter(({ kind }) => kind === 'rate-limit').length > rateLimitsMax)
    throw invalidArgument(`a router can have at most ${rateLimitsMax} rate limits`);
  if (route.target === undefined) return { middlewares };
  const { owner, value } =
    typeof route.target === 'string'
      ? definitionOf('service', route.target, service, others, ({ services }) => services)
      : { owner: service, value: route.target };
  const target: Target = {
    ...value,
    serviceId: owner.id,
    ...(owner.holds && { holds: true }),
    ...(owner.splits && { splits: true }),
  };
  return { middlewares, target };
}

/** `steps` counts across all levels, which also ends a chain that contains itself. */
function expand(
  names: readonly string[],
  user: ServiceFacts,
  others: Others,
  steps: { count: number },
): Middleware[] {
  return names.flatMap((name) => {
    if (++steps.count > stepsPerRouteMax)
      throw invalidArgument(
        `the router has more than ${stepsPerRouteMax} middlewares, or a "chain" middleware includes itself`,
      );
    const { owner, value } = definitionOf('middleware', name, user, others, ({ middlewares }) => middlewares);
    return value.flatMap((step) => {
      if (step.kind === 'chain') return expand(step.names, owner, others, steps);
      return step.kind === 'forward-auth' ? withService(step, owner, others) : step;
    });
  });
}

/** The service's own definition comes first, then its stack's, then any other: no stack can replace another's. */
function definitionOf<T>(
  noun: 'middleware' | 'service',
  name: string,
  user: ServiceFacts,
  others: Others,
  definitions: (service: ServiceFacts) => ReadonlyMap<string, Parsed<T>>,
): { owner: ServiceFacts; value: T } {
  const all = definitions(user).has(name) ? [user] : others.offering(`${noun} ${name}`);
  const near = all.filter(({ stack }) => stack !== undefined && stack === user.stack);
  const [owner, ...rest] = near.length > 0 ? near : all;
  const parsed = owner && definitions(owner).get(name);
  const subject = `${noun} ${quoted(name)}`;
  if (owner === undefined || parsed === undefined)
    throw invalidArgument(
      `${subject} does not exist${name.includes('@') ? ': the gateway reads definitions only from service labels, not from other Traefik providers' : ''}`,
    );
  const rival = rest.find((each) => !isDeepStrictEqual(definitions(each).get(name), parsed));
  if (rival)
    throw invalidArgument(
      `${subject} is defined differently by the services ${owner.name} and ${rival.name}`,
    );
  if (parsed.error !== undefined) throw invalidArgument(`${subject}: ${parsed.error}`);
  return { owner, value: parsed.value };
}

/** The service that a URL names, if its host has no dots, as in `http://auth:9091`. Such a name is never left to DNS. */
export function serviceNameIn(address: string): string | undefined {
  const name = new URL(address).hostname.replace(/^tasks\.(?=[^.]+$)/, '');
  return /^[\w-]+$/.test(name) && name !== 'localhost' ? name : undefined;
}

function withService(auth: ForwardAuth, owner: ServiceFacts, others: Others): ForwardAuth {
  const name = serviceNameIn(auth.address);
  if (name === undefined) return auth;
  const keys = [
    ...(owner.stack === undefined ? [] : [`host ${owner.stack.toLowerCase()}_${name}`]),
    `host ${name}`,
    ...owner.networks.map(({ id }) => `alias ${id} ${name}`),
  ];
  for (const key of keys) {
    const [first, second] = others.offering(key);
    if (first && second)
      throw invalidArgument(
        `the host name ${name} in the forwardauth address is ambiguous: it matches the services ${first.name} and ${second.name}`,
      );
    if (first) return { ...auth, serviceId: first.id };
  }
  throw invalidArgument(`the forwardauth address refers to service ${name}, which does not exist`);
}
