/**
 * Stores the last status of each of this node's tasks on disk. After a restart, the agent thus knows which tasks had
 * ended or been rejected, even without a leader. There is one small file per task, which is replaced atomically.
 */
import { replaceWhole } from '#libs/files';
import type { Log } from '#libs/log';
import { taskStateOrder, type TaskId, type TaskStatus } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';

/** The container label that holds the task's ID. */
export const taskLabel = 'com.docker.swarm.task.id';

export interface TaskRecord {
  taskId: TaskId;
  status: TaskStatus;
}

/** When the machine started, by its present clock. It changes only if that clock is set, or after a reboot. */
const bootedAtMsNow = (): number => Math.round(Date.now() - 1_000 * uptime());

/** Moves a running task's time along with a clock that has been set since, so that its uptime stays right. */
function byPresentClock({ bootedAtMs, ...record }: TaskRecord & { bootedAtMs?: number }): TaskRecord {
  const { status } = record;
  const shiftMs = bootedAtMs === undefined ? 0 : bootedAtMsNow() - bootedAtMs;
  return status.state !== 'running' || Math.abs(shiftMs) < 1_000
    ? record
    : { ...record, status: { ...status, atMs: Math.min(status.atMs + shiftMs, Date.now()) } };
}

export class TaskRecords {
  readonly #folder: string;
  readonly #log: Log;

  constructor(options: { stateDir: string; log: Log }) {
    this.#folder = join(options.stateDir, 'tasks');
    this.#log = options.log;
  }

  /**
   * Reads all records. A damaged record is logged and deleted, and its task's state is then inferred from its
   * container.
   */
  load(): TaskRecord[] {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    const records: TaskRecord[] = [];
    for (const name of readdirSync(this.#folder)) {
      const file = join(this.#folder, name);
      if (!name.endsWith('.json')) {
        rmSync(file, { force: true });
        continue;
      }
      try {
        records.push(byPresentClock(JSON.parse(readFileSync(file, 'utf8')) as TaskRecord));
      } catch (error) {
        this.#log('warn', 'cannot read the saved state of a task', { file, error });
        rmSync(file, { force: true });
      }
    }
    return records;
  }

  /**
   * States before `running` are not saved, because the container shows them. A failed write is logged and does not stop
   * the task, because only the agent's next start needs the record.
   */
  save(record: TaskRecord): void {
    if (taskStateOrder[record.status.state] < taskStateOrder.running) return;
    const file = join(this.#folder, `${record.taskId}.json`);
    try {
      // Not synced: if a power cut loses the record, the task's state is inferred from its container.
      replaceWhole(file, JSON.stringify({ ...record, bootedAtMs: bootedAtMsNow() }));
    } catch (error) {
      this.#log('warn', 'cannot save the state of a task', { file, error });
    }
  }

  /**
   * Marks tasks that were stopped with their node. Otherwise the next start would assume that their programs exited by
   * themselves.
   */
  markShutDown(containers: readonly ContainerState[], atMs: number): void {
    const taskIds = containers.flatMap(({ config }) => config.labels[taskLabel] ?? []) as TaskId[];
    if (taskIds.length === 0) return;
    const known = new Map(this.load().map(({ taskId, status }) => [taskId, status]));
    for (const taskId of taskIds)
      this.save({ taskId, status: { ...known.get(taskId), state: 'shutdown', message: 'shutdown', atMs } });
  }

  remove(taskId: TaskId): void {
    rmSync(join(this.#folder, `${taskId}.json`), { force: true });
  }
}
