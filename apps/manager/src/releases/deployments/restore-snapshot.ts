/**
 * Restores a snapshot for an undo. All volumes are staged while the services run, so most failures change nothing. Then
 * the services stop, and each volume is swapped in. Every swap is recorded before and after, and marks the volume, so a
 * new leader neither repeats one nor loses the name of the data that was set aside.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { EnxameError, formatBytes, isTerminal, serviceLabels, type ClusterView } from '#libs/model';
import { holdOn, planFound, stackSnapshots, type NodeReference, type SnapshotCopy } from '#libs/orchestrator';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import { planReplaced } from '../../data/volume-backups/replaced-data.js';
import { checkOnlyTasksUse } from '../../data/volumes/move-rules.js';
import type { HeldLock } from '../../data/volumes/volume-locks.js';
import type { DataRun } from './data-run.js';
import { lateWriters, placesOf, requireNoJob } from './data-undo.js';
import type { DataVolume, Deployment } from './deployment-table.js';
import { planHolds } from './holds.js';
import { refusal } from './snapshot-rules.js';

/** Another try cannot cure this failure. */
export class ChangedSnapshotError extends EnxameError {}

const swapLabel = 'com.enxame.swap';
const pollMs = 100;
const cleanUpMsMax = 30_000;

interface Part extends Record<'from' | 'to', NodeReference> {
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
    .map((copy): Part => ({ copy, ...placesOf(view(), copy) }));
  const digests = new Map<Part, string>();
  try {
    await write(() => ({ data: { text: 'copying the snapshot' } }));
    for (const part of parts)
      if (!(await settle(run, part, signal))) digests.set(part, await stage(run, part, signal));
    await requireReplaceable(run, [...digests.keys()], signal);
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
    // A container may have begun to use a volume, or a node may have failed, while the services stopped.
    await requireReplaceable(run, [...digests.keys()], signal);
    requireServices(view(), run.read());
    for (const [{ copy, to: node }, digest] of digests) {
      const [{ volume }, swapId] = [copy, run.newId()];
      await change(run, volume, { swapId });
      const { replacedVolume } = await lock.swapIn({ volume, node, digest, labels: { [swapLabel]: swapId } });
      await recordSwap(run, volume, node, replacedVolume);
    }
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
async function stage({ nodes }: DataRun, { copy, from, to }: Part, signal: AbortSignal): Promise<string> {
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
  for (const { copy, to } of parts)
    checkOnlyTasksUse(to, (await nodes.facts(to, copy.volume, signal)).volume);
}

/** A user who removes the stack no longer wants its data replaced. After the first swap, only finishing makes it whole. */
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
async function settle(run: DataRun, { copy: { volume }, to }: Part, signal: AbortSignal): Promise<boolean> {
  const { swapId, isRestored = false } = volumeOf(run, volume);
  if (swapId === undefined || isRestored) return isRestored;
  // Once the staged data is gone, no swap is under way, and the node's answer is final.
  await run.nodes.discardCopy(to, volume, signal);
  const { volume: found } = await run.nodes.facts(to, volume, signal);
  if (found !== undefined && found.labels[swapLabel] !== swapId) {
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
  else await recordSwap(run, volume, to, replaced);
  return found !== undefined;
}

async function cleanUp(run: DataRun, parts: readonly Part[]): Promise<void> {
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

function recordSwap(
  run: DataRun,
  volume: string,
  node: NodeReference,
  name: string | undefined,
): Promise<void> {
  return run.write((view, deployment) => {
    const replaced = name === undefined ? volumeOf(run, volume).replaced : { name, node };
    const snapshot = stackSnapshots.rows(view).get(deployment.data!.snapshotId!);
    const copies = snapshot?.copies.map((copy) => (copy.volume === volume ? { ...copy, replaced } : copy));
    return {
      data: withVolume(deployment, volume, {
        isRestored: true,
        replaced,
        text: `restored on ${node.hostname}`,
      }),
      changes: snapshot ? [stackSnapshots.patch(snapshot, { copies })] : [],
    };
  });
}
