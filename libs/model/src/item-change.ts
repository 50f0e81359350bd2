/**
 * What changed of an item with a long list: a node that has the item is told the entries that are new or gone, and not the thousands
 * that stay. To make a change twice is to make it once.
 */
import type { AssignmentItem, AssignmentKind, BalanceItem, EndpointItem, NetworkItem } from './assignment.js';
import { EnxameError } from './errors.js';
import type { NetworkId, NodeId, ServiceId, TaskId } from './ids.js';

export type ItemChange =
  | { kind: 'balance'; id: ServiceId; put: EndpointItem[]; remove: TaskId[] }
  | { kind: 'network'; id: NetworkId; put: Record<NodeId, string[]>; remove: NodeId[] };

/** Undefined where more has changed than the list, or most of it. */
export function changeOf(before: AssignmentItem, after: AssignmentItem): ItemChange | undefined {
  if (before.kind === 'balance' && after.kind === 'balance') return changeOfEndpoints(before, after);
  if (before.kind === 'network' && after.kind === 'network') return changeOfBlocks(before, after);
  return undefined;
}

/** The item with the change made; `failed-precondition` where there is no such item. */
export function withChange(item: AssignmentItem | undefined, change: ItemChange): BalanceItem | NetworkItem {
  if (item?.kind === 'balance' && change.kind === 'balance') {
    const endpoints = new Map(item.endpoints.map((endpoint) => [endpoint.taskId, endpoint]));
    for (const taskId of change.remove) endpoints.delete(taskId);
    for (const endpoint of change.put) endpoints.set(endpoint.taskId, endpoint);
    return { ...item, endpoints: [...endpoints.values()].sort((a, b) => (a.taskId < b.taskId ? -1 : 1)) };
  }
  if (item?.kind === 'network' && change.kind === 'network') {
    const blocks = { ...item.blocks, ...change.put };
    for (const nodeId of change.remove) delete blocks[nodeId];
    return { ...item, blocks };
  }
  throw new EnxameError(
    'failed-precondition',
    `received a change for unknown ${change.kind === 'balance' ? 'service' : change.kind} ${change.id}`,
  );
}

function isMostOf(changed: number, all: number): boolean {
  return changed * 2 > all;
}

function isSame(one: unknown, other: unknown): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

function changeOfEndpoints(before: BalanceItem, after: BalanceItem): ItemChange | undefined {
  if (!isSame({ ...before, endpoints: [] }, { ...after, endpoints: [] })) return undefined;
  const left = new Map(before.endpoints.map((endpoint) => [endpoint.taskId, endpoint]));
  const put: EndpointItem[] = [];
  for (const endpoint of after.endpoints) {
    const known = left.get(endpoint.taskId);
    left.delete(endpoint.taskId);
    if (known === undefined || !isSame(known, endpoint)) put.push(endpoint);
  }
  if (isMostOf(put.length + left.size, after.endpoints.length)) return undefined;
  return { kind: 'balance', id: after.id, put, remove: [...left.keys()] };
}

function changeOfBlocks(before: NetworkItem, after: NetworkItem): ItemChange | undefined {
  if (!isSame({ ...before, blocks: {} }, { ...after, blocks: {} })) return undefined;
  const entries = Object.entries(after.blocks) as [NodeId, string[]][];
  const put = entries.filter(([nodeId, blocks]) => !isSame(before.blocks[nodeId], blocks));
  const remove = (Object.keys(before.blocks) as NodeId[]).filter(
    (nodeId) => after.blocks[nodeId] === undefined,
  );
  if (isMostOf(put.length + remove.length, entries.length)) return undefined;
  return { kind: 'network', id: after.id, put: Object.fromEntries(put), remove };
}

export interface AssignmentDelta {
  generation: number;
  /** True: this is the whole set and replaces all the node had. */
  complete: boolean;
  put: AssignmentItem[];
  /** Of items that the node has or that `put` brings. To be made after it, in their order. */
  changes: ItemChange[];
  remove: { kind: AssignmentKind; id: string }[];
}
