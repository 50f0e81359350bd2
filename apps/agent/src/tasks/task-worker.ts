/**
 * Keeps one controller for each task that is assigned to this node. A task is removed only on the leader's word, so a
 * disconnected node keeps its tasks running.
 */
import { containerIdOf } from '#libs/rpc';
import {
  EnxameError,
  isTerminal,
  type RevisionItem,
  type ServiceId,
  type TaskId,
  type TaskItem,
  type TaskStatus,
  type TaskStatusReport,
} from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TaskDependencies } from './dependencies.js';
import { isPluginTask, PluginTask } from './plugin-task.js';
import { TaskController } from './task-controller.js';
import { taskLabel, type TaskRecords } from './task-records.js';
import { writablePathsOf } from './writable-data.js';

export interface TaskWorkerOptions
  extends Omit<TaskDependencies, 'records' | 'gone' | 'faulted' | 'isBlocked' | 'runtime'> {
  runtime: ContainerRuntime;
  records: TaskRecords;
}

type Controller = TaskController | PluginTask;

/** Delay between a fault in a task's domain and the next step of the task. */
const faultPauseMs = 1_000;
const evictionPollMs = 50;
const evictionMarginMs = 10_000;

export class TaskWorker {
  readonly #options: TaskWorkerOptions;
  readonly #deps: TaskDependencies;
  readonly #controllers = new Map<TaskId, Controller>();
  readonly #byContainer = new Map<string, Controller>();
  /** Statuses from an earlier run of the agent, until their tasks are assigned again. */
  readonly #known = new Map<TaskId, TaskStatus>();
  readonly #unwatch: (() => void)[] = [];
  /** Containers that wait for an earlier task to exit. */
  readonly #blocked = new Set<string>();
  #orphansLookedFor = false;
  #isClosed = false;
  #isEvicting = false;

  constructor(options: TaskWorkerOptions) {
    this.#options = options;
    this.#deps = {
      ...options,
      gone: (taskId) => this.#gone(taskId),
      isBlocked: (task, container) => this.#isBlocked(task, container),
      faulted: (taskId) => this.#succeed(taskId),
    };
  }

  /** Call it after the runtime has loaded its containers. */
  start(): void {
    const { runtime, plugins, records, volumes } = this.#options;
    for (const { taskId, status } of records.load()) {
      // Fill in the fields about anonymous volumes, which a stored status may lack.
      if (status.container)
        Object.assign(status.container, volumes.anonymousStatusOf(runtime.get(containerIdOf(taskId))));
      this.#known.set(taskId, status);
    }
    this.#unwatch.push(
      runtime.watch((event) => {
        this.#byContainer.get(event.id)?.kick('container');
        if (runtime.get(event.id)?.phase !== 'running') this.#wakeBlocked();
      }),
      plugins.watch(() => {
        for (const task of this.#controllers.values()) if (task instanceof PluginTask) task.kick('plugin');
      }),
    );
  }

  /** Stops managing all tasks. Their containers keep running. */
  close(): void {
    this.#isClosed = true;
    for (const unwatch of this.#unwatch.splice(0)) unwatch();
    for (const controller of this.#controllers.values()) controller.close();
  }

  /** Running tasks that nobody has asked to stop. */
  countServing(): number {
    // Count containers and not controllers, because an agent that has not yet reached a leader has no controllers.
    return this.#options.runtime.list().filter(({ phase, config }) => {
      if (phase !== 'running' || !(taskLabel in config.labels)) return false;
      const task = this.#byContainer.get(config.id);
      return !(task instanceof TaskController && task.isStopping);
    }).length;
  }

  /**
   * Stops all container tasks and starts no new tasks. They end as `shutdown`, whatever their exit code, so the leader
   * replaces them regardless of their restart policy.
   */
  async evictAll(): Promise<void> {
    this.#isEvicting = true;
    for (const task of this.#containerTasks()) task.evict();
    // A controller that keeps failing must not block the shutdown. Allow twice the grace period: once to drain and once
    // to stop.
    const graceMs = Math.max(0, ...this.#options.runtime.list().map(({ config }) => config.stopGraceMs || 0));
    const untilMs = performance.now() + 2 * graceMs + evictionMarginMs;
    const isBusy = (): boolean => this.#containerTasks().some(({ status }) => !isTerminal(status.state));
    while (isBusy() && performance.now() < untilMs) await sleep(evictionPollMs);
  }

  #containerTasks(): TaskController[] {
    return [...this.#controllers.values()].filter((task) => task instanceof TaskController);
  }

  /** Closes the worker and stops the containers of tasks that write data, so that replacements on other nodes can start safely. */
  async stopWriters(): Promise<void> {
    const { runtime, log } = this.#options;
    this.close();
    const writers = runtime
      .list()
      .filter((container) => container.phase === 'running' && taskLabel in container.config.labels)
      .filter((container) => writablePathsOf(container).length > 0);
    await Promise.all(
      writers.map(({ config: { id } }) =>
        runtime
          .stop(id, {})
          .catch((error: unknown) => log('warn', 'cannot stop a container', { container: id, error })),
      ),
    );
  }

  /** Creates, updates and removes controllers to match the node's current assignment. */
  assign(assignment: {
    tasks: ReadonlyMap<string, TaskItem>;
    revisions: ReadonlyMap<string, RevisionItem>;
  }): void {
    if (this.#isClosed) return;
    if (this.#isEvicting) {
      // Shut down newly assigned tasks at once, because a handover of volumes waits for them to end.
      for (const task of assignment.tasks.values()) {
        const revision = assignment.revisions.get(task.revisionId);
        if (!this.#controllers.has(task.id) && !(revision && isPluginTask(revision)))
          this.#add({ ...task, desiredState: 'shutdown' }, revision);
      }
      return;
    }
    for (const task of assignment.tasks.values()) {
      const revision = assignment.revisions.get(task.revisionId);
      const controller = this.#controllers.get(task.id);
      if (controller) controller.update(task, revision);
      else this.#add(task, revision);
    }
    for (const [taskId, controller] of this.#controllers) {
      if (!assignment.tasks.has(taskId)) controller.remove();
    }
    if (!this.#orphansLookedFor) {
      this.#orphansLookedFor = true;
      this.#removeOrphans(assignment.tasks);
      this.#removeOldPlugins();
    }
  }

  /** See `TaskController.startRun`. */
  async startRun(container: string, clientGone: AbortSignal): Promise<TaskStatus> {
    const task = this.#byContainer.get(container);
    if (task instanceof TaskController) return task.startRun(clientGone);
    throw new EnxameError('not-found', 'the task is no longer assigned to its node');
  }

  /** Whether the container's task has yet to start, or to record how it ended. */
  isUnfinished(container: string): boolean {
    const task = this.#byContainer.get(container);
    if (task instanceof TaskController) return !isTerminal(task.status.state);
    // After a restart of the agent, tasks have only their records until the first assignment arrives.
    return [...this.#known.values()].some(
      (status) => status.container?.id === container && !isTerminal(status.state),
    );
  }

  /** Removes a task that this node reported but the cluster does not know. */
  forget(taskId: TaskId): void {
    this.#controllers.get(taskId)?.remove();
  }

  /** The newest status of every task. */
  reports(): TaskStatusReport[] {
    const reports = [...this.#controllers.values()].flatMap((controller) => controller.report() ?? []);
    // Until the first assignment arrives, the statuses from the agent's previous run are still valid.
    for (const [taskId, status] of this.#known) reports.push({ taskId, status });
    return reports;
  }

  #add(task: TaskItem, revision: RevisionItem | undefined): void {
    const known = this.#known.get(task.id);
    this.#known.delete(task.id);
    const controller =
      revision !== undefined && isPluginTask(revision)
        ? new PluginTask(this.#deps, { task, revision, known })
        : new TaskController(this.#deps, { task, revision, known });
    this.#put(task.id, controller);
    controller.start();
  }

  #put(taskId: TaskId, controller: Controller): void {
    this.#controllers.set(taskId, controller);
    if (controller.containerId !== undefined) this.#byContainer.set(controller.containerId, controller);
  }

  #succeed(taskId: TaskId): void {
    const faulty = this.#controllers.get(taskId);
    if (!faulty) return;
    faulty.close();
    const next = faulty.successor();
    this.#put(taskId, next);
    setTimeout(() => next.start(), faultPauseMs);
  }

  /** Removes the containers and records of tasks that were unassigned while the agent was down. */
  #removeOrphans(tasks: ReadonlyMap<string, TaskItem>): void {
    for (const taskId of this.#known.keys()) this.#options.records.remove(taskId);
    this.#known.clear();
    for (const container of this.#options.runtime.list()) {
      const taskId = container.config.labels[taskLabel] as TaskId | undefined;
      if (taskId === undefined || tasks.has(taskId) || container.config.id !== containerIdOf(taskId))
        continue;
      this.#options.log('info', 'removing the container of a task that is not assigned to this node', {
        task: taskId,
        container: container.config.id,
      });
      this.#add(orphanTask(container, taskId), undefined);
      this.#controllers.get(taskId)?.remove();
    }
  }

  #isBlocked(task: TaskItem, container: ContainerState): boolean {
    const paths = writablePathsOf(container);
    const isOnHost = container.config.network.mode === 'host';
    if (paths.length === 0 && !isOnHost) return false;
    const isBlocked = this.#containerTasks().some((other) => {
      const earlier = this.#options.runtime.get(other.containerId);
      if (earlier?.phase !== 'running') return false;
      // Wait for a removed task that writes the same data. The leader may have forgotten it while this node was down,
      // and then does not order the two.
      if (other.isRemoved && writablePathsOf(earlier).some((path) => paths.includes(path))) return true;
      return isOnHost && earlier.config.network.mode === 'host' && isGivingWay(other, task);
    });
    if (isBlocked) this.#blocked.add(container.config.id);
    return isBlocked;
  }

  #wakeBlocked(): void {
    const blocked = [...this.#blocked];
    this.#blocked.clear();
    for (const id of blocked) this.#byContainer.get(id)?.kick('an earlier task');
  }

  #gone(taskId: TaskId): void {
    this.#options.volumes.taskRemoved();
    this.#wakeBlocked();
    const controller = this.#controllers.get(taskId);
    if (!controller) return;
    this.#controllers.delete(taskId);
    if (controller.containerId === undefined) this.#removeOldPlugins();
    else this.#byContainer.delete(controller.containerId);
  }

  /** Removes the plugins of services that have no task left on this node. */
  #removeOldPlugins(): void {
    const tasks = [...this.#controllers.values()].filter((task) => task instanceof PluginTask);
    this.#options.plugins
      .keepOnly(new Set(tasks.map(({ serviceId }) => serviceId)))
      .catch((error: unknown) =>
        this.#options.log('error', 'cannot remove the plugins of deleted services', { error }),
      );
  }
}

/**
 * True if `other` is the task's predecessor and stops without waiting for it. A replica that is replaced by one of the
 * same version was given up while its node was down, and the order to stop it may still be on its way.
 */
function isGivingWay(other: TaskController, task: TaskItem): boolean {
  const { serviceId, slot, revisionId, desiredState } = other.task;
  if (serviceId !== task.serviceId || slot !== task.slot) return false;
  return other.isStopping || (revisionId === task.revisionId && desiredState === 'running');
}

function orphanTask(container: ContainerState, taskId: TaskId): TaskItem {
  return {
    kind: 'task',
    id: taskId,
    serviceId: (container.config.labels['com.docker.swarm.service.id'] ?? '') as ServiceId,
    revisionId: '' as TaskItem['revisionId'],
    slot: 0,
    networks: [],
    desiredState: 'remove',
  };
}
