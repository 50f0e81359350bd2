/** Stores which released services have failed their latest requests, because the counts end with their leader. Pure. */
import {
  FeatureTable,
  scaleRangeOf,
  stackLabel,
  type Change,
  type ClusterView,
  type ObjectMeta,
  type RevisionId,
  type Service,
  type ServiceId,
} from '#libs/model';
import { historyOf, reroutes, type Deployment } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';
import {
  hasTurnedVisitorsAway,
  isCutOffByHand,
  isSpread,
  lacksPagesOnPurpose,
  mayFail,
} from './missing-pages.js';
import type { RecentRequests } from './recent-requests.js';
import { countMin, hasSuccess, roundMs, total, type Batch } from './request-shares.js';
import { isRouted } from './route-outcome.js';
import { calls } from './service-calls.js';
import { isSameSpec, runsOnce } from './stack-content.js';

interface FailingSite extends ObjectMeta {
  id: ServiceId;
  revisionId: RevisionId;
  /** The stack's latest deployment, which had succeeded. */
  deployment: number;
  /** The failures began after one of the stack's services was changed by other means. */
  followsChange?: true | undefined;
}

/** Written by the deployment loop. Earlier versions ignore it. */
export const failingSites = new FeatureTable<FailingSite>({
  name: 'deployments/failing-site',
  isStatus: true,
});

/** After this long without a visitor, the cause may well be gone. */
const lifeMs = 24 * 3_600_000;

/** The deployment after which the present version failed its requests, unless one has succeeded since. */
function failingAfter(view: ClusterView, { id, revisionId }: Readonly<Service>): number | undefined {
  const row = failingSites.rows(view).get(id);
  return row?.revisionId === revisionId ? row.deployment : undefined;
}

/** True if the service has failed its latest requests, and no deployment since has changed anything that it is known to need. */
export function isStillFailing(view: ClusterView, service: Readonly<Service>): boolean {
  const [after, { Name, Labels }] = [failingAfter(view, service), service.spec];
  if (after === undefined) return false;
  const later = historyOf(view, Labels?.[stackLabel] ?? '').filter(({ number }) => number > after);
  const isCalled = (name: string): boolean => {
    const backEnd = view.serviceByName(name);
    return backEnd !== undefined && calls(view, service.spec, backEnd.spec);
  };
  const mayHaveCured = ({ kind, restores = 0, content, steps, changes }: Readonly<Deployment>): boolean => {
    const needed = reachedFrom(Name, new Map(content.services.map((each) => [each.spec.Name, each.after])));
    // The program is the same, so only the way to it can have been repaired.
    const isRerouted = reroutes({ changes }, Name);
    // An undo may cure through a dependency that nobody has declared, unless it only takes back what came after the failure.
    const mayBeCause = (name: string): boolean =>
      kind === 'undo' &&
      (restores < after || changes.some((each) => each.name === name && each.overwrites?.length));
    return steps.some(
      ({ name, hasWritten, isJob }) =>
        hasWritten &&
        (name === Name ? isRerouted : mayBeCause(name) || isJob || needed.has(name) || isCalled(name)),
    );
  };
  return !later.some((row) => row.data?.action === 'restore' || mayHaveCured(row));
}

/** Falling asleep cures nothing: the next visitor wakes the same version. */
export const failsInItsSleep = (view: ClusterView, service: Readonly<Service>): boolean =>
  scaleRangeOf(service.spec)?.min === 0 && isStillFailing(view, service);

/** The services of a release that have been changed by other means. */
export const changedServices = (view: ClusterView, { content }: Readonly<Deployment>): Readonly<Service>[] =>
  content.services.flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    return live && !runsOnce(view, spec) && !isSameSpec(view, live.spec, spec) ? live : [];
  });

/** True if a site of the release fails its requests, and did not before a change by other means. */
export const failsAfterChange = (view: ClusterView, { number, content }: Readonly<Deployment>): boolean =>
  content.services.some(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    return live && failingAfter(view, live) === number && failingSites.rows(view).get(live.id)!.followsChange;
  });

/** When the stack last changed. A deployment that only checks it must not start the count of failures again. */
function changedAtMs(view: ClusterView, latest: Readonly<Deployment>, nowMs: number): number {
  const { updatedAtMs } =
    historyOf(view, latest.stack).findLast(
      ({ kind, state, data, steps }) =>
        kind === 'existing' || state !== 'succeeded' || data || steps.some(({ hasWritten }) => hasWritten),
    ) ?? latest;
  return updatedAtMs > nowMs ? 0 : updatedAtMs;
}

/** `suspects` are the services that have had a failed request since the last call. */
export function planFailingSites(
  { view, nowMs, requests }: { view: ClusterView; nowMs: number; requests: Pick<RecentRequests, 'of'> },
  suspects: Iterable<ServiceId>,
): Change[] {
  const rows = failingSites.rows(view);
  return [...new Set([...suspects, ...Array.from(rows.all(), ({ id }) => id)])].flatMap((id) => {
    const [service, row] = [view.services.get(id), rows.get(id)];
    if (service === undefined || !isRouted(view, service)) return row ? failingSites.delete(id) : [];
    const { revisionId, spec } = service;
    const counted = requests.of(view, service, nowMs);
    const { recent, current } = counted;
    const latest = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1);
    const servedAtMs = recent.find((batch) => hasSuccess([batch]))?.atMs ?? -Infinity;
    if (latest?.state === 'succeeded') {
      // Failures from before the deployment's end may be reported late. They are not held against a version that has served.
      const hasOnlyFailed = !hasSuccess(recent) && recent.every(({ hasOwnError }) => hasOwnError);
      const fromMs = Math.max(servedAtMs, changedAtMs(view, latest, nowMs)) + (hasOnlyFailed ? 0 : roundMs);
      const since = (batches: readonly Batch[]): Batch[] => batches.filter(({ atMs }) => atMs > fromMs);
      const changed = (): Readonly<Service>[] => changedServices(view, latest);
      // A deployment on a quiet site may end before its version has had enough requests for a verdict.
      const isNew = (): boolean =>
        changed().includes(service) ||
        (latest.kind === 'deploy' &&
          mayFail(service) &&
          isSpread(current) &&
          latest.steps.some((step) => step.objectId === id && step.hasWritten));
      const isLost =
        (hasTurnedVisitorsAway(counted) && isNew()) || isCutOffByHand(view, service, counted, changed);
      const failures =
        total(since(recent), 'faults') +
        total(since(current), 'rejected') +
        (isLost ? total(since(current), 'missing') : 0);
      const known = failingAfter(view, service);
      // One more failure shows that a later deployment was no cure.
      if (failures >= (known === undefined ? countMin : 1)) {
        const isChanged = (): true | undefined => changed().length > 0 || undefined;
        const followsChange = row?.deployment === latest.number ? row.followsChange : isChanged();
        const fields = { revisionId, deployment: latest.number, followsChange };
        if (known === latest.number) return [];
        return row ? failingSites.patch(row, fields) : failingSites.put({ id, ...fields });
      }
    }
    // A change by hand keeps the row, which shows that the release was failing before it.
    const isReplaced = row?.revisionId !== revisionId && row?.deployment !== latest?.number;
    const isAccepted =
      latest?.state === 'succeeded' &&
      row?.deployment !== latest.number &&
      lacksPagesOnPurpose(service, counted);
    const isOver =
      row && (isReplaced || isAccepted || hasSuccess(recent.slice(0, 1)) || nowMs - row.updatedAtMs > lifeMs);
    return isOver ? failingSites.delete(id) : [];
  });
}
