/**
 * The transfers that make a standby the home. A handover loses nothing, and stops the tasks only for the last changes. A
 * new leader goes on from the step that its lock records. A failover uses the copy as it is.
 */
import { EnxameError, type ClusterView } from '#libs/model';
import { clearedByRound, patchFaults, promotions, usersOf, type Lease } from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { sendAnonymousVolumes } from '../standbys/anonymous-volumes.js';
import { FailedStops } from '../standbys/failed-stops.js';
import { leaseToOutlast, planForecast } from '../standbys/failover-rules.js';
import { pullImages } from '../standbys/image-pulls.js';
import type { JobDependencies } from '../standbys/job-dependencies.js';
import { sendNextLease } from '../standbys/next-lease.js';
import { stretchedIntervalMs, type Job } from '../standbys/plan-standbys.js';
import { planPromoted, type Promoted } from '../standbys/promotion-commit.js';
import { rowOf, sendRound, type Round, type RoundKind } from '../standbys/rounds.js';
import { findObstacle } from '../standbys/start-obstacles.js';
import { hasWriterOn, sparedByStep } from '../standbys/stop-order.js';
import { mainServicesOf } from '../standbys/volume-groups.js';
import { sourceOf } from '../standbys/volume-sources.js';
import { checkOnlyTasksUse } from '../volumes/move-rules.js';
import type { HeldLock } from '../volumes/volume-locks.js';
import type { Part } from './commit.js';
import { transfer, type Transfer } from './transfer.js';
import { standbySteps } from '../standbys/standby-steps.js';

type Failover = Extract<Job, { kind: 'failover' }>;

const pollMs = 50;
const answerMs = 5_000;
/** How long a reader may outlive the writers on a machine that shuts down. */
const readerGraceMs = 5_000;

/** Names one attempt to promote the standby. */
export const resumeKeyOf = (view: ClusterView, standbyId: string): string =>
  `${standbyId} ${promotions.rows(view).get(standbyId)?.startIndex}`;

export const partsOf = (
  { standbyId: moveId, from, to }: Pick<Promoted, 'standbyId' | 'from' | 'to'>,
  volumes: readonly string[],
): Part[] => volumes.map((volume) => ({ volume, from, to, moveId }));

export function handOver(
  deps: JobDependencies,
  job: Round,
  stops: FailedStops,
  signal: AbortSignal,
): Promise<void> {
  const [{ store, locks }, { standbyId, group, to }] = [deps, job];
  const resume = {
    key: resumeKeyOf(store.view(), standbyId),
    // A node's state is `unknown` until it has connected to a new leader. The database waits for no other absence.
    isExpected: () =>
      promotions.rows(store.view()).get(standbyId)?.state === 'running' &&
      ['ready', 'unknown'].includes(store.view().nodes.get(to.id)?.status.state ?? ''),
  };
  const request = {
    volumes: group.volumes,
    operation: 'promotion',
    waitsForBackup: true,
    signal,
    resume,
  } as const;
  return locks.hold(request, (lock) => runHandover(deps, job, stops, lock));
}

function runHandover(deps: JobDependencies, job: Round, stops: FailedStops, lock: HeldLock): Promise<void> {
  const { store, nodes, steadyClock } = deps;
  const [{ standbyId, group, from, to }, { signal, inherited }] = [job, lock];
  const [row, view] = [() => rowOf(store.view(), job), () => store.view()];
  const isShuttingDown = (): boolean => view().nodes.get(from.id)?.status.stopping !== undefined;
  const { cause, isReturn, diskFault } = promotions.rows(view()).get(standbyId) ?? {};
  // During a shutdown, send a round before any check, because the copy may be all that is left if the handover is refused.
  const sendsFirst = isShuttingDown();
  const isUrgent = sendsFirst || diskFault !== undefined;
  const evidence: Evidence = { lastRound: inherited.lastRound };
  let [sentAtMs, hasStopped] = [-Infinity, false];
  const catchUp = async (kind: RoundKind = 'usual'): Promise<void> => {
    const copy = await sendRound(deps, job, kind, signal);
    await proposeInSequence(
      store,
      () => (signal.throwIfAborted(), [patchFaults(row(), clearedByRound, { copy })]),
    );
    sentAtMs = steadyClock.nowMs();
  };
  const steps: Transfer = {
    mode: 'handover',
    async stage() {
      if (inherited.stopsTasksOn !== undefined) return partsOf(job, group.volumes);
      if (sendsFirst) await catchUp();
      else if (cause === 'drain' || isReturn || (group.maxLossMs !== undefined && row().copy?.readOnlyVolume))
        stops.requireTurn(standbyId);
      // On a failed disk the services are down already, so other containers are killed rather than waited for.
      for (const node of diskFault ? [to] : [from, to])
        for (const name of group.volumes)
          checkOnlyTasksUse(node, (await nodes.facts(node, name, signal)).volume, group.services);
      await requireStartable(deps, job, { isUrgent, signal });
      // The original is overwritten afterwards, so the copy must be proven equal. A shutdown leaves no time for that.
      if (!isShuttingDown()) await catchUp('thorough');
      if (!sendsFirst) await catchUp();
      return partsOf(job, group.volumes);
    },
    async stop(parts) {
      // Keep sending rounds, because a task may write for minutes before it stops, and the home can be lost meanwhile.
      let writtenAtMs = steadyClock.nowMs();
      const keepUp = async (): Promise<void> => {
        if (hasWriterOn(view(), group.volumes, from)) writtenAtMs = steadyClock.nowMs();
        else if (steadyClock.nowMs() - writtenAtMs > readerGraceMs && (isUrgent || isShuttingDown()))
          return killUsers(deps, job, group.volumes, signal);
        if (steadyClock.nowMs() - sentAtMs >= stretchedIntervalMs(row(), group)) await catchUp();
      };
      // What an earlier leader has stopped must not start again.
      for (const spares of isUrgent ? [] : sparedByStep(group))
        if (inherited.stopsTasksOn === undefined || spares.every((id) => inherited.spares?.includes(id)))
          await lock.stopTasks(parts, keepUp, { spares });
      await lock.stopTasks(parts, keepUp);
      hasStopped = true;
    },
    async whileStopped(parts) {
      if (evidence.lastRound === undefined) {
        if (diskFault) await killUsers(deps, job, group.volumes, signal);
        const lastRound = await sendRound(deps, job, 'last', signal);
        await sendAnonymousVolumes(nodes, view(), job, signal);
        await lock.record({ lastRound });
        evidence.lastRound = lastRound;
      }
      for (const part of parts) part.sourceCreatedByMs = evidence.lastRound.volumes[part.volume];
    },
    ...promoting(deps, job, group.volumes, evidence, signal),
  };
  return stops.attempt(
    standbyId,
    () => transfer({ ...deps, view }, lock, steps),
    () => hasStopped,
  );
}

async function requireStartable(
  deps: JobDependencies,
  job: Round,
  { isUrgent, signal }: { isUrgent: boolean; signal: AbortSignal },
): Promise<void> {
  const { store, nodes } = deps;
  const services = isUrgent ? mainServicesOf(store.view(), job.group) : job.group.services;
  const missing = await pullImages(deps, { services, node: job.to, signal });
  if (missing.length > 0)
    throw new EnxameError(
      'unavailable',
      missing.map(({ image, error }) => `image ${image}: ${error}`).join('; '),
    );
  const { error, sparesMainServices } = (await findObstacle(nodes, store.view(), job, signal)) ?? {};
  if (error !== undefined && !(isUrgent && sparesMainServices))
    throw new EnxameError('conflict', error, { fault: { kind: 'obstacle', sparesMainServices } });
}

export async function failOver(deps: JobDependencies, job: Failover, signal: AbortSignal): Promise<void> {
  const { store, locks, isLeaving, sleep } = deps;
  const view = (): ClusterView => store.view();
  const promotion = promotions.rows(view()).get(job.standbyId)!;
  const [{ volumes }, lease] = [promotion, leaseToOutlast(view(), promotion)];
  if (lease !== undefined) await outlast(deps, job, lease, signal);
  const hasEndpoint = (): boolean =>
    usersOf(view(), volumes).some(({ id }) =>
      view()
        .tasksOfService(id)
        .some((task) => isLeaving(task.id)),
    );
  await locks.hold({ volumes, operation: 'promotion', waitsForBackup: true, signal }, (lock) =>
    transfer({ ...deps, view }, lock, {
      mode: 'failover',
      stage: async () => partsOf(job, volumes),
      async stop(parts) {
        // If the home has lost the data, kill its tasks, because the copy would age during their grace period.
        await lock.stopTasks(parts, async () => {
          if (promotion.isDataMissing) await killUsers(deps, job, volumes, lock.signal);
        });
        while (hasEndpoint()) await sleep(pollMs, lock.signal);
      },
      ...promoting(deps, job, volumes, { endedLeaseId: lease?.id }, lock.signal),
    }),
  );
}

/** Waits until the old node has killed its writers. Both grantors check again as they promote. */
async function outlast(
  { store, nodes, remainingMs, sleep, clock }: JobDependencies,
  { standbyId, to }: Failover,
  lease: Readonly<Lease>,
  signal: AbortSignal,
): Promise<void> {
  const query = promotions.rows(store.view()).get(standbyId)?.isAutomatic ? '?automatic=1' : '';
  const ask = standbySteps(nodes, standbyId, { signal });
  for (;;) {
    const waitMs = Math.max(await ask<number>(to, `revoke${query}`), remainingMs(lease));
    if (waitMs <= 0) return;
    const forecast = planForecast(store.view(), lease.id, { nowMs: clock.nowMs(), waitMs });
    if (forecast.length > 0) await store.propose(forecast).catch(() => undefined);
    await sleep(Math.ceil(Math.min(waitMs, answerMs)), signal);
  }
}

async function killUsers(
  { nodes }: JobDependencies,
  { standbyId, from }: Round | Failover,
  volumes: readonly string[],
  cancelled: AbortSignal,
): Promise<void> {
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(answerMs)]);
  await standbySteps(nodes, standbyId, { signal })(from, 'kill', { volumes }).catch(() => undefined);
}

/** Why the old home no longer writes. */
type Evidence = Pick<Promoted, 'lastRound' | 'endedLeaseId'>;

/** The steps that both modes share. The standby's node turns its whole copy into volumes at once. */
function promoting(
  { store, nodes, clock, ages, remainingMs, newId }: JobDependencies,
  { standbyId, from, to }: Round | Failover,
  volumes: readonly string[],
  evidence: Evidence,
  signal: AbortSignal,
): Pick<Transfer, 'install' | 'record'> {
  const ids = { standbyId, from, to, nextStandbyId: newId() };
  let nextLease: Promoted['nextLease'];
  return {
    async install() {
      // Check the source again, because the previous holder of the lock may have moved or restored the volumes.
      const source = sourceOf(store.view(), volumes);
      const isUsable =
        source.state === 'usable' && !promotions.rows(store.view()).get(standbyId)?.isDataMissing;
      if (source.home?.id !== from.id || (isUsable && evidence.lastRound === undefined))
        throw new EnxameError(
          'conflict',
          `the state of the volumes on ${from.hostname} has changed. Try again`,
        );
      const body = { volumes, afterLease: evidence.endedLeaseId !== undefined };
      await standbySteps(nodes, standbyId, { signal })(to, 'promote', body);
      nextLease = await sendNextLease(nodes, store.view(), { ...ids, ...evidence }, newId());
    },
    record: (view) =>
      planPromoted(view, { ...ids, ...evidence, nextLease, ages, remainingMs, nowMs: clock.nowMs() }),
  };
}
