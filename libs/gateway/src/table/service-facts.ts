/** The facts about a service that the route table needs. While they stay equal, no route can change. */
import {
  canScaleToZero,
  extended,
  serviceLabels,
  settingsOf,
  stackLabel,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import type { Rule, Scheme } from '../contract.js';
import { digest } from '../haproxy/text.js';
import type { Declaration, DeclaredRoute, Origin } from '../labels/declaration.js';
import { isOwnRoute, ownRoutes } from '../labels/own-labels.js';
import { hasTraefikLabels, traefikDeclaration } from '../labels/traefik-labels.js';
import { unknownSetup, type TraefikSetup } from '../labels/traefik-setup.js';

export type RoutedService = Pick<Service, 'id' | 'spec' | 'createdAtMs' | 'traffic' | 'routeClaims'>;

/** The cluster settings that determine how labels are interpreted. */
export interface Reading {
  readsTraefikLabels: boolean;
  /** Undefined if Traefik's configuration is unknown. */
  traefik?: TraefikSetup;
}

export interface ServiceFacts extends Declaration, Origin, Pick<Service, 'createdAtMs' | 'routeClaims'> {
  id: ServiceId;
  limitedMiddlewares: readonly string[] | undefined;
  /** The version of the password file that the spec mounts, if it does. A rollback of the spec restores it. */
  passwordsId: string | undefined;
  holds: boolean;
  splits: boolean;
  /** The longest time for which a backup may freeze the service's tasks. */
  pauseMs: number;
}

export function declarationOf(
  { Name: name, Labels: labels = {} }: ServiceSpec,
  { readsTraefikLabels, traefik = unknownSetup }: Reading,
): Declaration {
  const declaration: Declaration =
    readsTraefikLabels && hasTraefikLabels(labels)
      ? traefikDeclaration(name, labels, traefik)
      : { routes: [], middlewares: new Map(), services: new Map(), warnings: [] };
  declaration.routes.unshift(...ownRoutes(name, { Labels: labels }));
  return declaration;
}

export function originOf(spec: ServiceSpec): Origin {
  return {
    name: spec.Name,
    stack: spec.Labels?.[stackLabel],
    networks: (spec.TaskTemplate.Networks ?? []).map(({ Target = '', Aliases }) => ({
      id: Target,
      aliases: Aliases ?? [],
    })),
  };
}

export function factsOf(service: RoutedService, reading: Reading): ServiceFacts {
  const { id, spec, createdAtMs, routeClaims, traffic } = service;
  return extended(declarationOf(spec, reading), {
    id,
    ...originOf(spec),
    createdAtMs,
    routeClaims,
    limitedMiddlewares: settingsOf(spec).http.limitedMiddlewares,
    passwordsId: spec.TaskTemplate.ContainerSpec?.Secrets?.find(
      ({ SecretName = '' }) => SecretName === settingsOf(spec).http.auth,
    )?.SecretID,
    holds: canScaleToZero(spec),
    // The strategy label enables splitting in advance, so that starting and ending a rollout needs no reload.
    splits: traffic !== undefined || serviceLabels.rollout.strategy.isSetOn(spec),
    pauseMs: pauseMsOf(spec),
  });
}

function pauseMsOf(spec: ServiceSpec): number {
  const { schedule, command, maxPauseMs } = settingsOf(spec).backup;
  const hasSnapshots = schedule !== undefined && command === undefined;
  return hasSnapshots || serviceLabels.backup.maxPauseMs.isSetOn(spec) ? maxPauseMs : 0;
}

/**
 * Returns a rule's claims, each of which only one service can hold. Rules that differ in priority do not conflict,
 * because one of them wins.
 */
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
 * Returns `Service.routeClaims` after an update to `spec`. It records the time of each claim that was added after the
 * service was created, so that an old service cannot take a name from a newer one by adding a label. The replaced
 * spec's times are kept for an automatic rollback.
 */
export function routeClaimsAfter(
  service: RoutedService,
  spec: ServiceSpec,
  reading: Reading,
  nowMs: number,
): Service['routeClaims'] {
  const keysOf = (each: ServiceSpec): string[] => claimsOf(declarationOf(each, reading)).map(digest);
  const before = new Set(keysOf(service.spec));
  const entries = [
    ...Object.entries(service.routeClaims ?? {}).filter(([key]) => before.has(key)),
    ...keysOf(spec).flatMap((key) => (before.has(key) ? [] : [[key, nowMs] as const])),
  ];
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}
