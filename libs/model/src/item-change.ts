/**
 * Deltas for items with long lists. A node that already has the item receives only the added and removed entries, not
 * the thousands that are unchanged. Applying a change is idempotent.
 */
import type {
  AssignmentItem,
  AssignmentKind,
  BalanceItem,
  EndpointItem,
  InactiveTask,
  NetworkItem,
} from './assignment.js';
import { EnxameError } from './errors.js';
import type { NetworkId, NodeId, ServiceId, TaskId } from './ids.js';

interface TaskChanges<Entry> {
  put: Entry[];
  remove: TaskId[];
}

export type ItemChange =
  | ({ kind: 'balance'; id: ServiceId; inactive?: TaskChanges<InactiveTask> } & TaskChanges<EndpointItem>)
  | { kind: 'network'; id: NetworkId; put: Record<NodeId, string[]>; remove: NodeId[] };

/** Returns undefined if anything other than the list has changed, or if most of the list has. */
export function changeOf(before: AssignmentItem, after: AssignmentItem): ItemChange | undefined {
  if (before.kind === 'balance' && after.kind === 'balance') return changeOfEndpoints(before, after);
  if (before.kind === 'network' && after.kind === 'network') return changeOfBlocks(before, after);
  return undefined;
}

/** Returns the item with the change applied. Throws `failed-precondition` if there is no such item. */
export function withChange(item: AssignmentItem | undefined, change: ItemChange): BalanceItem | NetworkItem {
  if (item?.kind === 'balance' && change.kind === 'balance') {
    const { inactive: before = [], ...rest } = item;
    const inactive = change.inactive === undefined ? before : withTaskChanges(before, change.inactive);
    return {
      ...rest,
      endpoints: withTaskChanges(item.endpoints, change),
      ...(inactive.length > 0 && { inactive }),
    };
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

function withTaskChanges<Entry extends InactiveTask>(
  list: readonly Entry[],
  { put, remove }: TaskChanges<Entry>,
): Entry[] {
  const entries = new Map(list.map((entry) => [entry.taskId, entry]));
  for (const taskId of remove) entries.delete(taskId);
  for (const entry of put) entries.set(entry.taskId, entry);
  return [...entries.values()].sort((a, b) => (a.taskId < b.taskId ? -1 : 1));
}

function taskChanges<Entry extends InactiveTask>(
  before: readonly Entry[] = [],
  after: readonly Entry[] = [],
): TaskChanges<Entry> {
  const left = new Map(before.map((entry) => [entry.taskId, entry]));
  const put: Entry[] = [];
  for (const entry of after) {
    const known = left.get(entry.taskId);
    left.delete(entry.taskId);
    if (known === undefined || !isSame(known, entry)) put.push(entry);
  }
  return { put, remove: [...left.keys()] };
}

function changeOfEndpoints(before: BalanceItem, after: BalanceItem): ItemChange | undefined {
  const noLists = { endpoints: undefined, inactive: undefined };
  if (!isSame({ ...before, ...noLists }, { ...after, ...noLists })) return undefined;
  const { put, remove } = taskChanges(before.endpoints, after.endpoints);
  if (isMostOf(put.length + remove.length, after.endpoints.length)) return undefined;
  const inactive = taskChanges(before.inactive, after.inactive);
  const hasInactive = inactive.put.length + inactive.remove.length > 0;
  return { kind: 'balance', id: after.id, put, remove, ...(hasInactive && { inactive }) };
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
  /** If true, this is the full set and replaces all items that the node had. */
  complete: boolean;
  put: AssignmentItem[];
  /** Changes to items that the node already has or that are in `put`. They are applied in order, after `put`. */
  changes: ItemChange[];
  remove: { kind: AssignmentKind; id: string }[];
}
