/** Finds protected routers that disappear with Traefik, and whose requests another route would then serve. Pure. */
import {
  declarationOf,
  hostsOf,
  requires,
  traefikSetup,
  widestSetup,
  wildcardOf,
  type Declaration,
  type DeclaredRoute,
  type Rule,
  type TraefikConfig,
} from '#libs/gateway';
import type { ServiceSpec } from '#libs/model';
import { fileRouters, routersIn } from './kept-config.js';
import type { Risk, Sources } from './traefik-sources.js';

const guardKinds = ['allow-list', 'basic-auth', 'chain', 'forward-auth'];

export function bypassedRouters(
  specs: readonly ServiceSpec[],
  config: TraefikConfig,
  { dynamic }: Sources,
): Risk[] {
  const setup = traefikSetup(config);
  const traefik = specs.find(({ Name }) => Name === config.service?.name);
  const declared = (each: typeof setup): Declaration[] =>
    specs.flatMap((spec) =>
      spec === traefik ? [] : declarationOf(spec, { readsTraefikLabels: true, traefik: each }),
    );
  const staying = declared(setup);
  const routes = staying.flatMap((each) => each.routes);
  const mayGuard = (name: string): boolean => {
    const found = [setup, ...staying].flatMap(({ middlewares }) =>
      [name, `${name}@file`].flatMap((each) => middlewares.get(each) ?? []),
    );
    return (
      found.length === 0 ||
      found.some(({ value }) => value?.some(({ kind }) => guardKinds.includes(kind)) ?? true)
    );
  };
  const risksOf = (lost: DeclaredRoute, why: string, isCertain: boolean): Risk[] => {
    const {
      name,
      rules: [rule],
      target,
      middlewares,
      schemes,
      hasBrokenGuard,
    } = lost;
    const guards = middlewares.filter(mayGuard);
    // People block a path by sending it to noop@internal.
    const mayBlock = hasBrokenGuard || (target === undefined && middlewares.length === 0);
    if (!rule || target === 'api@internal' || (guards.length === 0 && !mayBlock)) return [];
    const heir = routes.find(
      (route) =>
        (route.mayServeHttps || route.schemes.some((scheme) => schemes.includes(scheme))) &&
        (mayBlock || guards.some((guard) => !route.middlewares.includes(guard))) &&
        route.rules.some((each) => mayInherit(each, rule)),
    );
    if (heir === undefined) return [];
    const message = `router ${name} may restrict access to ${rule.text}, but ${heir.name} would get those requests: ${why}`;
    return [{ message, isCertain }];
  };
  // If Traefik's entry points are unknown, the gateway does not serve a router whose entry point has an unusual name,
  // even though Traefik may have served it on port 443.
  const isGuessing = setup.entryPoints.every(({ address }) => address === undefined);
  const dropped = new Set(routes.flatMap(({ name, rules }) => (rules.length === 0 ? name : [])));
  const unserved = declared(widestSetup)
    .flatMap((each) => each.routes)
    .filter(({ name }) => dropped.has(name));
  const leaving = [...routersIn(config, traefik?.Labels), ...fileRouters(config, dynamic)];
  const unreadable = [
    ...unserved.filter(({ rules }) => rules.length === 0),
    ...leaving.filter(({ unreadRule }) => unreadRule),
  ];
  return [
    // A router whose rule cannot be read cannot even be replaced by a route that denies its requests.
    ...unreadable
      .filter(({ unreadRule, middlewares }) => unreadRule?.mayBlock || middlewares.some(mayGuard))
      .map(({ name, error }) => ({
        message: `router ${name} may restrict access, but other routes could get its requests: ${error}`,
        isCertain: true,
      })),
    ...leaving.flatMap((each) =>
      risksOf(each, 'move the router to the labels of the service that it protects', true),
    ),
    ...(isGuessing ? unserved : []).flatMap((each) =>
      risksOf(each, "pass the file that defines the router's entry point with --traefik-config", false),
    ),
  ];
}

/**
 * Returns true if `heir` could receive the requests of `lost`. Compares only priorities and host names, so false
 * positives are possible.
 */
function mayInherit(heir: Rule, lost: Rule): boolean {
  if (heir.priority > lost.priority) return false;
  if (!requires(lost.match, ['host']) || !requires(heir.match, ['host'])) return true;
  const others = hostsOf(heir.match);
  return hostsOf(lost.match).some((host) =>
    others.some((other) => other === host || other === wildcardOf(host) || host === wildcardOf(other)),
  );
}
