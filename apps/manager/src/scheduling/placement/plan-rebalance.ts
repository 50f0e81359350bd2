/**
 * Plans the leader's next rebalancing step. One task moves at a time, and each move is chosen after the previous one
 * has ended. This only creates the new task on its node. The orchestrator stops the old task once the new one runs
 * (`moves.ts`). Pure.
 */
import {
  isTerminal,
  isWanted,
  type Change,
  type ClusterView,
  type IdSource,
  type Node,
  type Task,
  type TaskId,
} from '#libs/model';
import { rebalancePatienceMs } from '#libs/orchestrator';
import { findMoves, type Move } from '#libs/scheduler';
import { selectServices } from './movable.js';
import { changeState, movesIn, rebalanceState, taskMoves, type TaskMove } from './rebalance-tables.js';

/** Automatic rebalancing gives tasks only to nodes that have not changed for this long. */
export const steadyMs = 5 * 60_000;
/** Automatic searches are rate-limited, because each one scans the whole cluster. */
const searchPeriodMs = 30_000;
/**
 * Automatic rebalancing remembers a failed move for this long. A requested rebalance remembers it until the rebalance
 * ends.
 */
const failureMemoryMs = 3_600_000;
const failuresPerNodeMax = 3;
const movesKeptMax = 100;

export interface RebalanceInput {
  view: ClusterView;
  nowMs: number;
  newId: IdSource;
  /** From the previous plan. A new leader has none, and searches at once. */
  restUntilMs?: number | undefined;
}

export interface RebalancePlan {
  changes: Change[];
  /** Set if the search found nothing. The next automatic search waits until this time. */
  restUntilMs?: number | undefined;
  /** When to plan again even if nothing changes. */
  wakeAtMs?: number;
}

export function planRebalance(input: RebalanceInput): RebalancePlan {
  const { view, nowMs, restUntilMs = 0 } = input;
  const state = rebalanceState(view);
  if (state === undefined) return { changes: [] };
  const moves = movesIn(view);
  const last = moves.at(-1);
  if (last?.state === 'moving') return followMove(input, last);
  const { requestedAfter } = state;
  if (requestedAfter === undefined && !state.auto) return { changes: [] };
  if (requestedAfter === undefined && nowMs < restUntilMs)
    return { changes: [], restUntilMs, wakeAtMs: restUntilMs };

  const failures = moves
    .filter((move) => move.state === 'failed')
    .filter((move) =>
      requestedAfter === undefined
        ? move.updatedAtMs > nowMs - failureMemoryMs
        : move.number > requestedAfter,
    );
  const services = selectServices(view).movable.filter(
    ({ service }) => !failures.some(({ serviceId }) => serviceId === service.id),
  );
  const mayReceive = (node: Readonly<Node>): boolean =>
    (requestedAfter !== undefined || node.updatedAtMs <= nowMs - steadyMs) &&
    failures.filter(({ toNodeId }) => toNodeId === node.id).length < failuresPerNodeMax;
  const [next] = findMoves(view, services, mayReceive);
  if (next === undefined) {
    const changes = requestedAfter === undefined ? [] : [changeState(view, { requestedAfter: undefined })];
    return { changes, restUntilMs: nowMs + searchPeriodMs, wakeAtMs: nowMs + searchPeriodMs };
  }
  const old = moves.slice(0, 1 - movesKeptMax).filter((move) => !failures.includes(move));
  return {
    changes: [
      ...beginMove(input, next, (last?.number ?? 0) + 1),
      ...old.map(({ id }) => taskMoves.delete(id)),
    ],
  };
}

function beginMove(
  { view, nowMs, newId }: RebalanceInput,
  { task, from, to, reason }: Move,
  number: number,
): Change[] {
  const { id: serviceId, version, revisionId, spec } = view.services.get(task.serviceId)!;
  const { slot } = task;
  const newTask = newId<TaskId>();
  return [
    // The empty patch fails the transaction if the service was updated meanwhile.
    { op: 'patch', table: 'services', id: serviceId, fields: {}, ifVersion: version },
    taskMoves.put({
      id: String(number).padStart(12, '0'),
      number,
      serviceId,
      service: spec.Name,
      slot,
      oldTask: task.id,
      newTask,
      from: from.description.hostname,
      to: to.description.hostname,
      toNodeId: to.id,
      reason,
      state: 'moving',
    }),
    {
      op: 'put',
      table: 'tasks',
      object: {
        id: newTask,
        serviceId,
        revisionId,
        slot,
        nodeId: to.id,
        networks: [],
        desiredState: 'running',
        cause: 'rebalance',
        replaces: task.id,
        status: { state: 'new', atMs: nowMs, message: 'created' },
      },
    },
  ];
}

/**
 * A move is done when the new task runs, and the old one has exited or is overdue. It fails if the new task is gone or
 * does not start in time.
 */
function followMove({ view, nowMs }: RebalanceInput, move: Readonly<TaskMove>): RebalancePlan {
  const [old, successor] = [view.tasks.get(move.oldTask), view.tasks.get(move.newTask)];
  const hasEnded = (task: Readonly<Task> | undefined): boolean =>
    task === undefined || isTerminal(task.status.state);
  const fail = (error: string): RebalancePlan => ({
    changes: [taskMoves.patch(move, { state: 'failed', error })],
  });
  if (successor === undefined || hasEnded(successor) || !isWanted(successor))
    return fail(
      successor?.status.error ??
        'the new task did not start, or the service or a node changed during the move',
    );
  const runs = successor.status.state === 'running';
  // The old task may take long to stop, or its node may be lost.
  const overdueAtMs = move.createdAtMs + 2 * rebalancePatienceMs;
  if (nowMs < overdueAtMs && !(runs && hasEnded(old))) return { changes: [], wakeAtMs: overdueAtMs };
  return runs ? { changes: [taskMoves.patch(move, { state: 'done' })] } : fail('the new task did not start');
}
