/**
 * Every move, promotion, restore, import and undo: stage the data, stop the writers, send the last changes, commit, and
 * set the old data aside. Volumes change their node in one transaction, so a failure at any step leaves all of them where
 * they were. docs/contributing/standbys.md has the states.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Change, ClusterView } from '#libs/model';
import { isReplacedInPlace, leaseOn, standbyOwners, type NodeReference } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { disownAnonymousVolumes } from '../standbys/anonymous-volumes.js';
import { mustKeepStandby } from '../standbys/lost-originals.js';
import { recordedNodesOf } from '../volumes/move-rules.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import type { HeldLock } from '../volumes/volume-locks.js';
import {
  changesNode,
  forgetDeparture,
  planCommit,
  transferModes,
  type Part,
  type TransferMode,
} from './commit.js';

export interface TransferDependencies {
  view(): ClusterView;
  nodes: Pick<NodeVolumes, 'ask' | 'facts' | 'commit'>;
  clock: Clock;
}

/** What keeps other operations, and later the tasks, away from the volumes. */
export type TransferLock = Pick<HeldLock, 'signal' | 'stopTasks' | 'finish'>;

/** A part whose data is in the staging directory of its target. */
export interface StagedPart extends Part {
  /** The node's receipt for that directory. */
  digest?: string;
  labels?: Record<string, string> | undefined;
}

/** What differs between the modes. */
export interface Transfer {
  mode: TransferMode;
  /** Brings the data to the target while the tasks run. */
  stage(): Promise<StagedPart[]>;
  /** By default, all tasks stop at once. */
  stop?(parts: StagedPart[]): Promise<void>;
  /** The last step that leaves the target's volumes as they are. It may complete the parts. */
  whileStopped?(parts: StagedPart[]): Promise<void>;
  beforeInstall?(part: StagedPart): Promise<void>;
  /** Turns the data into the target's volumes. By default, that is each part's staging directory. */
  install?(): Promise<void>;
  /** More changes for the transaction that commits these parts. */
  record?(view: ClusterView, parts: StagedPart[]): Change[];
  afterCommit?(parts: StagedPart[]): Promise<void>;
}

/** Longer than the time between two renewals of a lease. */
const releaseWaitMs = 10_000;
const pollMs = 100;

/** The tasks start again when the lock is released. */
export async function transfer(
  deps: TransferDependencies,
  lock: TransferLock,
  steps: Transfer,
): Promise<StagedPart[]> {
  const { view, nodes, clock } = deps;
  const [{ signal }, { mode }] = [lock, steps];
  const { source, proof, oldData } = transferModes[mode];

  const parts = await steps.stage();
  if (oldData === 'old-copy')
    for (const part of parts) part.keepsStandby = await mustKeepStandby(nodes, view(), part.volume, signal);

  signal.throwIfAborted();
  await (steps.stop ?? lock.stopTasks)(parts);
  if (proof === 'ended') await awaitRelease(deps, parts, signal);

  await steps.whileStopped?.(parts);
  const leaving = parts.filter(changesNode);
  for (const { volume, to } of source === 'home' ? [] : leaving)
    if (source === 'standby' || standbyOwners(view()).has(volume))
      await disownAnonymousVolumes(nodes, view(), { volumes: [volume], to }, signal);
  const forget = (): Change[] => parts.flatMap((part) => forgetDeparture(view(), part));
  if (proof === 'ended' && forget().length > 0) await lock.finish(forget);

  // Where a volume stays on its node, the node's rename is what counts, so that is recorded at once.
  const batches = [...parts.filter((part) => !changesNode(part)).map((part) => [part]), leaving];
  for (const batch of batches.filter(({ length }) => length > 0)) {
    if (steps.install) await steps.install();
    else
      for (const part of batch) {
        await steps.beforeInstall?.(part);
        signal.throwIfAborted();
        part.replacedVolume = await install(nodes, part, { keepsLabels: source !== 'home' });
      }
    await lock.finish(() => [
      ...(steps.record?.(view(), batch) ?? []),
      ...planCommit(view(), mode, batch, clock.nowMs()),
    ]);
    await steps.afterCommit?.(batch);
  }
  return parts;
}

/** It cannot be aborted, because a client's disconnect must not keep the result from being recorded. */
async function install(
  nodes: TransferDependencies['nodes'],
  { volume, to: node, moveId, digest = '', labels = {} }: StagedPart,
  { keepsLabels }: { keepsLabels: boolean },
): Promise<string | undefined> {
  const [body, { signal }] = [{ moveId, digest, labels, keepsLabels }, new AbortController()];
  return (await nodes.commit(node, volume, body, signal)) ?? undefined;
}

/**
 * Waits for the home to give up its lease. No failover is possible on new data, so the lease could only kill the new
 * tasks for nothing.
 */
async function awaitRelease(
  { view }: TransferDependencies,
  parts: readonly Part[],
  signal: AbortSignal,
): Promise<void> {
  const isLeased = ({ volume }: Part): boolean => {
    const holder = view().nodes.get(leaseOn(view(), volume)?.holderId ?? '');
    return holder?.status.state === 'ready' && isReplacedInPlace(view(), volume, holder.id);
  };
  const untilMs = performance.now() + releaseWaitMs;
  while (parts.some(isLeased) && performance.now() < untilMs) await sleep(pollMs, undefined, { signal });
}

/** The part for data that comes from outside the volume, and replaces the copy on `to`, or else the recorded one. */
export function partOn(
  view: ClusterView,
  volume: string,
  to: NodeReference,
  { id: moveId }: Pick<HeldLock, 'id'>,
): Part {
  const recorded = recordedNodesOf(view, volume);
  return { volume, from: recorded.find(({ id }) => id === to.id) ?? recorded[0] ?? to, to, moveId };
}
