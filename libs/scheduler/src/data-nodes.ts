/** Chooses the node of a task whose data is on a particular node. */
import { isWanted, type ClusterView, type Node, type NodeId, type Task } from '#libs/model';
import type { Demand } from './demand.js';
import { refusingFilter } from './filters.js';
import { emptyLoad, type Loads, type NodeLoad } from './node-load.js';
import { NodeLoads } from './node-loads.js';

export interface DataPlacement {
  /** The nodes to try first, in this order. */
  nodeIds: readonly NodeId[];
  /** Begins the explanation of a wait. */
  waitsFor: string;
  /** If set, the task may not go to any other node, and this ends the explanation. */
  wayOut?: string;
  /** The task's node becomes the home of its data. If possible, that node satisfies these constraints too. */
  newHome?: { constraints: readonly string[] };
}

export type DataChoice = { load: NodeLoad } | { explanation: string } | 'anywhere';

export function chooseDataNode(
  view: ClusterView,
  { task, demand, loads }: { task: Readonly<Task>; demand: Demand; loads: Loads },
  { nodeIds, waitsFor, wayOut }: DataPlacement,
): DataChoice {
  let reason = '';
  for (const [rank, id] of nodeIds.entries()) {
    const load = loads.get(id);
    if (load === undefined) continue;
    const filter = refusingFilter(demand, load);
    if (filter === undefined) return { load };
    reason = ` (${describeState(load.node) ?? filter.explain(1)})`;
    if (!acceptsSoon(view, load.node, task, demand)) continue;
    return {
      explanation: (rank === 0 ? waitsFor : `waiting for ${load.node.description.hostname}`) + reason,
    };
  }
  return wayOut === undefined ? 'anywhere' : { explanation: `${waitsFor}${reason}. ${wayOut}` };
}

/**
 * True if only a passing condition is in the way: the node is reconnecting or rebooting, or the task's predecessor or another
 * stopping task still holds the memory or the port. Going elsewhere for that would leave the data behind.
 */
function acceptsSoon(view: ClusterView, node: Readonly<Node>, task: Readonly<Task>, demand: Demand): boolean {
  const { stopping, ...status } = node.status;
  if (stopping === 'poweroff' || (status.state === 'down' && stopping !== 'reboot')) return false;
  const back: Node = { ...node, status: { ...status, state: 'ready' } };
  if (refusingFilter(demand, emptyLoad(back)) !== undefined) return false;
  const leaves = (other: Readonly<Task>): boolean =>
    !isWanted(other) || (other.serviceId === task.serviceId && other.slot === task.slot);
  return refusingFilter(demand, NodeLoads.measureWithout(view, back, leaves)) === undefined;
}

function describeState({ status, spec }: Readonly<Node>): string | undefined {
  if (status.stopping === 'reboot') return 'the node is rebooting';
  if (status.state !== 'ready')
    return status.state === 'down' ? 'the node is down' : 'the node is reconnecting';
  if (status.stopping !== undefined) return 'the node is shutting down';
  if (spec.Availability === 'active') return undefined;
  return spec.Availability === 'drain' ? 'the node is drained' : 'the node is paused';
}
