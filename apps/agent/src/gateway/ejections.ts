/** Takes tasks that keep failing out of this node's gateway for a while. Pure: the time is an argument. */
import type { EndpointsItem } from '#libs/gateway';
import type { TaskId } from '#libs/model';

const failuresMax = 5;
const ejectionMs = { first: 10_000, max: 300_000 };

interface TaskRecord {
  /** The number of failures since the task's last success or ejection. */
  failures: number;
  /** The duration and end of the task's last ejection. */
  ejectedMs: number;
  untilMs: number;
}

const neverEjected = (failures: number): TaskRecord => ({ failures, ejectedMs: 0, untilMs: -Infinity });

export class Ejections {
  readonly #tasks = new Map<TaskId, TaskRecord>();

  succeeded(taskId: TaskId): void {
    const record = this.#tasks.get(taskId);
    if (record !== undefined) record.failures = 0;
  }

  /** Records a failure. Returns what has changed, if anything. `service` lists the endpoints of the task's service. */
  failed(
    taskId: TaskId,
    service: EndpointsItem,
    nowMs: number,
    count = 1,
  ): 'ejected' | 'readmitted' | undefined {
    const record = this.#tasks.get(taskId) ?? neverEjected(0);
    this.#tasks.set(taskId, record);
    // Ignore requests that were in flight when the task was ejected.
    if (nowMs < record.untilMs) return undefined;
    record.failures += count;
    if (record.failures < failuresMax) return undefined;
    const group = groupsOf(service).find((tasks) => tasks.includes(taskId)) ?? [];
    const ejected = this.#ejectedAmong(group, nowMs);
    // If all tasks fail, readmit the ejected ones: the cause is elsewhere, and one of them may be the first to recover.
    if (group.every((id) => (this.#tasks.get(id)?.failures ?? 0) >= failuresMax || ejected.includes(id))) {
      for (const id of ejected) this.#tasks.set(id, neverEjected(failuresMax));
      return ejected.length > 0 ? 'readmitted' : undefined;
    }
    if (ejected.length >= Math.floor(group.length / 2)) return undefined;
    const isRepeated = nowMs - record.untilMs < ejectionMs.max;
    record.ejectedMs = isRepeated ? Math.min(2 * record.ejectedMs, ejectionMs.max) : ejectionMs.first;
    record.untilMs = nowMs + record.ejectedMs;
    record.failures = 0;
    return 'ejected';
  }

  /**
   * Returns the currently ejected tasks: never more than half of a service's, even after it has shrunk. Also forgets
   * tasks that no longer exist.
   */
  ejected(services: readonly EndpointsItem[], nowMs: number): Set<TaskId> {
    if (this.#tasks.size === 0) return new Set();
    const groups = services.flatMap(groupsOf);
    const existing = new Set(groups.flat());
    for (const taskId of this.#tasks.keys()) if (!existing.has(taskId)) this.#tasks.delete(taskId);
    return new Set(
      groups.flatMap((group) => this.#ejectedAmong(group, nowMs).slice(0, Math.floor(group.length / 2))),
    );
  }

  #ejectedAmong(tasks: readonly TaskId[], nowMs: number): TaskId[] {
    return tasks.filter((taskId) => nowMs < (this.#tasks.get(taskId)?.untilMs ?? nowMs));
  }
}

/**
 * While traffic is split, each side is counted separately, because ejecting a whole canary would hide its errors from
 * the rollout. Once the new version is known to fail, both sides form one group.
 */
function groupsOf({ endpoints, traffic }: EndpointsItem): TaskId[][] {
  const canary = traffic?.isFailing ? undefined : traffic?.revisionId;
  return [true, false].map((isNew) =>
    endpoints.filter(({ revisionId }) => (revisionId === canary) === isNew).map(({ taskId }) => taskId),
  );
}
