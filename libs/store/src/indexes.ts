/**
 * Secondary indexes. An object's index entries are derived from the object alone, so removing them needs no
 * bookkeeping.
 */
import {
  isTerminal,
  networkKinds,
  type Attachment,
  type Config,
  type FeatureRow,
  type Network,
  type Node,
  type Revision,
  type Secret,
  type Service,
  type TableName,
  type Tables,
  type Task,
} from '#libs/model';
import { GroupedMap } from './grouped-map.js';
import { OrderedMap } from './ordered-map.js';

/** Indexes that map a name to an object. Those that select a subset of a table, such as `managers`, are keyed by id. */
const nameIndexes = () => ({
  serviceNames: OrderedMap.empty<Readonly<Service>>(),
  networkNames: OrderedMap.empty<Readonly<Network>>(),
  secretNames: OrderedMap.empty<Readonly<Secret>>(),
  configNames: OrderedMap.empty<Readonly<Config>>(),
  waitingTasks: OrderedMap.empty<Readonly<Task>>(),
  waitingAttachments: OrderedMap.empty<Readonly<Attachment>>(),
  nodeIndexes: OrderedMap.empty<Readonly<Node>>(),
  managers: OrderedMap.empty<Readonly<Node>>(),
});

/** Indexes that group objects by what they belong to. Within a group, the key is the object's id. */
const groupIndexes = () => ({
  tasksByService: GroupedMap.empty<Readonly<Task>>(),
  attachmentsByNode: GroupedMap.empty<Readonly<Attachment>>(),
  attachmentsByNetwork: GroupedMap.empty<Readonly<Attachment>>(),
  networksByKind: GroupedMap.empty<Readonly<Network>>(),
  revisionsByService: GroupedMap.empty<Readonly<Revision>>(),
  servicesByNetwork: GroupedMap.empty<Readonly<Service>>(),
  servicesByPort: GroupedMap.empty<Readonly<Service>>(),
  /** Rows of all features' tables, by `rowKeyGroup`. */
  rowsByKey: GroupedMap.empty<Readonly<FeatureRow>>(),
});

/**
 * Group indexes that hold ids instead of objects. They are rarely read, and do not have to be updated when a task's
 * status changes.
 */
const idIndexes = () => ({
  tasksByNode: GroupedMap.empty<string>(),
  /** Grouped by network, and keyed by `addressKey` followed by the holder's id. */
  addressHolders: GroupedMap.empty<string>(),
});

export const emptyIndexes = () => ({ ...nameIndexes(), ...groupIndexes(), ...idIndexes() });

export type Indexes = ReturnType<typeof emptyIndexes>;
export type NameIndexes = ReturnType<typeof nameIndexes>;

export function holdsIds(index: keyof Indexes): boolean {
  return index === 'tasksByNode' || index === 'addressHolders';
}

export type IndexEntry =
  | { index: keyof NameIndexes; group?: undefined; key: string }
  | { index: Exclude<keyof Indexes, keyof NameIndexes>; group: string; key: string };

export function isSameEntry(one: IndexEntry, other: IndexEntry | undefined): boolean {
  return one.index === other?.index && one.key === other.key && one.group === other.group;
}

export function indexEntries(table: TableName, object: Readonly<Tables[TableName]>): IndexEntry[] {
  switch (table) {
    case 'services':
      return entriesOfService(object as Service);
    case 'networks':
      return entriesOfNetwork(object as Network);
    case 'secrets':
      return [{ index: 'secretNames', key: (object as Secret).spec.Name }];
    case 'configs':
      return [{ index: 'configNames', key: (object as Config).spec.Name }];
    case 'revisions':
      return [{ index: 'revisionsByService', group: (object as Revision).serviceId, key: object.id }];
    case 'tasks':
      return entriesOfTask(object as Task);
    case 'attachments':
      return entriesOfAttachment(object as Attachment);
    case 'nodes': {
      const { id, index, manager } = object as Node;
      const entries: IndexEntry[] = [{ index: 'nodeIndexes', key: String(index) }];
      if (manager !== undefined) entries.push({ index: 'managers', key: id });
      return entries;
    }
    case 'clusters':
      return [];
    default:
      return entriesOfRow(table, object as FeatureRow);
  }
}

function entriesOfRow(table: string, { id, uniqueKeys, indexKeys }: FeatureRow): IndexEntry[] {
  return Object.entries({ ...indexKeys, ...uniqueKeys }).map(([key, value]) => ({
    index: 'rowsByKey',
    group: rowKeyGroup(table, key, value),
    key: id,
  }));
}

export function rowKeyGroup(table: string, key: string, value: string): string {
  return `${table}\0${key}\0${value}`;
}

function entriesOfNetwork(network: Network): IndexEntry[] {
  const entries: IndexEntry[] = [{ index: 'networkNames', key: network.spec.Name }];
  for (const [kind, isOfKind] of Object.entries(networkKinds))
    if (isOfKind(network)) entries.push({ index: 'networksByKind', group: kind, key: network.id });
  return entries;
}

function entriesOfAttachment({ id, nodeId, networkId, address, error }: Attachment): IndexEntry[] {
  const entries: IndexEntry[] = [
    { index: 'attachmentsByNode', group: nodeId, key: id },
    { index: 'attachmentsByNetwork', group: networkId, key: id },
  ];
  if (address !== undefined) entries.push(addressEntry(networkId, address, id));
  else if (error === undefined) entries.push({ index: 'waitingAttachments', key: id });
  return entries;
}

function entriesOfService(service: Service): IndexEntry[] {
  const { id, spec, endpoint } = service;
  const ports = new Set<string>();
  for (const { PublishedPort, Protocol = 'tcp' } of [
    ...(spec.EndpointSpec?.Ports ?? []),
    ...(endpoint?.ports ?? []),
  ]) {
    if (PublishedPort) ports.add(`${PublishedPort}/${Protocol}`);
  }
  return [
    { index: 'serviceNames', key: spec.Name },
    ...networkTargets(service).map(
      (target): IndexEntry => ({ index: 'servicesByNetwork', group: target, key: id }),
    ),
    ...[...ports].map((port): IndexEntry => ({ index: 'servicesByPort', group: port, key: id })),
    ...(endpoint?.virtualIps ?? []).map(({ networkId, address }) => addressEntry(networkId, address, id)),
  ];
}

function networkTargets({ spec }: Service): string[] {
  const attachments = [...(spec.TaskTemplate.Networks ?? []), ...(spec.Networks ?? [])];
  return [...new Set(attachments.flatMap(({ Target }) => Target ?? []))];
}

function entriesOfTask(task: Task): IndexEntry[] {
  const { id, serviceId, nodeId, status } = task;
  const entries: IndexEntry[] = [{ index: 'tasksByService', group: serviceId, key: id }];
  if (nodeId !== undefined) entries.push({ index: 'tasksByNode', group: nodeId, key: id });
  if (status.state === 'new' || status.state === 'pending') entries.push({ index: 'waitingTasks', key: id });
  // A task in a terminal state has released its addresses. A task that may still be running has not.
  if (!isTerminal(status.state)) {
    for (const { networkId, address } of task.networks) entries.push(addressEntry(networkId, address, id));
  }
  return entries;
}

function addressEntry(networkId: string, address: string, id: string): IndexEntry {
  return { index: 'addressHolders', group: networkId, key: addressKey(address) + id };
}

/** Encodes an IPv4 address as one character per byte, so that keys sort in numeric order. */
export function addressKey(address: string): string {
  let key = '';
  let byte = 0;
  for (let at = 0; at < address.length; at++) {
    const code = address.charCodeAt(at);
    if (code === dot) {
      key += String.fromCharCode(byte);
      byte = 0;
    } else byte = byte * 10 + code - zero;
  }
  return key + String.fromCharCode(byte);
}

const dot = 46;
const zero = 48;
