/**
 * A task's lifecycle on its node: accepted -> preparing -> ready -> starting -> running -> a terminal state. It is
 * level-triggered: each step compares the desired state, the reported state and the container, and takes the next
 * action. So the next step sees the same facts whatever happened meanwhile, whether the agent was killed, a message was
 * lost or two changes came at once.
 */
import { Reconciler, untilAborted } from '#libs/concurrency';
import {
  containerGone,
  describeError,
  EnxameError,
  failedAtStart,
  isCommandRun,
  isTerminal,
  mayFollow,
  seenByClients,
  stackLabel,
  taskStateOrder,
  type ContainerId,
  type HookStage,
  type RevisionItem,
  type TaskItem,
  type TaskState,
  type TaskStatus,
  type TaskStatusReport,
  type VolumeFault,
} from '#libs/model';
import type { ContainerExit, ContainerState } from '#libs/runtime';
import { containerIdOf } from '#libs/rpc';
import { setTimeout as sleep } from 'node:timers/promises';
import { containerStatusOf, exposedPortsOf } from './container-status.js';
import { stopGraceMsOf } from './create-request.js';
import type { TaskDependencies } from './dependencies.js';
import { errorOfExit, failingAs, failureOfExit, failureOfStart, wasInterrupted } from './failures.js';
import { describeFault } from './volume-guard.js';
import { PortWait } from './port-wait.js';
import { prepareContainer, prepareFiles } from './preparation.js';
import { Uptime } from './uptime.js';
import { uptime } from 'node:os';
import { hooksOf, runHooks } from './hooks.js';
import { drainTask } from './drain-task.js';
import { taskLoop } from './task-loop.js';

/** The result of a step: run the next one, or wait for a kick. */
type StepOutcome = 'again' | 'wait';

/** Intermediate states. If the next state follows soon, only that one is reported. */
const steps: ReadonlySet<TaskState> = new Set(['accepted', 'preparing', 'starting']);
const openPortMsMax = 30_000;
const stackPollMs = 20;
const portsPollMsMax = 250;
/** After this time, the task's status says which ports it waits for. */
const portsNoticeMs = 2_000;
/** How long a removed task waits for this node's balancer to drop it. */
const oldRulesMsMax = 10_000;
const leaseCheckMs = 200;

const gone = { error: containerGone, failure: { kind: 'container-lost' } } as const;

export class TaskController {
  readonly #deps: TaskDependencies;
  readonly #containerId: ContainerId;
  readonly #abort = new AbortController();
  readonly #reconciler: Reconciler;
  #task: TaskItem;
  #revision: RevisionItem | undefined;
  #status: TaskStatus;
  #removed = false;
  #evicted = false;
  #closed = false;
  #hasRunHooks = false;
  #uptime: Uptime;
  #portWait: PortWait | undefined;
  #portsAwaitedAtMs: number | undefined;
  /** Set once the client of an `enxame run` has attached. */
  #tellClient: ((last: TaskStatus) => void) | undefined;
  /** Resolves when the kernel has the network program that came with this task, or a newer one. Cleared afterwards. */
  #networkReady: Promise<void> | undefined;

  constructor(
    deps: TaskDependencies,
    options: { task: TaskItem; revision: RevisionItem | undefined; known?: TaskStatus },
  ) {
    this.#deps = deps;
    this.#task = options.task;
    this.#revision = options.revision;
    this.#containerId = containerIdOf(options.task.id);
    this.#status = options.known ?? this.#adopted();
    this.#uptime = new Uptime(deps, this.#status.atMs);
    this.#tellNameServer();
    this.#reconciler = taskLoop(deps, options.task.id, {
      isClosed: () => this.#closed,
      run: () => this.#reconcile(),
    });
    this.#networkReady = deps.networkSettled().then(() => {
      this.#networkReady = undefined;
    });
  }

  get containerId(): ContainerId {
    return this.#containerId;
  }

  get task(): TaskItem {
    return this.#task;
  }

  get isRemoved(): boolean {
    return this.#removed;
  }

  get status(): TaskStatus {
    return this.#status;
  }

  /** The newest status, once there is one that the agent may report. */
  report(): TaskStatusReport | undefined {
    if (this.#status.state === 'assigned') return undefined;
    return { taskId: this.#task.id, status: this.#status };
  }

  start(): void {
    if (!this.#closed) this.#reconciler.start();
  }

  update(task: TaskItem, revision: RevisionItem | undefined): void {
    this.#task = task;
    this.#revision = revision ?? this.#revision;
    this.#tellNameServer();
    this.kick('assignment');
  }

  /**
   * Tells the node's DNS server the container's service and stack, so that a short name such as `db` resolves within
   * that stack. Containers that an earlier agent created need this too.
   */
  #tellNameServer(): void {
    const labels = this.#revision?.serviceLabels;
    const isNew = this.#status.state === 'assigned';
    const { serviceId, revisionId } = this.#task;
    if (labels)
      this.#deps.network.rememberService(this.#containerId, {
        serviceId,
        revisionId,
        stack: labels[stackLabel],
        isNew,
      });
  }

  /** Called when the task is no longer assigned to this node. Stops and removes its container. */
  remove(): void {
    this.#removed = true;
    this.kick('removal');
  }

  /**
   * Stops the task as if the leader had asked for it. Used when the machine shuts down, or when a run's client
   * disconnects.
   */
  evict(): void {
    this.#evicted = true;
    this.kick('eviction');
  }

  /**
   * Starts the task of an `enxame run`, which waits for its client and stops if the client disconnects. Resolves with
   * the task's final status.
   */
  startRun(clientGone: AbortSignal): Promise<TaskStatus> {
    if (!this.#awaitsClient() || this.#status.state !== 'ready')
      throw new EnxameError('conflict', 'the task was stopped before the command could start');
    void untilAborted(clientGone).then(() => this.evict());
    return new Promise((resolve) => {
      this.#tellClient = resolve;
      this.kick('a client attached');
    });
  }

  #awaitsClient(): boolean {
    return this.#tellClient === undefined && isCommandRun({ Labels: this.#revision?.serviceLabels });
  }

  /** A new controller for the same task, in the same state. The caller closes this one. */
  successor(): TaskController {
    const { id } = this.#task;
    const known = this.#status;
    const next = new TaskController(this.#deps, { task: this.#task, revision: this.#revision, known });
    next.#removed = this.#removed;
    next.#evicted = this.#evicted;
    this.#deps.log('info', 'resuming a task', { task: id, state: known.state });
    return next;
  }

  /** Stops the controller; the container stays as it is. */
  close(): void {
    this.#closed = true;
    this.#uptime.stop();
    this.#tellClient?.(this.#status);
    this.#abort.abort();
    void this.#reconciler.stop();
  }

  /** Triggers another step, because something may have changed. */
  kick(cause: string): void {
    if (this.isStopping) this.#abort.abort();
    this.#reconciler.kick(cause);
  }

  async #reconcile(): Promise<void> {
    while ((await this.#step()) === 'again');
  }

  async #step(): Promise<StepOutcome> {
    if (this.#closed) return 'wait';
    if (this.isStopping) return this.#stop();
    const { state } = this.#status;
    switch (state) {
      case 'new':
      case 'pending':
      case 'assigned':
        return this.#report('accepted', 'accepted');
      case 'accepted':
        return this.#report('preparing', 'preparing');
      case 'preparing':
        return this.#prepare();
      case 'ready':
        if (this.#awaitsClient()) return 'wait';
        return this.#task.desiredState === 'ready' ? 'wait' : this.#report('starting', 'starting');
      case 'starting':
        return this.#start();
      case 'running':
        return this.#observe();
      case 'complete':
      case 'shutdown':
      case 'failed':
      case 'rejected':
      case 'remove':
      case 'orphaned':
        return 'wait';
    }
  }

  get isStopping(): boolean {
    // Stop an `enxame run` that has started but has no client. It lost its client when the agent restarted.
    if (this.#awaitsClient() && taskStateOrder[this.#status.state] > taskStateOrder.ready) return true;
    const { desiredState } = this.#task;
    return this.#removed || this.#evicted || desiredState === 'shutdown' || desiredState === 'remove';
  }

  async #prepare(): Promise<StepOutcome> {
    if (!this.#revision) return 'wait';
    try {
      await prepareContainer(this.#deps, {
        task: this.#task,
        revision: this.#revision,
        containerId: this.#containerId,
        signal: this.#abort.signal,
        waitsFor: (fault) => this.#reportFault(fault),
      });
      // Wait until the rest of the stack is deployed. Until then, a name such as `db` could lead to another stack.
      while (this.#deps.network.isAheadOfStack(this.#containerId))
        await sleep(stackPollMs, undefined, { signal: this.#abort.signal });
    } catch (error) {
      if (this.#closed) return 'wait';
      if (this.#abort.signal.aborted) return 'again';
      this.#deps.log('warn', 'task rejected', { task: this.#task.id, error });
      this.#deps.startFailed();
      return this.#report('rejected', 'preparing', {
        error: describeError(error),
        failure: failureOfStart(error),
      });
    }
    return this.#report('ready', 'prepared', {
      isStep: this.#task.desiredState !== 'ready' && !this.#awaitsClient(),
    });
  }

  async #start(): Promise<StepOutcome> {
    const container = this.#deps.runtime.get(this.#containerId);
    if (!container) return this.#report('failed', failedAtStart, gone);
    if (container.phase === 'created') {
      if (this.#deps.isBlocked(this.#task, container)) return 'wait';
      // Wait for the lease instead of failing, so that no restart attempt is used up.
      if (this.#deps.endedLeaseOf?.(container) !== undefined) return sleep(leaseCheckMs, 'again');
      // Routes and DNS names must be ready before the container's first connection. A stop cancels this wait.
      const until =
        this.#networkReady && Promise.race([this.#networkReady, untilAborted(this.#abort.signal)]);
      try {
        if (this.#task.hostPorts)
          await failingAs('port', this.#deps.network.requireFreePorts(this.#task.hostPorts));
        const revision = this.#revision;
        const files =
          revision &&
          prepareFiles(this.#deps, { task: this.#task, revision, containerId: this.#containerId });
        await this.#deps.runtime.run(this.#containerId, {
          ...(until ? { until } : {}),
          ...(files?.length ? { files } : {}),
        });
        return 'again';
      } catch (error) {
        this.#deps.startFailed();
        const failure = failureOfStart(error, this.#deps.runtime.get(this.#containerId)?.exit);
        return this.#report('failed', failedAtStart, { error: describeError(error), failure });
      }
    }
    if (container.phase === 'exited') return this.#ended(container);
    if (!this.#hasRunHooks && hooksOf(this.#revision, 'postStart').length > 0) return this.#runPostStart();
    switch (container.health.status) {
      case 'none':
        return this.#awaitsPorts() ? this.#awaitPorts(container) : this.#awaitOpenPort(container);
      case 'healthy':
        return this.#awaitsPorts() ? this.#awaitPorts(container) : this.#report('running', 'started');
      case 'starting':
        return 'wait';
      case 'unhealthy':
        return this.#endUnhealthy();
    }
  }

  async #runPostStart(): Promise<StepOutcome> {
    const error = await this.#runHooks('postStart', this.#abort.signal);
    this.#hasRunHooks = true;
    const isCutShort =
      this.#abort.signal.aborted || this.#deps.runtime.get(this.#containerId)?.phase !== 'running';
    if (error === undefined || isCutShort) return 'again';
    await this.#stopContainer();
    return this.#report('failed', failedAtStart, { error });
  }

  #runHooks(stage: HookStage, signal: AbortSignal): Promise<string | undefined> {
    return runHooks(this.#deps, { containerId: this.#containerId, revision: this.#revision, stage }, signal);
  }

  #awaitsPorts(): boolean {
    const { awaitsPorts, isUpdate } = this.#task;
    return awaitsPorts === true && !this.#portWait?.isEmpty && (isUpdate ?? this.#othersMayServe());
  }

  /** True if other tasks may be serving or about to, so that nothing is gained by taking connections early. */
  #othersMayServe(): boolean {
    const { id, networks, serviceId } = this.#task;
    const balance = this.#deps.balanceOf(serviceId);
    // Tasks on the host network are never endpoints, and the endpoints of others may arrive after the task.
    if (networks.length === 0 || balance === undefined) return true;
    // A draining task counts too: until it has ended, a gateway may not have begun to hold requests.
    return balance.endpoints.length > 0 || (balance.inactive ?? []).some(({ taskId }) => taskId !== id);
  }

  /** Reports `running` once the program listens and has passed its check. */
  async #awaitPorts(container: ContainerState): Promise<StepOutcome> {
    const waitedMs = performance.now() - (this.#portsAwaitedAtMs ??= performance.now());
    const [exposedPort, another] = exposedPortsOf(container);
    const ask = () => this.#deps.awaitedPorts(this.#task.id, another === undefined ? exposedPort : undefined);
    if (this.#portWait === undefined) {
      const ports = await ask();
      // Without a leader, ask again later. That delays nothing, because nobody would hear that the task runs.
      if (ports === undefined) return sleep(portsPollMsMax, 'again');
      this.#portWait = new PortWait(ports, container);
      return 'again';
    }
    await this.#portWait.refresh(waitedMs, ask);
    // Ignore a failure: the process may have exited, which the next step sees.
    const listeners = seenByClients(await this.#deps.listenersOf(container).catch(() => []), this.#task);
    const wait = await this.#portWait.look({
      listeners,
      waitedMs,
      othersServe: (this.#deps.balanceOf(this.#task.serviceId)?.endpoints.length ?? 0) > 0,
      check: (request) => this.#deps.check(container, listeners, request),
    });
    // Do not report `running` if the task was told to stop during the check.
    if (wait === undefined) return this.isStopping ? 'again' : this.#report('running', 'started');
    if (waitedMs >= portsNoticeMs && wait.message !== this.#status.message && !this.#closed)
      this.#amend(wait);
    return sleep(Math.min(5 + waitedMs / 10, portsPollMsMax), 'again');
  }

  /**
   * Waits for an open port before reporting `running`. That report lets the callers of a sleeping service through, and
   * a closed port would refuse them.
   */
  async #awaitOpenPort({ pid, config, startedAtMs = 0 }: ContainerState): Promise<StepOutcome> {
    const balance = this.#deps.balanceOf(this.#task.serviceId);
    const holdsCallers = balance?.sleepsAfterMs !== undefined && balance.endpoints.length === 0;
    const waitedMs = Math.abs(this.#deps.nowMs() - startedAtMs);
    // An external runtime such as gVisor may keep its sockets outside the kernel.
    const mayWait = holdsCallers && config.runtime === undefined && waitedMs < openPortMsMax;
    if (!mayWait || pid === undefined || (await this.#deps.hasOpenPort(pid)))
      return this.#report('running', 'started');
    await sleep(Math.min(5 + waitedMs / 10, 200));
    return 'again';
  }

  async #observe(): Promise<StepOutcome> {
    const container = this.#deps.runtime.get(this.#containerId);
    if (!container) {
      this.#withdraw();
      return this.#report('failed', 'started', gone);
    }
    if (container.phase === 'exited') return this.#ended(container);
    if (container.health.status === 'unhealthy') return this.#endUnhealthy();
    this.#reportUptime();
    return 'wait';
  }

  /**
   * Reports the task's uptime whenever it passes one of `reportAfterMs`. A rollout succeeds only on this report, so
   * call it only just after the container was seen running.
   */
  #reportUptime(): void {
    const upMs = this.#uptime.ms;
    const open = (this.#task.reportAfterMs ?? []).filter((ms) => ms > (this.#status.upMs ?? 0));
    if (open.some((ms) => ms <= upMs)) this.#amend({ upMs });
    const later = open.filter((ms) => ms > upMs);
    this.#uptime.wakeAt(later, () => this.kick('uptime'));
  }

  /**
   * Returns how long the task ran, from its exit time, because the agent may notice an exit much later. If the exit was
   * not observed or the task was unhealthy, only the uptime that was already reported counts.
   */
  #lifetimeMs(exit: ContainerExit | undefined, failure: TaskStatus['failure']): number {
    const { atMs, upMs = 0 } = this.#status;
    const isKnown = exit !== undefined && exit.lostBy === undefined && failure?.kind !== 'unhealthy';
    return isKnown ? Math.max(upMs, Math.min(exit.finishedAtMs - atMs, this.#uptime.ms)) : upMs;
  }

  #ended(container: ContainerState): StepOutcome {
    // The endpoint leaves this node's balancer at once; the leader tells the other nodes.
    this.#withdraw();
    const volume = container.exit?.exitCode === 137 ? this.#deps.endedLeaseOf?.(container) : undefined;
    const error = errorOfExit(container, this.#task, volume);
    if (error !== undefined)
      return this.#report('failed', 'started', { error, failure: failureOfExit(container.exit) });
    const isCut =
      !this.#task.isOneOff && wasInterrupted(container, this.#revision, this.#deps.nowMs() - uptime() * 1000);
    return isCut ? this.#report('shutdown', 'shutdown') : this.#report('complete', 'finished');
  }

  async #endUnhealthy(): Promise<StepOutcome> {
    this.#withdraw();
    const exit = await this.#stopContainer();
    return this.#report('failed', 'started', {
      error: `task: non-zero exit (${exit.exitCode}): dockerexec: unhealthy container`,
      failure: { kind: 'unhealthy', exitCode: exit.exitCode },
    });
  }

  /** Passes the service's exact grace period, because the container's own is in whole seconds. */
  #stopContainer(): Promise<ContainerExit> {
    const graceMs = this.#revision && stopGraceMsOf(this.#revision);
    return this.#deps.runtime.stop(this.#containerId, graceMs === undefined ? {} : { graceMs });
  }

  #withdraw(): void {
    this.#deps.network.withdraw(this.#task.id).catch((error: unknown) => {
      this.#deps.log('warn', 'cannot remove an exited task from the load balancer', {
        task: this.#task.id,
        error,
      });
    });
  }

  async #stop(): Promise<StepOutcome> {
    const container = this.#deps.runtime.get(this.#containerId);
    if (container?.phase === 'running') {
      // Wait for the new network program. After an agent restart, the old rules may still send connections to this
      // task.
      if (this.#removed && this.#networkReady)
        await Promise.race([this.#networkReady, sleep(oldRulesMsMax, undefined, { ref: false })]);
      if (!this.#removed && this.#tellClient === undefined) await this.#drain();
      if (this.#revision && hooksOf(this.#revision, 'preStop').length > 0 && !this.#closed)
        await this.#runHooks(
          'preStop',
          AbortSignal.timeout(Math.min(stopGraceMsOf(this.#revision), 2 ** 31 - 1)),
        );
      if (this.#closed) return 'wait';
      await this.#stopContainer();
    }
    if (!isTerminal(this.#status.state)) this.#report('shutdown', 'shutdown');
    return this.#removed ? this.#clean() : 'wait';
  }

  #drain(): Promise<void> {
    const isOver = (): boolean => this.#closed || this.#removed;
    return drainTask(this.#deps, { task: () => this.#task, revision: this.#revision, isOver });
  }

  async #clean(): Promise<StepOutcome> {
    const { runtime, containers, records } = this.#deps;
    if (runtime.get(this.#containerId)) await containers.remove(this.#containerId);
    records.remove(this.#task.id);
    this.#closed = true;
    this.#deps.gone(this.#task.id);
    return 'wait';
  }

  /** Records and reports a new state. States only move forward, so a step back is ignored. */
  #report(
    state: TaskState,
    message: string,
    more: Pick<TaskStatus, 'error' | 'failure'> & { isStep?: boolean } = {},
  ): StepOutcome {
    if (this.#closed || !mayFollow(state, this.#status.state)) return 'wait';
    const container = this.#deps.runtime.get(this.#containerId);
    const isChecked = container?.health.status === 'healthy' || this.#portWait?.hasPassed === true;
    this.#status = {
      state,
      atMs: this.#deps.nowMs(),
      message,
      ...(this.#status.state === 'running' && { upMs: this.#lifetimeMs(container?.exit, more.failure) }),
      ...(state === 'running' && isChecked && { isChecked: true }),
      ...(more.error ? { error: more.error } : {}),
      ...(more.failure && { failure: more.failure }),
      ...(container && taskStateOrder[state] >= taskStateOrder.ready
        ? { container: containerStatusOf(this.#deps, container) }
        : {}),
    };
    if (state === 'running') this.#uptime = new Uptime(this.#deps, this.#status.atMs);
    this.#deps.records.save({ taskId: this.#task.id, status: this.#status });
    const report = { taskId: this.#task.id, status: this.#status };
    this.#deps.report(report, more.isStep ?? steps.has(state));
    if (state === 'running') void this.#deps.volumes.noteImage(this.#task);
    if (isTerminal(state)) this.#tellClient?.(this.#status);
    return 'again';
  }

  /**
   * Reports an unusable volume. The task stays in `preparing`, so waiting for the volume uses up no restart attempt.
   */
  #reportFault(volumeFault: VolumeFault): void {
    const error = describeFault(volumeFault, this.#deps.node.hostname);
    if (!this.#closed && error !== this.#status.error) this.#amend({ error, volumeFault });
  }

  /** Reports new details of the current state. */
  #amend(details: Partial<TaskStatus>): void {
    this.#status = { ...this.#status, ...details };
    this.#deps.report({ taskId: this.#task.id, status: this.#status }, false);
  }

  /** Infers the state of a task that has no record from its container. */
  #adopted(): TaskStatus {
    const container = this.#deps.runtime.get(this.#containerId);
    const state = !container ? 'assigned' : container.phase === 'created' ? 'ready' : 'starting';
    return { state, atMs: this.#deps.nowMs(), message: state };
  }
}
