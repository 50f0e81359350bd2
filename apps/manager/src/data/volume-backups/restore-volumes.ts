/** The transfer of a restore, or of its undo. No task is stopped until all volumes have been restored and verified. */
import type { Log } from '#libs/log';
import { describeError, type ClusterStore, type ClusterView } from '#libs/model';
import { isLostVolume, lossIn, type NodeReference } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { requireTarget } from '../backup/target-table.js';
import { changesNode, type Part } from '../transfers/commit.js';
import { partOn, transfer, type StagedPart, type Transfer } from '../transfers/transfer.js';
import { checkOnlyTasksUse, recordedNodesOf } from '../volumes/move-rules.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import type { HeldLock } from '../volumes/volume-locks.js';
import { refusal } from './backup-sources.js';
import { NodeJobs, type Copy } from './node-jobs.js';
import {
  planRefused,
  planRestored,
  planStart,
  planSwap,
  planUnconfirmed,
  planUnswapped,
  type Outcome,
  type RestoreSource,
  type Run,
} from './operation-rules.js';
import { restorePlanAtStart } from './restore-rules.js';
import { withRoomAdvice } from './room-advice.js';
import { recordOf, type RestorePlan } from './tables.js';
import { listedOf, storeListing } from './target-survey.js';

interface Dependencies {
  store: ClusterStore;
  jobs: NodeJobs;
  nodes: NodeVolumes;
  clock: Clock;
  log: Log;
}

export async function restoreVolumes(
  deps: Dependencies,
  requested: RestorePlan,
  lock: HeldLock,
  run: Run,
): Promise<void> {
  const { store, jobs, nodes, clock, log } = deps;
  const [view, { signal }] = [() => store.view(), lock];
  const plan = restorePlanAtStart(view(), requested);
  await run.write((now, current) => planStart(now, current, plan));
  const { node, backups } = plan;
  const volumes = backups.map(({ into }) => into);
  const sources = new Map<string, RestoreSource>();
  const progress: Progress = { begun: [], committed: [] };
  const replaceable = async (): Promise<Copy[]> => {
    const copies = await jobs.copiesOn(node, volumes, signal);
    for (const copy of copies) checkOnlyTasksUse(node, copy);
    return copies;
  };
  const backupsOf = (parts: readonly Part[]) =>
    backups.filter(({ into }) => parts.some(({ volume }) => volume === into));
  const outcomeOf = (parts: readonly Part[]): Outcome => ({
    sources,
    replacedVolumes: parts.flatMap(({ replacedVolume }) => replacedVolume ?? []),
  });
  const steps: Transfer = {
    mode: 'restore',
    async stage() {
      await replaceable();
      const parts: StagedPart[] = [];
      for (const backup of backups) {
        const { into, fromVolume } = backup;
        sources.set(backup.volume, await examineSource(deps, node, backup, signal));
        const receipt = await (fromVolume === undefined
          ? jobs.stage(view(), node, backup, signal)
          : nodes.stageReplaced(node, into, fromVolume, signal));
        parts.push({ ...partOn(view(), into, node, lock), ...receipt });
      }
      // A container may have begun to use a volume during the download.
      await replaceable();
      return parts;
    },
    // A stop can take minutes. Nothing is marked until the node has answered after it, so a failover can still follow.
    async whileStopped() {
      await replaceable();
      progress.before = view();
      await run.write(planSwap);
    },
    async beforeInstall(part) {
      progress.begun.push(part);
      await run.write((now, current) => planUnconfirmed(now, current, part.volume, clock.nowMs()));
    },
    // Record each volume as it is committed. Otherwise, if a later one failed, an undo would use the record of an earlier restore.
    record: (now, parts) =>
      progress.committed.length + parts.length === backups.length
        ? []
        : planRestored(now, { restore: { ...plan, backups: backupsOf(parts) } }, outcomeOf(parts), {
            target: requireTarget(now).address,
            nowMs: clock.nowMs(),
          }),
    // The set-aside volume's files now belong to the restored volume, so a leftover takes no space.
    async afterCommit(parts) {
      progress.committed.push(...parts.map(({ volume }) => volume));
      for (const { fromVolume: volume } of backupsOf(parts))
        if (volume !== undefined)
          await nodes
            .removeReplaced(node, volume, signal)
            .catch((error: unknown) => log('warn', 'cannot remove a volume', { volume, error }));
    },
  };
  try {
    await run.end(outcomeOf(await transfer({ view, nodes, clock }, lock, steps)));
  } catch (cause) {
    await jobs.discard(node, volumes);
    await takeBackMarks(deps, { volumes, ...progress }, lock, run);
    const restored = progress.committed.join(', ');
    const error = restored ? refusal(`only ${restored} was restored: ${describeError(cause)}`) : cause;
    throw await withRoomAdvice(deps, view(), plan, error);
  }
}

interface Progress {
  /** The view without the marks of `planSwap`. */
  before?: ClusterView;
  begun: Part[];
  committed: string[];
}

/**
 * Lets tasks start again if their data is certain to be unchanged. A swap may have succeeded although its response was
 * lost, but once the staged copies are discarded, the node's answer is final.
 */
async function takeBackMarks(
  { store, jobs }: Dependencies,
  { volumes, before, begun, committed }: Progress & { volumes: string[] },
  { signal }: HeldLock,
  run: Run,
): Promise<void> {
  if (before === undefined) return;
  const open = begun.filter(({ volume }) => !committed.includes(volume));
  for (const part of open) {
    const isUnchanged = changesNode(part)
      ? recordedNodesOf(store.view(), part.volume)[0]?.id === part.from.id
      : await jobs.copiesOn(part.to, [part.volume], signal).then(
          ([now]) => now?.moveId !== part.moveId,
          () => false,
        );
    if (!isUnchanged) return;
  }
  await run.write((view) => [
    ...open.flatMap(({ volume }) => planRefused(view, before, volume)),
    ...(committed.length === 0 && volumes.length > 1 ? planUnswapped(view, before, volumes) : []),
  ]);
}

/** Finds out whether the data that a restore is about to bring is itself in doubt. */
async function examineSource(
  { store, jobs, clock }: Dependencies,
  node: NodeReference,
  { volume, into, backup, fromVolume }: RestorePlan['backups'][number],
  signal: AbortSignal,
): Promise<RestoreSource> {
  if (fromVolume !== undefined) return { copy: (await jobs.copiesOn(node, [fromVolume], signal))[0] };
  const before = store.view();
  // A copy under another name concerns the volume only if it is a dump that the user loads into a lost volume.
  if (backup === undefined || (into !== volume && !isLostVolume(before, volume))) return {};
  const listing = listedOf(before, await jobs.list(before, volume, node));
  await storeListing(store, before, volume, listing, clock.nowMs());
  const listed = listing.backups.find(({ id }) => id === backup.id);
  return { loss: listed && lossIn(listed, listing, recordOf(store.view(), volume)) };
}
