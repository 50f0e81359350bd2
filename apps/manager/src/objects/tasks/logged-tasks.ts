/**
 * `docker service logs` inspects the task of each line that it prints, and gives up if the task is gone. A crash loop deletes a task
 * every few seconds, so a task whose log was sent can still be inspected for a while.
 */
import { isTerminal, type Task } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken } from '../../api/edge/providers.js';
import type { Named } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';

/** The lines may wait in a pager long after they were sent. */
const keptMs = 10 * 60_000;
const tasksMax = 10_000;

interface LoggedTask {
  task: Readonly<Task>;
  /** Decides which tokens may see the task, even after its service is removed. */
  service: Named;
}

@Injectable()
export class LoggedTasks {
  /** Oldest first. */
  readonly #tasks = new Map<string, LoggedTask & { untilMs: number }>();

  constructor(@Inject(clockToken) private readonly clock: Clock) {}

  add(logged: LoggedTask): void {
    const nowMs = this.clock.nowMs();
    this.#tasks.delete(logged.task.id);
    for (const [id, { untilMs }] of this.#tasks) {
      if (untilMs > nowMs && this.#tasks.size < tasksMax) break;
      this.#tasks.delete(id);
    }
    this.#tasks.set(logged.task.id, { ...logged, untilMs: nowMs + keptMs });
  }

  /**
   * Call for a task that the store does not have. It is shown as ended, whatever its state was when its log was read.
   */
  deleted(id: string): LoggedTask | undefined {
    const logged = this.#tasks.get(id);
    if (logged === undefined || logged.untilMs <= this.clock.nowMs()) return undefined;
    const { task, service } = logged;
    const status: Task['status'] = isTerminal(task.status.state)
      ? task.status
      : { state: 'shutdown', atMs: task.status.atMs, message: 'deleted' };
    return { task: { ...task, desiredState: 'remove', status }, service };
  }
}
