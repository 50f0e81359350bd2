/**
 * Writes the task statuses that agents report to the store. A status is proposed at once if no write is in progress,
 * and otherwise batched with those that arrive meanwhile. A task's newest status wins, until the task has ended.
 */
import type { Log } from '#libs/log';
import {
  hasNewPortWait,
  hasVolumeNews,
  isEnxameError,
  isWanted,
  mayFollow,
  type Change,
  type ClusterStore,
  type ClusterView,
  type NodeId,
  type Task,
  type TaskId,
  type TaskStatus,
  type TaskStatusReport,
} from '#libs/model';
import { dataMountsOf, hasLostLease, promotions, type Promotion } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';

export interface ReportedStatus extends TaskStatusReport {
  nodeId: NodeId;
}

export interface AcceptedReports {
  changes: Change[];
  /** Tasks that the cluster does not know, or that belong to another node. The reporting node must remove them. */
  unknown: { nodeId: NodeId; taskId: TaskId }[];
}

const changesPerProposalMax = 2000;
const retryMs = { first: 50, max: 2_000 };

/**
 * Accepts a report only if the task is known, the report comes from the task's own node, and it either moves the status
 * forward or adds uptime, awaited ports or news about volumes to the current state.
 */
export function acceptReports(view: ClusterView, reports: Iterable<ReportedStatus>): AcceptedReports {
  const accepted: AcceptedReports = { changes: [], unknown: [] };
  for (const { nodeId, taskId, status } of reports) {
    const task = view.tasks.get(taskId);
    if (!task || task.nodeId !== nodeId) {
      accepted.unknown.push({ nodeId, taskId });
      continue;
    }
    const hasRunLonger = status.state === 'running' && (status.upMs ?? 0) > (task.status.upMs ?? 0);
    const isAmended =
      status.state === task.status.state &&
      (hasRunLonger || hasNewPortWait(task.status, status) || hasVolumeNews(task.status, status));
    if (!isAmended && !mayFollow(status.state, task.status.state)) continue;
    accepted.changes.push({
      op: 'patch',
      table: 'tasks',
      id: taskId,
      fields: { status: withoutBlame(view, task, status) },
    });
  }
  return accepted;
}

/**
 * Records a kill by the task's own node as a lost container, and not as a crash. A node kills a task when its lease
 * ends, or when the standby has taken over.
 */
function withoutBlame(view: ClusterView, task: Readonly<Task>, status: TaskStatus): TaskStatus {
  const { failure } = status;
  if (failure?.kind !== 'exit' || failure.exitCode !== 137) return status;
  const isReplaced = ({ from, loss, volumes }: Readonly<Promotion>): boolean =>
    from.id === task.nodeId &&
    loss !== undefined &&
    dataMountsOf(view, task).some(({ localVolume = '' }) => volumes.includes(localVolume));
  const wasFenced =
    hasLostLease({ ...task, status }) ||
    (!isWanted(task) && [...promotions.rows(view).all()].some(isReplaced));
  return wasFenced ? { ...status, failure: { ...failure, kind: 'container-lost' } } : status;
}

/** The key includes the node, so that a report about another node's task cannot displace that node's own report. */
function keyOf({ nodeId, taskId }: ReportedStatus): string {
  return `${nodeId} ${taskId}`;
}

export class StatusWriter extends LeaderLoop {
  readonly #store: ClusterStore;
  readonly #onUnknown: (nodeId: NodeId, taskId: TaskId) => void;
  readonly #pending = new Map<string, ReportedStatus>();

  constructor(options: {
    store: ClusterStore;
    clock: Clock;
    log: Log;
    onUnknown: (nodeId: NodeId, taskId: TaskId) => void;
  }) {
    const failure = 'cannot store task statuses; retrying';
    super({ ...options, name: 'task statuses', failure, retryMs, mayOutlastTerm: true });
    this.#store = options.store;
    this.#onUnknown = options.onUnknown;
  }

  protected override begin(): (() => void)[] {
    return [() => this.#pending.clear()];
  }

  add(report: ReportedStatus): void {
    const waiting = this.#pending.get(keyOf(report))?.status.state;
    const { state } = report.status;
    if (waiting !== undefined && state !== waiting && !mayFollow(state, waiting)) return;
    this.#pending.set(keyOf(report), report);
    this.reconciler.kick('status reported');
  }

  protected async run(): Promise<void> {
    while (this.#pending.size > 0 && this.reconciler.isOn) {
      const batch: ReportedStatus[] = [];
      for (const report of this.#pending.values()) if (batch.push(report) === changesPerProposalMax) break;
      for (const report of batch) this.#pending.delete(keyOf(report));
      const { changes, unknown } = acceptReports(this.#store.view(), batch);
      for (const { nodeId, taskId } of unknown) this.#onUnknown(nodeId, taskId);
      if (changes.length === 0) continue;
      try {
        await this.#store.propose(changes);
      } catch (error) {
        for (const report of batch)
          if (!this.#pending.has(keyOf(report))) this.#pending.set(keyOf(report), report);
        // A task that was deleted meanwhile fails the whole batch. The next attempt uses a newer view, and skips that
        // task.
        if (!isEnxameError(error) || error.code !== 'not-found') throw error;
      }
    }
  }
}
