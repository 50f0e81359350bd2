/**
 * Follows which deployments have changed a stack's data, and which version runs on it. Each record stores the state
 * that it found, so the answer stays right when older records and snapshots are deleted. Pure.
 */
import type { Draft } from '#libs/model';
import type { StackSnapshot } from '#libs/orchestrator';
import type { DataChange, DataState, Deployment } from './deployment-table.js';

type History = readonly Readonly<Deployment>[];
type Snapshots = readonly Readonly<Draft<StackSnapshot>>[];
type States = Map<number, Record<'before' | 'after', DataState>>;
type Request = Pick<Deployment, 'restores' | 'data'>;

const untouched: DataState = { version: 0, changes: [] };
const namesMax = 8;

/** The services that these deployments have changed. */
export function writtenBy(history: History): string[] {
  const steps = history
    .flatMap((row) => row.steps)
    .filter(({ kind, hasWritten }) => kind === 'service' && hasWritten);
  return [...new Set(steps.map(({ name }) => name))];
}

function statesOf(history: History, snapshots: Snapshots): States {
  const states: States = new Map();
  let after = untouched;
  for (const row of history) {
    // Derive both states for a record in the stored format without `dataBefore` and `undoesTo`.
    const before = row.dataBefore ?? after;
    if (row.kind === 'undo')
      after = afterUndo(row, before, row.undoesTo ?? goalOf(row, before, states, snapshots));
    else after = row.kind === 'deploy' ? afterDeploy(row, before) : before;
    states.set(row.number, { before, after });
  }
  return states;
}

const lastState = (states: States): DataState => [...states.values()].at(-1)?.after ?? untouched;

function afterDeploy(row: Readonly<Deployment>, { version, changes }: DataState): DataState {
  const { number, state, steps } = row;
  const jobs = steps.flatMap(({ isJob, hasWritten, name }) => (isJob && hasWritten ? name : []));
  const hasSucceeded = state === 'succeeded';
  const change = { number, hasSucceeded, jobs, written: writtenBy([row]).slice(0, namesMax) };
  return { version: hasSucceeded ? number : version, changes: [...changes, change] };
}

function afterUndo({ state, data }: Readonly<Deployment>, before: DataState, goal: DataState): DataState {
  if (data?.state === 'done') return goal;
  return state === 'succeeded' ? { ...before, version: goal.version } : before;
}

/** The version that an undo returns to, and the changes in the snapshot that it restores. */
function goalOf(
  { restores = 0, data }: Request,
  before: DataState,
  states: States,
  snapshots: Snapshots,
): DataState {
  const version = states.get(restores)?.after.version ?? 0;
  if (data === undefined) return { version, changes: [] };
  const { takenBy = 0 } = snapshots.find(({ id }) => id === data.snapshotId) ?? {};
  const changes =
    states.get(takenBy)?.before.changes ?? before.changes.filter(({ number }) => number <= restores);
  // The restored snapshot precedes whatever follows, as if its deployment had changed nothing.
  return { version, changes: [...changes, { number: takenBy, hasSucceeded: false, jobs: [], written: [] }] };
}

/** The fields of the record that is about to follow `history`. */
export function dataFields(
  history: History,
  snapshots: Snapshots,
  request: Request,
): Pick<Deployment, 'dataBefore' | 'undoesTo'> {
  const states = statesOf(history, snapshots);
  const { version, changes } = lastState(states);
  // Of the deployments that have left the history, only the last release and the first job after each version matter.
  const needed = [
    changes.findLast(({ hasSucceeded }) => hasSucceeded),
    ...[...states.values()].map(({ after }) =>
      changes.find(({ number, jobs }) => number > after.version && jobs.length > 0),
    ),
  ];
  const dataBefore = {
    version,
    changes: changes.filter((each) => states.has(each.number) || needed.includes(each)),
  };
  if (request.restores === undefined) return { dataBefore };
  return { dataBefore, undoesTo: goalOf(request, dataBefore, states, snapshots) };
}

/**
 * Returns the deployments whose changes are in the data, but whose version does not run at the end of `history`: they
 * failed, or an undo without data took them back.
 */
export function takenBack(history: History, snapshots: Snapshots): DataChange[] {
  const { version, changes } = lastState(statesOf(history, snapshots));
  return changes.filter(({ number }) => number > version);
}

/** Returns the deployments that had failed or been undone when a snapshot was taken, but whose changes are in it. */
export function changesIn(
  history: History,
  snapshots: Snapshots,
  { takenBy = 0 }: Snapshots[number],
): DataChange[] {
  const { version, changes } = statesOf(history, snapshots).get(takenBy)?.before ?? untouched;
  return changes.filter(({ number, written }) => number > version && written.length > 0);
}

/**
 * While the data has changes that were taken back, returns the newest snapshot without any. It may have been taken after
 * those changes, between a restore that removed them and one that brought them back.
 */
export function lastUnspoiled<T extends Snapshots[number]>(
  history: History,
  snapshots: readonly T[],
): T | undefined {
  const states = statesOf(history, snapshots);
  const { version, changes } = lastState(states);
  const spoils = ({ number, written }: DataChange): boolean => number > version && written.length > 0;
  if (!changes.some(spoils)) return undefined;
  return snapshots.findLast(
    ({ takenBy = 0 }) => takenBy > version && states.get(takenBy)?.before.changes.some(spoils) === false,
  );
}

/** Returns the snapshots that lack what deployment `number` did: they are older, or follow a restore that removed it. */
export function snapshotsWithout<T extends Snapshots[number]>(
  history: History,
  snapshots: readonly T[],
  number: number,
): T[] {
  const states = statesOf(history, snapshots);
  return snapshots.filter(
    ({ takenBy = 0 }) =>
      takenBy <= number ||
      states
        .get(takenBy)
        ?.before.changes.some((each) => each.number === number && each.written.length > 0) === false,
  );
}
