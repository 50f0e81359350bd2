/**
 * A working copy of a service and its tasks, grouped by slot. Each planner sees what the earlier planners decided in
 * the same pass, and every decision is recorded as a change. A board lives for one pass.
 */
import {
  extended,
  isExclusive,
  isJob,
  isWanted,
  satisfiesConstraints,
  taskStateOrder,
  type Change,
  type DesiredState,
  type Draft,
  type Node,
  type NodeId,
  type RevisionId,
  type Service,
  type Task,
  type TaskId,
  type TaskSpec,
} from '#libs/model';
import { dependenciesOf, jobsBefore } from './dependencies/label.js';
import type { PlanningInput } from './planning.js';
import { nodeAvailability } from './node-availability.js';
import { isProven, latestRollout, rolloutRules } from './rollouts/record.js';
import { isOnTrial } from './rollouts/status.js';
import { isWriter, mayHaveData } from './task-data.js';
import { hasEnded, holdsAnonymousVolumes, isAssigned, isLive, isLost } from './task-predicates.js';
import { TemplateComparison } from './template.js';
import { awaitsHandover } from './volumes/handovers.js';
import { mustFollowVolume } from './volumes/task-volumes.js';

/** Slot number of a replicated service, node id of a global one. */
export type SlotKey = string;

export interface Slot {
  key: SlotKey;
  order: number;
  /** Oldest first. */
  tasks: Readonly<Task>[];
}

type ServiceFields = Partial<Omit<Draft<Service>, 'id' | 'endpoint'>>;

export interface NewTask {
  slot: number;
  nodeId?: NodeId;
  cause: Task['cause'];
  revisionId: RevisionId;
  /** With a gate the task is prepared and waits. Without one it starts as soon as it can, unless it writes data or has dependencies. */
  startGate?: Task['startGate'];
}

/** A run of a scheduled service. If its record has been deleted, only the number is known. */
export interface RunOfBoard {
  number: number;
  createdAtMs?: number;
  size?: { MaxConcurrent: number; TotalCompletions: number };
}

export class ServiceBoard {
  readonly input: PlanningInput;
  /** One slot per node. */
  readonly isGlobal: boolean;
  readonly isJob: boolean;
  readonly hasDependencies: boolean;
  readonly slots = new Map<SlotKey, Slot>();
  /** Set if the board has the tasks of one run, which is planned as a job whatever the service's mode. */
  readonly run: RunOfBoard | undefined;
  /** On a service's own board: the boards of its runs. */
  readonly runs: ServiceBoard[] = [];
  /**
   * Set while the service waits for something outside its own tasks, such as another service or a gateway node that is
   * away. The service is then planned in every pass.
   */
  waitsForOtherService = false;
  readonly #taskChanges: Change[] = [];
  readonly #templates: TemplateComparison;
  #service: Readonly<Service>;
  #sortedSlots: Slot[] | undefined;
  #serviceFields: ServiceFields | undefined;
  #wakeAtMs: number | undefined;

  constructor(
    input: PlanningInput,
    service: Readonly<Service>,
    tasks = input.view.tasksOfService(service.id),
    run?: RunOfBoard,
  ) {
    this.run = run;
    this.input = input;
    this.#service = service;
    const mode = service.spec.Mode;
    this.isGlobal = mode?.Global !== undefined || mode?.GlobalJob !== undefined;
    this.isJob = isJob(service.spec) || run !== undefined;
    this.hasDependencies =
      dependenciesOf(service.spec).length + jobsBefore(input.view, service.spec).length > 0;
    this.#templates = new TemplateComparison(input.view);
    for (const task of tasks) this.slotFor(task).tasks.push(task);
    for (const slot of this.slots.values()) slot.tasks.sort(byAge);
  }

  get service(): Readonly<Service> {
    return this.#service;
  }

  /** Final desired state of the service's tasks. */
  get goal(): 'running' | 'complete' {
    return this.isJob ? 'complete' : 'running';
  }

  /**
   * Returns all changes decided so far. The service's own patch comes first and has a version check. If the user has
   * written a new spec meanwhile, the old rollout's status is not applied to it, and neither are the task changes that
   * followed from that status.
   */
  changes(): Change[] {
    if (this.#serviceFields === undefined) return this.#taskChanges;
    const { id, version } = this.#service;
    return [
      { op: 'patch', table: 'services', id, fields: this.#serviceFields, ifVersion: version },
      ...this.#taskChanges,
    ];
  }

  get wakeAtMs(): number | undefined {
    return this.#wakeAtMs;
  }

  /** The slots in a fixed order. */
  sortedSlots(): readonly Slot[] {
    this.#sortedSlots ??= [...this.slots.values()].sort(
      (a, b) => a.order - b.order || (a.key < b.key ? -1 : 1),
    );
    return this.#sortedSlots;
  }

  tasks(): Readonly<Task>[] {
    return this.sortedSlots().flatMap(({ tasks }) => tasks);
  }

  /** A board with some of the tasks, which plans them as if the service were `service`. It must not patch the service. */
  part(service: Readonly<Service>, has: (task: Readonly<Task>) => boolean): ServiceBoard {
    return new ServiceBoard(this.input, service, this.tasks().filter(has));
  }

  /** Merges the decisions of partial boards that together cover all tasks. */
  merge(parts: readonly ServiceBoard[]): void {
    for (const slot of this.slots.values()) slot.tasks = [];
    for (const part of parts) {
      for (const task of part.tasks()) this.slotFor(task).tasks.push(task);
      this.write(part.changes());
      if (part.wakeAtMs !== undefined) this.wakeAt(part.wakeAtMs);
    }
    for (const slot of this.slots.values()) slot.tasks.sort(byAge);
  }

  slotFor(task: Pick<Task, 'slot' | 'nodeId'>): Slot {
    const key = this.isGlobal ? (task.nodeId ?? '') : String(task.slot);
    const known = this.slots.get(key);
    if (known !== undefined) return known;
    const slot: Slot = { key, order: task.slot, tasks: [] };
    this.slots.set(key, slot);
    this.#sortedSlots = undefined;
    return slot;
  }

  /** The template new tasks of this service get. */
  get template(): TaskSpec {
    return this.templateOf(this.#service.revisionId) ?? this.#service.spec.TaskTemplate;
  }

  templateOf(id: RevisionId): TaskSpec | undefined {
    return this.input.view.revisions.get(id)?.taskTemplate;
  }

  /** True if this pass has rolled back to a new revision. No task can be compared with it until it is stored. */
  get awaitsRevision(): boolean {
    const { view } = this.input;
    const { id, revisionId } = this.#service;
    return revisionId !== view.services.get(id)?.revisionId && view.revisions.get(revisionId) === undefined;
  }

  /** True if the task matches the service's current spec. */
  isCurrent(task: Readonly<Task>): boolean {
    const { revisionId } = this.#service;
    if (this.#templates.runs(task, revisionId)) return true;
    if (!this.#templates.runsButForConstraints(task, revisionId)) return false;
    const node = task.nodeId === undefined ? undefined : this.input.view.nodes.get(task.nodeId);
    return node !== undefined && this.allowsNode(node);
  }

  allowsNode(node: Readonly<Node>): boolean {
    return satisfiesConstraints(node, this.template.Placement?.Constraints);
  }

  /** True when a global service may get a new task on this node now. */
  acceptsGlobalTask(nodeId: string): boolean {
    const node = this.input.view.nodes.get(nodeId);
    if (node?.status.state !== 'ready' || node.status.stopping !== undefined) return false;
    return node.spec.Availability === 'active' && this.allowsNode(node);
  }

  /**
   * False for a node that accepts no new tasks now, so its old task stays. Scheduler filters that depend only on the
   * node belong here too.
   */
  canReplaceGlobalTask(nodeId: string): boolean {
    return this.acceptsGlobalTask(nodeId) && this.input.view.nodes.get(nodeId)?.status.startFault !== true;
  }

  /**
   * True for a task that lacks a network attachment that it needs: the ingress network was removed, or the service's
   * ports were published while the task was attached only to its node's bridge.
   */
  isCutOff(task: Readonly<Task>): boolean {
    if (!isAssigned(task)) return false;
    const { networks } = this.input.view;
    if (task.networks.length > 0) return task.networks.some(({ networkId }) => !networks.get(networkId));
    return (this.#service.endpoint?.virtualIps.length ?? 0) > 0 && this.isCurrent(task);
  }

  /**
   * True if the task's node is up but the task must move: the node is drained or no longer satisfies the constraints,
   * the task is cut off, or it must follow a volume. On a drained node, it stays while a standby catches up,
   * a job needs it, or its successor is on trial.
   */
  mustLeave(task: Readonly<Task>): boolean {
    if (task.nodeId === undefined) return false;
    const availability = nodeAvailability(this.input.view, task.nodeId);
    if (availability === 'drained')
      return (
        !(this.#staysForHandover(task) || this.staysForJob(task)) || mustFollowVolume(this.input.view, task)
      );
    if (availability !== 'usable') return false;
    if (this.isCutOff(task) || mustFollowVolume(this.input.view, task)) return true;
    if (!this.isCurrent(task)) return false;
    const node = this.input.view.nodes.get(task.nodeId);
    // Check constraints only on ready nodes, because facts about other nodes may be stale.
    return node?.status.state === 'ready' && !this.allowsNode(node);
  }

  /** Has the service planned in every pass, because another service's label may be what keeps the task. */
  #staysForHandover(task: Readonly<Task>): boolean {
    const stays = awaitsHandover(this.input.view, task);
    this.waitsForOtherService ||= stays;
    return stays;
  }

  /** True while a drain must spare the task, as a database under its migration. A machine that shuts down cannot wait. */
  staysForJob(task: Readonly<Task>): boolean {
    const { view, isNeededByJob } = this.input;
    if (!this.isRunning(task) || view.nodes.get(task.nodeId ?? '')?.status.stopping !== undefined)
      return false;
    const stays = isNeededByJob?.(view, this.#service) === true;
    this.waitsForOtherService ||= stays;
    return stays;
  }

  /**
   * Returns the revision that a slot runs until its turn in the rollout comes. A task that crashes or moves while the
   * rollout is running or paused is replaced with the same revision, so that a paused version does not spread by
   * accident.
   */
  targetRevision(slot: Slot): RevisionId {
    const { updateStatus, revisionId } = this.#service;
    const finished = updateStatus?.state === 'completed' || updateStatus?.state === 'rollback_completed';
    const wanted = slot.tasks.filter(isWanted);
    const newest = wanted.at(-1);
    if (finished || newest === undefined || wanted.some((task) => this.isCurrent(task))) return revisionId;
    return newest.revisionId;
  }

  /** True for a live task that may stay in its slot permanently. */
  mayStay(slot: Slot, task: Readonly<Task>): boolean {
    if (!isLive(task) || isLost(this.input.view, task) || this.mustLeave(task)) return false;
    const target = this.targetRevision(slot);
    return target === this.#service.revisionId
      ? this.isCurrent(task)
      : this.#templates.same(task.revisionId, target);
  }

  /**
   * Returns the task that determines the slot's state, which is usually the newest. The newest task may belong to an
   * update that failed while an older task kept running. It is then skipped, unless a rollout has yet to replace it.
   */
  lastTask({ tasks }: Slot): Readonly<Task> | undefined {
    const newest = tasks.at(-1);
    if (newest === undefined || isWanted(newest)) return newest;
    if (this.#service.updateStatus?.completedAtMs === undefined && !isOnTrial(this.#service)) return newest;
    return tasks.findLast((task) => this.isCurrent(task)) ?? newest;
  }

  /**
   * True if the slot's last task ended by itself or for good, and will not be restarted. Such a slot is done, and is not refilled.
   */
  isFinished(slot: Slot): boolean {
    const newest = this.lastTask(slot);
    return (
      newest !== undefined &&
      !newest.isHalted &&
      newest.desiredState === 'shutdown' &&
      (newest.isFinal === true ||
        newest.status.state === 'complete' ||
        newest.status.state === 'failed' ||
        newest.status.state === 'rejected')
    );
  }

  isRunning(task: Readonly<Task>): boolean {
    return task.status.state === 'running' && !isLost(this.input.view, task);
  }

  /** True for a task that must not run at the same time as its predecessors. See `single-writer.ts`. */
  isSingleWriter(task: Pick<Task, 'id' | 'revisionId' | 'slot' | 'nodeId'>): boolean {
    const { view } = this.input;
    const revision = view.revisions.get(task.revisionId);
    // The revision is undefined if this pass recreates it. The service's template is then checked for mounts instead.
    if (revision !== undefined && !mayHaveData(revision)) return false;
    const { spec, updateStatus } = this.#service;
    const isRollback = updateStatus?.state === 'rollback_started';
    const startsFirst = (isRollback ? spec.RollbackConfig : spec.UpdateConfig)?.Order === 'start-first';
    if (startsFirst && !isExclusive(spec)) return false;
    return revision === undefined
      ? (this.template.ContainerSpec?.Mounts?.length ?? 0) > 0
      : isWriter(view, task);
  }

  create(made: NewTask): Readonly<Task> {
    const { nowMs, newId } = this.input;
    const draft: Draft<Task> = {
      id: newId<TaskId>(),
      serviceId: this.#service.id,
      revisionId: made.revisionId,
      slot: made.slot,
      networks: [],
      desiredState: made.startGate === undefined ? this.goal : 'ready',
      cause: made.cause,
      status: { state: 'new', atMs: nowMs, message: 'created' },
    };
    if (made.nodeId !== undefined) draft.nodeId = made.nodeId;
    if (this.run !== undefined) draft.run = this.run.number;
    if (made.startGate !== undefined) draft.startGate = made.startGate;
    if (this.run === undefined) Object.assign(draft, this.#watchOf(made));
    const inherits = this.slotFor(draft).tasks.some(holdsAnonymousVolumes);
    if (inherits || this.isSingleWriter(draft) || isWriter(this.input.view, draft) || this.hasDependencies)
      draft.desiredState = 'ready';
    this.#taskChanges.push({ op: 'put', table: 'tasks', object: draft });
    const task: Task = extended(draft, { version: 0, createdAtMs: nowMs, updatedAtMs: nowMs });
    this.slotFor(task).tasks.push(task);
    return task;
  }

  /**
   * Sets a new task's rollout fields at creation, so that `rollouts/uptime.ts` need not write the task a second time.
   */
  #watchOf({ revisionId, cause }: NewTask): Pick<Task, 'rolloutId' | 'reportAfterMs'> {
    const { id, state, stage, to } = latestRollout(this.#service);
    const isOpen = state === 'running';
    if (revisionId !== to.revisionId || (!isOpen && isProven(this.#service))) return {};
    const { delayMs, monitorMs } = rolloutRules(this.#service);
    const times = new Set([delayMs, Math.max(delayMs, monitorMs)].filter((ms) => ms > 0));
    // A rollout that replaces tasks is judged by the first new task of each slot.
    const counts = isOpen && !(cause === 'restart' && stage === 'replacing');
    return { ...(counts && { rolloutId: id }), ...(!this.isJob && { reportAfterMs: [...times] }) };
  }

  /** Advances the task's desired state. The same or an earlier state is ignored. */
  desire(task: Readonly<Task>, desiredState: DesiredState): void {
    if (taskStateOrder[desiredState] > taskStateOrder[task.desiredState])
      this.patchTask(task, { desiredState });
  }

  patchTask(
    task: Readonly<Task>,
    fields: Partial<
      Pick<
        Task,
        | 'desiredState'
        | 'rolloutId'
        | 'reportAfterMs'
        | 'runningAtMs'
        | 'waitsFor'
        | 'startGate'
        | 'waited'
        | 'isHalted'
        | 'isFinal'
      >
    >,
  ): void {
    this.#taskChanges.push({ op: 'patch', table: 'tasks', id: task.id, fields });
    const { tasks } = this.slotFor(task);
    const at = tasks.findIndex(({ id }) => id === task.id);
    // A task's time to stop is measured from `updatedAtMs`, which the store is about to set.
    if (at >= 0) tasks[at] = Object.assign({}, task, fields, { updatedAtMs: this.input.nowMs });
  }

  deleteTask(task: Readonly<Task>): void {
    this.#taskChanges.push({ op: 'delete', table: 'tasks', id: task.id });
    const slot = this.slotFor(task);
    slot.tasks = slot.tasks.filter(({ id }) => id !== task.id);
    if (slot.tasks.length > 0) return;
    this.slots.delete(slot.key);
    this.#sortedSlots = undefined;
  }

  patchService(fields: ServiceFields): void {
    this.#serviceFields = { ...this.#serviceFields, ...fields };
    this.#service = { ...this.#service, ...fields };
  }

  /** Applies to the board the changes of a transaction that replaces the service's spec. */
  writeSpec(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.table === 'services' && change.op === 'patch')
        this.patchService(change.fields as ServiceFields);
      else this.write([change]);
    }
  }

  /** For changes that the board does not need to see, such as rows of a feature's table. */
  write(changes: readonly Change[]): void {
    for (const change of changes) this.#taskChanges.push(change);
  }

  wakeAt(atMs: number): void {
    if (this.#wakeAtMs === undefined || atMs < this.#wakeAtMs) this.#wakeAtMs = atMs;
  }

  /** True once the time has come. Until then, arranges for the service to be planned again at that time. */
  hasReached(atMs: number): boolean {
    if (atMs > this.input.nowMs) this.wakeAt(atMs);
    return atMs <= this.input.nowMs;
  }

  task(id: TaskId, slot: Slot): Readonly<Task> | undefined {
    return slot.tasks.find((task) => task.id === id) ?? this.input.view.tasks.get(id);
  }
}

// Sorts oldest first. A wanted task is always newer than the unwanted ones of its slot. That is compared first, because
// creation times may come from different leaders' clocks.
function byAge(a: Readonly<Task>, b: Readonly<Task>): number {
  return (
    Number(isWanted(a)) - Number(isWanted(b)) ||
    a.createdAtMs - b.createdAtMs ||
    Number(hasEnded(b)) - Number(hasEnded(a)) ||
    (a.id < b.id ? -1 : 1)
  );
}
