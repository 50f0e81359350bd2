/** All that the route table needs to know of a service. While it stays equal, no route can change. */
import { canScaleToZero, extended, type Service, type ServiceId, type ServiceSpec } from '#libs/model';
import type { Rule, Scheme } from '../contract.js';
import { digest } from '../haproxy/text.js';
import type { Declaration, DeclaredRoute } from '../labels/declaration.js';
import { httpLabel, isOwnRoute, ownRoute, ownRouteName } from '../labels/own-labels.js';
import { brokenRoute, hasTraefikLabels, traefikDeclaration } from '../labels/traefik-labels.js';
import { attempt } from '../rules/values.js';

export type RoutedService = Pick<Service, 'id' | 'spec' | 'createdAtMs' | 'traffic' | 'routeClaims'>;

export interface ServiceFacts extends Declaration, Pick<Service, 'createdAtMs' | 'routeClaims'> {
  id: ServiceId;
  name: string;
  stack: string | undefined;
  /** The DNS aliases that it has on each of its networks. */
  networks: { id: string; aliases: string[] }[];
  holds: boolean;
  splits: boolean;
}

export function declarationOf(
  { Name: name, Labels: labels = {} }: ServiceSpec,
  readsTraefikLabels: boolean,
): Declaration {
  const declaration: Declaration =
    readsTraefikLabels && hasTraefikLabels(labels)
      ? traefikDeclaration(name, labels)
      : { routes: [], middlewares: new Map(), services: new Map(), warnings: [] };
  if (labels[httpLabel] === undefined) return declaration;
  // An earlier version may have stored a value that this one would refuse.
  const { value, error } = attempt(() => ownRoute(name, labels));
  declaration.routes.unshift(value ?? brokenRoute(ownRouteName(name), error as string));
  return declaration;
}

export function factsOf(service: RoutedService, readsTraefikLabels: boolean): ServiceFacts {
  const { id, spec, createdAtMs, routeClaims, traffic } = service;
  return extended(declarationOf(spec, readsTraefikLabels), {
    id,
    name: spec.Name,
    stack: spec.Labels?.['com.docker.stack.namespace'],
    createdAtMs,
    routeClaims,
    networks: (spec.TaskTemplate.Networks ?? []).map(({ Target = '', Aliases }) => ({
      id: Target,
      aliases: Aliases ?? [],
    })),
    holds: canScaleToZero(spec),
    // By the label too, so that starting and ending a rollout needs no reload.
    splits: traffic !== undefined || spec.Labels?.['enxame.rollout'] !== undefined,
  });
}

/** What only one service can have. Rules that differ in priority do not conflict, because one of them wins. */
export function ruleClaims({ match, priority }: Rule, schemes: readonly Scheme[]): string[] {
  return schemes.map((scheme) => `rule ${scheme} ${priority} ${JSON.stringify(match)}`);
}

export function nameClaim({ name }: DeclaredRoute): string {
  return `name ${name}`;
}

export function claimsOf({ routes }: Declaration): string[] {
  return routes.flatMap((route) => [
    ...(isOwnRoute(route) || route.rules.length === 0 ? [] : [nameClaim(route)]),
    ...route.rules.flatMap((rule) => ruleClaims(rule, route.schemes)),
  ]);
}

export function claimedAtMs({ routeClaims, createdAtMs }: ServiceFacts, claim: string): number {
  return routeClaims?.[digest(claim)] ?? createdAtMs;
}

/**
 * `Service.routeClaims` after an update to `spec`. It dates the claims that came after the service itself, so that an old
 * service cannot take a name from a newer one by adding a label. The replaced spec's dates stay for an automatic rollback.
 */
export function routeClaimsAfter(
  service: RoutedService,
  spec: ServiceSpec,
  { readsTraefikLabels, nowMs }: { readsTraefikLabels: boolean; nowMs: number },
): Service['routeClaims'] {
  const keysOf = (each: ServiceSpec): string[] =>
    claimsOf(declarationOf(each, readsTraefikLabels)).map(digest);
  const before = new Set(keysOf(service.spec));
  const entries = [
    ...Object.entries(service.routeClaims ?? {}).filter(([key]) => before.has(key)),
    ...keysOf(spec).flatMap((key) => (before.has(key) ? [] : [[key, nowMs] as const])),
  ];
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}
