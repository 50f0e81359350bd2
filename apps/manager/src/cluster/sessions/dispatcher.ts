/**
 * Keeps every connected node's assignments in sync with the store. The first change is sent at once, and later ones are
 * batched into rounds. Changes to a node's own tasks do not wait for a round. A node that reads slowly gets the latest
 * state of what it missed, never a backlog.
 */
import type { Log } from '#libs/log';
import {
  type AppliedChange,
  type AssignmentItem,
  type ClusterStore,
  type ClusterView,
  compareTaskStates,
  nanosecondsPerMillisecond,
  type NodeId,
  type ServiceId,
  stopGracePeriodDefault,
  type StoreEvent,
  type Task,
  type TaskId,
} from '#libs/model';
import { isFailingOverFrom, isRollbackWaiting, isWriter, stopsForHandover } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { deriveInParts, type Derivation } from '../../timing/derive-in-parts.js';
import {
  balanceItem,
  isTold,
  itemsOfTask,
  mayBalanceTo,
  type ItemKey,
  type ShownDesiredState,
} from './assignment-items.js';
import { ClosedEntries } from './closed-entries.js';
import { swarmItemKinds, type ItemKind } from './item-kinds.js';
import { LastEndpoints } from './last-endpoints.js';
import { Neighbours } from './neighbours.js';
import { NodeFeed, type FeedOptions, type Sources } from './node-feed.js';
import { NodeNeeds, type NeedsListener, type Topic } from './node-needs.js';
import { mustLeaveFirst, RemovalGate, type GateNodes } from './removal-gate.js';
import { RoundPace } from './round-pace.js';
import { hasOtherProxy, RoutedServices } from './routed-services.js';
import { SharedItems } from './shared-items.js';
import { TaskUpdateQueue } from './task-update-queue.js';
import { Topics } from './topics.js';

/** The longest that a round may block the event loop at a time. */
const sliceMsMax = 10;

/**
 * The Raft term forms the high bits of a generation, so a leader's generations exceed those of all earlier leaders.
 * Both parts fit into a double's 53 bits.
 */
const generationsPerTerm = 2 ** 32;
const termMax = 2 ** 21 - 1;

export function firstGeneration(term: number): number {
  if (!Number.isInteger(term) || term < 0 || term > termMax) {
    throw new Error(`Raft term ${term} exceeds ${termMax}, the highest supported term`);
  }
  return term * generationsPerTerm;
}

/** The session's handle to a connected node's feed. */
export type Feed = Pick<NodeFeed, 'nodeId' | 'acknowledged' | 'generationOffset'>;

/**
 * True if the version that a rollback replaces has succeeded. The rollback is then not urgent, and can wait for an
 * absent node.
 */
function leavesWorkingVersion(view: ClusterView, id: ServiceId): boolean {
  const service = view.services.get(id)!;
  return service.rollouts?.at(-2)?.state === 'succeeded';
}

/** True if the task's node need not be told about the change. Most task changes are the node's own status reports. */
function isShownAlike(
  before: Readonly<Task> | undefined,
  after: Readonly<Task> | undefined,
  shown: ShownDesiredState,
): boolean {
  return (
    before !== undefined &&
    after !== undefined &&
    before.nodeId === after.nodeId &&
    shown(before) === shown(after) &&
    before.networks === after.networks &&
    before.genericResources === after.genericResources &&
    before.reportAfterMs === after.reportAfterMs &&
    isTold(before) === isTold(after)
  );
}

/** True for a replacement that is not running yet, so its service is one task short. */
function isAwaitedReplacement({ cause, status }: Readonly<Task>): boolean {
  return (cause === 'restart' || cause === 'drain') && compareTaskStates(status.state, 'running') < 0;
}

export interface DispatcherOptions {
  store: ClusterStore;
  clock: Clock;
  log: Log;
  gateWaitMsMax: () => number;
  /** True while the node's machine is up and its agent is expected back. */
  isAgentAway(nodeId: NodeId): boolean;
  /** True while a new leader cannot tell whether the node's machine or only its agent is gone. */
  isUnheard(nodeId: NodeId): boolean;
  /** The item kinds of features. Read each time this manager becomes the leader. */
  featureKinds?: readonly ItemKind[];
  /** Overrides for tests, which use smaller limits. */
  limits?: {
    /** How many nodes on each side are a node's neighbours. */
    reach?: number;
    topicEntriesMax?: number;
  };
}

export class Dispatcher {
  readonly #store: ClusterStore;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #gate: RemovalGate;
  readonly #isAgentAway: (nodeId: NodeId) => boolean;
  readonly #isUnheard: (nodeId: NodeId) => boolean;
  readonly #limits: NonNullable<DispatcherOptions['limits']>;
  readonly #feeds = new Map<NodeId, NodeFeed>();
  /** The feeds to update in the next round. */
  readonly #due = new Set<NodeFeed>();
  /** Feeds with changes to the node's own tasks, which do not wait for a round. */
  readonly #taskNews = new TaskUpdateQueue<NodeFeed>();
  #taskTimer: NodeJS.Timeout | undefined;
  /** The feeds that remain in the current round. */
  #round: NodeFeed[] = [];
  /** Topics with unsent changes. */
  readonly #dueTopics = new Set<Topic>();
  readonly #dirtyShared = new Map<ItemKey, { of: ItemKind; id: string }>();
  readonly #featureKinds: readonly ItemKind[];
  #kinds: { of: ItemKind; rebuild: (id: string) => void }[] = [];
  #kindWatches: (() => void)[] = [];
  readonly #leaving = new Set<TaskId>();
  /**
   * By node: the removed tasks to which its gateway still has requests in flight. No entry is empty. An entry outlasts
   * the node's session, because the gateway keeps serving without its agent.
   */
  readonly #busyTasks = new Map<NodeId, ReadonlySet<string>>();
  #routed = new RoutedServices();
  #closedEntries = new ClosedEntries();
  #lastEndpoints = this.#newLastEndpoints();
  #sources: Sources;
  #generation = 0;
  #flushScheduled = false;
  readonly #pace = new RoundPace();
  #restTimer: NodeJS.Timeout | undefined;
  #unwatch: (() => void) | undefined;

  readonly #shown: ShownDesiredState = (task) =>
    mustLeaveFirst(task) && !this.#gate.isOpen(task.id) ? 'running' : task.desiredState;

  constructor(options: DispatcherOptions) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#gate = new RemovalGate({ waitMsMax: options.gateWaitMsMax });
    this.#isAgentAway = options.isAgentAway;
    this.#isUnheard = options.isUnheard;
    this.#limits = options.limits ?? {};
    this.#featureKinds = options.featureKinds ?? [];
    this.#sources = this.#newSources();
  }

  /**
   * `term` is this leader's Raft term, which is unique and lower than that of any later leader. Do not attach nodes
   * before this resolves, or at all if `lost` aborted it.
   */
  async start(term: number, lost: AbortSignal): Promise<void> {
    this.#generation = firstGeneration(term);
    this.#routed = new RoutedServices();
    this.#closedEntries = new ClosedEntries();
    this.#lastEndpoints = this.#newLastEndpoints();
    this.#sources = this.#newSources();
    this.#kinds = [...swarmItemKinds, ...this.#featureKinds].map((of) => ({
      of,
      rebuild: (id) => this.#dirtyShared.set(`${of.kind}:${id}`, { of, id }),
    }));
    this.#kindWatches = this.#kinds.flatMap(
      ({ of, rebuild }) =>
        of.watch?.((id) => {
          rebuild(id);
          this.#schedule();
        }) ?? [],
    );
    const derivation: Derivation = {
      begin: (view) => this.#begin(view),
      follow: (event, view) => this.#note(event, view),
    };
    this.#unwatch = await deriveInParts(this.#store, derivation, lost);
    // No node is attached yet, so there are no changes to send.
    this.#dueTopics.clear();
    this.#schedule();
  }

  *#begin(view: ClusterView): Generator<void, void> {
    const { needs } = this.#sources;
    for (const node of view.nodes.all()) {
      this.#lastEndpoints.inherit(view, node);
      yield needs.node(undefined, node);
    }
    for (const network of view.networks.all()) yield needs.network(undefined, network);
    for (const task of view.tasks.all()) {
      needs.task(undefined, task, view);
      // An earlier leader may have been in the middle of a removal, so start it again.
      if (mustLeaveFirst(task)) this.#leaving.add(task.id);
      yield;
    }
    for (const attachment of view.attachments.all()) yield needs.attachment(undefined, attachment);
    for (const { of } of this.#kinds) for (const id of of.ids(view)) yield void this.#build(view, of, id);
  }

  /** Rebuilds a shared item. Returns false if it is unchanged. */
  #build(view: ClusterView, of: ItemKind, id: string): boolean {
    const { needs, items } = this.#sources;
    const { kind } = of;
    const kept = kind === 'balance' ? this.#keepLastEndpoints(view, id as ServiceId) : undefined;
    const service = kept && view.services.get(id);
    const item = service
      ? balanceItem(view, service, kept)
      : of.build(view, id, of.reaches && this.#lastEndpoints.keptOf(id as ServiceId));
    const follow = (serviceId: ServiceId, found: AssignmentItem | undefined): void => {
      const [balance, isRouted] = [
        found?.kind === 'balance' ? found : undefined,
        this.#routed.has(serviceId),
      ];
      const networks = this.#closedEntries.follow(serviceId, balance, isRouted, this.#clock.nowMs());
      needs.service(serviceId, balance, isRouted, networks);
    };
    if (kind === 'balance') follow(id as ServiceId, item);
    if (of.reaches !== undefined)
      for (const serviceId of this.#routed.set(`${kind}:${id}`, item === undefined ? [] : of.reaches(item)))
        follow(serviceId, items.get(`balance:${serviceId}`)?.source);
    needs.featureItem(kind, id, item !== undefined);
    return items.set(`${kind}:${id}`, item);
  }

  /**
   * Updates and returns the tasks that `LastEndpoints` keeps in the load balancers. A kept task's removal is cancelled,
   * and starts again when the task is no longer kept.
   */
  #keepLastEndpoints(view: ClusterView, serviceId: ServiceId): ReadonlySet<TaskId> | undefined {
    const before = this.#lastEndpoints.keptOf(serviceId);
    this.#lastEndpoints.update(view, serviceId);
    const kept = this.#lastEndpoints.keptOf(serviceId);
    if (before !== kept) for (const { of, rebuild } of this.#kinds) if (of.reaches) rebuild(serviceId);
    for (const taskId of kept ?? []) this.#gate.forget(taskId);
    for (const taskId of before ?? []) {
      const task = view.tasks.get(taskId);
      if (task && !kept?.has(taskId) && mustLeaveFirst(task)) this.#leaving.add(taskId);
    }
    return kept;
  }

  #newLastEndpoints(): LastEndpoints {
    return new LastEndpoints({
      nowMs: () => this.#clock.nowMs(),
      mayBeUp: (nodeId) => this.#feeds.has(nodeId) || this.#isAgentAway(nodeId) || this.#isUnheard(nodeId),
      mayBeStopping: (taskId) => this.#gate.isOpen(taskId),
    });
  }

  stop(): void {
    this.#unwatch?.();
    this.#unwatch = undefined;
    for (const unwatch of this.#kindWatches.splice(0)) unwatch();
    clearTimeout(this.#restTimer);
    clearTimeout(this.#taskTimer);
    this.#feeds.clear();
    this.#busyTasks.clear();
    this.#due.clear();
    this.#taskNews.clear();
    this.#dueTopics.clear();
    this.#dirtyShared.clear();
    this.#round = [];
    this.#sources = this.#newSources();
  }

  /** Called when a node connects. Sends it all its assignments, and replaces any earlier feed of the same node. */
  attach(nodeId: NodeId, options: FeedOptions & { appliedGeneration: number }): Feed {
    const feed = new NodeFeed(nodeId, options);
    this.#refreshShared(this.#store.view(), isNeededByTasks);
    feed.generationOffset = Math.max(0, options.appliedGeneration - this.#generation);
    this.#generation += 1;
    this.#feeds.set(nodeId, feed);
    this.#update(feed);
    return feed;
  }

  detach(feed: Feed): void {
    if (this.#feeds.get(feed.nodeId) === feed) this.#feeds.delete(feed.nodeId);
  }

  /**
   * Called when the node's kernel and gateway have applied a generation. The same generation is acknowledged again when
   * `busyTaskIds` changes.
   */
  acknowledge(feed: Feed, applied: number, busyTaskIds: readonly string[] = []): void {
    const generation = applied - feed.generationOffset;
    if (generation > this.#generation || generation < feed.acknowledged) return;
    feed.acknowledged = generation;
    if (busyTaskIds.length === 0) this.#busyTasks.delete(feed.nodeId);
    else this.#busyTasks.set(feed.nodeId, new Set(busyTaskIds));
    this.#check(this.#gate.waitingFor(feed.nodeId));
  }

  /** Called when the node's stream can accept messages again. */
  drained(feed: Feed): void {
    const state = this.#feeds.get(feed.nodeId);
    if (state !== feed || !state.congested) return;
    state.congested = false;
    this.#due.add(state);
    this.#schedule();
  }

  /** True for a task that must stop, until every node that is up has withdrawn its endpoint. */
  isLeaving(taskId: TaskId): boolean {
    const task = this.#store.view().tasks.get(taskId);
    return task !== undefined && mustLeaveFirst(task) && !this.#gate.isOpen(taskId);
  }

  /** Called when node states have changed or time has passed. */
  checkGates(): void {
    const balance = this.#kinds.find(({ of }) => of.kind === 'balance');
    const view = this.#store.view();
    const unused = this.#closedEntries.takeUnused(this.#clock.nowMs(), (id) => {
      const task = view.tasks.get(id);
      return task !== undefined && (mustLeaveFirst(task) || this.#requestsTo(id, view) !== undefined);
    });
    for (const serviceId of [...this.#lastEndpoints.services(), ...unused]) {
      balance?.rebuild(serviceId);
      this.#schedule();
    }
    this.#check(this.#gate.waiting());
  }

  #check(waiting: readonly TaskId[]): void {
    if (waiting.length === 0) return;
    const view = this.#store.view();
    const nowMs = this.#clock.nowMs();
    const ofServices = new Map<ServiceId | undefined, GateNodes>();
    for (const taskId of waiting) {
      const task = view.tasks.get(taskId);
      const isRestarting = (id: NodeId): boolean => this.#isAwaited(id, task, view);
      const nodes = ofServices.get(task?.serviceId) ?? {
        all: () => (task ? this.#sources.needs.nodesWith(`balance:${task.serviceId}`) : []),
        isBehind: (id: NodeId, generation: number) =>
          (this.#feeds.get(id)?.acknowledged ?? 0) < generation &&
          (mayBalanceTo(view.nodes.get(id)) || isRestarting(id)),
        isRestarting,
        isUrgent: task !== undefined && stopsForHandover(view, task),
        requestsTo: (id: TaskId) => this.#requestsTo(id, view),
        found: new Map(),
      };
      ofServices.set(task?.serviceId, nodes);
      if (this.#gate.check(taskId, nodes, nowMs).open) this.#markOwn(task);
    }
  }

  /** True if stopping the task must wait until this node's agent is back. */
  #isAwaited(nodeId: NodeId, task: Readonly<Task> | undefined, view: ClusterView): boolean {
    if (nodeId === task?.nodeId && isFailingOverFrom(view, nodeId)) return false;
    if (this.#isUnheard(nodeId) && this.#hasEndpoints(task)) return true;
    const node = view.nodes.get(nodeId);
    if (node?.status.state !== 'disconnected' && !this.#isAgentAway(nodeId)) return false;
    const holdsRollback = node?.status.state === 'down' && task && isRollbackWaiting(view, task.serviceId);
    if (this.#hasEndpoints(task)) return !holdsRollback || leavesWorkingVersion(view, task!.serviceId);
    if (holdsRollback) return false;
    // The service has no other endpoint, so waiting prolongs its outage. Wait only for a gateway, which can hold
    // requests, or learn that another service has the route now. That one may be waiting for a writer's data.
    if (node?.description.gateway === undefined || task === undefined) return false;
    return (
      this.#routed.has(task.serviceId) || (this.#closedEntries.has(task.serviceId) && !isWriter(view, task))
    );
  }

  #hasEndpoints(task: Readonly<Task> | undefined): boolean {
    const item = this.#sources.items.get(`balance:${task?.serviceId}`)?.source;
    return item?.kind === 'balance' && item.endpoints.length > 0;
  }

  #requestsTo(taskId: TaskId, view: ClusterView): { nodeId: NodeId; graceMs: number } | undefined {
    for (const [nodeId, busy] of this.#busyTasks) {
      if (!busy.has(taskId)) continue;
      if (!this.#feeds.has(nodeId) && !mayBalanceTo(view.nodes.get(nodeId)) && !this.#isAgentAway(nodeId)) {
        this.#busyTasks.delete(nodeId);
        continue;
      }
      const revision = view.revisions.get(view.tasks.get(taskId)?.revisionId ?? '');
      const grace = revision?.taskTemplate.ContainerSpec?.StopGracePeriod ?? stopGracePeriodDefault;
      return { nodeId, graceMs: grace / nanosecondsPerMillisecond };
    }
    return undefined;
  }

  #newSources(): Sources {
    const { reach, topicEntriesMax } = this.#limits;
    const items = new SharedItems();
    const needs = new NodeNeeds(this.#listener(), new Neighbours(reach), this.#featureKinds);
    return { items, needs, topics: new Topics(needs, items, topicEntriesMax) };
  }

  #listener(): NeedsListener {
    return {
      gained: (topic, key) => this.#tell(topic, key, false),
      lost: (topic, key) => {
        this.#sources.topics.lost(topic);
        this.#markDue(this.#sources.needs.membersOf(topic), (feed) => feed.check(key));
      },
      joined: (nodeId, topic) => this.#markDue([nodeId], (feed) => feed.topic(topic)),
      left: (nodeId, topic) => {
        this.#markDue([nodeId], (feed) => feed.left(topic, this.#sources));
        const [member] = this.#sources.needs.membersOf(topic);
        if (member === undefined) this.#sources.topics.forget(topic);
      },
      single: (nodeId, key) => this.#markDue([nodeId], (feed) => feed.single(key)),
    };
  }

  #tell(topic: Topic, key: ItemKey, isChange: boolean): void {
    this.#sources.topics.note(topic, { key, isChange });
    this.#dueTopics.add(topic);
  }

  /** `view` shows the store after the event. */
  #note(event: StoreEvent, view: ClusterView): void {
    for (const change of event.changes) this.#noteChange(change, view);
    this.#schedule();
  }

  #noteChange(change: AppliedChange, view: ClusterView): void {
    const { needs } = this.#sources;
    for (const { of, rebuild } of this.#kinds) of.onChange?.(change, view, rebuild);
    if (
      change.table === 'nodes' &&
      change.after &&
      mayBalanceTo(change.before) &&
      !mayBalanceTo(change.after)
    )
      this.#lastEndpoints.nodeWentDown(view, change.after.id);
    if (change.table === 'tasks') this.#noteTask(change.before, change.after, view);
    else if (change.table === 'nodes') needs.node(change.before, change.after);
    else if (change.table === 'networks') needs.network(change.before, change.after);
    else if (change.table === 'attachments') needs.attachment(change.before, change.after);
  }

  #noteTask(before: Readonly<Task> | undefined, after: Readonly<Task> | undefined, view: ClusterView): void {
    const task = after ?? before;
    if (!task) return;
    this.#sources.needs.task(before, after, view);
    if (!isShownAlike(before, after, this.#shown)) this.#markOwn(task);
    if (after && mustLeaveFirst(after)) {
      if (!this.#gate.knows(after.id)) this.#leaving.add(after.id);
    } else {
      this.#leaving.delete(task.id);
      this.#gate.forget(task.id);
    }
  }

  #markOwn(task: Readonly<Task> | undefined): void {
    const feed = task?.nodeId === undefined ? undefined : this.#feeds.get(task.nodeId);
    if (!task || !feed) return;
    feed.task(task.id);
    this.#taskNews.add(feed, { isUrgent: isAwaitedReplacement(task), nowMs: performance.now() });
    this.#schedule();
  }

  #schedule(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    setImmediate(() => {
      this.#flushScheduled = false;
      if (this.#unwatch) this.#flush();
    });
  }

  #flush(): void {
    const isRoundDue = this.#round.length === 0 && this.#restMs() === 0;
    this.#refreshShared(this.#store.view(), isRoundDue ? undefined : isNeededByTasks);
    this.#generation += 1;
    if (isRoundDue) this.#beginRound();
    this.#tellTasks();
    this.#generation += 1;
    this.#goOn();
    this.#check(this.#gate.waitingFor(undefined));
  }

  #tellTasks(): void {
    const fromMs = performance.now();
    for (const feed of this.#taskNews.due(fromMs)) {
      this.#update(feed, true);
      if (performance.now() >= fromMs + sliceMsMax) break;
    }
    clearTimeout(this.#taskTimer);
    const waitMs = this.#taskNews.waitMs(fromMs);
    if (waitMs === 0) this.#schedule();
    else if (waitMs !== undefined) this.#taskTimer = setTimeout(() => this.#schedule(), waitMs);
  }

  #beginRound(): void {
    this.#exclude();
    for (const topic of this.#dueTopics)
      this.#markDue(this.#sources.needs.membersOf(topic), (feed) => feed.topic(topic));
    this.#dueTopics.clear();
    this.#round = [...this.#due];
    this.#due.clear();
    this.#pace.began(this.#round.length, performance.now());
  }

  /** Sends as much of the current round as fits into one turn of the event loop. */
  #goOn(): void {
    const untilMs = performance.now() + sliceMsMax;
    while (this.#round.length > 0 && performance.now() < untilMs) this.#update(this.#round.pop()!);
    if (this.#round.length > 0) return this.#schedule();
    if (this.#due.size + this.#dueTopics.size + this.#dirtyShared.size + this.#leaving.size === 0) return;
    clearTimeout(this.#restTimer);
    this.#restTimer = setTimeout(() => this.#schedule(), this.#restMs());
  }

  /** Returns the time until the next round. It is shorter while a stopping task waits for that round. */
  #restMs(): number {
    return this.#pace.waitMs(performance.now(), this.#leaving.size > 0);
  }

  /** Records this generation as the first without the leaving tasks. Every node that had them must acknowledge it. */
  #exclude(): void {
    const services = new Set<ServiceId>();
    for (const taskId of this.#leaving) {
      const task = this.#store.view().tasks.get(taskId);
      if (task && this.#lastEndpoints.keptOf(task.serviceId)?.has(taskId)) continue;
      this.#gate.exclude(taskId, { generation: this.#generation, nowMs: this.#clock.nowMs() });
      if (task) services.add(task.serviceId);
    }
    this.#leaving.clear();
    for (const serviceId of services)
      this.#markDue(this.#sources.needs.nodesWith(`balance:${serviceId}`), (feed) => (feed.announce = true));
  }

  #markDue(nodes: Iterable<NodeId>, mark?: (feed: NodeFeed) => void): void {
    for (const nodeId of nodes) {
      const feed = this.#feeds.get(nodeId);
      if (feed === undefined) continue;
      mark?.(feed);
      this.#due.add(feed);
    }
  }

  /**
   * Rebuilds the dirty shared items, and queues the changes for the nodes that need them. `isWanted` limits this to the
   * kinds that cannot wait.
   */
  #refreshShared(view: ClusterView, isWanted?: (of: ItemKind) => boolean): void {
    const { needs } = this.#sources;
    for (const [key, { of, id }] of this.#dirtyShared) {
      if (isWanted?.(of) === false) continue;
      this.#dirtyShared.delete(key);
      if (!this.#build(view, of, id)) continue;
      for (const topic of needs.topicsWith(key)) this.#tell(topic, key, true);
      this.#markDue(needs.singlesWith(key), (feed) => feed.single(key));
    }
  }

  #update(feed: NodeFeed, isForTasks = false): void {
    if (this.#feeds.get(feed.nodeId) !== feed || feed.congested) return;
    this.#taskNews.told(feed);
    const now = {
      generation: this.#generation,
      isAnyoneWaiting: this.#gate.isAnyoneWaiting,
      tasksOf: (nodeId: NodeId) => this.#store.view().tasksOfNode(nodeId),
      itemsOf: (taskId: TaskId) => this.#itemsOf(taskId),
    };
    if (feed.update(now, this.#sources, isForTasks))
      this.#log('debug', 'assignment sent', { node: feed.nodeId, generation: this.#generation });
  }

  #itemsOf(taskId: TaskId): AssignmentItem[] {
    const view = this.#store.view();
    const task = view.tasks.get(taskId);
    if (task === undefined) return [];
    const items = itemsOfTask(view, task, this.#shown);
    const drainedMs = this.#gate.waitedMs(taskId);
    if (drainedMs !== undefined && this.#routed.has(task.serviceId) && items[0]?.kind === 'task')
      items[0].leftGateway = { drainedMs: Math.round(drainedMs), isOnlyProxy: !hasOtherProxy(view) };
    return items;
  }
}

/**
 * True for items that must arrive with a task, such as its network. Load balancing items change with every task, so
 * they are sent in rounds. So are the gateways' endpoints, because the networks that lead to them follow from the load
 * balancing items.
 */
function isNeededByTasks({ kind, reaches }: ItemKind): boolean {
  return kind !== 'balance' && reaches === undefined;
}
