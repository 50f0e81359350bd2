/**
 * A service gives up a route only when the new owner is up. The order of the steps cannot always ensure that: services
 * may swap routes, or the new owner may depend on the old one. The old owner is then written with its old routes, and
 * gets its new ones when all services are up. It never has both, because its logins and allow list cover all its routes.
 * Pure.
 */
import {
  fitsBetter,
  gainsRequests,
  hasSiteThatLacks,
  overlappingSites,
  replicasMaxOf,
  takesSite,
  widensRoute,
} from '#libs/compose/changes';
import { isJob, serviceLabels, settingsOf, type ClusterView, type ServiceSpec } from '#libs/model';
import { stableVersion } from '#libs/orchestrator';
import { whyRouteIsTaken } from '../../objects/services/admission/held-claims.js';
import {
  changeOf,
  historyOf,
  lastRelease,
  withheldSitesOf,
  type DeployedService,
  type Deployment,
  type Step,
} from './deployment-table.js';
import { replicasOf } from './replicas.js';
import { refusal } from '../refusal.js';

const isRouteLabel = (name: string): boolean => /^(enxame\.http(\.|$)|traefik\.)/.test(name);
/** The labels that say where the tasks listen, which may change with the version. */
const isTargetLabel = (name: string): boolean =>
  /^(enxame\.http\.(port|protocol)|traefik\.http\.services\..+\.server\.(port|scheme))$/.test(name);

function labelsOf(spec: ServiceSpec, isWanted: (name: string) => boolean): Record<string, string> {
  return Object.fromEntries(Object.entries(spec.Labels ?? {}).filter(([name]) => isWanted(name)));
}

const redirectsOldSite = (before: ServiceSpec, after: ServiceSpec): boolean =>
  (settingsOf(before).http.sites ?? []).some(({ host }) =>
    settingsOf(after).http.redirectFrom?.includes(host),
  );

export function handsOverSite(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  giver: string,
  taker: string,
): boolean {
  return takesSite(changeOf(view, deployment, taker), changeOf(view, deployment, giver));
}

/** Marks the step if its service gains a site whose requests another service answers now. */
export function withTakenRoute(view: ClusterView, step: Step, after: ServiceSpec): Step {
  const before = view.serviceByName(after.Name)?.spec;
  const takesRoute =
    hasSiteThatLacks(after, before) &&
    [...view.services.all()].some(
      ({ spec }) => spec !== before && gainsRequests({ before, after }, { before: spec }),
    );
  return takesRoute ? { ...step, takesRoute } : step;
}

export function specChangeOf(view: ClusterView, after: ServiceSpec) {
  const live = view.serviceByName(after.Name);
  return { name: after.Name, before: live?.spec, after, unserved: live && withheldSitesOf(view, live) };
}

export const withheldWarnings = (spec: ServiceSpec, sites: readonly string[] = []): string[] =>
  sites.length > 0 && serviceLabels.rollout.strategy.isSetOn(spec)
    ? [
        `it gets no request for ${sites.join(', ')} until its rollout has ended, so its steps cannot be tested there`,
      ]
    : [];

/** The new sites in `spec` whose requests a running service answers so far. Call it before the write. */
export function sitesToWithhold(
  view: ClusterView,
  { stack, steps, restores }: Readonly<Deployment>,
  spec: ServiceSpec,
): Pick<Step, 'withheldSites'> {
  if (!Object.keys(spec.Labels ?? {}).some(isRouteLabel)) return {};
  // Keep withholding the sites that the undo's target left with another service because this one never ran.
  const { withheldSites } =
    historyOf(view, stack)
      .find(({ number }) => number === restores)
      ?.steps.find(({ name }) => name === spec.Name) ?? {};
  if (withheldSites?.length && replicasMaxOf(spec) === 0) return { withheldSites };
  const change = specChangeOf(view, spec);
  const served = lastRelease(view, stack)?.content.services ?? [];
  // A wider route only stands in for a service that has made way.
  const standsIn = (other: ServiceSpec, site: string): boolean =>
    served.some(
      (each) =>
        fitsBetter(each.spec, other, site) &&
        steps.some(
          ({ hasWritten, stage, name }) => hasWritten && (stage === 'make-way' || name === each.spec.Name),
        ),
    );
  const sites = [...view.services.all()].flatMap((other) => {
    const overlapping = overlappingSites(change, other.spec);
    const hasServed = overlapping.length > 0 && stableVersion(other) !== undefined;
    if (!hasServed || replicasOf(view, other).running === 0) return [];
    // A route that this deployment has only just given it does not count.
    const isWritten = steps.some(({ objectId, hasWritten }) => hasWritten && objectId === other.id);
    const earlier = isWritten ? overlappingSites(change, other.previousSpec) : overlapping;
    return overlapping.filter((site) => earlier.includes(site) && !standsIn(other.spec, site));
  });
  return sites.length > 0 ? { withheldSites: [...new Set(sites)] } : {};
}

/** Returns the spec with the live service's routes instead of its own, or undefined if it can give them up at once. */
export function withOldSites(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  spec: ServiceSpec,
): ServiceSpec | undefined {
  const live = view.serviceByName(spec.Name)?.spec;
  if (live === undefined || isJob(spec) || !Object.keys(live.Labels ?? {}).some(isRouteLabel))
    return undefined;
  const servesAlready = ({ action, name }: Step): boolean => {
    const service = view.serviceByName(name);
    if (action !== 'keep' || service === undefined) return false;
    // Check the stable version and the tasks, because after a rollback the latest rollout is no success.
    return (
      stableVersion(service) !== undefined &&
      replicasOf(view, service).running > 0 &&
      service.rollout === undefined
    );
  };
  const isUnready = (step: Step): boolean =>
    step.stage === 'services' &&
    (step.keepsSites === true || (step.state !== 'done' && !servesAlready(step)));
  // Also keep the old route while the new one is still with its old owner, or the service would have neither.
  const awaitsRoute = ({ name, state, keepsSites }: Step): boolean =>
    (state === 'queued' || keepsSites === true) &&
    (widensRoute(live, spec) || redirectsOldSite(live, spec)) &&
    handsOverSite(view, deployment, name, spec.Name);
  if (
    !deployment.steps.some(awaitsRoute) &&
    !deployment.steps.some((step) => isUnready(step) && handsOverSite(view, deployment, spec.Name, step.name))
  )
    return undefined;
  const kept = withSitesOf(live, spec);
  const isUsed = (name: string): boolean =>
    name.startsWith('enxame.') ? serviceLabels.http.sites.isSetOn(kept) : name in kept.Labels!;
  return {
    ...kept,
    Labels: { ...kept.Labels, ...labelsOf(spec, (name) => isTargetLabel(name) && isUsed(name)) },
  };
}

export function withSitesOf(source: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  return {
    ...spec,
    Labels: { ...labelsOf(spec, (name) => !isRouteLabel(name)), ...labelsOf(source, isRouteLabel) },
  };
}

/** The removals of the services whose route a service that still keeps its old sites is about to take. */
export function prunedOwners(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  steps: readonly Step[],
): Step[] {
  return steps.filter(
    ({ kind, action, state, name }) =>
      kind === 'service' &&
      action === 'remove' &&
      state === 'queued' &&
      steps.some((taker) => taker.keepsSites && handsOverSite(view, deployment, name, taker.name)),
  );
}

export function keptGuardWarnings(written: ServiceSpec, wanted: ServiceSpec): string[] {
  const isGuard = (name: string): boolean => isRouteLabel(name) && /allow|auth|middlewares/.test(name);
  return Object.entries(labelsOf(wanted, isGuard)).some(([name, text]) => written.Labels?.[name] !== text)
    ? ['its new logins and allow lists apply only with its new routes, once all services are up']
    : [];
}

export function requireFreeRoutes(
  view: ClusterView,
  steps: readonly Step[],
  services: readonly DeployedService[],
): void {
  for (const { spec } of services) {
    const isRecreated = steps.some(({ name, action }) => name === spec.Name && action === 'recreate');
    const reason = whyRouteIsTaken(view, spec, { isRecreated });
    if (reason !== undefined) throw refusal(`service ${spec.Name}: ${reason}`);
  }
}
