/** The leader's side of a round. The agent's `standby-routes.ts` describes the steps. */
import {
  diskProblemOf,
  EnxameError,
  errorCodeOf,
  faultOf,
  isBroken,
  type ClusterView,
  type RoundOffer,
  type RoundResult,
} from '#libs/model';
import { standbys, worstFaultOf, type Standby, type StandbyCopy } from '#libs/orchestrator';
import { latestBackupAtMs } from './copy-ages.js';
import type { JobDependencies } from './job-dependencies.js';
import { keepDropped } from './last-copies.js';
import { findLoss, lossError, originalsOf } from './lost-originals.js';
import { stretchedIntervalMs, type Job } from './plan-standbys.js';
import type { VolumeGroup } from './volume-groups.js';
import { sourceOf } from './volume-sources.js';
import { standbySteps } from './standby-steps.js';

export type Round = Extract<Job, { group: unknown; to: unknown }>;

/** In a `thorough` round, both nodes read all files. The `last` one follows the stop of the tasks. */
export type RoundKind = 'usual' | 'thorough' | 'last';

/**
 * Extra time for which the source node keeps the hashes of the data that it has sent, so that they survive a short
 * outage of the standby's node.
 */
const keepMarginMs = 600_000;

const keepMsOf = (row: Readonly<Standby>, group: VolumeGroup): number =>
  Math.ceil(2 * stretchedIntervalMs(row, group)) + keepMarginMs;

export function rowOf(view: ClusterView, { standbyId }: Job): Readonly<Standby> {
  const row = standbys.rows(view).get(standbyId);
  if (row === undefined) throw new EnxameError('not-found', 'the standby no longer exists');
  return row;
}

export async function sendRound(
  deps: JobDependencies,
  job: Round,
  kind: RoundKind,
  signal: AbortSignal,
): Promise<StandbyCopy> {
  const { store, nodes, clock, steadyClock, newId } = deps;
  const { standbyId, group, from, to } = job;
  const [row, roundId, beganAtMs] = [rowOf(store.view(), job), newId(), steadyClock.nowMs()];
  const [{ index }, originals] = [store.view(), originalsOf(store.view(), group.volumes)];
  const backupAtMs = latestBackupAtMs(store.view(), group.volumes);
  const refuseLoss = async (): Promise<void> => {
    const loss = await findLoss(nodes, from, originals, signal);
    if (loss !== undefined) throw lossError(loss);
  };
  const ask = standbySteps(nodes, standbyId, { signal });
  const offer = await ask<RoundOffer>(from, 'offer', {
    roundId,
    targetId: to.id,
    volumes: group.volumes,
    copiedVolumes: originals,
    maxPauseMs: group.maxPauseMs,
    keepMs: keepMsOf(row, group),
    isLast: kind === 'last',
  }).catch(async (error: unknown) => {
    if (errorCodeOf(error) === 'not-found' || isBroken(diskProblemOf(error))) await refuseLoss();
    throw error;
  });
  if (offer.volumes.some(({ name, createdAtMs }) => (originals[name] ?? createdAtMs) !== createdAtMs))
    await refuseLoss();
  await keepDropped({ nodes, to, signal }, row, { from, sent: group.volumes });
  const follows = kind === 'thorough' ? undefined : offer.follows;
  const fetch = { roundId, ...offer, follows, sourceId: from.id, ...nodes.addressOf(from) };
  const { takenAfterMs, pauseMs, sentBytes } = await ask<RoundResult>(to, 'fetch', fetch).catch(
    (error: unknown) => {
      // The standby's node passes on the home's errors, such as a full disk.
      const fault = faultOf(error);
      if (fault?.kind !== 'source') throw error;
      if (offer.readOnlyVolume !== undefined && isBroken(fault.disk))
        throw lossError({ volume: offer.readOnlyVolume, hostname: from.hostname, how: 'disk-failed' });
      const advice =
        fault.disk === 'full'
          ? `. Free some space there, or run "enxame volume move ${group.volumes[0]} --to NODE", which needs none`
          : isBroken(fault.disk)
            ? `. If its disk has failed, switch it off and run "enxame volume promote ${group.volumes[0]}"`
            : '';
      const message = `cannot read from the source node ${from.hostname}: ${fault.reason}${advice}`;
      throw new EnxameError(errorCodeOf(error), message, { fault });
    },
  );
  // A round from a former home, or from the middle of a restore, must not replace the copy.
  const source = sourceOf(store.view(), group.volumes);
  if (source.state !== 'usable' || source.home.id !== from.id)
    throw new EnxameError('conflict', 'reason' in source ? source.reason : 'the volumes have moved');
  await ask(to, 'commit', { roundId });
  const durationMs = steadyClock.nowMs() - beganAtMs;
  return {
    atMs: Math.floor(clock.nowMs() - durationMs + takenAfterMs),
    index,
    ...(backupAtMs > clock.nowMs() && { stampedAtMs: backupAtMs }),
    ...(kind !== 'last' && offer.readOnlyVolume !== undefined && { readOnlyVolume: offer.readOnlyVolume }),
    volumes: Object.fromEntries(offer.volumes.map(({ name, createdAtMs }) => [name, createdAtMs])),
    pauseMs,
    durationMs: Math.round(durationMs),
    sentBytes,
  };
}

/** A volume counts as idle if its last round sent no more than this. */
const idleBytesMax = 1e6;
const lookMsMax = 3_000;

/** The standby's copy with a new time, if the volumes have not changed. Undefined if a round must tell. */
export async function confirmUnchanged(
  { store, nodes, clock, steadyClock }: JobDependencies,
  job: Round,
  cancelled: AbortSignal,
): Promise<StandbyCopy | undefined> {
  const [{ standbyId, group, from, to }, view] = [job, store.view()];
  const [row, beganAtMs, atMs] = [rowOf(view, job), steadyClock.nowMs(), Math.floor(clock.nowMs())];
  const { volumes = {}, sentBytes = Infinity } = row.copy ?? {};
  const isPlain = !worstFaultOf(row) && latestBackupAtMs(view, group.volumes) <= atMs;
  if (!isPlain || sentBytes > idleBytesMax || Object.keys(volumes).sort().join() !== group.volumes.join())
    return undefined;
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(lookMsMax)]);
  const ask = standbySteps(nodes, standbyId, { signal, isRoutine: true });
  const roundId = await ask<string | null>(from, 'unchanged', {
    copiedVolumes: volumes,
    keepMs: keepMsOf(row, group),
  }).catch(() => null);
  const source = sourceOf(store.view(), group.volumes);
  if (roundId === null || source.state !== 'usable' || source.home.id !== from.id) return undefined;
  const ageMs = Math.ceil(steadyClock.nowMs() - beganAtMs);
  if (!(await ask<boolean>(to, 'confirm', { roundId, ageMs }).catch(() => false))) return undefined;
  return {
    atMs,
    index: view.index,
    volumes,
    pauseMs: 0,
    durationMs: Math.round(steadyClock.nowMs() - beganAtMs),
    sentBytes: 0,
  };
}
