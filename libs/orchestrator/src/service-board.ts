/**
 * Working copy of a service with its tasks, slot by slot. Each planner sees what the ones before it decided in the same
 * pass, and every decision is recorded as a change. Made for one pass and thrown away.
 */
import {
  extended,
  isWanted,
  isJob,
  satisfiesConstraints,
  settingsOf,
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
import { dependenciesOf } from './dependencies/label.js';
import type { PlanningInput } from './planning.js';
import { nodeAvailability } from './node-availability.js';
import { isProven, latestOf, rolloutRules } from './rollouts/record.js';
import { isOnTrial } from './rollouts/status.js';
import { isWriter, mayHaveData } from './task-data.js';
import { hasEnded, holdsAnonymousVolumes, isAssigned, isLive, isLost } from './task-predicates.js';
import { TemplateComparison } from './template.js';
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

/** A run of a scheduled service. Only the number is left of one whose record is gone. */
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
    this.hasDependencies = dependenciesOf(service.spec).length > 0;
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
   * All that was decided. The service's own patch is guarded and goes first: a status of one rollout must not land
   * on a spec the user has written since, and then nothing that followed from it happens either.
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

  /** Takes over what was decided on parts that together have all tasks. */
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

  /** True when the task is what the service's spec asks for now. */
  isCurrent(task: Readonly<Task>): boolean {
    const { revisionId } = this.#service;
    if (this.#templates.same(task.revisionId, revisionId)) return true;
    if (!this.#templates.sameButForConstraints(task.revisionId, revisionId)) return false;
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

  /** False for a node that gets no new tasks now: its old task stays. Filters by the node alone belong here, too. */
  canReplaceGlobalTask(nodeId: string): boolean {
    return this.acceptsGlobalTask(nodeId) && this.input.view.nodes.get(nodeId)?.status.startFault !== true;
  }

  /**
   * True for a task without the place on a network that it needs: the ingress network was removed under it, or its ports
   * were published when it was on its node's bridge alone.
   */
  isCutOff(task: Readonly<Task>): boolean {
    if (!isAssigned(task)) return false;
    const { networks } = this.input.view;
    if (task.networks.length > 0) return task.networks.some(({ networkId }) => !networks.get(networkId));
    return (this.#service.endpoint?.virtualIps.length ?? 0) > 0 && this.isCurrent(task);
  }

  /** True when the task's node works but is not to keep it: drained, its labels or role changed, the task cut off, or its volume moving. */
  mustLeave(task: Readonly<Task>): boolean {
    if (task.nodeId === undefined) return false;
    const availability = nodeAvailability(this.input.view, task.nodeId);
    if (availability === 'drained') return true;
    if (availability !== 'usable') return false;
    if (this.isCutOff(task) || mustFollowVolume(this.input.view, task)) return true;
    if (!this.isCurrent(task)) return false;
    const node = this.input.view.nodes.get(task.nodeId);
    // Only nodes in good order are judged: facts about the others may be old.
    return node?.status.state === 'ready' && !this.allowsNode(node);
  }

  /**
   * The revision a slot is to run until its turn in the rollout comes. A task that crashes or moves while the rollout
   * is under way or paused comes back as it was: a version the user has stopped must not spread by accident.
   */
  targetRevision(slot: Slot): RevisionId {
    const { updateStatus, revisionId } = this.#service;
    const finished = updateStatus?.state === 'completed' || updateStatus?.state === 'rollback_completed';
    const wanted = slot.tasks.filter(isWanted);
    const newest = wanted.at(-1);
    if (finished || newest === undefined || wanted.some((task) => this.isCurrent(task))) return revisionId;
    return newest.revisionId;
  }

  /** True for a live task that may stay in its slot for good. */
  mayStay(slot: Slot, task: Readonly<Task>): boolean {
    if (!isLive(task) || isLost(this.input.view, task) || this.mustLeave(task)) return false;
    const target = this.targetRevision(slot);
    return target === this.#service.revisionId
      ? this.isCurrent(task)
      : this.#templates.same(task.revisionId, target);
  }

  /**
   * The task that decides what becomes of a slot. The newest one may belong to an update that failed while an older task went on serving.
   * It is passed over, unless a rollout is still to replace it.
   */
  lastTask({ tasks }: Slot): Readonly<Task> | undefined {
    const newest = tasks.at(-1);
    if (newest === undefined || isWanted(newest)) return newest;
    if (this.#service.updateStatus?.completedAtMs === undefined && !isOnTrial(this.#service)) return newest;
    return tasks.findLast((task) => this.isCurrent(task)) ?? newest;
  }

  /** True when the slot's last task ended by itself and was not to be replaced: the slot is done, not empty. */
  isFinished(slot: Slot): boolean {
    const newest = this.lastTask(slot);
    return (
      newest !== undefined &&
      newest.desiredState === 'shutdown' &&
      (newest.status.state === 'complete' ||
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
    // A revision that is restored in this pass cannot be read yet.
    if (revision !== undefined && !mayHaveData(revision)) return false;
    const { spec, updateStatus } = this.#service;
    const isRollback = updateStatus?.state === 'rollback_started';
    const startsFirst = (isRollback ? spec.RollbackConfig : spec.UpdateConfig)?.Order === 'start-first';
    if (startsFirst && !settingsOf(spec).volumes.isExclusive) return false;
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

  /** Saves `rollouts/uptime.ts` a second write of each new task. */
  #watchOf({ revisionId, cause }: NewTask): Pick<Task, 'rolloutId' | 'reportAfterMs'> {
    const { id, state, stage, to } = latestOf(this.#service);
    const isOpen = state === 'running';
    if (revisionId !== to.revisionId || (!isOpen && isProven(this.#service))) return {};
    const { delayMs, monitorMs } = rolloutRules(this.#service);
    const times = new Set([delayMs, Math.max(delayMs, monitorMs)].filter((ms) => ms > 0));
    // A rollout that replaces tasks is judged by the first new task of each slot.
    const counts = isOpen && !(cause === 'restart' && stage === 'replacing');
    return { ...(counts && { rolloutId: id }), ...(!this.isJob && { reportAfterMs: [...times] }) };
  }

  /** Asks for a later state; asking for the same or an earlier one changes nothing. */
  desire(task: Readonly<Task>, desiredState: DesiredState): void {
    if (taskStateOrder[desiredState] > taskStateOrder[task.desiredState])
      this.patchTask(task, { desiredState });
  }

  patchTask(
    task: Readonly<Task>,
    fields: Partial<Pick<Task, 'desiredState' | 'rolloutId' | 'reportAfterMs' | 'runningAtMs' | 'waitsFor'>>,
  ): void {
    this.#taskChanges.push({ op: 'patch', table: 'tasks', id: task.id, fields });
    const { tasks } = this.slotFor(task);
    const at = tasks.findIndex(({ id }) => id === task.id);
    // The time to stop counts from `updatedAtMs`, which the store is about to set.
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

  /** Takes over a transaction that replaces the service's spec. */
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

  task(id: TaskId, slot: Slot): Readonly<Task> | undefined {
    return slot.tasks.find((task) => task.id === id) ?? this.input.view.tasks.get(id);
  }
}

// A wanted task always came after the unwanted ones of its slot; times alone may mislead after a change of leader.
function byAge(a: Readonly<Task>, b: Readonly<Task>): number {
  return (
    Number(isWanted(a)) - Number(isWanted(b)) ||
    a.createdAtMs - b.createdAtMs ||
    Number(hasEnded(b)) - Number(hasEnded(a)) ||
    (a.id < b.id ? -1 : 1)
  );
}
