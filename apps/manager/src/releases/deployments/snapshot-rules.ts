/** Decides what a deployment's snapshot covers, which snapshot an undo restores, and which ones are kept. Pure. */
import {
  isEnxameError,
  serviceLabels,
  settingsOf,
  type Change,
  type ClusterView,
  type Draft,
  type ServiceSpec,
} from '#libs/model';
import {
  dataNodesOf,
  fixedVolumesOf,
  homeOf,
  isPerNode,
  keptSnapshots,
  referenceTo,
  resolveNode,
  servicesMounting,
  stackSnapshots,
  volumeHomes,
  type NodeReference,
  type StackSnapshot,
} from '#libs/orchestrator';
import type { WriteContext } from '../../objects/services/service-changes.js';
import { Ownership } from '../../access/tokens/policy/ownership.js';
import { sourceNodeOf } from '../../data/volume-backups/backup-sources.js';
import { lastUnspoiled, takenBack, writtenBy } from './data-history.js';
import {
  historyOf,
  type DataChange,
  type DataStep,
  type DeployedService,
  type Deployment,
  type Step,
} from './deployment-table.js';
import { lastOtherSuccess } from './history.js';
import { needsAnotherTry } from './judge-service.js';
import { runsOnce, servicesOf } from './stack-content.js';
import { refusal } from '../refusal.js';

/** Usually two are kept. The others are from before deployments that failed or were undone. */
const snapshotsMax = 8;

type History = readonly Readonly<Deployment>[];
type Snapshot = Readonly<Draft<StackSnapshot>>;

/** Returns the node as the cluster knows it now. Throws unless it can take and restore snapshots. `role` follows its name. */
export function usableNode(view: ClusterView, reference: NodeReference, role: string): NodeReference {
  const node = resolveNode(view, reference);
  const subject = `node ${reference.hostname}, ${role},`;
  if (node === undefined) throw refusal(`${subject} has left the cluster`);
  if (node.status.state === 'down') throw refusal(`${subject} is down`);
  return referenceTo(node);
}

/** A token may copy and replace exactly those volumes that it could mount. */
export function requireVolumes({ view, access }: WriteContext, volumes: readonly string[]): void {
  if (access.role !== 'admin')
    for (const volume of volumes) new Ownership(view, access).requireVolumeUse(volume, '');
}

interface Wish {
  stack: string;
  /** If undefined, the labels decide. */
  snapshot: boolean | undefined;
  /** The stack's specs after the deployment. */
  specs: readonly ServiceSpec[];
  steps: readonly Step[];
}

/** Returns the deployment's first step, if it takes a snapshot. Throws if that is already known to fail. */
export function planSnapshot(
  context: WriteContext,
  { stack, snapshot, specs, steps }: Wish,
): Pick<Deployment, 'data' | 'notes'> {
  const { view } = context;
  // A job or service that has failed runs again, although its spec stays.
  const mayChangeData = steps.some(
    ({ action, name }) => action !== 'keep' || needsAnotherTry(view, view.serviceByName(name)!),
  );
  if (!(snapshot ?? (mayChangeData && specs.some((spec) => settingsOf(spec).volumes.takesSnapshot))))
    return { notes: [] };
  const live = servicesOf(view, stack).map(({ spec }) => spec);
  const volumes = coveredVolumes(view, [...live, ...specs]);
  const left = [...new Set(live.flatMap((spec) => uncoveredData(view, spec, volumes)))].join(', ');
  if (volumes.length === 0 && left !== '' && snapshot)
    throw refusal(
      `cannot take a snapshot: it covers only pinned volumes, and ${stack} has its data in ${left}`,
    );
  const notes = left === '' ? [] : [`A snapshot covers only pinned volumes, and leaves out ${left}.`];
  if (volumes.length === 0)
    return { notes: [`No snapshot was taken, because no pinned volume of ${stack} has data yet.`, ...notes] };
  requireVolumes(context, volumes);
  try {
    for (const volume of volumes) sourceOf(view, volume);
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    throw refusal(`cannot take a snapshot: ${error.message}. To deploy without one, use --no-snapshot`);
  }
  const data: DataStep = {
    action: 'snapshot',
    state: 'running',
    text: 'taking a snapshot',
    volumes: volumes.map((name) => ({ name })),
    stops: [],
  };
  return { data, notes };
}

/** The volumes with data that the stack writes to, and that are pinned or about to be. */
function coveredVolumes(view: ClusterView, specs: readonly ServiceSpec[]): string[] {
  const volumes = specs.flatMap((spec) =>
    [...fixedVolumesOf(spec.TaskTemplate)].flatMap(([name, isWritable]) => {
      const isPinned = homeOf(view, name) !== undefined || settingsOf(spec).volumes.policy === 'pinned';
      const isLocal = !isPerNode(spec) && !volumeHomes.rows(view).get(name)?.isShared;
      const hasData = dataNodesOf(view, name).length > 0;
      return isWritable && isPinned && isLocal && hasData ? name : [];
    }),
  );
  return [...new Set(volumes)].sort();
}

function uncoveredData(view: ClusterView, spec: ServiceSpec, covered: readonly string[]): string[] {
  const { Name, TaskTemplate: template } = spec;
  const mounts = (template.ContainerSpec?.Mounts ?? []).flatMap(({ Type = 'volume', Source, ReadOnly }) => {
    if (ReadOnly || !Source || covered.includes(Source) || Source.endsWith('.sock')) return [];
    // No task has used this pinned volume yet.
    if (homeOf(view, Source) !== undefined && !isPerNode(spec)) return [];
    return Type === 'volume' || Type === 'bind' ? Source : [];
  });
  const hasAnonymous = view
    .tasksOfService(view.serviceByName(Name)!.id)
    .some(({ status }) => status.state === 'running' && status.container?.hasAnonymousVolumes);
  return [...mounts, ...(hasAnonymous ? [`the anonymous volumes of ${Name}`] : [])];
}

function sourceOf(view: ClusterView, volume: string): NodeReference {
  return usableNode(view, sourceNodeOf(view, [volume]), `which has volume ${volume}`);
}

/** Describes the snapshot that the deployment is about to take, from where the volumes are now. */
export function newSnapshot(
  view: ClusterView,
  { stack, number, data }: Readonly<Deployment>,
  nowMs: number,
): Draft<StackSnapshot> {
  const earlier = historyOf(view, stack).filter((row) => row.number < number);
  const last = earlier.findLastIndex(({ state }) => state === 'succeeded');
  const sequence = Math.max(0, ...stackSnapshots.where(view, 'stack', stack).map((row) => row.sequence)) + 1;
  const time = new Date(nowMs).toISOString().replace(/\D/g, '');
  return {
    id: `${stack}.${sequence}.${time}`,
    stack,
    sequence,
    state: 'taking',
    takenBy: number,
    dataOf: earlier[last]?.number,
    changed: writtenBy(earlier.slice(last + 1)),
    takenAtMs: nowMs,
    copies: data!.volumes.map(({ name: volume }) => ({
      volume,
      name: `${volume}-snapshot-${time}`,
      node: sourceOf(view, volume),
      sizeBytes: 0,
      image: servicesMounting(view, volume).find(({ spec }) => !runsOnce(view, spec))?.spec.TaskTemplate
        .ContainerSpec?.Image,
    })),
  };
}

/** The longest backup pause that any of the stack's services sets, now or after the deployment, or else the default. */
export function maxPauseMsOf(
  view: ClusterView,
  stack: string,
  coming: readonly DeployedService[] = [],
): number {
  const { maxPauseMs: label } = serviceLabels.backup;
  const specs = [...servicesOf(view, stack), ...coming].map(({ spec }) => spec);
  const limits = specs.filter(label.isSetOn).map((spec) => settingsOf(spec).backup.maxPauseMs);
  return limits.length === 0 ? label.defaultValue : Math.max(...limits);
}

/**
 * Returns the snapshot with the data of a deployment. Prefers the latest one whose data no failed deployment had
 * touched, because it loses the fewest writes. If there is none, the earliest is the safest.
 */
export function snapshotFor<T extends Snapshot>(
  history: History,
  snapshots: readonly T[],
  target: number,
): T | undefined {
  const fitting = snapshots.filter(({ dataOf = 0 }) => {
    const between = history.filter(({ number }) => number > target && number <= dataOf);
    const isUnchanged = between.every(({ kind }) => kind !== 'existing') && writtenBy(between).length === 0;
    return between.length === dataOf - target && isUnchanged;
  });
  return fitting.findLast(({ changed }) => changed.length === 0) ?? fitting[0];
}

type Precaution<T> = DataChange & { snapshot: T };

/**
 * Returns the snapshots from before the deployments that failed or were taken back, oldest first. Failures that follow
 * an undone release count separately too, because the data that this release left was good.
 */
export function beforeFailures<T extends Snapshot>(
  history: History,
  snapshots: readonly T[],
): Precaution<T>[] {
  const rows = takenBack(history, snapshots);
  const failures = rows.slice(rows.findLastIndex(({ hasSucceeded }) => hasSucceeded) + 1);
  const found = [rows, failures].flatMap((each) => beforeFirstChanges(each, snapshots));
  // Of those with the same snapshot, keep the earliest deployment, because all later ones have its changes to the data.
  return found
    .sort((a, b) => a.number - b.number)
    .filter(({ snapshot }, index) => snapshot !== found[index - 1]?.snapshot);
}

/**
 * One snapshot precedes the first changed service, which may migrate when it starts. The other precedes the first job,
 * the likelier migration.
 */
function beforeFirstChanges<T extends Snapshot>(
  rows: DataChange[],
  snapshots: readonly T[],
): Precaution<T>[] {
  const candidates = snapshots.filter(({ takenBy }) => rows.some(({ number }) => number === takenBy));
  const failed = rows.filter(({ number }) => number >= (candidates[0]?.takenBy ?? Infinity));
  return [
    failed.find(({ written }) => written.length > 0),
    failed.find(({ jobs }) => jobs.length > 0),
  ].flatMap((row) =>
    row ? { ...row, snapshot: candidates.findLast(({ takenBy }) => takenBy! <= row.number)! } : [],
  );
}

/**
 * Returns the snapshot from before the first job that completed in a deployment that failed or was taken back. An earlier
 * try may have failed long before, so its snapshot lacks the writes in between.
 */
export function beforeCompletedJob<T extends Snapshot>(
  history: History,
  snapshots: readonly T[],
): T | undefined {
  const hasCompleted = ({ steps }: Readonly<Deployment>): boolean =>
    steps.some(({ isJob, hasWritten, state }) => isJob && hasWritten && state === 'done');
  const numbers = takenBack(history, snapshots).map(({ number }) => number);
  return snapshots.find(({ takenBy = 0 }) => {
    const row = history.find(({ number }) => number === takenBy);
    return numbers.includes(takenBy) && row !== undefined && hasCompleted(row);
  });
}

/**
 * Discards the snapshots that a new one makes surplus. Those that an undo needs are kept, so that repeating a failed
 * deployment never pushes out the data from before its migration.
 */
export function planDiscards(view: ClusterView, deployment: Readonly<Deployment>, added: Snapshot): Change[] {
  const [history, older] = [historyOf(view, added.stack), keptSnapshots(view, added.stack)];
  const target = lastOtherSuccess(view, history, deployment)?.number;
  const needed = target === undefined ? undefined : snapshotFor<Snapshot>(history, [...older, added], target);
  const unspoiled = [history, history.filter(({ number }) => number <= (target ?? 0))]
    .flatMap((rows) => beforeFailures(rows, older))
    .map(({ snapshot }) => snapshot)
    .concat(lastUnspoiled(history, older) ?? [], beforeCompletedJob(history, older) ?? []);
  const hasSucceeded = history.some(({ state }) => state === 'succeeded');
  const wanted = older.filter(
    (row) => row === needed || unspoiled.includes(row) || (row.precedesFailure && !hasSucceeded),
  );
  const previous = snapshotFor(history, older, older.at(-1)?.dataOf ?? 0) ?? older.at(-1);
  const kept = wanted.length > 0 ? [needed, ...wanted.slice(0, snapshotsMax - 3)] : [previous];
  // Also keep the snapshot from before the last release, which may go wrong later and be followed by attempts to fix
  // it.
  const release = history.findLast(({ kind, state }) => kind === 'deploy' && state === 'succeeded');
  const beforeRelease =
    release && snapshotFor(history, older, lastOtherSuccess(view, history, release)?.number ?? 0);
  return older
    .filter((row) => !kept.includes(row) && row !== beforeRelease)
    .map((row) => stackSnapshots.patch(row, { state: 'discarded' }));
}
