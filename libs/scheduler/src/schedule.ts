/**
 * Assigns nodes to waiting tasks, or explains why no node fits. Deterministic: the same view and time give the same
 * result.
 */
import {
  isWanted,
  type ClusterView,
  type GenericResources,
  type NodeId,
  type ServiceId,
  type Task,
  type TaskId,
} from '#libs/model';
import { claimFrom, countClaim } from './claims.js';
import { asSeenFor, chooseDataNode, type DataPlacement } from './data-nodes.js';
import { demandOf, type Demand } from './demand.js';
import { emptiestNodes } from './emptiest.js';
import { explainRefusals, filtersFor, filtersOfTakers, refusingFilter } from './filters.js';
import { countOutgoing, countPlaced, holdsPlace, type NodeLoad } from './node-load.js';
import { NodeLoads } from './node-loads.js';
import { rankNodes } from './ranking.js';
import { Refusals } from './refusals.js';

export interface TaskPlacement {
  task: Readonly<Task>;
  nodeId: NodeId;
  /** Generic resources of the node reserved for the task; absent when it asked for none. */
  genericResources?: GenericResources;
}

export interface Schedule {
  placements: TaskPlacement[];
  unplaced: { task: Readonly<Task>; explanation: string }[];
}

interface Group {
  key: string;
  demand: Demand;
  tasks: Readonly<Task>[];
}

/**
 * The most waiting groups whose refusals are cached, at about 40 bytes per node each. Others check all nodes in every
 * run.
 */
const refusalsKeptMax = 256;

/** The state of one scheduler run. */
interface Run extends Pick<ScheduleOptions, 'dataOf' | 'onPlaced'> {
  view: ClusterView;
  nowMs: number;
  loads: NodeLoads;
  /** Undoes the run's changes to the loads. The real changes arrive later from the store. */
  undo: (() => void)[];
  /** Services of the tasks placed in this run. */
  placed: Set<ServiceId>;
  result: Schedule;
}

/** True for a task that the scheduler still has to place. A task gets to `pending` through the allocator. */
export function awaitsPlacement(task: Readonly<Task>): boolean {
  return isWanted(task) && task.status.state === 'pending';
}

/** Resources of a node that only tasks with data there may use. */
interface KeptRoom {
  nodeId: NodeId;
  nanoCpus: number;
  memoryBytes: number;
}

export interface ScheduleOptions {
  nowMs: number;
  /** The loads that match the view. If absent, they are measured. */
  loads?: NodeLoads | undefined;
  /** Where a task's data is. Undefined for a task that may run anywhere. */
  dataOf?(task: Readonly<Task>): DataPlacement | undefined;
  /** Called for each placement right away, because it may change what `dataOf` says about the next task. */
  onPlaced?(task: Readonly<Task>, nodeId: NodeId): void;
  keptRoom?: readonly KeptRoom[];
}

export function schedule(view: ClusterView, { nowMs, loads, keptRoom, ...data }: ScheduleOptions): Schedule {
  const result: Schedule = { placements: [], unplaced: [] };
  const preassigned: Readonly<Task>[] = [];
  const groups = new Map<string, Group>();
  for (const task of view.waitingTasks()) {
    if (!awaitsPlacement(task)) continue;
    if (task.nodeId === undefined) addToGroup(view, groups, task);
    else preassigned.push(task);
  }
  for (const key of loads?.refusals.keys() ?? []) if (!groups.has(key)) loads?.refusals.delete(key);
  if (preassigned.length === 0 && groups.size === 0) return result;

  const run: Run = {
    ...data,
    view,
    nowMs,
    loads: loads ?? NodeLoads.measure(view),
    undo: [],
    placed: new Set(),
    result,
  };
  try {
    countTasksOnTheirWayOut(run, groups.values());
    const homeless = new Set(preassigned.filter((task) => run.dataOf?.(task)?.newHome !== undefined));
    for (const task of preassigned) if (!homeless.has(task)) placePreassigned(run, task);
    const ordered = neighboursFirst([...groups.values()].sort(oldestFirst));
    // Tasks with data go first: the others can run elsewhere.
    for (const group of ordered) {
      group.tasks = group.tasks.filter((task) => {
        const placement = run.dataOf?.(task);
        if (placement?.newHome !== undefined) homeless.add(task);
        return !placeWithData(run, group.demand, task, placement);
      });
    }
    for (const room of keptRoom ?? []) keep(run, room);
    for (const group of ordered) {
      // If a task's data is on no node yet, place such tasks one by one: the first one's node gets the data, and the
      // others must follow it.
      group.tasks = group.tasks.filter((task) => !homeless.has(task) || !placeAtNewHome(run, group, task));
      if (group.tasks.length > 0) placeGroup(run, group);
    }
    // Preassigned tasks cannot choose their node, so place them last, after the other tasks have decided where the data
    // lives.
    for (const task of preassigned) if (homeless.has(task)) placePreassigned(run, task);
  } finally {
    for (const takeBack of run.undo) takeBack();
  }
  return result;
}

function addToGroup(view: ClusterView, groups: Map<string, Group>, task: Readonly<Task>): void {
  const key = task.revisionId;
  const group = groups.get(key);
  if (group !== undefined) {
    group.tasks.push(task);
    return;
  }
  const demand = demandOf(view, task);
  if (demand !== undefined) groups.set(key, { key, demand, tasks: [task] });
}

// Services are placed in the order in which they began to wait, so that a large one cannot starve the others just
// because it sorts first.
function oldestFirst(a: Group, b: Group): number {
  const age = (group: Group) => Math.min(...group.tasks.slice(0, 1000).map((task) => task.createdAtMs));
  return age(a) - age(b) || (a.demand.service.id < b.demand.service.id ? -1 : 1);
}

/** A service that is to be near or apart from another one is placed after it. */
function neighboursFirst(groups: readonly Group[]): Group[] {
  const ordered: Group[] = [];
  const seen = new Set<Group>();
  const visit = (group: Group): void => {
    if (seen.has(group)) return;
    seen.add(group);
    for (const { service } of [...group.demand.near, ...group.demand.apart])
      groups.filter(({ demand }) => demand.service.id === service?.id).forEach(visit);
    ordered.push(group);
  };
  groups.forEach(visit);
  return ordered;
}

/**
 * Marks the tasks whose replacements are waiting for a node as outgoing. Counting them would push replacements away
 * from the nodes that their predecessors are about to leave, and every rollout would make the service a little less
 * even.
 */
function countTasksOnTheirWayOut(run: Run, groups: Iterable<Group>): void {
  const counted = new Set<TaskId>();
  for (const { demand, tasks } of groups) {
    const slots = new Set(tasks.map((task) => task.slot));
    for (const other of run.view.tasksOfService(demand.service.id)) {
      const load = other.nodeId === undefined ? undefined : run.loads.byNode.get(other.nodeId);
      if (load === undefined || !slots.has(other.slot) || counted.has(other.id)) continue;
      if (!holdsPlace(other) || !isWanted(other)) continue;
      counted.add(other.id);
      countForRun(run, load, (by) => countOutgoing(load, other.serviceId, by));
    }
  }
}

/** Applies a change to a load, and registers its undo for the end of the run. */
function countForRun({ loads, undo }: Run, load: NodeLoad, count: (by: 1 | -1) => void): void {
  count(1);
  loads.changed(load);
  undo.push(() => {
    count(-1);
    loads.changed(load);
  });
}

function keep(run: Run, { nodeId, nanoCpus, memoryBytes }: KeptRoom): void {
  const load = run.loads.byNode.get(nodeId);
  if (load === undefined) return;
  countForRun(run, load, (by) => {
    load.freeNanoCpus -= by * nanoCpus;
    load.freeMemoryBytes -= by * memoryBytes;
  });
}

function place(run: Run, load: NodeLoad, demand: Demand, task: Readonly<Task>): void {
  countForRun(run, load, (by) => countPlaced(load, demand, by));
  run.placed.add(demand.service.id);
  const placement: TaskPlacement = { task, nodeId: load.node.id };
  if (demand.genericResources.size > 0) {
    const claim = claimFrom(load, demand.genericResources);
    countForRun(run, load, (by) => countClaim(load, claim, by));
    placement.genericResources = claim;
  }
  run.result.placements.push(placement);
  run.onPlaced?.(task, load.node.id);
}

function placePreassigned(run: Run, task: Readonly<Task>): void {
  const demand = demandOf(run.view, task);
  const load = task.nodeId === undefined ? undefined : run.loads.byNode.get(task.nodeId);
  if (demand === undefined || load === undefined) return;
  const data = run.dataOf?.(task);
  if (data?.wayOut !== undefined) placeWithData(run, demand, task, data);
  else if (refusingFilter(demand, load) === undefined) place(run, load, demand, task);
  else run.result.unplaced.push({ task, explanation: explainRefusals(demand, [load]) });
}

/** Places a task with its data, or records why it must wait. Returns false if the task can go to any node. */
function placeWithData(
  run: Run,
  demand: Demand,
  task: Readonly<Task>,
  data: DataPlacement | undefined,
): boolean {
  if (data === undefined) return false;
  const choice = chooseDataNode(run.view, { task, demand, loads: run.loads.byNode }, data);
  if (choice === 'anywhere') return false;
  if ('load' in choice) place(run, choice.load, demand, task);
  else run.result.unplaced.push({ task, explanation: choice.explanation });
  return true;
}

/** Places a task whose data was on no node when the run began. Returns false if no node accepts it. */
function placeAtNewHome(run: Run, group: Group, task: Readonly<Task>): boolean {
  const { demand } = group;
  const data = run.dataOf?.(task);
  if (placeWithData(run, demand, task, data)) return true;
  const shared = { ...demand, constraints: [...demand.constraints, ...(data?.newHome?.constraints ?? [])] };
  return [shared, demand].some((each) => placeWhatFits(run, { ...group, demand: each, tasks: [task] }) > 0);
}

function placeGroup(run: Run, group: Group): void {
  const { key, demand, tasks } = group;
  const known = run.loads.refusals.get(key);
  let refusals = known?.isOf(demand) ? known : undefined;
  const left = refusals?.explanation() === undefined ? tasks.slice(placeWhatFits(run, group)) : tasks;
  if (left.length === 0) return;
  refusals ??= new Refusals(demand, run.loads.all());
  if (known !== undefined || run.loads.refusals.size < refusalsKeptMax) run.loads.refusals.set(key, refusals);
  const explanation = refusals.explanation();
  if (explanation === undefined)
    throw new Error(
      'internal error: the scheduler chose no node for a task, although a suitable node exists',
    );
  for (const task of left) run.result.unplaced.push({ task, explanation });
}

/** Places tasks in order until one does not fit. Returns the number placed. */
function placeWhatFits(run: Run, { demand, tasks }: Group): number {
  const { nowMs } = run;
  // With spread preferences, rank all nodes, because tasks on nodes that accept no new ones count too.
  const [loads, among] =
    demand.spreadOver.length > 0
      ? [run.loads.all(), filtersFor(demand)]
      : [run.loads.takers(), filtersOfTakers(demand)];
  const accepts = (load: NodeLoad) => refusingFilter(demand, load, among) === undefined;
  const emptiest = emptiestNodes(run.loads.order(), { demand, nowMs, accepts }, tasks.length);
  if (emptiest !== undefined) {
    for (const [index, load] of emptiest.entries()) place(run, load, demand, tasks[index]!);
    return tasks.length;
  }
  const { id } = demand.service;
  const isNew = !run.placed.has(id) && !run.view.tasksOfService(id).some(holdsPlace);
  const ranking = rankNodes({ demand, loads, nowMs, isNew, accepts });
  for (const [placed, task] of tasks.entries()) {
    const load = ranking.best();
    if (load === undefined) return placed;
    place(run, load, demand, task);
    ranking.placed(accepts(load));
  }
  return tasks.length;
}

/** True when `incoming` could run on the node of `outgoing` once that one has left it. */
export function fitsInPlaceOf(
  view: ClusterView,
  { incoming, outgoing }: { incoming: Readonly<Task>; outgoing: Readonly<Task> },
  data?: DataPlacement,
): boolean {
  const known = outgoing.nodeId === undefined ? undefined : view.nodes.get(outgoing.nodeId);
  const node = known && asSeenFor(data, known);
  const demand = demandOf(view, incoming);
  if (node === undefined || demand === undefined) return false;
  const load = NodeLoads.measureWithout(view, node, ({ id }) => id === outgoing.id);
  return refusingFilter(demand, load) === undefined;
}
