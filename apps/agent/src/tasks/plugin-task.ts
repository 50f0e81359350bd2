/**
 * A task of a service that installs a plugin. The plugin belongs to the node and outlives any single task. It exists as
 * long as the node has a task of the service, and a newer task upgrades it in place.
 */
import type { Reconciler } from '#libs/concurrency';
import {
  describeError,
  isTerminal,
  mayFollow,
  type RevisionItem,
  type ServiceId,
  type TaskItem,
  type TaskState,
  type TaskStatus,
  type TaskStatusReport,
} from '#libs/model';
import type { TaskDependencies } from './dependencies.js';
import { taskLoop } from './task-loop.js';

export function isPluginTask(revision: RevisionItem | undefined): boolean {
  return revision?.taskTemplate.Runtime === 'plugin';
}

export class PluginTask {
  readonly containerId = undefined;
  readonly #deps: TaskDependencies;
  readonly #revision: RevisionItem;
  readonly #abort = new AbortController();
  readonly #reconciler: Reconciler;
  #task: TaskItem;
  #status: TaskStatus;
  #isRemoved = false;
  #isClosed = false;

  constructor(
    deps: TaskDependencies,
    { task, revision, known }: { task: TaskItem; revision: RevisionItem; known?: TaskStatus },
  ) {
    this.#deps = deps;
    this.#task = task;
    this.#revision = revision;
    this.#status = known ?? { state: 'assigned', atMs: deps.nowMs(), message: 'assigned' };
    this.#reconciler = taskLoop(deps, task.id, {
      isClosed: () => this.#isClosed,
      run: () => this.#reconcile(),
    });
  }

  get serviceId(): ServiceId {
    return this.#task.serviceId;
  }

  report(): TaskStatusReport | undefined {
    return this.#status.state === 'assigned' ? undefined : { taskId: this.#task.id, status: this.#status };
  }

  start(): void {
    if (!this.#isClosed) this.#reconciler.start();
  }

  update(task: TaskItem): void {
    this.#task = task;
    this.kick('assignment');
  }

  remove(): void {
    this.#isRemoved = true;
    this.kick('removal');
  }

  successor(): PluginTask {
    const next = new PluginTask(this.#deps, {
      task: this.#task,
      revision: this.#revision,
      known: this.#status,
    });
    next.#isRemoved = this.#isRemoved;
    return next;
  }

  close(): void {
    this.#isClosed = true;
    this.#abort.abort();
    void this.#reconciler.stop();
  }

  kick(cause: string): void {
    if (this.#mustStop()) this.#abort.abort();
    this.#reconciler.kick(cause);
  }

  #mustStop(): boolean {
    const { desiredState } = this.#task;
    return this.#isRemoved || desiredState === 'shutdown' || desiredState === 'remove';
  }

  async #reconcile(): Promise<void> {
    while (!this.#isClosed && (await this.#step()));
  }

  /** Returns false if there is nothing to do until the next kick. */
  async #step(): Promise<boolean> {
    if (this.#mustStop()) return this.#stop();
    const { plugins } = this.#deps;
    const { serviceId, desiredState } = this.#task;
    const isWanted = this.#revision.taskTemplate.PluginSpec?.disabled !== true;
    switch (this.#status.state) {
      case 'new':
      case 'pending':
      case 'assigned':
        return this.#report('accepted', 'accepted');
      case 'accepted':
        return this.#report('preparing', 'preparing');
      case 'preparing':
        return this.#attempt('rejected', async () => {
          await this.#install();
          return this.#report('ready', 'prepared');
        });
      case 'ready':
        return desiredState !== 'ready' && this.#report('starting', 'starting');
      case 'starting':
        return this.#attempt('failed', async () => {
          await plugins.enable(serviceId, isWanted);
          return this.#report('running', 'started');
        });
      case 'running': {
        const isEnabled = plugins.isEnabled(serviceId);
        if (isEnabled === isWanted) return false;
        const became = isEnabled === undefined ? 'removed' : isEnabled ? 'enabled' : 'disabled';
        return this.#report('failed', 'started', `the plugin was ${became}`);
      }
      default:
        return false;
    }
  }

  async #install(): Promise<void> {
    const { registryAuth: auth, taskTemplate } = this.#revision;
    if (taskTemplate.PluginSpec === undefined)
      throw new Error('internal error: the plugin task has no PluginSpec');
    const { signal } = this.#abort;
    await this.#deps.plugins.install(this.#task.serviceId, taskTemplate.PluginSpec, { auth, signal });
  }

  async #attempt(failure: 'rejected' | 'failed', work: () => Promise<boolean>): Promise<boolean> {
    try {
      return await work();
    } catch (error) {
      if (this.#isClosed || this.#abort.signal.aborted) return !this.#isClosed;
      this.#deps.log('warn', `task ${failure}`, { task: this.#task.id, error });
      return this.#report(failure, this.#status.message, describeError(error));
    }
  }

  #stop(): boolean {
    if (!isTerminal(this.#status.state)) this.#report('shutdown', 'shutdown');
    if (!this.#isRemoved) return false;
    this.#deps.records.remove(this.#task.id);
    this.#isClosed = true;
    this.#deps.gone(this.#task.id);
    return false;
  }

  #report(state: TaskState, message: string, error?: string): boolean {
    if (this.#isClosed || !mayFollow(state, this.#status.state)) return false;
    const status = { state, atMs: this.#deps.nowMs(), message, ...(error ? { error } : {}) };
    this.#status = status;
    this.#deps.records.save({ taskId: this.#task.id, status });
    this.#deps.report({ taskId: this.#task.id, status }, false);
    return true;
  }
}
