/**
 * Restores a snapshot for an undo. All volumes are staged while the services run, so most failures change nothing. Then
 * the services stop, and the transfer swaps the volumes in. Every swap is recorded before and after, and marks the volume, so a
 * new leader neither repeats one nor loses the name of the data that was set aside.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { EnxameError, formatBytes, isTerminal, serviceLabels, type ClusterView } from '#libs/model';
import { holdOn, planFound, stackSnapshots, type NodeReference, type SnapshotCopy } from '#libs/orchestrator';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import { changesNode, type Part } from '../../data/transfers/commit.js';
import { partOn, transfer, type StagedPart, type Transfer } from '../../data/transfers/transfer.js';
import { planReplaced } from '../../data/volume-backups/replaced-data.js';
import { checkOnlyTasksUse } from '../../data/volumes/move-rules.js';
import type { HeldLock } from '../../data/volumes/volume-locks.js';
import type { DataRun } from './data-run.js';
import { lateWriters, placesOf, requireNoJob } from './data-undo.js';
import type { DataVolume, Deployment } from './deployment-table.js';
import { planHolds } from './holds.js';
import { refusal } from '../refusal.js';

/** Another try cannot cure this failure. */
export class ChangedSnapshotError extends EnxameError {}

const swapLabel = 'com.enxame.swap';
const pollMs = 100;
const cleanUpMsMax = 30_000;

interface Place extends Record<'from' | 'to', NodeReference> {
  copy: SnapshotCopy;
}

export async function restoreSnapshot(run: DataRun, lock: HeldLock): Promise<void> {
  const { view, write } = run;
  const { signal } = lock;
  const { stack, data } = run.read();
  const snapshot = stackSnapshots.rows(view()).get(data!.snapshotId!);
  if (snapshot === undefined) throw refusal('it was removed');
  const parts = snapshot.copies
    .filter(({ volume }) => !volumeOf(run, volume).isRestored)
    .map((copy): Place => ({ copy, ...placesOf(view(), copy) }));
  const steps: Transfer = {
    mode: 'undo',
    async stage() {
      await write(() => ({ data: { text: 'copying the snapshot' } }));
      const staged: StagedPart[] = [];
      for (const part of parts)
        if (!(await settle(run, part, signal)))
          staged.push({
            ...partOn(view(), part.copy.volume, part.to, lock),
            digest: await stage(run, part, signal),
            labels: { [swapLabel]: run.newId() },
          });
      await requireReplaceable(run, staged, signal);
      return staged;
    },
    async stop(staged) {
      await write((now, deployment) => {
        if (!deployment.data!.isStopping) requireNoJob(now, stack);
        const stops = [...new Set([...deployment.data!.stops, ...lateWriters(now, stack)])];
        const stopping = {
          ...deployment.data!,
          stops,
          isStopping: true as const,
          text: 'stopping the services',
        };
        return { data: stopping, changes: planHolds(now, { ...deployment, data: stopping }) };
      });
      while (hasTasksToStop(view(), run.read())) await sleep(pollMs, undefined, { signal });
      // Check again: a container may have begun to use a volume, or a node may have failed, while the services stopped.
      await requireReplaceable(run, staged, signal);
      requireServices(view(), run.read());
      await lock.stopTasks(staged);
    },
    beforeInstall: ({ volume, labels }) => change(run, volume, { swapId: labels![swapLabel] }),
    record: (_view, swapped) => run.plan(planSwapped(swapped)),
  };
  try {
    await transfer(run, lock, steps);
  } catch (error) {
    await cleanUp(run, parts);
    throw error;
  }
  await write((now, { data: step }) => ({
    data: { state: 'done' },
    changes: step!.volumes.flatMap(({ name }) => [
      ...planFound(now, name),
      ...planReplaced(now, name, run.clock.nowMs()),
    ]),
    notes: step!.volumes.flatMap(({ name, replaced }) =>
      replaced
        ? `The replaced data of ${name} is kept as volume ${replaced.name} on ${replaced.node.hostname}.`
        : [],
    ),
  }));
}

const volumeOf = (run: DataRun, volume: string): DataVolume =>
  run.read().data!.volumes.find(({ name }) => name === volume)!;

/** Returns the digest that the swap needs. */
async function stage({ nodes }: DataRun, { copy, from, to }: Place, signal: AbortSignal): Promise<string> {
  const { volume, name } = copy;
  const { volume: source } = await nodes.facts(from, name, signal);
  if (source === undefined) throw refusal(`node ${from.hostname} no longer has its volume ${name}`);
  const changed = (): Error =>
    new ChangedSnapshotError(
      'failed-precondition',
      `the files of volume ${name} on ${from.hostname} have changed since it was taken. To use it anyway, export it and import it as ${volume}`,
    );
  if (source.isEmpty && copy.content?.files) throw changed();
  if (from.id === to.id) {
    const request = { targets: { [name]: volume }, maxPauseMs: serviceLabels.backup.maxPauseMs.defaultValue };
    const { clones } = await nodes.clone(to, request, signal);
    const { digest, content } = clones[0]!;
    if (content && copy.content && !isDeepStrictEqual(content, { ...copy.content })) throw changed();
    return digest;
  }
  const { freeBytes } = await nodes.facts(to, volume, signal);
  if (source.diskBytes > freeBytes)
    throw new EnxameError(
      'resource-exhausted',
      `not enough space on node ${to.hostname}: volume ${volume} needs ${formatBytes(source.diskBytes)}, and ${formatBytes(freeBytes)} are free. Free at least ${formatBytes(source.diskBytes - freeBytes)}`,
    );
  const digest = await nodes.copy({
    volume: name,
    into: volume,
    from,
    to,
    progress: () => undefined,
    signal,
  });
  if (digest !== (await nodes.digest(from, name, signal)))
    throw new EnxameError(
      'data-damaged',
      `the copy of ${name} on node ${to.hostname} differs from the source`,
    );
  return digest;
}

async function requireReplaceable(
  { nodes }: DataRun,
  parts: readonly Part[],
  signal: AbortSignal,
): Promise<void> {
  for (const { volume, to } of parts) checkOnlyTasksUse(to, (await nodes.facts(to, volume, signal)).volume);
}

/** Throws if a user has removed a service, and so no longer wants the restore. After the first swap, it must finish. */
function requireServices(view: ClusterView, { data, steps }: Readonly<Deployment>): void {
  if (data!.volumes.some(({ swapId }) => swapId !== undefined)) return;
  for (const { kind, action, name, objectId } of steps)
    if (kind === 'service' && action !== 'remove' && objectId && !view.serviceByName(name))
      throw refusal(`service ${name} was removed by somebody else`);
}

function hasTasksToStop(view: ClusterView, { data }: Readonly<Deployment>): boolean {
  return data!.stops
    .flatMap((name) => view.serviceByName(name) ?? [])
    .flatMap(({ id }) => view.tasksOfService(id))
    .filter(({ nodeId = '' }) => (view.nodes.get(nodeId)?.status.state ?? 'down') !== 'down')
    .some((task) => isTold(task) && !isTerminal(task.status.state) && holdOn(view, task) !== undefined);
}

/** Asks the node about a swap whose answer was lost, and records the truth. Returns true if the volume is restored. */
async function settle(run: DataRun, { copy: { volume }, to }: Place, signal: AbortSignal): Promise<boolean> {
  const { swapId, isRestored = false } = volumeOf(run, volume);
  if (swapId === undefined || isRestored) return isRestored;
  // Once the staged data is gone, no swap is under way, and the node's answer is final.
  await run.nodes.discardCopy(to, volume, signal);
  const { volume: found } = await run.nodes.facts(to, volume, signal);
  // If the volume is changing nodes, the swap counts only once the store has committed it.
  const isElsewhere = changesNode(partOn(run.view(), volume, to, { id: swapId }));
  if (isElsewhere || (found !== undefined && found.labels[swapLabel] !== swapId)) {
    await change(run, volume, { swapId: undefined });
    return false;
  }
  const names = (await run.nodes.list(to, signal)).map(({ name }) => name);
  const replaced = names
    .filter((name) => name !== volume && name.replace(/-replaced-\d+$/, '') === volume)
    .sort()
    .at(-1);
  // If the volume is missing, the node was killed between setting it aside and putting the new data in its place.
  if (found === undefined)
    await change(run, volume, {
      replaced: replaced === undefined ? undefined : { name: replaced, node: to },
    });
  else await run.write(planSwapped([{ volume, to, replacedVolume: replaced }]));
  return found !== undefined;
}

async function cleanUp(run: DataRun, parts: readonly Place[]): Promise<void> {
  const signal = AbortSignal.timeout(cleanUpMsMax);
  // An empty write detects whether this leader's term has ended. If so, the staged data may be the new leader's.
  const isSuperseded = await run
    .write(() => ({}))
    .then(
      () => false,
      () => run.read().cancel === undefined,
    );
  if (isSuperseded) return;
  for (const part of parts) {
    // A node that cannot be reached removes its staged data at its next start.
    await run.nodes.discardCopy(part.to, part.copy.volume, signal).catch(() => undefined);
    await settle(run, part, signal).catch(() => undefined);
  }
}

function change(run: DataRun, volume: string, fields: Partial<DataVolume>): Promise<void> {
  return run.write((_view, deployment) => ({ data: withVolume(deployment, volume, fields) }));
}

function withVolume({ data }: Readonly<Deployment>, volume: string, fields: Partial<DataVolume>) {
  const volumes = data!.volumes.map((each) => (each.name === volume ? { ...each, ...fields } : each));
  return { volumes, text: 'replacing the data' };
}

const planSwapped =
  (parts: readonly Pick<Part, 'volume' | 'to' | 'replacedVolume'>[]): Parameters<DataRun['write']>[0] =>
  (view, { data }) => {
    const volumes = data!.volumes.map((each) => {
      const { to: node, replacedVolume: name } = parts.find(({ volume }) => volume === each.name) ?? {};
      if (node === undefined) return each;
      const replaced = name === undefined ? each.replaced : { name, node };
      return { ...each, isRestored: true as const, replaced, text: `restored on ${node.hostname}` };
    });
    const snapshot = stackSnapshots.rows(view).get(data!.snapshotId!);
    const copies = snapshot?.copies.map((copy) =>
      parts.some(({ volume }) => volume === copy.volume)
        ? { ...copy, replaced: volumes.find(({ name }) => name === copy.volume)!.replaced }
        : copy,
    );
    return {
      data: { volumes, text: 'replacing the data' },
      changes: snapshot ? [stackSnapshots.patch(snapshot, { copies })] : [],
    };
  };
