/**
 * The last status of every task of this node, on disk: after a restart the agent knows which tasks it had already
 * finished with or refused, also when it was cut off from the leader. One small file per task, replaced atomically.
 */
import { replaceWhole } from '#libs/files';
import type { Log } from '#libs/log';
import { taskStateOrder, type TaskId, type TaskStatus } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** The container label that holds the task's ID. */
export const taskLabel = 'com.docker.swarm.task.id';

export interface TaskRecord {
  taskId: TaskId;
  status: TaskStatus;
}

export class TaskRecords {
  readonly #folder: string;
  readonly #log: Log;

  constructor(options: { stateDir: string; log: Log }) {
    this.#folder = join(options.stateDir, 'tasks');
    this.#log = options.log;
  }

  /** Reads all records. A damaged one is left out and told of: its task is judged by its container. */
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
        records.push(JSON.parse(readFileSync(file, 'utf8')) as TaskRecord);
      } catch (error) {
        this.#log('warn', 'cannot read the saved state of a task', { file, error });
        rmSync(file, { force: true });
      }
    }
    return records;
  }

  /**
   * On its way to running a task is what its container says it is, so nothing is written then. A failed write is told
   * of and does not stop the task: the record only serves the next start.
   */
  save(record: TaskRecord): void {
    if (taskStateOrder[record.status.state] < taskStateOrder.running) return;
    const file = join(this.#folder, `${record.taskId}.json`);
    try {
      // After a power cut a task without its record is judged by its container.
      replaceWhole(file, JSON.stringify(record));
    } catch (error) {
      this.#log('warn', 'cannot save the state of a task', { file, error });
    }
  }

  /** For tasks that were stopped with their node. The next start would otherwise take their exits for their programs' own. */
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
