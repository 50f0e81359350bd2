/** Takes the snapshot that precedes a deployment. The volumes of one node are copied at one instant. */
import { errorCodeOf, formatBytes, type Draft } from '#libs/model';
import {
  distinctNodes,
  keptSnapshots,
  stackSnapshots,
  type NodeReference,
  type SnapshotCopy,
  type StackSnapshot,
} from '#libs/orchestrator';
import type { HeldLock } from '../../data/volumes/volume-locks.js';
import type { DataRun } from './data-run.js';
import { removeCopies } from './snapshot-remover.js';
import { maxPauseMsOf, newSnapshot, planDiscards } from './snapshot-rules.js';

type Snapshot = Draft<StackSnapshot>;

export async function takeSnapshot(run: DataRun, { signal }: HeldLock): Promise<void> {
  const { view, nodes, write } = run;
  // Remove the copies of an interrupted attempt first, because they may take the room that this one needs.
  const interrupted = stackSnapshots.rows(view()).get(run.read().data!.snapshotId ?? '');
  if (interrupted !== undefined)
    await removeCopies(view(), nodes, interrupted, signal).catch(() => undefined);
  const draft = newSnapshot(view(), run.read(), run.clock.nowMs());
  await write(() => ({
    data: { snapshotId: draft.id, text: 'taking a snapshot' },
    changes: [stackSnapshots.put(draft)],
  }));
  const { takenAtMs, copies, missingBytes } = await copyAll(run, draft, signal).catch(
    async (error: unknown) => {
      if (errorCodeOf(error) !== 'resource-exhausted' || planDiscards(view(), run.read(), draft).length === 0)
        throw error;
      // The disk is full, so remove surplus snapshots early and retry. Otherwise a disk with room for only two snapshots
      // would block every later deployment.
      await write((now, deployment) => ({
        changes: planDiscards(now, deployment, draft),
        notes: ['An older snapshot was removed early, to make room for the new one.'],
      }));
      const discarded = stackSnapshots
        .where(view(), 'stack', draft.stack)
        .filter(({ state }) => state === 'discarded');
      for (const row of [draft, ...discarded])
        await removeCopies(view(), nodes, row, signal).catch(() => undefined);
      return copyAll(run, draft, signal);
    },
  );
  await write((now, deployment) => {
    const discards = planDiscards(now, deployment, draft);
    const freed = keptSnapshots(now, draft.stack)
      .filter(({ id }) => discards.some((change) => 'id' in change && change.id === id))
      .flatMap((row) => row.copies.filter(({ isRemoved }) => !isRemoved));
    const toFree = ({ id }: NodeReference): number =>
      freed.reduce(
        (rest, copy) => rest - (copy.node.id === id ? copy.sizeBytes : 0),
        missingBytes.get(id) ?? 0,
      );
    const tooFull = distinctNodes(
      now,
      copies.map(({ node }) => node),
    ).filter((node) => toFree(node) > 0);
    // Put the warning in the volume's text too. Clients show that at once, but the notes only at the deployment's end.
    const volumes = copies.map(({ volume: name, sizeBytes, node }) => ({
      name,
      text: `snapshot taken (${formatBytes(sizeBytes)} on ${node.hostname})${toFree(node) > 0 ? `, but there is no room to restore it until you free ${formatBytes(toFree(node))}` : ''}`,
    }));
    return {
      data: { state: 'done', volumes },
      notes: tooFull.map(
        (node) =>
          `Node ${node.hostname} has no room to restore the snapshot, which takes another copy. Before an undo with data, free at least ${formatBytes(toFree(node))} there.`,
      ),
      changes: [
        ...discards,
        stackSnapshots.patch(stackSnapshots.rows(now).get(draft.id)!, { state: 'kept', takenAtMs, copies }),
      ],
    };
  });
}

/** All nodes work at once, so that their instants are close. Returns only when all have stopped. */
async function copyAll(
  run: DataRun,
  draft: Snapshot,
  signal: AbortSignal,
): Promise<Pick<Snapshot, 'takenAtMs' | 'copies'> & { missingBytes: ReadonlyMap<string, number> }> {
  const maxPauseMs = maxPauseMsOf(run.view(), run.read().stack, run.read().content.services);
  const failed = new AbortController();
  const either = AbortSignal.any([signal, failed.signal]);
  const [times, copies]: [number[], SnapshotCopy[]] = [[], []];
  const missingBytes = new Map<string, number>();
  const nodes = distinctNodes(
    run.view(),
    draft.copies.map(({ node }) => node),
  );
  const jobs = nodes.map(async (node) => {
    const own = draft.copies.filter((copy) => copy.node.id === node.id);
    const targets = Object.fromEntries(own.map(({ volume, name }) => [volume, name]));
    const {
      ageMs,
      clones,
      missingBytes: missing = 0,
    } = await run.nodes.clone(node, { targets, maxPauseMs }, either);
    missingBytes.set(node.id, missing);
    times.push(run.clock.nowMs() - ageMs);
    for (const copy of own) {
      const { digest, diskBytes, content } = clones.find(({ volume }) => volume === copy.volume)!;
      await run.nodes.commit(node, copy.name, { moveId: draft.id, digest, labels: {} }, either);
      copies.push({ ...copy, sizeBytes: diskBytes, ...(content && { content }) });
    }
  });
  await Promise.all(jobs.map((job) => job.catch((error: unknown) => failed.abort(error))));
  failed.signal.throwIfAborted();
  return {
    takenAtMs: Math.min(...times),
    copies: copies.sort((a, b) => (a.volume < b.volume ? -1 : 1)),
    missingBytes,
  };
}
