/** Chooses the node of a task whose data is on a particular node. */
import { isWanted, type ClusterView, type Node, type NodeId, type Task } from '#libs/model';
import { demandOf, type Demand } from './demand.js';
import { refusingFilter } from './filters.js';
import { emptyLoad, type Loads, type NodeLoad } from './node-load.js';
import { NodeLoads } from './node-loads.js';

export interface DataWait {
  explanation: string;
  /** True if the task waits until a user follows the advice in the explanation. */
  needsUser?: boolean;
}

export interface DataPlacement {
  /** The nodes to try first, in this order. */
  nodeIds: readonly NodeId[];
  /** The start of the explanation if the task has to wait. */
  waitsFor: string;
  /** Advice that ends the explanation. If it is set, the task must not go to any node outside `nodeIds`. */
  wayOut?: string;
  /** The wait ends without the user's help. */
  endsByItself?: true;
  /** The task may start on the node although it is drained, because the data is about to leave with the task. */
  ignoresDrain?: true;
  /**
   * Set if the data will live on whichever node the task gets. If possible, that node satisfies these constraints too.
   */
  newHome?: { constraints: readonly string[] };
}

export type DataChoice = { load: NodeLoad } | DataWait | 'anywhere';

export const asSeenFor = (data: DataPlacement | undefined, node: Readonly<Node>): Readonly<Node> =>
  data?.ignoresDrain ? { ...node, spec: { ...node.spec, Availability: 'active' } } : node;

export function chooseDataNode(
  view: ClusterView,
  { task, demand, loads }: { task: Readonly<Task>; demand: Demand; loads: Loads },
  data: DataPlacement,
): DataChoice {
  const { nodeIds, waitsFor, wayOut, endsByItself } = data;
  let reason = '';
  for (const [rank, id] of nodeIds.entries()) {
    const load = loads.get(id);
    if (load === undefined) continue;
    const node = asSeenFor(data, load.node);
    const filter = refusingFilter(demand, { ...load, node });
    if (filter === undefined) return { load };
    reason = ` (${describeState(node) ?? filter.explain(1)})`;
    if (!acceptsSoon(view, node, task, demand)) continue;
    return {
      explanation: (rank === 0 ? waitsFor : `waiting for ${load.node.description.hostname}`) + reason,
    };
  }
  return wayOut === undefined
    ? 'anywhere'
    : { explanation: `${waitsFor}${reason}. ${wayOut}`, needsUser: !endsByItself };
}

/**
 * Returns why a pending task is waiting for the node that has its data, or undefined if it is not. Costs one pass over
 * the tasks of the nodes that have the data.
 */
export function dataWaitOf(
  view: ClusterView,
  task: Readonly<Task>,
  data: DataPlacement | undefined,
): DataWait | undefined {
  const demand = demandOf(view, task);
  if (data === undefined || demand === undefined || task.status.state !== 'pending') return undefined;
  const nodes = data.nodeIds.flatMap((id) => view.nodes.get(id) ?? []);
  const loads = new Map(
    nodes.map((node) => [node.id, NodeLoads.measureWithout(view, node, ({ id }) => id === task.id)]),
  );
  const choice = chooseDataNode(view, { task, demand, loads }, data);
  return choice === 'anywhere' || 'load' in choice ? undefined : choice;
}

/**
 * True if the obstacle is only temporary: the node is reconnecting or rebooting, or the task's predecessor or another
 * stopping task still holds the memory or the port. Choosing another node in that case would leave the data behind.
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
