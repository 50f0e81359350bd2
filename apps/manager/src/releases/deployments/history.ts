/** Adds a deployment to a stack's history, and chooses the target of an undo. Pure. */
import { EnxameError, type Change, type ClusterView } from '#libs/model';
import { failsRequests, keptSnapshots, latestRollout, stackSnapshots } from '#libs/orchestrator';
import { authorOf } from '../../api/routing/index.js';
import { dataFields } from './data-history.js';
import {
  deployments,
  historyOf,
  isOpen,
  specIn,
  withheldSitesOf,
  type Deployment,
  type NewDeployment,
  type Step,
} from './deployment-table.js';
import { isUp } from './judge-service.js';
import { endedPause } from './paused-schedules.js';
import { isRemoved, isSameContent, isSameSpec, runsOnce } from './stack-content.js';
import type { Transaction } from './transaction.js';
import { closed } from './step-outcome.js';
import { refusal } from '../refusal.js';

/** The history keeps this many deployments that changed something, and the last few of any kind. */
const recordsMax = 50;
const latestMax = 5;
/** How long a stack that a deployment has left empty keeps its history. */
const emptiedMsMax = 7 * 24 * 3_600_000;

type History = readonly Readonly<Deployment>[];

export interface Origin {
  /** The client's self-reported identity, such as `anna@laptop`. */
  client?: string;
  requestId?: string;
  /** The number of the latest deployment when the client made its plan. */
  basedOn?: number;
}

/** Throws unless a new deployment may start. The code is `conflict` if another deployment is in the way. */
export function requireTurn(view: ClusterView, stack: string, { basedOn }: Origin): void {
  const latest = historyOf(view, stack).at(-1);
  if (latest?.state === 'running')
    throw new EnxameError(
      'conflict',
      `deployment ${latest.number} of ${stack} by ${latest.author} is still running. Wait for it, or run "enxame stack cancel ${stack}"`,
    );
  if (latest !== undefined && basedOn !== undefined && basedOn !== latest.number)
    throw new EnxameError(
      'conflict',
      `deployment ${latest.number} of ${stack} by ${latest.author} started after the plan was made`,
    );
}

type Fields = Omit<NewDeployment, 'id' | 'number' | 'author' | 'caller' | 'requestId'> & { author?: string };

/** Also replaces a deployment that waits for promotion, and deletes the oldest records. `before` is the state before the transaction. */
export function addRecord(
  transaction: Transaction,
  before: ClusterView,
  fields: Fields,
  { client, requestId }: Origin = {},
): NewDeployment {
  const { view, access } = transaction.context;
  const { stack } = fields;
  const history = historyOf(view, stack);
  const latest = history.at(-1);
  const number = (latest?.number ?? 0) + 1;
  // A stack that was removed and is deployed again must not be undone to its earlier life.
  const isAfresh = fields.kind === 'deploy' && isAbandoned(before, stack, transaction.context.nowMs);
  const record: NewDeployment = {
    id: `${stack}.${number}`,
    number,
    author: authorOf(access) + (client ? ` (${client})` : ''),
    caller: { token: access.token, role: access.role, stacks: access.stacks },
    requestId,
    ...fields,
    steps: fields.steps.map((step) =>
      step.stage === 'services' ? { ...step, doneAtIndex: view.index } : step,
    ),
    ...dataFields(isAfresh ? [] : history, keptSnapshots(view, stack), fields),
  };
  const kept = new Set(isAfresh ? [] : worthKeeping(view, history, record));
  transaction.add([
    ...history.flatMap((row) => {
      if (!kept.has(row)) return deployments.delete(row.id, row.version);
      const reason = `deployment ${number} started before the promotion`;
      return isOpen(row)
        ? deployments.patch(row, { state: 'replaced', reason, steps: row.steps.map(closed) })
        : [];
    }),
    ...(isAfresh ? detachSnapshots(view, stack) : []),
    deployments.put(record),
  ]);
  return record;
}

/**
 * Unlinks a stack's snapshots from its history, whose numbers may be used again. They stay, like the stack's volumes,
 * until newer ones push them out.
 */
export function detachSnapshots(view: ClusterView, stack: string): Change[] {
  const snapshots = keptSnapshots(view, stack);
  const history = historyOf(view, stack);
  const lastGood =
    history.findLast(({ kind, state }) => kind === 'deploy' && state === 'succeeded')?.number ?? 0;
  // Mark the snapshot from before a failed migration's first try, so that it is kept even though the stack is removed.
  const unspoiled = snapshots.find(
    ({ takenBy = 0, precedesFailure }) => takenBy > lastGood || (precedesFailure && lastGood === 0),
  );
  return snapshots.map((row) =>
    stackSnapshots.patch(row, {
      takenBy: undefined,
      dataOf: undefined,
      precedesFailure: row === unspoiled || undefined,
    }),
  );
}

/**
 * True if the stack was removed on purpose. False for a stack left empty by a recent deployment that removed a service
 * and then failed, because that deployment must remain undoable.
 */
export function isAbandoned(view: ClusterView, stack: string, nowMs: number): boolean {
  if (!isRemoved(view, stack)) return false;
  const history = historyOf(view, stack);
  const lastSuccess = history.findLastIndex(({ state }) => state === 'succeeded');
  const hasRemoved = ({ action, hasWritten }: Step): boolean =>
    hasWritten === true && (action === 'remove' || action === 'recreate');
  const isEmptied = history
    .slice(lastSuccess + 1)
    .some(({ steps, updatedAtMs }) => nowMs - updatedAtMs < emptiedMsMax && steps.some(hasRemoved));
  return lastSuccess < 0 || !isEmptied;
}

/**
 * Returns the records to keep: the newest ones, and those that an undo needs, however many failed or unchanged
 * deployments follow them.
 */
function worthKeeping(view: ClusterView, history: History, next: NewDeployment): Readonly<Deployment>[] {
  const needed = [
    history.findLast(({ state }) => state === 'succeeded'),
    lastOtherSuccess(view, history, next),
    // Keep a record that withholds sites, or its failed service would get them.
    ...history.filter(({ steps }) =>
      steps.some(({ objectId = '', withheldSites }) => {
        const service = withheldSites?.length && view.services.get(objectId);
        return service && withheldSitesOf(view, service) === withheldSites;
      }),
    ),
    history.find(({ number }) => number === next.restores),
    ...keptSnapshots(view, next.stack).flatMap(({ dataOf, takenBy }) =>
      history.filter(({ number }) => number === dataOf || number === takenBy),
    ),
  ];
  const paused = history.flatMap(({ steps }) =>
    steps.flatMap(({ name, pausedBy }) => (pausedBy ? name : [])),
  );
  const pauses = paused
    .filter((name) => needed.some((row) => row && specIn(row, name)))
    .map((name) => endedPause(view, history, name)?.row);
  needed.push(...pauses);
  const real = history.filter(
    ({ kind, steps }) => kind === 'existing' || steps.some(({ hasWritten }) => hasWritten),
  );
  const kept = new Set([...needed, ...real.slice(1 - recordsMax), ...history.slice(1 - latestMax)]);
  return history.filter((row) => kept.has(row));
}

export function lastOtherSuccess(
  view: ClusterView,
  history: History,
  { content }: Pick<Deployment, 'content'>,
): Readonly<Deployment> | undefined {
  return history.findLast((row) => row.state === 'succeeded' && !isSameContent(view, row.content, content));
}

/**
 * Returns the deployment that an undo restores. After an undo, the default is that undo's target, so repeating the
 * command never goes further back.
 */
export function undoTarget(view: ClusterView, stack: string, to?: number): Readonly<Deployment> {
  const history = historyOf(view, stack);
  const latest = history.at(-1);
  if (latest === undefined) throw noDeployment(stack);
  const number =
    to ??
    latest.restores ??
    (isBrokenSince(view, latest) ? latest : lastOtherSuccess(view, history, latest))?.number ??
    (changedSince(view, latest).length > 0 ? latest.number : undefined);
  const target = history.find((row) => row.number === number);
  if (target?.state === 'succeeded') return target;
  const hint = `See "enxame stack history ${stack}"`;
  if (number === undefined) throw refusal(`stack ${stack} has no earlier version that succeeded. ${hint}`);
  throw target === undefined
    ? new EnxameError('not-found', `stack ${stack} has no deployment ${number} in its history. ${hint}`)
    : refusal(`deployment ${number} of ${stack} did not succeed. ${hint}`);
}

/** True if the deployment succeeded, and a later change by other means has left one of its services down or failing, or removed them all. */
function isBrokenSince(view: ClusterView, row: Readonly<Deployment>): boolean {
  if (row.state !== 'succeeded') return false;
  if (row.content.services.length > 0 && isRemoved(view, row.stack)) return true;
  return row.content.services.some(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    if (live === undefined || runsOnce(view, spec) || isSameSpec(view, live.spec, spec)) return false;
    return !isUp(view, live) || failsRequests(view, live, latestRollout(live).startedAtMs);
  });
}

/** If the deployment succeeded, names its services that have since been changed or removed by other means. */
export const changedSince = (view: ClusterView, { state, content }: Readonly<Deployment>): string[] =>
  (state === 'succeeded' ? content.services : []).flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    return runsOnce(view, spec) || (live && isSameSpec(view, live.spec, spec)) ? [] : spec.Name;
  });

export function noDeployment(stack: string): EnxameError {
  return new EnxameError(
    'not-found',
    `stack ${stack} has no deployments, or its history was removed with it. "enxame stack ls" lists the stacks`,
  );
}
