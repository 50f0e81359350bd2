/** The latest requests to each service at the gateways, and those from before its stack began to change. */
import { replicasMaxOf } from '#libs/compose/changes';
import {
  isJob,
  isTerminal,
  isWanted,
  serviceLabels,
  stackLabel,
  trafficPeriodsMs,
  type ClusterView,
  type NodeId,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceTraffic,
  type TrafficReport,
} from '#libs/model';
import { isScheduled, isWorker, TemplateComparison } from '#libs/orchestrator';
import { historyOf, holdOnRollout, isOpen, isUndoneByHand } from './deployment-table.js';
import { versionOf, withRouteReport, worstRoute, type RouteRuns } from './failing-routes.js';
import { nextReport, unreported, type LastReport } from './late-reports.js';
import { isAccepted, outageAfter, type ManualOutage } from './manual-outage.js';
import { newFaults, withTallied, type Tally } from './new-faults.js';
import {
  countMin,
  hasRecovered,
  hasSuccess,
  roundMs,
  sinceSuccess,
  successesIn,
  total,
  type Batch,
  type ServiceRequests,
} from './request-shares.js';
import { servicesOf } from './route-outcome.js';

/** Failures from before the stack began to change say nothing about the present once they are this old. */
const recentMs = 60_000;
/** The same for a program's own errors that no success has followed. `enxame status` reports them for as long. */
const unrefutedMs = 900_000;
/** A quiet site needs this long for enough requests in a row that hang or get a 4xx status. */
const unservedMs = 180_000;
const requestsKept = 50;

const sitesOf = ({ spec }: Readonly<Service>): string | undefined => serviceLabels.http.sites.textIn(spec);

/** An undo returns to the sites that a version has served, so its errors on another site say nothing there. */
const isBackOnOtherSites = (
  view: ClusterView,
  service: Readonly<Service>,
  sites: string | undefined,
): boolean =>
  sites !== sitesOf(service) &&
  historyOf(view, service.spec.Labels?.[stackLabel] ?? '').at(-1)?.kind === 'undo';

export class RecentRequests {
  readonly #services = new Map<
    ServiceId,
    Omit<ServiceRequests, 'waiting'> & {
      revisionId: RevisionId;
      sites: string | undefined;
      successAtMs: number | undefined;
      outage: ManualOutage | undefined;
      routes: RouteRuns;
      tally: Tally;
      /** When each gateway last reported a request. */
      gateways: Map<NodeId, number>;
    }
  >();
  readonly #lastReports = new Map<NodeId, LastReport>();

  /** The log's index at the first report. */
  #firstIndex: number | undefined;

  constructor(readonly countedSinceMs: number) {}

  /** True if the stack's last success is older than these counts, and the service was part of it. */
  isInherited(view: ClusterView, { spec }: Readonly<Service>): boolean {
    const release = historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
      ({ state }) => state === 'succeeded',
    );
    return (
      release !== undefined &&
      release.version <= (this.#firstIndex ?? Infinity) &&
      release.content.services.some((each) => each.spec.Name === spec.Name)
    );
  }

  add(view: ClusterView, nodeId: NodeId, report: TrafficReport, nowMs: number): void {
    const { services } = report;
    this.#firstIndex ??= view.index;
    for (const id of this.#services.keys())
      if (view.services.get(id) === undefined) this.#services.delete(id);
    // A gateway's first report says nothing about how the waiting requests have changed.
    const last = this.#lastReports.get(nodeId)?.services ?? services;
    this.#lastReports.set(nodeId, nextReport(this.#lastReports.get(nodeId), report, nowMs));
    const templates = new TemplateComparison(view);
    for (const id of Object.keys({ ...last, ...services }) as ServiceId[]) {
      const service = view.services.get(id);
      if (service === undefined) continue;
      const traffic = services[id] ?? { open: 0, held: 0, revisions: {} };
      // A task outlives a change of constraints, and one that only names its image by digest.
      const isCurrent = (revisionId: string): boolean =>
        revisionId === service.revisionId ||
        view
          .tasksOfService(id)
          .some(
            (task) =>
              task.revisionId === revisionId && templates.runsButForConstraints(task, service.revisionId),
          );
      const ofCurrent = partOf(traffic, last[id], isCurrent, nowMs);
      // A version that was rolled back can still end its last requests, which say nothing about the one that serves.
      const isOlder = (revisionId: string): boolean =>
        !isCurrent(revisionId) &&
        (revisionId === service.previousRevisionId ||
          view.tasksOfService(id).some((task) => task.revisionId === revisionId && isWanted(task)));
      const ofOlder = partOf(traffic, last[id], isOlder, nowMs);
      const batch: Batch = {
        ...batchOf(traffic, isCurrent, nowMs),
        stuck: ofCurrent.stuck + ofOlder.stuck,
      };
      // Gateways avoid a task that hangs, so the requests that it already has may be all that a new leader learns of it.
      if (last === services && holdOnRollout(view, service) !== undefined)
        ofCurrent.stuck += traffic.revisions[service.revisionId]?.waiting ?? 0;
      // On a quiet site, errors must be kept until there are enough for a verdict.
      const lists = this.#listsOf(view, service, nowMs, 1);
      const { recent, current, older, before, served = [], visitedAtMs, isUnserved } = lists;
      if (batch.errors > 0) {
        batch.index = view.index;
        batch.deployment = historyOf(view, service.spec.Labels?.[stackLabel] ?? '').at(-1)?.number;
        const starting = startingBeside(view, service);
        batch.starting = starting.map((each) => each.id);
        batch.isBesideOutage = starting.some((each) => each.id !== id && isOut(view, each));
      }
      const hasErrors = batch.errors + total(before, 'errors') > 0;
      const isSettled =
        changingSinceMs(view, service) === Infinity &&
        !isUndoneByHand(view, service) &&
        !(hasErrors && lacksBackEnd(view, service));
      const known = this.#services.get(id);
      const successAtMs = hasSuccess([batch]) ? nowMs : known?.successAtMs;
      const lasting = lists.isBrokenByHand ? known!.outage : undefined;
      const outage = outageAfter(view, service, { outage: lasting, successAtMs }, batch);
      const cleanRun = cleanRunOf(withBatch(recent, batch), before, () => lastUndoOf(view, service));
      const version = versionOf(view, service);
      const gateways = known?.gateways ?? new Map<NodeId, number>();
      if (batch.requests > 0) gateways.set(nodeId, nowMs);
      this.#services.set(service.id, {
        gateways,
        tally: withTallied(known?.tally, ofCurrent, {
          version,
          isReleased: isSettled,
          isBesideOutage: batch.isBesideOutage,
        }),
        successAtMs,
        outage,
        routes: withRouteReport(view, service, known?.routes, {
          routes: traffic.routes,
          last: last[id]?.routes,
          own: ofCurrent,
          version,
          isSettled,
        }),
        revisionId: service.revisionId,
        sites: sitesOf(service),
        visitedAtMs: batch.requests > 0 ? nowMs : visitedAtMs,
        isUnserved: isUnserved && successesIn([ofCurrent]) <= total([ofCurrent], 'missing'),
        recent: withBatch(recent, batch),
        current: withBatch(current, ofCurrent),
        older: withBatch(older, ofOlder),
        // An outage that an update by hand has caused must not excuse the next release's errors.
        before: cleanRun ?? (isSettled && outage === undefined ? withBatch(before, batch) : before),
        served:
          cleanRun ??
          ((isSettled || servesAgain(view, service, served, successAtMs)) && outage === undefined
            ? withBatch(served, batch)
            : skipping(served, batch, nowMs - (visitedAtMs ?? nowMs))),
      });
    }
  }

  of(view: ClusterView, service: Readonly<Service>, nowMs: number): ServiceRequests {
    let waiting = 0;
    for (const [nodeId, { services, atMs }] of this.#lastReports)
      if (view.nodes.get(nodeId) === undefined) this.#lastReports.delete(nodeId);
      else if (Math.abs(nowMs - atMs) < trafficPeriodsMs.idle)
        waiting += services[service.id]?.revisions[service.revisionId]?.waiting ?? 0;
    const { routes, tally, gateways = [] } = this.#services.get(service.id) ?? {};
    const failingRoute = worstRoute(view, service, routes, nowMs);
    const reports = [...gateways].flatMap(([nodeId, visitedAtMs]) => {
      const last = this.#lastReports.get(nodeId);
      return (last && unreported(last, visitedAtMs, nowMs)) ?? [];
    });
    return {
      ...this.#listsOf(view, service, nowMs),
      waiting,
      failingRoute,
      reports,
      newFaults: tally && newFaults(tally, nowMs),
    };
  }

  #listsOf(
    view: ClusterView,
    service: Readonly<Service>,
    nowMs: number,
    errorsMin = countMin,
  ): Omit<ServiceRequests, 'waiting'> {
    const known = this.#services.get(service.id);
    const fromMs = Math.min(
      nowMs - recentMs,
      changingSinceMs(view, service),
      known?.outage || isHanging(known?.recent ?? [], nowMs)
        ? Math.max(nowMs - unservedMs, known!.successAtMs ?? -Infinity)
        : Infinity,
      failingSinceMs(known?.recent ?? [], nowMs, errorsMin),
    );
    // Errors from before a restore were on other data. Only a batch with errors has its deployment's number.
    const { number: restore = 0 } =
      historyOf(view, service.spec.Labels?.[stackLabel] ?? '').findLast(({ data }) =>
        data?.volumes.some(({ swapId }) => swapId !== undefined),
      ) ?? {};
    const listed = (list: 'recent' | 'current' | 'older'): Batch[] =>
      known?.revisionId === service.revisionId && !isBackOnOtherSites(view, service, known.sites)
        ? known[list].filter(({ atMs, deployment = restore }) => atMs > fromMs && deployment >= restore)
        : [];
    const hasEnded = isAccepted(view, service, known?.outage);
    return {
      recent: listed('recent'),
      current: listed('current'),
      older: listed('older'),
      before: known?.before ?? [],
      // What was served before an outage that a deployment has accepted is no longer what to expect.
      served: known === undefined || hasEnded ? [] : known.served!,
      isBrokenByHand: known?.outage !== undefined && !hasEnded,
      visitedAtMs: known?.visitedAtMs,
      isUnserved: known && (known.revisionId !== service.revisionId || known.isUnserved),
    };
  }
}

const isHanging = (recent: readonly Batch[], nowMs: number): boolean =>
  sinceSuccess(recent).some(({ atMs, stuck }) => stuck !== 0 && nowMs - atMs < unservedMs);

function failingSinceMs(recent: readonly Batch[], nowMs: number, errorsMin: number): number {
  const fromMs = Math.max(
    nowMs - unrefutedMs,
    recent.find((batch) => hasSuccess([batch]))?.atMs ?? -Infinity,
  );
  const own = recent.filter(({ atMs, hasOwnError }) => atMs > fromMs && hasOwnError);
  return total(own, 'errors') >= errorsMin ? fromMs : Infinity;
}

const lastUndoOf = (view: ClusterView, { spec }: Readonly<Service>): number =>
  historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
    ({ kind, state }) => kind === 'undo' && state === 'succeeded',
  )?.number ?? 0;

/**
 * Errors from before a deployment excuse new ones only if they have lasted. Returns the requests that show otherwise.
 * That takes fewer of them if the errors were those of a version that has been undone.
 */
function cleanRunOf(
  recent: readonly Batch[],
  before: readonly Batch[],
  lastUndo: () => number,
): Batch[] | undefined {
  if (total(before, 'errors') < countMin) return undefined;
  const end = recent.findIndex(({ errors }) => errors > 0);
  const run = recent.slice(0, end < 0 ? undefined : end);
  const isUndone = Math.max(...before.map(({ deployment = -1 }) => deployment)) < lastUndo();
  const isOver =
    successesIn(run) >= (isUndone ? 1 : 2 * countMin) && hasRecovered([...new Set([...run, ...before])]);
  return isOver ? run : undefined;
}

/** When the first deployment after the stack's last success began, if there is one. */
export function changingSinceMs(view: ClusterView, { spec }: Readonly<Service>): number {
  const history = historyOf(view, spec.Labels?.[stackLabel] ?? '');
  const first = history[history.findLastIndex(({ state }) => state === 'succeeded') + 1];
  return first?.begunAtMs ?? first?.createdAtMs ?? Infinity;
}

/** A quiet site may have had few requests before a deployment that failed. Those after it count once one has succeeded. */
function servesAgain(
  view: ClusterView,
  { spec }: Readonly<Service>,
  served: readonly Batch[],
  successAtMs = -Infinity,
): boolean {
  if (total(served, 'requests') >= requestsKept) return false;
  const latest = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1);
  return latest !== undefined && !isOpen(latest) && successAtMs > latest.updatedAtMs + roundMs;
}

/** True for a job that runs, such as a migration, and for a service with no running task. */
const isOut = (view: ClusterView, { id, spec }: Readonly<Service>): boolean =>
  isJob(spec) || !view.tasksOfService(id).some(({ status }) => status.state === 'running');

/** True for a worker that exits with code 0 and is started again. Neither its pauses nor its starts explain a site's errors. */
export const isPeriodic = (view: ClusterView, service: Readonly<Service>): boolean =>
  !isJob(service.spec) &&
  (service.spec.TaskTemplate.RestartPolicy?.Condition || 'any') === 'any' &&
  isWorker(view, service) &&
  view.tasksOfService(service.id).some(({ status }) => status.state === 'complete');

/** Errors from while another service of the stack is stopped or down must not excuse those of its next version. */
function lacksBackEnd(view: ClusterView, { spec: own }: Readonly<Service>): boolean {
  const { services = [] } = historyOf(view, own.Labels?.[stackLabel] ?? '').at(-1)?.content ?? {};
  return services.some(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    if (live === undefined || spec.Name === own.Name || isJob(spec) || isScheduled(view, live)) return false;
    if (replicasMaxOf(live.spec) === 0) return replicasMaxOf(spec) > 0;
    return (
      isOut(view, live) &&
      !isPeriodic(view, live) &&
      view.tasksOfService(live.id).some((task) => isWanted(task) && !isTerminal(task.status.state))
    );
  });
}

function startingBeside(view: ClusterView, { spec }: Readonly<Service>): Readonly<Service>[] {
  const latest = historyOf(view, spec.Labels?.[stackLabel] ?? '').at(-1);
  const services = servicesOf(view, latest && isOpen(latest) ? latest.steps : []).filter(
    (each) => !isScheduled(view, each) && !isPeriodic(view, each),
  );
  return services.filter(({ id, spec: own }) =>
    view
      .tasksOfService(id)
      .some(
        (task) =>
          isWanted(task) && !isTerminal(task.status.state) && (isJob(own) || task.status.state !== 'running'),
      ),
  );
}

function batchOf(
  { routes = {}, revisions }: ServiceTraffic,
  isCurrent: (revisionId: string) => boolean,
  atMs: number,
): Omit<Batch, 'stuck'> {
  const sum = (key: 'requests' | 'errors' | 'rejected' | 'redirected' | 'unanswered' | 'faults'): number =>
    Object.values(routes).reduce((count, route) => count + (route[key] ?? 0), 0);
  return {
    atMs,
    // The gateway's own answers say nothing about the service.
    requests: sum('requests') - sum('redirected'),
    errors: sum('errors'),
    rejected: sum('rejected'),
    unanswered: sum('unanswered'),
    faults: sum('faults'),
    hasOwnError:
      sum('errors') > sum('unanswered') &&
      Object.entries(revisions).some(([id, { errors }]) => errors > 0 && isCurrent(id)),
  };
}

function partOf(
  { revisions }: ServiceTraffic,
  last: ServiceTraffic | undefined,
  counts: (revisionId: string) => boolean,
  atMs: number,
): Batch {
  const sum = (
    key: 'requests' | 'errors' | 'abandoned' | 'waiting' | 'streaming' | 'missing',
    all = revisions,
  ): number =>
    Object.entries(all).reduce((count, [id, traffic]) => count + (counts(id) ? (traffic[key] ?? 0) : 0), 0);
  return {
    atMs,
    // A WebSocket or another stream has been answered long before it ends.
    requests: sum('requests') + Math.max(0, sum('streaming') - sum('streaming', last?.revisions ?? {})),
    errors: sum('errors'),
    rejected: sum('abandoned'),
    missing: sum('missing'),
    unanswered: 0,
    stuck: sum('abandoned') + sum('waiting') - sum('waiting', last?.revisions ?? {}),
    seconds: Object.entries(revisions).reduce(
      (all, [id, { latency }]) => all + (counts(id) ? latency.sum : 0),
      0,
    ),
    hasOwnError: false,
  };
}

/** Moves the batches' times forward, so that a period whose requests are left out does not look like a pause. */
const skipping = (batches: readonly Batch[], { requests }: Batch, periodMs: number): readonly Batch[] =>
  requests === 0 ? batches : batches.map((each) => ({ ...each, atMs: each.atMs + periodMs }));

function withBatch(batches: readonly Batch[], batch: Batch): readonly Batch[] {
  if (batch.requests === 0 && batch.stuck === 0) return batches;
  let newer = 0;
  return [batch, ...batches].filter(({ requests, atMs }) => {
    const isKept = newer < requestsKept || Math.abs(batch.atMs - atMs) < roundMs;
    newer += Math.max(1, requests);
    return isKept;
  });
}
