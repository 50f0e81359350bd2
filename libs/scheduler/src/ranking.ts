/**
 * Ranks the nodes that passed the filters. Nodes on which this revision keeps failing come last. The others are ordered
 * by fewest tasks of the service, then by the lowest share of CPU and memory in use. A service that packs prefers the
 * fullest node instead. Spread preferences take precedence over all this: the nodes form a tree by label values, and
 * each step descends into the branch with the fewest tasks of the service. Source: SwarmKit
 * `manager/scheduler/nodeset.go`, `decision_tree.go`.
 */
import type { Node } from '#libs/model';
import type { Demand } from './demand.js';
import { fullness, isPacked } from './fullness.js';
import { Heap } from './heap.js';
import { keepsFailing, stayingOfService, type NodeLoad } from './node-load.js';

interface Candidate {
  load: NodeLoad;
  penalised: boolean;
  ofService: number;
  fullness: number;
  /** The node's position in the input, which breaks ties. */
  order: number;
}

interface Branch {
  /** The service's tasks on all nodes in this branch, including nodes that cannot take more. */
  tasks: number;
  children: Branch[];
  candidates: Heap<Candidate>;
}

export interface Ranking {
  /** The best node now, or undefined when none is left. */
  best(): NodeLoad | undefined;
  /**
   * Counts one more task on the node that `best` returned. If `stays` is false, the node is removed from the ranking.
   */
  placed(stays: boolean): void;
}

export interface RankingInput {
  demand: Demand;
  /** All nodes in a fixed order. */
  loads: readonly NodeLoad[];
  nowMs: number;
  /** True if no node has a task of the service, so counting them can be skipped. */
  isNew: boolean;
  /** Whether a node may take a task now. */
  accepts(load: NodeLoad): boolean;
}

export function rankNodes(input: RankingInput): Ranking {
  const root = grow(input, input.loads, 0);
  let path: Branch[] = [];
  let chosen: Candidate | undefined;

  const choose = (branch: Branch): Candidate | undefined => {
    if (branch.children.length === 0) {
      const best = branch.candidates.first();
      if (best !== undefined) path.push(branch);
      return best;
    }
    for (const child of [...branch.children].sort((a, b) => a.tasks - b.tasks)) {
      const best = choose(child);
      if (best !== undefined) {
        path.push(branch);
        return best;
      }
    }
    return undefined;
  };

  return {
    best() {
      path = [];
      chosen = choose(root);
      return chosen?.load;
    },
    placed(stays) {
      const leaf = path[0];
      if (chosen === undefined || leaf === undefined)
        throw new Error('internal error: the scheduler tried to place a task before choosing a node for it');
      for (const branch of path) branch.tasks++;
      chosen.ofService++;
      chosen.fullness = fullness(chosen.load);
      if (stays) leaf.candidates.firstChanged();
      else leaf.candidates.removeFirst();
      chosen = undefined;
    },
  };
}

function grow(input: RankingInput, loads: readonly NodeLoad[], depth: number): Branch {
  const { demand, accepts, nowMs, isNew } = input;
  const ofService = (load: NodeLoad) => (isNew ? 0 : stayingOfService(load, demand.service.id));
  // Count the branch's tasks only if there are spread preferences. Without them, no branches are compared.
  const isCompared = demand.spreadOver.length > 0;
  const tasks = isCompared ? loads.reduce((sum, load) => sum + ofService(load), 0) : 0;
  const descriptor = demand.spreadOver[depth];
  if (descriptor === undefined) {
    const candidates = loads.filter(accepts).map((load, order) => ({
      load,
      order,
      penalised: keepsFailing(load, demand.revision.id, nowMs),
      ofService: ofService(load),
      fullness: fullness(load),
    }));
    return {
      tasks,
      children: [],
      candidates: new Heap(candidates, demand.packs ? packsBefore(demand) : goesBefore),
    };
  }
  const byValue = new Map<string, NodeLoad[]>();
  for (const load of loads) {
    const value = labelValue(load.node, descriptor);
    const group = byValue.get(value);
    if (group === undefined) byValue.set(value, [load]);
    else group.push(load);
  }
  const children = [...byValue.values()].map((group) => grow(input, group, depth + 1));
  return { tasks, children, candidates: new Heap<Candidate>([], goesBefore) };
}

// As in SwarmKit, the nodes without the label form a branch of their own.
export function labelValue(node: Readonly<Node>, descriptor: string): string {
  if (descriptor.startsWith('node.labels.')) {
    return node.spec.Labels?.[descriptor.slice('node.labels.'.length)] ?? '';
  }
  if (descriptor.startsWith('engine.labels.')) {
    return node.description.engine.labels[descriptor.slice('engine.labels.'.length)] ?? '';
  }
  return '';
}

function goesBefore(a: Candidate, b: Candidate): boolean {
  if (a.penalised !== b.penalised) return b.penalised;
  if (a.ofService !== b.ofService) return a.ofService < b.ofService;
  if (a.fullness !== b.fullness) return a.fullness < b.fullness;
  return a.order < b.order;
}

/** Prefers the fullest node that is not packed yet. If all are packed, prefers the emptiest. */
function packsBefore(demand: Demand): (a: Candidate, b: Candidate) => boolean {
  return (a, b) => {
    if (a.penalised !== b.penalised) return b.penalised;
    const isFull = isPacked(a.load, demand);
    if (isFull !== isPacked(b.load, demand)) return !isFull;
    if (a.fullness !== b.fullness) return a.fullness < b.fullness === isFull;
    return a.order < b.order;
  };
}
