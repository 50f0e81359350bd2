/** Looks up the middlewares, secrets and Traefik services that a route names. */
import { invalidArgument } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import type { BasicAuth, ForwardAuth, Middleware } from '../contract.js';
import type { DeclaredRoute, Origin, Step, TargetOptions } from '../labels/declaration.js';
import { parseHtpasswd, reference } from '../labels/traefik-middlewares.js';
import { importAdvice, type TraefikSetup } from '../labels/traefik-setup.js';
import { hostsOf, requires } from '../rules/match.js';
import { attempt, quoted, type Parsed } from '../rules/values.js';
import type { ServiceFacts } from './service-facts.js';

const stepsPerRouteMax = 50;

/** Lookups in the rest of the cluster. The route table records each lookup, to know which services a change affects. */
export interface Others {
  traefik: TraefikSetup;
  /** With `id`, reads that version of the secret. */
  secretText(name: string, id?: string): string | undefined;
  holderOf(claim: string): ServiceFacts;
  /** Services that offer a key of `offersOf`. */
  offering(key: string): readonly ServiceFacts[];
}

/** The service whose labels contain a name or a definition. Undefined for Traefik's own configuration. */
type Owner = ServiceFacts | undefined;

/** Returns the route's middlewares in the order that a request passes them, with chains expanded. */
export function middlewaresOf(route: DeclaredRoute, service: ServiceFacts, others: Others): Middleware[] {
  // Counting across all levels also ends a chain that contains itself.
  let count = 0;
  const named = (names: readonly string[], user: Owner): Middleware[] =>
    names.map(reference).flatMap((name) => {
      if (++count > stepsPerRouteMax)
        throw invalidArgument(
          `the router has more than ${stepsPerRouteMax} middlewares, or a "chain" middleware includes itself`,
        );
      const { owner, value } = middlewareNamed(name, user, others);
      const middlewares = value.flatMap((step) => expand(step, owner));
      const isShared = owner === undefined || nearTo(user, [owner]).length === 0;
      if (isShared && user?.limitedMiddlewares?.includes(name) && middlewares.some(maySendCredentials))
        throw invalidArgument(
          `a limited token cannot use the shared middleware ${quoted(name)}, because its request headers may hold credentials`,
        );
      return middlewares;
    });
  const expand = (step: Step, owner: Owner): Middleware[] => {
    switch (step.kind) {
      case 'chain':
        return named(step.names, owner);
      case 'forward-auth':
        return [withService(step, owner ?? others.traefik.service ?? { networks: service.networks }, others)];
      case 'secret-auth':
        return [secretAuth(step.secret, service, others)];
      case 'allowed-hosts':
        requireHostsIn(step.hosts, route);
        return [];
      default:
        return [step];
    }
  };
  return [
    ...(route.steps ?? []).flatMap((step) => expand(step, service)),
    ...named(route.entryPointMiddlewares ?? [], undefined),
    ...named(route.middlewares, service),
  ];
}

export function traefikServiceNamed(
  name: string,
  user: ServiceFacts,
  others: Others,
): { owner: ServiceFacts; value: TargetOptions } {
  if (name.endsWith('@internal'))
    throw invalidArgument(`service ${quoted(name)} is part of Traefik itself, and goes away with it`);
  if (name.endsWith('@file'))
    throw invalidArgument(
      `service ${quoted(name)} is not supported: Traefik services must be defined in labels`,
    );
  const all = user.services.has(name) ? [user] : others.offering(`service ${name}`);
  const near = nearTo(user, all);
  return agreed(`service ${quoted(name)}`, near.length > 0 ? near : all, ({ services }) =>
    services.get(name),
  );
}

/**
 * Looks in the service's own labels first, then its stack's, then Traefik's configuration, then any other service. So
 * no stack can override another stack's middleware.
 */
function middlewareNamed(name: string, user: Owner, others: Others): { owner: Owner; value: Step[] } {
  const subject = `middleware ${quoted(name)}`;
  const from = (owners: readonly ServiceFacts[]) =>
    agreed(subject, owners, (each) => each.middlewares.get(name));
  const all = user?.middlewares.has(name) ? [user] : others.offering(`middleware ${name}`);
  const near = nearTo(user, all);
  if (near.length > 0) return from(near);
  // Prefer the labels of Traefik's own service while it exists, because they may be newer than the cluster's copy.
  const live = all.filter((each) => each.name === others.traefik.service?.name);
  const kept = others.traefik.middlewares.get(name);
  const shared = live.length > 0 ? from(live) : kept && { owner: undefined, value: checked(subject, kept) };
  if (shared) return shared;
  if (user?.limitedMiddlewares?.includes(name))
    throw invalidArgument(
      `${subject} does not exist in this stack, and a limited token cannot use the middlewares of other stacks`,
    );
  if (all.length === 0 && name.endsWith('@file'))
    throw invalidArgument(`${subject} does not exist. ${importAdvice}`);
  const nearTraefik = user ? [] : nearTo(others.traefik.service, all);
  return from(nearTraefik.length > 0 ? nearTraefik : all);
}

/** Whether the middleware adds request headers that may contain credentials, which the task would receive. */
function maySendCredentials(middleware: Middleware): boolean {
  const harmless = /^x-(?:forwarded-(?:proto|port|host|ssl|scheme)|scheme)$/;
  return (
    middleware.kind === 'headers' && middleware.request.some(([name, value]) => value && !harmless.test(name))
  );
}

function secretAuth(name: string, { stack, passwordsId }: ServiceFacts, others: Others): BasicAuth {
  const text = others.secretText(name, passwordsId);
  if (text === undefined) {
    const advice =
      stack !== undefined && others.secretText(`${stack}_${name}`) !== undefined
        ? `Use the secret's full name: ${stack}_${name}`
        : `Create it with: htpasswd -nB USER | docker secret create ${name} -`;
    throw invalidArgument(`the route is closed because secret ${name} does not exist. ${advice}`);
  }
  const users = checked(
    `the route is closed because of secret ${name}`,
    attempt(() => parseHtpasswd(text)),
  );
  return { kind: 'basic-auth', users, realm: 'Restricted', removesHeader: true };
}

function nearTo(user: Origin | undefined, all: readonly ServiceFacts[]): ServiceFacts[] {
  return all.filter((each) => each === user || (each.stack !== undefined && each.stack === user?.stack));
}

/** Returns the definition that all these services share. Throws if there is none or if they differ. */
function agreed<T>(
  subject: string,
  [owner, ...rest]: readonly ServiceFacts[],
  definitionIn: (service: ServiceFacts) => Parsed<T> | undefined,
): { owner: ServiceFacts; value: T } {
  const parsed = owner && definitionIn(owner);
  if (owner === undefined || parsed === undefined) throw invalidArgument(`${subject} does not exist`);
  const rival = rest.find((each) => !isDeepStrictEqual(definitionIn(each), parsed));
  if (rival)
    throw invalidArgument(
      `${subject} is defined differently by the services ${owner.name} and ${rival.name}`,
    );
  return { owner, value: checked(subject, parsed) };
}

function checked<T>(subject: string, { value, error }: Parsed<T>): T {
  if (error !== undefined) throw invalidArgument(`${subject}: ${error}`);
  return value;
}

function requireHostsIn(allowed: readonly string[], { rules }: DeclaredRoute): void {
  for (const { match } of rules)
    if (!requires(match, ['host']) || hostsOf(match).some((host) => !allowed.includes(host)))
      throw invalidArgument(
        "headers.allowedHosts is supported only if it lists every host of the router's rule",
      );
}

/**
 * The service that a URL names, if its host is `NAME` or `tasks.NAME`, as in `http://auth:9091`. `NAME` has no dots and
 * is not `localhost`. Such a name is never left to DNS.
 */
export function serviceNameIn(address: string): string | undefined {
  const name = new URL(address).hostname.replace(/^tasks\.(?=[^.]+$)/, '');
  return /^[\w-]+$/.test(name) && name !== 'localhost' ? name : undefined;
}

function withService(auth: ForwardAuth, owner: Omit<Origin, 'name'>, others: Others): ForwardAuth {
  const name = serviceNameIn(auth.address);
  if (name === undefined) return auth;
  const keys = [
    ...(owner.stack === undefined ? [] : [`host ${owner.stack.toLowerCase()}_${name}`]),
    `host ${name}`,
    // Traefik looks a name up on its own networks, which the service that defines the middleware need not share.
    ...[...owner.networks, ...(others.traefik.service?.networks ?? [])].map(
      ({ id }) => `alias ${id} ${name}`,
    ),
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
