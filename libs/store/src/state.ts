/**
 * The tables and their indexes at one point in the log. A state is immutable once `StateWriter.finish` has created it,
 * so readers can keep it as long as they like while new entries are applied to a copy.
 */
import {
  type AddressHolder,
  type Attachment,
  type Cluster,
  type ClusterView,
  type Config,
  type CoreTableName,
  coreTableNames,
  type FeatureRow,
  type FeatureTableName,
  isCoreTable,
  type Network,
  type NetworkId,
  type NetworkKind,
  type Node,
  type NodeId,
  type Revision,
  type Secret,
  type Service,
  type ServiceId,
  type TableName,
  type Tables,
  type TableView,
  type Task,
  type TaskState,
  taskStateOrder,
} from '#libs/model';
import {
  addressKey,
  emptyIndexes,
  holdsIds,
  indexEntries,
  isSameEntry,
  rowKeyGroup,
  type IndexEntry,
  type Indexes,
  type NameIndexes,
} from './indexes.js';
import { afterEveryKey, OrderedMap } from './ordered-map.js';
import type { Owner } from './page.js';

type CoreMaps = { [T in CoreTableName]: OrderedMap<Readonly<Tables[T]>> };

/**
 * The prefix of the map names of all tables other than the core tables. Each such map is created with its first row.
 * The prefix keeps a table that a later version adds from colliding with the name of an index.
 */
const otherPrefix = 'table:';
type OtherMaps = { [name: `${typeof otherPrefix}${string}`]: OrderedMap<Readonly<FeatureRow>> };
type TableMaps = CoreMaps & OtherMaps;

export function mapNameOf(table: TableName): keyof TableMaps {
  let name = mapNames.get(table);
  if (name === undefined) mapNames.set(table, (name = isCoreTable(table) ? table : `${otherPrefix}${table}`));
  return name;
}

/** Every read needs a name, and a new string would have to be hashed each time. */
const mapNames = new Map<TableName, keyof TableMaps>();

const noRows = OrderedMap.empty<never>();

export type Maps = TableMaps & Indexes;

export function emptyTables(): CoreMaps {
  return Object.fromEntries(coreTableNames.map((name) => [name, OrderedMap.empty()])) as CoreMaps;
}

type TaskCounts = Record<TaskState, number>;

export function noTasks(): TaskCounts {
  return Object.fromEntries(Object.keys(taskStateOrder).map((state) => [state, 0])) as TaskCounts;
}

export class StoreState implements ClusterView {
  readonly nodes: TableView<Node>;
  readonly services: TableView<Service>;
  readonly revisions: TableView<Revision>;
  readonly tasks: TableView<Task>;
  readonly networks: TableView<Network>;
  readonly secrets: TableView<Secret>;
  readonly configs: TableView<Config>;
  readonly attachments: TableView<Attachment>;
  readonly #maps: Readonly<Maps>;
  #cluster: Readonly<Cluster> | undefined;

  constructor(
    readonly index: number,
    maps: Readonly<Maps>,
    readonly taskCounts: Readonly<TaskCounts>,
  ) {
    this.#maps = maps;

    this.nodes = maps.nodes;
    this.services = maps.services;
    this.revisions = maps.revisions;
    this.tasks = maps.tasks;
    this.networks = maps.networks;
    this.secrets = maps.secrets;
    this.configs = maps.configs;
    this.attachments = maps.attachments;
  }

  static empty(): StoreState {
    return new StoreState(0, { ...emptyTables(), ...emptyIndexes() }, noTasks());
  }

  get cluster(): Readonly<Cluster> | undefined {
    // Cached, because it is read on every heartbeat of every node.
    if (this.#cluster === undefined) [this.#cluster] = this.#maps.clusters.all();
    return this.#cluster;
  }

  table<T extends TableName>(table: T): TableView<Tables[T]> {
    return tableOf(this.#maps, table);
  }

  /** Returns the core tables, then all others sorted by name, including those that this version does not know. */
  tableNames(): TableName[] {
    const others = Object.keys(this.#maps).filter((name) => name.startsWith(otherPrefix));
    return [...coreTableNames, ...others.sort().map((name) => name.slice(otherPrefix.length) as TableName)];
  }

  rowsByKey(table: FeatureTableName, key: string, value: string): readonly Readonly<FeatureRow>[] {
    return this.#maps.rowsByKey.of(rowKeyGroup(table, key, value));
  }

  serviceByName(name: string): Readonly<Service> | undefined {
    return this.#maps.serviceNames.get(name);
  }

  networkByName(name: string): Readonly<Network> | undefined {
    return this.#maps.networkNames.get(name);
  }

  secretByName(name: string): Readonly<Secret> | undefined {
    return this.#maps.secretNames.get(name);
  }

  configByName(name: string): Readonly<Config> | undefined {
    return this.#maps.configNames.get(name);
  }

  managers(): readonly Readonly<Node>[] {
    return this.#maps.managers.toArray();
  }

  tasksOfService(id: ServiceId): readonly Readonly<Task>[] {
    return this.#maps.tasksByService.of(id);
  }

  serviceIds(): readonly ServiceId[] {
    const { services, revisionsByService, tasksByService } = this.#maps;
    const ids = new Set([...services.keys(), ...revisionsByService.groups(), ...tasksByService.groups()]);
    return [...ids].sort() as ServiceId[];
  }

  tasksOfNode(id: NodeId): readonly Readonly<Task>[] {
    return this.#maps.tasksByNode.of(id).map((taskId) => this.tasks.get(taskId)!);
  }

  attachmentsOfNode(id: NodeId): readonly Readonly<Attachment>[] {
    return this.#maps.attachmentsByNode.of(id);
  }

  attachmentsOfNetwork(id: NetworkId): readonly Readonly<Attachment>[] {
    return this.#maps.attachmentsByNetwork.of(id);
  }

  waitingAttachments(): readonly Readonly<Attachment>[] {
    return this.#maps.waitingAttachments.toArray();
  }

  networksOfKind(kind: NetworkKind): readonly Readonly<Network>[] {
    return this.#maps.networksByKind.of(kind);
  }

  /** Services whose spec names the network by its id or by its name. */
  servicesOfNetwork(id: NetworkId): readonly Readonly<Service>[] {
    const found = new Map<string, Readonly<Service>>();
    const name = this.networks.get(id)?.spec.Name;
    for (const target of name === undefined || name === id ? [id] : [id, name]) {
      for (const service of this.#maps.servicesByNetwork.of(target)) {
        found.set(service.id, service);
      }
    }
    return [...found.values()].toSorted((a, b) => (a.id < b.id ? -1 : 1));
  }

  revisionsOfService(id: ServiceId): readonly Readonly<Revision>[] {
    return this.#maps.revisionsByService.of(id);
  }

  waitingTasks(): readonly Readonly<Task>[] {
    return this.#maps.waitingTasks.toArray();
  }

  servicesOfPort(port: string): readonly Readonly<Service>[] {
    return this.#maps.servicesByPort.of(port);
  }

  addressHolders(network: NetworkId, first: string, last: string): readonly Readonly<AddressHolder>[] {
    return this.#maps.addressHolders
      .between(network, addressKey(first), addressKey(last) + afterEveryKey)
      .map((id) => this.services.get(id) ?? this.attachments.get(id) ?? this.tasks.get(id)!);
  }

  addressesHeld(network: NetworkId, first: string, last: string): number {
    return this.#maps.addressHolders.countBetween(
      network,
      addressKey(first),
      addressKey(last) + afterEveryKey,
    );
  }

  /** Returns the same tables at a later index, for an entry that changed nothing. */
  at(index: number): StoreState {
    return new StoreState(index, this.#maps, this.taskCounts);
  }

  /** Starts a set of writes, which either becomes a new state or is dropped. This state is not modified. */
  writer(): StateWriter {
    return new StateWriter(this.#maps, this.taskCounts);
  }
}

/** A copy-on-write writer: each map is copied the first time it is written. */
export class StateWriter {
  readonly #maps: Maps;
  readonly #taskCounts: TaskCounts;
  readonly #owner: Owner = Symbol('writer');

  constructor(maps: Readonly<Maps>, taskCounts: Readonly<TaskCounts>) {
    this.#maps = { ...maps };
    this.#taskCounts = { ...taskCounts };
  }

  get<T extends TableName>(table: T, id: string): Readonly<Tables[T]> | undefined {
    return tableOf(this.#maps, table).get(id);
  }

  all<T extends TableName>(table: T): Iterable<Readonly<Tables[T]>> {
    return tableOf(this.#maps, table).all();
  }

  /** The object that has this name or node index. */
  holderOf(index: keyof NameIndexes, key: string): Readonly<Tables[TableName]> | undefined {
    return this.#maps[index].get(key);
  }

  rowsByKey(table: FeatureTableName, key: string, value: string): readonly Readonly<FeatureRow>[] {
    return this.#maps.rowsByKey.of(rowKeyGroup(table, key, value));
  }

  set<T extends TableName>(table: T, object: Readonly<Tables[T]>): void {
    const before = this.get(table, object.id);
    if (before === undefined) this.add(table, object);
    else this.replace(table, before, object);
  }

  /** The table must not have an object with this id yet. */
  add<T extends TableName>(table: T, object: Readonly<Tables[T]>): void {
    this.#writable(mapNameOf(table)).set(object.id, object as never);
    this.#count(table, object, 1);
    for (const entry of indexEntries(table, object)) this.#setEntry(entry, object);
  }

  /** `before` must be the object that `get` currently returns. */
  replace<T extends TableName>(table: T, before: Readonly<Tables[T]>, after: Readonly<Tables[T]>): void {
    this.#writable(mapNameOf(table)).set(after.id, after as never);
    this.#count(table, before, -1);
    this.#count(table, after, 1);
    const [old, entries] = [indexEntries(table, before), indexEntries(table, after)];
    // Compared by position: an entry that has only moved in the list is removed and set again.
    for (const [at, entry] of old.entries()) if (!isSameEntry(entry, entries[at])) this.#removeEntry(entry);
    for (const [at, entry] of entries.entries())
      if (!holdsIds(entry.index) || !isSameEntry(entry, old[at])) this.#setEntry(entry, after);
  }

  delete(table: TableName, id: string): void {
    const before = this.get(table, id);
    if (before === undefined) return;
    this.#count(table, before, -1);
    for (const entry of indexEntries(table, before)) this.#removeEntry(entry);
    this.#writable(mapNameOf(table)).delete(id);
  }

  finish(index: number): StoreState {
    return new StoreState(index, this.#maps, this.#taskCounts);
  }

  #count(table: TableName, object: Readonly<Tables[TableName]>, by: 1 | -1): void {
    if (table === 'tasks') this.#taskCounts[(object as Task).status.state] += by;
  }

  #setEntry(entry: IndexEntry, object: Readonly<Tables[TableName]>): void {
    const value = (holdsIds(entry.index) ? object.id : object) as never;
    if (entry.group === undefined) this.#writable(entry.index).set(entry.key, value);
    else this.#writable(entry.index).set(entry.group, entry.key, value);
  }

  #removeEntry(entry: IndexEntry): void {
    if (entry.group === undefined) this.#writable(entry.index).delete(entry.key);
    else this.#writable(entry.index).delete(entry.group, entry.key);
  }

  #writable<K extends keyof Maps>(name: K): NonNullable<Maps[K]> {
    const map = this.#maps[name] ?? noRows;
    const writable = map.writableBy(this.#owner) as NonNullable<Maps[K]>;
    if (writable !== map) this.#maps[name] = writable;
    return writable;
  }
}

function tableOf<T extends TableName>(maps: TableMaps, table: T): OrderedMap<Readonly<Tables[T]>> {
  return (maps[mapNameOf(table)] ?? noRows) as OrderedMap<Readonly<Tables[T]>>;
}
