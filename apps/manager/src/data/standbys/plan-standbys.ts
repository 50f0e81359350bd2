/**
 * Decides which standbys should exist, and what each must do next. Pure.
 *
 * While the volumes' own node cannot send them, their standby may be the only copy. Nothing is then replaced or
 * discarded, whatever the labels say. Otherwise a complete copy is discarded only when a newer one is complete.
 */
import type { Change, ClusterView, IdSource, Node } from '#libs/model';
import {
  discard,
  failedAtMsOf,
  isAbandoned,
  isCopyDamaged,
  isLostVolume,
  isNode,
  isSameNode,
  leases,
  operationOn,
  patchFaults,
  promotions,
  recordedLossOf,
  referenceTo,
  replacedVolumesOf,
  resolveNode,
  standbyFaultsOf,
  standbys,
  volumeLocks,
  worstFaultOf,
  type NodeReference,
  type Promotion,
  type Standby,
} from '#libs/orchestrator';
import { planReturnTo } from '../../objects/services/service-changes.js';
import { jobsAwaitedBy, jobsCutShortBy } from '../../releases/deployments/deployment-table.js';
import { awaitedArrivals, isRefusalKept, planArrived, refusalAfter } from './failed-arrivals.js';
import { hasCrashedSince, planDiskTakeover } from './failed-disks.js';
import {
  confirmedLeaseOf,
  judgeFailover,
  planLeases,
  whyNotAutomatic,
  whyNotWithoutData,
} from './failover-rules.js';
import { hasTakenBackRestore } from './lost-restores.js';
import { hasTakenBackJob, lacksJob } from './lost-work.js';
import { storePromotion } from './promotion-rules.js';
import { fallbackOf, isLeftWaiting } from './stalled-updates.js';
import {
  fitsMainServices,
  hasSpareNode,
  isCutOff,
  isInactive,
  takesTasks,
  whyUnfit,
  whyUnsuitable,
} from './standby-nodes.js';
import {
  groupsIn,
  isGrowing,
  mainServicesOf,
  planRegrouped,
  wantedSetsIn,
  type VolumeGroup,
} from './volume-groups.js';
import { overlap, storedSetsIn } from './volume-sets.js';
import { isUp, sourceOf } from './volume-sources.js';

/** Work on the nodes, for one standby. The ID of an `end-lease` job is the lease's, and that of a `regroup` job names the group. */
export type Job = { standbyId: string; dueAtMs: number } & (
  | { kind: 'place'; group: VolumeGroup; from: NodeReference; isUnprotected: boolean }
  | { kind: 'round' | 'handover'; group: VolumeGroup; from: NodeReference; to: NodeReference }
  | { kind: 'failover'; from: NodeReference; to: NodeReference }
  | {
      kind: 'take-over' | 'discard' | 'check-diverged' | 'check-home' | 'check-age';
      from?: undefined;
      to: NodeReference;
    }
  | { kind: 'regroup'; volumes: string[]; from?: undefined; to: NodeReference }
  | { kind: 'end-lease'; from?: undefined }
);

export interface StandbyPlan {
  changes: Change[];
  /** Act on these only if `changes` is empty. Stop any running job for which `mayGoOn` returns false. */
  jobs: Job[];
}

interface Input {
  view: ClusterView;
  nowMs: number;
  newId: IdSource;
}

const retryMs = 10_000;
const returnRetryMs = 60_000;
/** A drain's handover begins only this soon after a round. */
const caughtUpMs = 60_000;
/** Each round pauses the volumes' containers. Rounds are spaced at least this many times that pause apart. */
const pauseFactor = 100;
/** How long to keep the record of a promotion that left no diverged volumes on the old node. */
const outcomeLifeMs = 3_600_000;
export const outcomesKeptMax = 100;

export const stretchedIntervalMs = ({ copy }: Readonly<Standby>, { intervalMs }: VolumeGroup): number =>
  Math.max(intervalMs, pauseFactor * (copy?.pauseMs ?? 0));

/** The next round begins early enough to be complete when the copy reaches the interval's age. */
export function nextRoundAtMs(row: Readonly<Standby>, group: VolumeGroup, nowMs: number): number {
  const [{ copy }, { attempt }, failedAtMs] = [row, standbyFaultsOf(row), failedAtMsOf(row)];
  const restMs = pauseFactor * (copy?.pauseMs ?? 0);
  // A time in the future comes from a leader with another clock, and must not delay the round.
  const after = (atMs: number, waitMs: number): number => (atMs > nowMs + retryMs ? 0 : atMs + waitMs);
  // If the round exceeded the pause limit, wait longer, unless the service has since changed and may allow more.
  if (attempt?.isPauseLimit && group.owner.updatedAtMs < attempt.atMs)
    return after(attempt.atMs, pauseFactor * group.maxPauseMs);
  if (failedAtMs !== undefined) return after(failedAtMs, Math.max(retryMs, restMs));
  if (copy === undefined) return 0;
  const isComplete = group.volumes.every((name) => Object.hasOwn(copy.volumes, name));
  // All idle standbys with one interval are due together.
  const periodMs = 0.9 * group.intervalMs;
  if (isComplete && copy.sentBytes === 0 && periodMs > 0)
    return after(copy.atMs, periodMs - (copy.atMs % periodMs));
  const waitMs = isComplete ? Math.max(group.intervalMs - copy.durationMs, group.intervalMs / 2) : 0;
  return after(copy.atMs, Math.max(waitMs, restMs + copy.pauseMs));
}

/**
 * True if the running job may continue now that `wanted` is planned. A handover lets a running round finish, because
 * after an interrupted round both nodes must reread all the data.
 */
export function mayGoOn(running: Job, wanted: Job | undefined): boolean {
  const isSameKind =
    wanted?.kind === running.kind || (running.kind === 'round' && wanted?.kind === 'handover');
  // Stop a handover if its set of volumes has changed. It locks them at the start, and would leave a new one behind.
  if (
    running.kind === 'handover' &&
    wanted?.kind === 'handover' &&
    running.group.volumes.join() !== wanted.group.volumes.join()
  )
    return false;
  return isSameKind && wanted?.from?.id === running.from?.id;
}

/** Each step may change any row, and a transaction changes a row only once, so the first step with changes ends the plan. */
export function planStandbys(input: Input): StandbyPlan {
  const { view } = input;
  const plan: StandbyPlan = { changes: [], jobs: [] };
  const [groups, rows, all] = [
    groupsIn(view),
    [...standbys.rows(view).all()],
    [...promotions.rows(view).all()],
  ];
  const running = all.filter(({ state }) => state === 'running');
  const isPromoted = (set: { volumes: string[] }): boolean => running.some((each) => overlap(each, set));
  const steps = [
    ...rows.filter(({ isDiscarded }) => isDiscarded).map((row) => () => planDiscarded(input, plan, row)),
    ...running.map((promotion) => () => planRunning(input, plan, promotion, groups)),
    ...groups
      .filter((group) => !isPromoted(group))
      .map(
        (group) => () =>
          planGroup(
            input,
            plan,
            group,
            rows.filter((row) => !row.isDiscarded && overlap(row, group)),
          ),
      ),
    ...storedSetsIn(view)
      .filter((set) => !isPromoted(set) || isGrowing(view, set))
      .map((set) => () => planMembers(view, plan, set)),
    () => plan.changes.push(...planLeases(input, groups), ...expiredPromotions(input)),
    () => plan.changes.push(...all.flatMap((row) => (row.state === 'done' && planArrived(view, row)) || [])),
  ];
  for (const step of steps) {
    step();
    if (plan.changes.length > 0) return { changes: plan.changes, jobs: [] };
  }
  for (const { id, from, diverged, isSetAside } of all) {
    const node = diverged && !isSetAside ? resolveNode(view, from) : undefined;
    // A standby runs one job at a time, so this check waits until any job that discards the standby is done.
    if (isUp(node) && !plan.jobs.some(({ standbyId }) => standbyId === id))
      plan.jobs.push({ kind: 'check-diverged', standbyId: id, to: referenceTo(node), dueAtMs: 0 });
  }
  for (const lease of leases.rows(view).all())
    if (isAbandoned(view, lease)) plan.jobs.push({ kind: 'end-lease', standbyId: lease.id, dueAtMs: 0 });
  return plan;
}

/** Plans a change of the group's volumes. A job asks the home first, because a node counts as up for a while after it is lost. */
function planMembers(view: ClusterView, plan: StandbyPlan, { volumes }: { volumes: string[] }): void {
  const changes = planRegrouped(view, { volumes });
  if (changes.length === 0) return;
  const kept = volumes.filter((name) => wantedSetsIn(view).some((set) => set.volumes.includes(name)));
  const { state, home } = sourceOf(view, kept.length > 0 ? kept : volumes);
  if (state === 'usable' || (state === 'missing' && kept.length > 0))
    plan.jobs.push({ kind: 'regroup', standbyId: `group/${volumes[0]}`, volumes, to: home, dueAtMs: 0 });
  // No round runs that could clear a recorded loss. Discarding asks the home again, and keeps the data if this is the only copy.
  else if (
    kept.length === 0 &&
    (state === 'unclear' || (state === 'missing' && recordedLossOf(view, volumes, home)))
  )
    plan.changes.push(...changes);
}

/** A failure in the future was recorded before the clock was set back, and must not delay the next attempt. */
function afterFailure(row: Readonly<Standby>, nowMs: number): number {
  const atMs = failedAtMsOf(row) ?? Infinity;
  return atMs <= nowMs ? atMs + retryMs : 0;
}

function planDiscarded({ view, nowMs }: Input, plan: StandbyPlan, row: Readonly<Standby>): void {
  const node = row.node && resolveNode(view, row.node);
  if (node === undefined) plan.changes.push(standbys.delete(row.id, row.version));
  else if (isUp(node))
    plan.jobs.push({
      kind: 'discard',
      standbyId: row.id,
      to: referenceTo(node),
      dueAtMs: afterFailure(row, nowMs),
    });
}

/**
 * True if a home with an automatic failover is powering off. It hands over even without a lease, because nothing would
 * take over afterwards.
 */
export const isSwitchedOffWithFailover = (
  view: ClusterView,
  home: Readonly<Node> | undefined,
  volumes: readonly string[],
): boolean =>
  home?.status.stopping === 'poweroff' &&
  groupsIn(view).some(
    (group) => group.maxLossMs !== undefined && group.volumes.some((name) => volumes.includes(name)),
  );

/** A home that holds a lease also hands its volumes over when its machine shuts down, because a failover would lose writes. */
const mustHandOver = (view: ClusterView, home: Readonly<Node>, volumes: readonly string[]): boolean =>
  home.spec.Availability === 'drain' ||
  isSwitchedOffWithFailover(view, home, volumes) ||
  (home.status.stopping !== undefined && confirmedLeaseOf(view, volumes, home) !== undefined);

function planRunning(
  { view, nowMs, newId }: Input,
  plan: StandbyPlan,
  promotion: Readonly<Promotion>,
  groups: readonly VolumeGroup[],
): void {
  const { id: standbyId, volumes, cause } = promotion;
  const fail = (error: string): void =>
    void plan.changes.push(promotions.patch(promotion, { state: 'failed', error }));
  const row = standbys.rows(view).get(standbyId);
  const [source, node] = [sourceOf(view, volumes), resolveNode(view, promotion.to)];
  if (row === undefined || row.isDiscarded) return fail('the standby no longer exists');
  if (node === undefined || node.status.state === 'down')
    return fail(`node ${promotion.to.hostname} is down`);
  if (source.state === 'unclear') return fail(source.reason);
  if (!isSameNode(view, source.home, promotion.from))
    return fail(`the volumes are now on ${source.home.hostname}`);
  if (source.state === 'busy') return;
  // A failover withholds the home's lease, so it ends when the home is back, even while the standby's node reconnects.
  if (promotion.isAutomatic && source.state !== 'down')
    return fail(`node ${source.home.hostname} was down for a moment, and is back`);
  // The old node is usable, so do a handover, which loses no data, even if a failover was requested.
  // That node writes again, so the user's confirmation that it is off must not count if it disappears once more.
  if (cause === 'failover' && source.state === 'usable' && !promotion.isDataMissing)
    return void plan.changes.push(promotions.patch(promotion, { cause: 'request' }));
  if (!isUp(node)) return;
  const job = { standbyId, from: source.home, to: referenceTo(node), dueAtMs: 0 };
  const group = groups.find((each) => overlap(each, promotion));
  if (promotion.isAutomatic) {
    const reason = whyNotAutomatic(view, promotion, { home: source.home, nowMs });
    if (reason !== undefined) return fail(reason);
  }
  const doubt = whyNotWithoutData(view, promotion, nowMs);
  if (doubt !== undefined) return fail(doubt);
  const rollbacks = (group?.services ?? [])
    .flatMap((each) => fallbackOf(view, each, row) ?? [])
    .map((serving) =>
      planReturnTo(
        { view, nowMs, newId },
        serving,
        'the update could not start, and the standby had to take over',
      ),
    );
  const [refusal] = rollbacks.flatMap(({ refusals }) => refusals);
  const isUrgent =
    source.state !== 'usable' ||
    source.node.status.stopping !== undefined ||
    promotion.diskFault !== undefined;
  if (refusal !== undefined && !isUrgent)
    return fail(`an update can neither start nor be rolled back: ${refusal.message}`);
  // One service at a time, because each rollback is admitted against the present state.
  const rollback = rollbacks.find(({ changes }) => changes.length > 0);
  if (rollback !== undefined) return void plan.changes.push(...rollback.changes);
  if (cause === 'failover') return void plan.jobs.push({ ...job, kind: 'failover' });
  if (source.state !== 'usable') return fail(source.reason);
  if (group === undefined) return fail('no service asks for a standby any longer');
  if (isGrowing(view, group)) return;
  if (cause === 'drain' && !mustHandOver(view, source.node, volumes))
    return fail(`node ${source.home.hostname} is no longer drained`);
  const [migration] = source.node.status.stopping ? [] : jobsCutShortBy(view, group.services);
  if (migration !== undefined && volumeLocks.rows(view).get(volumes[0]!)?.stopsTasksOn === undefined)
    return fail(`that would cut job ${migration.spec.Name} short`);
  if (!(promotion.isReturn ? takesReturn : takesTasks)(node))
    return fail(`node ${promotion.to.hostname} takes no tasks`);
  const unsuitable = whyUnsuitable(view, isUrgent ? mainServicesOf(view, group) : group.services, node);
  if (unsuitable !== undefined)
    return fail(`the services cannot run on ${promotion.to.hostname}: ${unsuitable}`);
  plan.jobs.push(
    awaitsTurn(view, { promotion, node }, groups)
      ? { ...job, kind: 'round', group, dueAtMs: nextRoundAtMs(row, group, nowMs) }
      : { ...job, kind: 'handover', group },
  );
}

/** True if this promotion must wait for an earlier one, because the node has room for each group but not for all. */
function awaitsTurn(
  view: ClusterView,
  { promotion, node }: { promotion: Readonly<Promotion>; node: Readonly<Node> },
  groups: readonly VolumeGroup[],
): boolean {
  const reserving = groups.filter(({ services }) =>
    services.some(({ spec }) => Object.values(spec.TaskTemplate.Resources?.Reservations ?? {}).some(Boolean)),
  );
  const queue = [...promotions.rows(view).all()]
    .filter(
      (each) =>
        each.state === 'running' &&
        each.to.id === promotion.to.id &&
        reserving.some((group) => overlap(group, each)),
    )
    .sort((a, b) => a.version - b.version || a.id.localeCompare(b.id));
  const arriving = queue.slice(0, queue.findIndex(({ id }) => id === promotion.id) + 1);
  const services = reserving.flatMap((group) =>
    arriving.some((each) => overlap(group, each)) ? group.services : [],
  );
  return arriving.length > 1 && whyUnsuitable(view, services, node) !== undefined;
}

/**
 * Returns the standby that is meant to stay: the newest one on a suitable node, or else one that has no node yet.
 * A drained or paused node is suitable only if there is no other. If it is active again before its replacement is
 * complete, it keeps the standby. Afterwards nothing moves back, so a drain costs at most one whole copy.
 */
export function chooseActive(
  view: ClusterView,
  rows: readonly Readonly<Standby>[],
  context: { group: VolumeGroup; home: Readonly<Node>; nowMs: number },
): Readonly<Standby> | undefined {
  const fit = newestFirst(rows).filter((row) => row.node && whyUnfit(view, row, context) === undefined);
  return (
    fit.find(({ node }) => !isInactive(resolveNode(view, node!))) ??
    fit.find(() => !hasSpareNode(view, context.group.services, context.home)) ??
    rows.find(({ node }) => node === undefined)
  );
}

export const newestFirst = (rows: readonly Readonly<Standby>[]): Readonly<Standby>[] =>
  rows.toSorted((a, b) => ((b.copy ?? b.handedOver)?.atMs ?? 0) - ((a.copy ?? a.handedOver)?.atMs ?? 0));

function planGroup(
  input: Input,
  plan: StandbyPlan,
  group: VolumeGroup,
  rows: readonly Readonly<Standby>[],
): void {
  const { view, nowMs, newId } = input;
  const { volumes } = group;
  const source = sourceOf(view, volumes);
  const reachable = (row: Readonly<Standby>): NodeReference | undefined => {
    const node = row.node && resolveNode(view, row.node);
    return isUp(node) ? referenceTo(node) : undefined;
  };
  // After a handover, turn the old node's volumes into a standby copy that can be promoted. This works even while the
  // new home node is down.
  for (const row of rows) {
    const to = row.handedOver && reachable(row);
    // Skip this if the user has made the old node the volumes' home again.
    if (to && source.home !== undefined && source.home.id !== to.id)
      plan.jobs.push({ kind: 'take-over', standbyId: row.id, to, dueAtMs: afterFailure(row, nowMs) });
  }
  const takeover = planDiskTakeover(view, group, source, nowMs);
  if (takeover !== undefined) return void plan.changes.push(takeover);
  if (source.state !== 'usable') {
    if (source.state === 'down') plan.changes.push(...planAutomatic(input, group, source.home));
    // Ask the standby's node for the copy's age, because no round will now correct a time from a wrong clock.
    for (const row of source.state === 'down' ? rows : []) {
      const to = row.copy && reachable(row);
      if (to) plan.jobs.push({ kind: 'check-age', standbyId: row.id, to, dueAtMs: 0 });
    }
    const lost = source.state === 'missing' && recordedLossOf(view, volumes, source.home)?.row;
    // Record the loss, which only a waiting task shows so far. A restore or a move replaces that task, and would then
    // overwrite the last copy.
    if (source.state === 'missing' && !lost && !volumes.some((name) => isLostVolume(view, name)))
      for (const row of rows.filter((each) => each.copy && !isCopyDamaged(each)))
        plan.changes.push(patchFaults(row, { loss: { atMs: nowMs, error: source.reason, ...source.loss } }));
    if (lost)
      plan.jobs.push({
        kind: 'check-home',
        standbyId: lost.id,
        to: source.home,
        dueAtMs: afterFailure(lost, nowMs),
      });
    return;
  }
  const { home: from, node: home } = source;
  const stranded = group.services.find((each) => isLeftWaiting(view, each, home));
  // Do not roll back during an operation on the volumes, because the update may be waiting for a move.
  if (stranded && !volumes.some((name) => operationOn(view, name))) {
    plan.changes.push(
      ...planReturnTo(input, stranded, 'the update could not start, and the earlier task has ended').changes,
    );
    if (plan.changes.length > 0) return;
  }
  const [arrival] = [...promotions.rows(view).all()]
    .filter((each) => each.state === 'done' && overlap(each, group) && isNode(view, each.to, home.id))
    .sort((a, b) => (b.startIndex ?? 0) - (a.startIndex ?? 0));
  const escape = arrival && planReturn(input, group, rows, arrival);
  if (escape !== undefined) return void plan.changes.push(escape);
  // During a shutdown, accept the lease's standby even if it is unfit, because a failover would use it anyway.
  const successorId = home.status.stopping && confirmedLeaseOf(view, volumes, home)?.standbyId;
  const chosen = chooseActive(view, rows, { group, home, nowMs });
  const active =
    (chosen?.copy
      ? undefined
      : rows.find(
          (row) =>
            row.id === successorId && !standbyFaultsOf(row).disk && !isCutOff(view, row, { group, home }),
        )) ?? chosen;
  if (active === undefined) {
    const epoch = Math.max(1, ...rows.map((row) => row.epoch));
    // The next node may be as full as the last one, so the failure of a first copy stands until one succeeds.
    const [full] = rows.flatMap((row) => (row.copy ? [] : (standbyFaultsOf(row).disk ?? [])));
    const faults = full && { attempt: { atMs: full.atMs, error: full.error } };
    return void plan.changes.push(standbys.put({ id: newId(), volumes, epoch, ...(faults && { faults }) }));
  }
  const isComplete = volumes.every((name) => Object.hasOwn(active.copy?.volumes ?? {}, name));
  const others = newestFirst(rows.filter((row) => row !== active));
  // A standby that witnesses a lease stays until the home has given that up, or a cut-off home would stop for nothing.
  const witnesses = new Set(Array.from(leases.rows(view).all(), ({ standbyId }) => standbyId));
  const isWayBack = ({ node }: Readonly<Standby>): boolean =>
    isNode(view, node, arrival?.from.id) && awaitedArrivals(view, arrival, nowMs).length > 0;
  const makeshift = others.find((row) => fitsMainServices(view, row, { group, home, nowMs }));
  const isOutdone = (row: Readonly<Standby>): boolean =>
    active.node === undefined &&
    makeshift === others[0] &&
    row !== makeshift &&
    !isCopyDamaged(makeshift!) &&
    volumes.every((name) => Object.hasOwn(makeshift!.copy?.volumes ?? {}, name));
  for (const row of others)
    if (
      ((isComplete || isOutdone(row)) && !witnesses.has(row.id) && !isWayBack(row)) ||
      (row.copy ?? row.handedOver) === undefined
    )
      plan.changes.push(discard(row));

  const target = active.node && resolveNode(view, active.node);

  if (active.copy !== undefined && takesTasks(target) && mustHandOver(view, home, volumes)) {
    // A handover sends one round, and then stops the tasks for all that they wrote meanwhile, so that round must be short.
    const isBehind = !isComplete || nowMs > active.copy.atMs + active.copy.durationMs + caughtUpMs;
    if (isBehind && home.status.stopping === undefined) {
      const [to, dueAtMs] = [
        referenceTo(target),
        worstFaultOf(active) ? nextRoundAtMs(active, group, nowMs) : 0,
      ];
      return void plan.jobs.push({ kind: 'round', standbyId: active.id, group, from, to, dueAtMs });
    }
    if (afterFailure(active, nowMs) > nowMs) return;
    // A handover stops the volumes' tasks, and a migration on this node may be using them.
    if (
      home.status.stopping === undefined &&
      [...jobsAwaitedBy(view, home), ...jobsCutShortBy(view, group.services)].length > 0
    )
      return;
    const request = { id: active.id, volumes, from, to: referenceTo(target), cause: 'drain' } as const;
    return void plan.changes.push(storePromotion(view, request));
  }
  if (active.node === undefined)
    plan.jobs.push({
      kind: 'place',
      isUnprotected: makeshift === undefined,
      standbyId: active.id,
      group,
      from,
      dueAtMs: afterFailure(active, nowMs),
    });
  // Until the new standby has a copy, keep updating an old one: a standby on an unfit node is better than none.
  const old = others.find(
    (row) => !active.copy && !isNode(view, row.node, home.id) && !(active.node && standbyFaultsOf(row).disk),
  );
  for (const updated of old ? [old, active] : [active]) {
    const to = reachable(updated);
    if (to === undefined || updated.handedOver !== undefined) continue;
    plan.jobs.push({
      kind: 'round',
      standbyId: updated.id,
      group,
      from,
      to,
      dueAtMs: nextRoundAtMs(
        updated,
        hasGivenUpFailover(input, updated) || isOutdated(input, updated)
          ? { ...group, intervalMs: 0 }
          : hasCrashedSince(view, group, updated)
            ? { ...group, intervalMs: Math.min(group.intervalMs, retryMs) }
            : group,
        nowMs,
      ),
    });
  }
}

/** True if volumes may return to this node. A drained one counts, because tasks start there until a standby has taken over. */
const takesReturn = (node: Readonly<Node> | undefined): boolean =>
  isUp(node) && node.spec.Availability !== 'pause' && node.status.stopping === undefined;

/** Takes the volumes from a new home that cannot start a service: to the former home if possible, or else to any standby. */
function planReturn(
  { view, nowMs }: Input,
  { volumes, services }: VolumeGroup,
  rows: readonly Readonly<Standby>[],
  arrival: Readonly<Promotion>,
): Change | undefined {
  const refusal = refusalAfter(view, arrival, nowMs);
  if (refusal === undefined) return undefined;
  const usable = rows.filter((row) => {
    const { id, node: reference, copy } = row;
    const node = reference && resolveNode(view, reference);
    const triedAtMs = promotions.rows(view).get(id)?.updatedAtMs ?? -Infinity;
    return (
      copy &&
      !standbyFaultsOf(row).obstacle &&
      Math.abs(nowMs - triedAtMs) >= returnRetryMs &&
      takesReturn(node) &&
      !whyUnsuitable(view, services, node!)
    );
  });
  const former = usable.find(({ node }) => isNode(view, node, arrival.from.id));
  const { id, node } = former ?? usable[0] ?? {};
  if (id === undefined) return undefined;
  // If the former home refuses the service too, no other node is to blame.
  const arrivals = former ? {} : arrival.arrivals;
  return storePromotion(view, {
    id,
    volumes,
    from: arrival.to,
    to: referenceTo(resolveNode(view, node!)!),
    cause: 'request',
    isReturn: true,
    refusal,
    arrivals,
  });
}

/**
 * True if a failover was given up since the last round. A round is then due, because the standby's node renews no
 * lease until it has one.
 */
function hasGivenUpFailover({ view, nowMs }: Input, { id, copy }: Readonly<Standby>): boolean {
  const { cause, updatedAtMs = 0 } = promotions.rows(view).get(id) ?? {};
  return cause === 'failover' && copy !== undefined && copy.atMs < updatedAtMs && updatedAtMs <= nowMs;
}

const isOutdated = ({ view, nowMs }: Input, { copy }: Readonly<Standby>): boolean =>
  copy !== undefined && (replacedVolumesOf(view, copy, nowMs).length > 0 || lacksJob(view, copy, nowMs));

function planAutomatic({ view, nowMs }: Input, group: VolumeGroup, from: NodeReference): Change[] {
  const verdict = judgeFailover(view, group, { home: from, nowMs });
  if (verdict.reason !== undefined) return [];
  const { standbyId: id, to, volumes } = verdict;
  const last = promotions.rows(view).get(id);
  if (last?.isAutomatic && Math.abs(nowMs - last.updatedAtMs) < retryMs) return [];
  return [storePromotion(view, { id, volumes, from, to, cause: 'failover', isAutomatic: true })];
}

/** A record stays for as long as its old home has volumes to set aside or to remove, however many there are. */
function expiredPromotions({ view, nowMs }: Input): Change[] {
  return [...promotions.rows(view).all()]
    .filter(({ state, diverged }) => state !== 'running' && diverged === undefined)
    .sort((a, b) => b.version - a.version)
    .filter(
      (row, index) =>
        (index >= outcomesKeptMax ||
          nowMs > row.updatedAtMs + outcomeLifeMs ||
          (row.state === 'done' && row.refusal !== undefined)) &&
        !isRefusalKept(view, row) &&
        !hasTakenBackJob(view, row) &&
        !hasTakenBackRestore(view, row),
    )
    .map(({ id, version }) => promotions.delete(id, version));
}
