/** Plans the part of an undo that restores a snapshot, and keeps services stopped meanwhile. Pure. */
import { mountedDataOf } from '#libs/compose/changes';
import {
  formatSpan,
  isTerminal,
  runLabel,
  type Change,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import {
  dataNodesOf,
  isLostVolume,
  isScheduled,
  keptSnapshots,
  lostVolumes,
  servicesMounting,
  TemplateComparison,
  type NodeReference,
  type SnapshotCopy,
  type StackSnapshot,
} from '#libs/orchestrator';
import { whyRestoreIsLost } from '../../data/standbys/lost-restores.js';
import type { WriteContext } from '../../objects/services/service-changes.js';
import { changesIn, snapshotsWithout, takenBack, writtenBy } from './data-history.js';
import { historyOf, type DataStep, type DataVolume, type Deployment, type Step } from './deployment-table.js';
import { isRunningJob, isUp } from './judge-service.js';
import {
  beforeCompletedJob,
  beforeFailures,
  requireVolumes,
  snapshotFor,
  usableNode,
} from './snapshot-rules.js';
import { changedFields, isSameSpec, runsOnce, servicesOf } from './stack-content.js';
import { refusal } from '../refusal.js';

export interface DataUndo {
  snapshot: Readonly<StackSnapshot>;
  /** The volumes to restore. Empty if an earlier undo has already restored this snapshot. */
  volumes: DataVolume[];
  /** The jobs whose work the snapshot does not have. They are removed, so that the next deployment runs them again. */
  jobs: Readonly<Service>[];
  notes: string[];
}

/** Throws unless a snapshot has the data of `target` and can be restored now. `isNamed`: the user chose the target. */
export function planDataUndo(
  context: WriteContext,
  target: Readonly<Deployment>,
  isNamed: boolean,
): DataUndo {
  const { view, nowMs } = context;
  const { stack } = target;
  const history = historyOf(view, stack);
  const snapshot = requireSnapshot(view, target);
  const { takenBy = 0, changed, copies } = snapshot;
  const written = writtenBy(history.filter(({ number }) => number >= takenBy));
  // Also look at the deployment that took the snapshot: an undo without data leaves a newer job and its work in place.
  const atSnapshot = history
    .filter((row) => row === target || row.number === takenBy)
    .flatMap(({ content }) => content.services);
  const jobs = servicesOf(view, stack).filter(
    ({ spec }) =>
      (runsOnce(view, spec) ||
        target.content.services.some((old) => old.hasCompleted && old.spec.Name === spec.Name)) &&
      (written.includes(spec.Name) ||
        !atSnapshot.some((old) => old.spec.Name === spec.Name && isSameSpec(view, old.spec, spec))),
  );
  const notes = jobs.map(
    ({ spec }) => `Job ${spec.Name} is removed, so that the next deployment runs it again.`,
  );
  // Look for an earlier undo to the same snapshot. Restoring again would set aside the data written since then.
  const lastChange = history.findLastIndex(
    (row) => row.restores !== target.number && (writtenBy([row]).length > 0 || row.data?.isStopping),
  );
  const last = history
    .slice(lastChange + 1)
    .findLast(({ data }) => data?.snapshotId === snapshot.id && data.volumes.some(isTouched));
  const earlier = last && whyRestoreIsLost(view, last) === undefined ? last : undefined;
  if (earlier?.data?.state === 'done' && !isChangedByHand(view, earlier)) {
    const note = `Deployment ${earlier.number} has already restored the data, so the data stays as it is. To restore it once more, export and import ${copies.map(({ name }) => name).join(', ')}.`;
    return { snapshot, volumes: [], jobs, notes: [note, ...notes] };
  }

  const migrated = earlierMigration(view, target);
  if (migrated !== undefined && !isNamed)
    throw refusal(
      `two snapshots may be meant. ${migrated}. For the data from just before deployment ${takenBy}, use --to ${target.number}`,
    );
  const migration = migrationIn(view, snapshot);
  const isRepeat = history.at(-1)?.data?.snapshotId === snapshot.id && history.at(-1)?.kind === 'undo';
  if (migration !== undefined && !isNamed && !isRepeat)
    throw refusal(
      `the snapshot already has ${migration}, so it may not fit deployment ${target.number}. To restore it anyway, use --to ${target.number}. For backups, see "enxame volume restore"`,
    );

  const copied = copies.map(({ volume }) => volume);
  requireVolumes(context, copied);
  requireNoJob(view, stack);
  const volumes = copies.map((copy): DataVolume => {
    const done = earlier?.data?.volumes.find(({ name }) => name === copy.volume);
    // Skip a volume that the earlier undo swapped and that is still marked as lost, because no task has used it since.
    if (done && isTouched(done) && isLostVolume(view, copy.volume)) return done;
    placesOf(view, copy);
    requireNoPausedUser(view, stack, copy.volume);
    return { name: copy.volume };
  });
  const left = new Set(
    target.content.services
      .flatMap(({ spec }) => mountedDataOf(spec))
      .flatMap(({ name, isWritable }) => (isWritable && !copied.includes(name) ? name : [])),
  );
  const time = new Date(snapshot.takenAtMs).toISOString().slice(0, 19).replace('T', ' ');
  const span =
    nowMs < snapshot.takenAtMs
      ? 'an unknown stretch (the clocks differ)'
      : formatSpan(nowMs - snapshot.takenAtMs, Math.ceil);
  const lasting = [...(migrated === undefined ? [] : [`${migrated}.`]), ...lastingMigrations(view, target)];
  const doubt =
    migration !== undefined && lasting.length === 0
      ? `The snapshot already has ${migration}`
      : changed.length > 0 &&
        `A deployment that did not succeed had changed ${changed.join(', ')} before the snapshot was taken`;
  return {
    snapshot,
    volumes,
    jobs,
    notes: [
      `The data returns to ${time} UTC, just before deployment ${takenBy}. That sets aside ${span} of writes.`,
      ...(doubt ? [`${doubt}, so the data may not fit deployment ${target.number}.`] : []),
      ...lasting,
      ...laterSnapshotNotes(view, snapshot),
      ...(left.size > 0
        ? [`The snapshot leaves out ${[...left].join(', ')}, where the data stays as it is.`]
        : []),
      ...notes,
    ],
  };
}

/** Mentions a later snapshot with more of the writes. After several tries, an undo restores the one from before the first. */
function laterSnapshotNotes(view: ClusterView, snapshot: Readonly<StackSnapshot>): string[] {
  const { stack, sequence, dataOf } = snapshot;
  const later = beforeCompletedJob(historyOf(view, stack), keptSnapshots(view, stack));
  if (later === undefined || later.sequence <= sequence || later.dataOf !== dataOf) return [];
  return [
    `A later snapshot has the writes until deployment ${later.takenBy}, whose job then completed, and whatever the failed tries before it did. To use that instead, export and import ${later.copies.map(({ name }) => name).join(', ')} before you deploy again.`,
  ];
}

/** Describes the first job of a failed or undone deployment whose work is in the snapshot. */
function migrationIn(view: ClusterView, snapshot: Readonly<StackSnapshot>): string | undefined {
  const { stack } = snapshot;
  const changes = changesIn(historyOf(view, stack), keptSnapshots(view, stack), snapshot);
  const first = changes.find(({ jobs }) => jobs.length > 0);
  return first && `what job ${first.jobs.join(', ')} did in deployment ${first.number}`;
}

/** True if an undo to this deployment can restore a snapshot that no later job had migrated. */
export function hasOwnSnapshot(view: ClusterView, stack: string, number: number): boolean {
  const snapshot = snapshotFor(historyOf(view, stack), keptSnapshots(view, stack), number);
  return snapshot !== undefined && migrationIn(view, snapshot) === undefined;
}

/** Tells the user of an undo without data what `--with-data` would do. */
export function snapshotOffer(
  view: ClusterView,
  snapshot: Readonly<StackSnapshot>,
  restores: number,
): string {
  const migration = migrationIn(view, snapshot);
  const command = finishCommand({ stack: snapshot.stack, restores });
  return migration === undefined
    ? `To bring the data back too, run: ${command}`
    : `The snapshot that --with-data would restore already has ${migration}. If that did no harm, run: ${command}`;
}

const historyUpTo = (view: ClusterView, { stack, number }: Readonly<Deployment>) =>
  historyOf(view, stack).filter((row) => row.number <= number);

/** Describes what newer versions had already done to a deployment's data, if a snapshot is from before that. */
export function earlierMigration(view: ClusterView, target: Readonly<Deployment>): string | undefined {
  const { stack, number } = target;
  const sentences = beforeFailures(historyUpTo(view, target), keptSnapshots(view, stack))
    .filter(({ snapshot }) => snapshot.dataOf !== undefined)
    .map(({ snapshot, number: failed, jobs, written }) => {
      const what =
        jobs.length > 0 ? `what job ${jobs.join(', ')} did` : `whatever ${written.join(', ')} did to it`;
      const command = finishCommand({ stack, restores: snapshot.dataOf });
      return `The data of deployment ${number} still has ${what} in deployment ${failed}. For the data from before that, run "${command}"`;
    });
  return sentences.length === 0 ? undefined : sentences.join('. ');
}

/** Names the first job of a newer version that had already changed a deployment's data, unless `earlierMigration` does. */
export function lastingMigrations(view: ClusterView, target: Readonly<Deployment>): string[] {
  const { stack } = target;
  const [history, kept] = [historyUpTo(view, target), keptSnapshots(view, stack)];
  const first = takenBack(history, kept).find(({ jobs }) => jobs.length > 0);
  if (first === undefined || beforeFailures(history, kept).some(({ number }) => number <= first.number))
    return [];
  const fact = `The data of deployment ${target.number} still has what job ${first.jobs.join(', ')} did in deployment ${first.number}`;
  const all = historyOf(view, stack);
  const clean = snapshotsWithout(all, kept, first.number);
  if (clean.length === 0) return [`${fact}, and no snapshot is from before that.`];
  const { dataOf: restores } =
    clean.findLast((each) => snapshotFor(all, kept, each.dataOf ?? 0) === each) ?? {};
  return [
    restores === undefined
      ? `${fact}.`
      : `${fact}. For data without that, run "${finishCommand({ stack, restores })}".`,
  ];
}

/** True if a service has had another version since this undo succeeded. That version may have migrated the data again. */
function isChangedByHand(view: ClusterView, { state, content }: Readonly<Deployment>): boolean {
  return (
    state === 'succeeded' &&
    content.services.some(({ spec, isUnproven }) => {
      const live = view.serviceByName(spec.Name)?.spec;
      if (live === undefined || isUnproven || runsOnce(view, spec)) return false;
      return changedFields(view, live, spec).some(
        (field) => field !== 'replicas' && field !== 'force_update',
      );
    })
  );
}

const isTouched = ({ swapId }: DataVolume): boolean => swapId !== undefined;

function requireSnapshot(
  view: ClusterView,
  { stack, number }: Readonly<Deployment>,
): Readonly<StackSnapshot> {
  const [history, kept] = [historyOf(view, stack), keptSnapshots(view, stack)];
  const snapshot = snapshotFor(history, kept, number);
  if (snapshot !== undefined) return snapshot;
  const others = [...new Set(kept.flatMap(({ dataOf }) => dataOf ?? []))]
    .filter((each) => hasOwnSnapshot(view, stack, each))
    .map((each) => `--to ${each}`);
  throw refusal(
    `no snapshot has the data of deployment ${number} of ${stack}. ${others.length > 0 ? `There is one for ${others.join(' and ')}` : '"enxame deploy --snapshot" takes one'}. For backups, see "enxame volume restore"`,
  );
}

/**
 * Throws while an undo has restored only some of the stack's volumes, because no task that mounts them can start. With
 * `specs`, only the volumes that they mount count.
 */
export function requireWholeData(view: ClusterView, stack: string, specs?: readonly ServiceSpec[]): void {
  const mounted = specs?.flatMap((spec) => mountedDataOf(spec)).map(({ name }) => name);
  for (const { name } of historyOf(view, stack).flatMap(({ data }) => data?.volumes ?? [])) {
    const command = lostVolumes.rows(view).get(name)?.command;
    if (command !== undefined && (mounted?.includes(name) ?? true))
      throw refusal(`the data of ${stack} may be partly restored. To finish that, run: ${command}`);
  }
}

/** Throws while one of the stack's jobs runs, because only the user may decide to stop a migration. */
export function requireNoJob(view: ClusterView, stack: string): void {
  const { Name } = servicesOf(view, stack).find((service) => isRunningJob(view, service))?.spec ?? {};
  if (Name !== undefined)
    throw refusal(`job ${Name} is still running. Wait for it, or stop it with "docker service rm ${Name}"`);
}

/** Returns the node that has the copy, and the one that has the volume now. They differ after a move. */
export function placesOf(
  view: ClusterView,
  { volume, name, node, isRemoved }: SnapshotCopy,
): Record<'from' | 'to', NodeReference> {
  if (isRemoved) throw refusal(`the snapshot is incomplete, because its volume ${name} was removed`);
  const from = usableNode(view, node, `which has the snapshot of volume ${volume}`);
  const [home = from, other] = dataNodesOf(view, volume);
  if (other !== undefined)
    throw refusal(
      `volume ${volume} is on several nodes. Choose one first: enxame volume use ${volume} --on NODE`,
    );
  return { from, to: usableNode(view, home, `which has volume ${volume}`) };
}

export function restoreStep(
  view: ClusterView,
  { snapshot, volumes, notes }: DataUndo,
  steps: readonly Step[],
): DataStep | undefined {
  if (volumes.length === 0) return undefined;
  // Also stop an unchanged service that is not up, because it may still have tasks of the version that failed.
  const changing = steps.filter(({ kind, name, action }) => {
    const live = kind === 'service' ? view.serviceByName(name) : undefined;
    return live !== undefined && (action !== 'keep' || !isUp(view, live));
  });
  const mounting = volumes.flatMap(({ name }) => servicesMounting(view, name).map(({ spec }) => spec.Name));
  const stops = [
    ...new Set([...changing.map(({ name }) => name), ...mounting, ...lateWriters(view, snapshot.stack)]),
  ].sort();
  return {
    action: 'restore',
    state: 'running',
    text: 'copying the snapshot',
    snapshotId: snapshot.id,
    volumes,
    stops,
    announcements: notes,
  };
}

/**
 * The services whose work may begin on the present data and end after the restore: a cron job, an `enxame run`, or a task
 * that an earlier undo has replaced. They may write through the network, and half their work must not reach the restored data.
 */
export function lateWriters(view: ClusterView, stack: string): string[] {
  const own = servicesOf(view, stack);
  const runs = [...view.services.all()].filter(({ spec }) =>
    own.some((each) => each.spec.Name === spec.Labels?.[runLabel]),
  );
  const templates = new TemplateComparison(view);
  const hasOldTask = ({ id, revisionId }: Readonly<Service>): boolean =>
    view
      .tasksOfService(id)
      .filter(
        ({ status, nodeId = '' }) =>
          !isTerminal(status.state) && view.nodes.get(nodeId)?.status.state === 'ready',
      )
      .some((task) => !templates.runsButForConstraints(task, revisionId));
  return [...own.filter((each) => isScheduled(view, each) || hasOldTask(each)), ...runs].map(
    ({ spec }) => spec.Name,
  );
}

/** True from the first swap until every service has its old spec. A stop in between would run new code on old data. */
export function mustFinish({ data, steps }: Readonly<Deployment>): boolean {
  if (data?.action !== 'restore' || !data.volumes.some(isTouched)) return false;
  return (
    steps.some(({ stage, state, action }) => stage !== 'prune' && state === 'queued' && action !== 'keep') ||
    data.state === 'running'
  );
}

/** Marks the volumes as lost after a failure between swaps, so that no task uses data from different times. */
export function planHalfRestored(
  view: ClusterView,
  { stack, restores, data }: Readonly<Deployment>,
): Change[] {
  if (!data?.volumes.some(isTouched)) return [];
  return data.volumes.map(({ name: id }) => {
    const [row, command] = [lostVolumes.rows(view).get(id), finishCommand({ stack, restores })];
    return row === undefined ? lostVolumes.put({ id, command }) : lostVolumes.patch(row, { command });
  });
}

export const finishCommand = ({ stack, restores }: Pick<Deployment, 'stack' | 'restores'>): string =>
  `enxame stack undo ${stack} --to ${restores} --with-data`;

/** Throws if a task on a paused node uses the volume. After the restore has stopped it, no successor could start there. */
function requireNoPausedUser(view: ClusterView, stack: string, volume: string): void {
  const paused = servicesOf(view, stack)
    .filter(({ spec }) => mountedDataOf(spec).some(({ name }) => name === volume))
    .flatMap(({ id }) => view.tasksOfService(id).filter(({ status }) => status.state === 'running'))
    .map(({ nodeId = '' }) => view.nodes.get(nodeId))
    .find((node) => node?.spec.Availability === 'pause')?.description.hostname;
  if (paused !== undefined)
    throw refusal(
      `node ${paused} is paused, so the services that use volume ${volume} could not start again. Run "docker node update --availability active ${paused}"`,
    );
}
