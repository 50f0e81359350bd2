/**
 * Finds moves that spread tasks better. Two nodes are compared level by level: the service's tasks in each branch of its spread
 * preferences, its tasks on the node, then all tasks on the node. A move must even out one level without making an earlier one
 * worse, so no sequence of moves can return to where it began. Measured memory plays no part: it would change between two runs.
 */
import type { ClusterView, Node, NodeId, Service, ServiceId, Task } from '#libs/model';
import { claimFrom, countClaim } from './claims.js';
import { demandOf, type Demand } from './demand.js';
import { whyMisplaced } from './explain-node.js';
import { refusingFilter, filtersOfTakers, takesTasks } from './filters.js';
import { fullness } from './fullness.js';
import { placementRules } from './labels.js';
import { countPlaced, stayingOfService, type NodeLoad } from './node-load.js';
import { NodeLoads } from './node-loads.js';
import { labelValue } from './ranking.js';

export interface Move {
  task: Readonly<Task>;
  from: Readonly<Node>;
  to: Readonly<Node>;
  reason: string;
}

export interface Movable {
  service: Readonly<Service>;
  /** Its running tasks. */
  tasks: readonly Readonly<Task>[];
}

interface Candidate {
  demand: Demand;
  /** The tasks that may still move, by the load of their node. */
  tasks: Map<NodeLoad, Readonly<Task>[]>;
}

/** Moves that improve a service's own placement come first, because they change the nodes' task totals. */
const goals = ['service', 'nodes'] as const;
type Goal = (typeof goals)[number];

/** Each move assumes that the ones before it were made. `mayReceive` limits the destinations. */
export function* findMoves(
  view: ClusterView,
  services: readonly Movable[],
  mayReceive: (node: Readonly<Node>) => boolean,
): Generator<Move, void> {
  if (services.length === 0) return;
  const search = new Search(view, mayReceive);
  const candidates = services.flatMap((movable) => search.candidateOf(movable) ?? []);
  for (let hasMoved = true; hasMoved; ) {
    hasMoved = false;
    for (const goal of goals) {
      for (const candidate of candidates) {
        for (let move; (move = search.move(candidate, goal)); hasMoved = true) yield move;
      }
      if (hasMoved) break;
    }
  }
}

class Search {
  readonly #view: ClusterView;
  readonly #loads: NodeLoads;
  readonly #receivers: readonly NodeLoad[];
  /** For each service, the services whose `near` or `apart` labels name it. A move must not break their rules. */
  readonly #followers = new Map<ServiceId, ServiceId[]>();
  readonly #avoiders = new Map<ServiceId, ServiceId[]>();

  constructor(view: ClusterView, mayReceive: (node: Readonly<Node>) => boolean) {
    this.#view = view;
    this.#loads = NodeLoads.measure(view);
    this.#receivers = this.#loads.takers().filter(({ node }) => mayReceive(node));
    for (const { id, spec } of view.services.all()) {
      const { near, apart } = placementRules(view, spec);
      for (const [named, index] of [
        [near, this.#followers],
        [apart, this.#avoiders],
      ] as const)
        for (const { service } of named) if (service) listOf(index, service.id).push(id);
    }
  }

  candidateOf({ service, tasks }: Movable): Candidate | undefined {
    const demand = demandOf(this.#view, { serviceId: service.id, revisionId: service.revisionId });
    const candidate = demand && { demand, tasks: new Map<NodeLoad, Readonly<Task>[]>() };
    for (const task of tasks.toSorted((a, b) => a.slot - b.slot)) {
      const load = this.#loads.byNode.get(task.nodeId as NodeId);
      // Skip tasks on a node that accepts no new ones, such as a paused node. They stay where they are.
      if (candidate && load && takesTasks(load)) listOf(candidate.tasks, load).push(task);
    }
    return candidate;
  }

  /** Finds the service's next move and counts it as made. */
  move({ demand, tasks }: Candidate, goal: Goal): Move | undefined {
    const { id } = demand.service;
    const branches = branchCounts(demand, this.#loads.all());
    const targets = this.#targets(demand, branches);
    const has = (load: NodeLoad, others: ServiceId[] = []) =>
      others.some((other) => load.presentByService.has(other));
    const sources = [...tasks.keys()]
      .filter((load) => stayingOfService(load, id) > 1 || !has(load, this.#followers.get(id)))
      .sort((a, b) => compareNodes(id, b, a));
    for (const from of sources) {
      for (const to of targets) {
        const reason = from === to ? undefined : whyBetter({ demand, from, to, branches }, goal);
        if (reason === undefined) continue;
        const task = tasks.get(from)!.pop()!;
        if (tasks.get(from)!.length === 0) tasks.delete(from);
        listOf(tasks, to).unshift(task);
        countPlaced(from, demand, -1);
        countPlaced(to, demand, 1);
        // What the task has claimed on its old node stays counted, which errs towards fewer moves.
        countClaim(to, claimFrom(to, demand.genericResources), 1);
        return { task, from: from.node, to: to.node, reason };
      }
    }
    return undefined;
  }

  /** Returns the best acceptable node of each branch, starting with the emptiest branch. */
  #targets(demand: Demand, branches: ReadonlyMap<string, number>): NodeLoad[] {
    const { id } = demand.service;
    const filters = filtersOfTakers(demand);
    const avoiders = this.#avoiders.get(id) ?? [];
    const best = new Map<string | undefined, NodeLoad>();
    for (const load of this.#receivers) {
      const leaf = branchesOf(demand, load).at(-1);
      const other = best.get(leaf);
      if (other !== undefined && compareNodes(id, load, other) >= 0) continue;
      if (avoiders.some((avoider) => load.presentByService.has(avoider))) continue;
      if (refusingFilter(demand, load, filters) === undefined) best.set(leaf, load);
    }
    const sizeOf = (leaf = ''): number => branches.get(leaf) ?? 0;
    return [...best].sort(([a], [b]) => sizeOf(a) - sizeOf(b)).map(([, load]) => load);
  }
}

/** Negative if `a` is the better node for a task of the service. */
function compareNodes(id: ServiceId, a: NodeLoad, b: NodeLoad): number {
  return stayingOfService(a, id) - stayingOfService(b, id) || fullness(a) - fullness(b);
}

/** `zone=a`, `zone=a, rack=1`: the node's branch at each level of the spread preferences. */
function branchesOf({ spreadOver }: Demand, { node }: NodeLoad): string[] {
  let path = '';
  return spreadOver.map((label) => (path += `${path && ', '}${label}=${labelValue(node, label)}`));
}

function branchCounts(demand: Demand, loads: readonly NodeLoad[]): Map<string, number> {
  const counts = new Map<string, number>();
  if (demand.spreadOver.length === 0) return counts;
  for (const load of loads)
    for (const branch of branchesOf(demand, load))
      counts.set(branch, (counts.get(branch) ?? 0) + stayingOfService(load, demand.service.id));
  return counts;
}

/** Undefined unless the move is a strict improvement. */
function whyBetter(
  {
    demand,
    from,
    to,
    branches,
  }: { demand: Demand; from: NodeLoad; to: NodeLoad; branches: ReadonlyMap<string, number> },
  goal: Goal,
): string | undefined {
  const [fromName, toName] = [from.node.description.hostname, to.node.description.hostname];
  const broken = whyMisplaced(demand, from);
  if (broken !== undefined) return `${fromName}: ${broken}`;
  if (demand.packs) return undefined;
  const { id, spec } = demand.service;
  const toBranches = branchesOf(demand, to);
  const levels: [source: string, has: number, target: string, gets: number][] = [];
  for (const [depth, branch] of branchesOf(demand, from).entries()) {
    const other = toBranches[depth]!;
    if (other !== branch) levels.push([branch, branches.get(branch) ?? 0, other, branches.get(other) ?? 0]);
  }
  levels.push([fromName, stayingOfService(from, id), toName, stayingOfService(to, id)]);
  for (const [source, has, target, gets] of levels) {
    if (has - gets >= 2) return `${source} has ${has} tasks of ${spec.Name}, ${target} has ${gets}`;
    if (has - gets < 1) return undefined;
  }
  if (goal !== 'nodes' || from.stayingTotal - to.stayingTotal < 2) return undefined;
  // Move the task only if the target would still be emptier. A small node, or one with large reservations, is meant to
  // have fewer tasks.
  countPlaced(to, demand, 1);
  const isEmptier = fullness(to) < fullness(from);
  countPlaced(to, demand, -1);
  return isEmptier
    ? `${fromName} has ${from.stayingTotal} tasks, ${toName} has ${to.stayingTotal}`
    : undefined;
}

function listOf<Key, Item>(lists: Map<Key, Item[]>, key: Key): Item[] {
  if (!lists.has(key)) lists.set(key, []);
  return lists.get(key)!;
}
