/** The changes that are stored in the Raft log, and the views that the control loops read. */
import type { NetworkId, NodeId, ServiceId } from './ids.js';
import type { NetworkKind } from './network-kinds.js';
import type {
  Attachment,
  Cluster,
  Config,
  FeatureRow,
  FeatureTableName,
  Network,
  Node,
  ObjectMeta,
  Revision,
  Secret,
  Service,
  TableName,
  Tables,
  Task,
} from './objects.js';
import type { TaskState } from './task-state.js';

type Stored<T extends TableName> = Tables[T];
/** An object as its writer proposes it: the store fills in the meta fields. */
export type Draft<T extends ObjectMeta> = Omit<T, keyof ObjectMeta>;

/**
 * One change of one object. `ifVersion` fails the whole transaction with `version-mismatch` if the object has changed
 * since it was read. A `put` creates an object and fails if the ID exists. A `patch` replaces the named top-level
 * fields of an existing object (an `undefined` field is removed, and written as null on the wire). If a patch would
 * move a task's status or desired state backwards, those fields are silently dropped. `items` replaces single items of
 * top-level lists, by their position.
 */
export type Change = {
  [T in TableName]:
    | { op: 'put'; table: T; object: Draft<Stored<T>> }
    | {
        op: 'patch';
        table: T;
        id: Stored<T>['id'];
        fields: Partial<Omit<Draft<Stored<T>>, 'id'>>;
        items?: Record<string, Record<number, object>>;
        ifVersion?: number;
      }
    | { op: 'delete'; table: T; id: Stored<T>['id']; ifVersion?: number };
}[TableName];

/** Changes that are applied atomically. One log entry can hold several transactions. */
export interface Transaction {
  /** The proposer's time in milliseconds since the epoch. `apply` reads no other clock. */
  atMs: number;
  changes: Change[];
  /**
   * Fails the transaction if its log entry has another term, so that a leader's decisions count only while it is the
   * leader.
   */
  ifTerm?: number;
  /** Who asked for the changes. Absent for the cluster's own work. */
  author?: string;
}

export type ProposeOptions = Pick<Transaction, 'ifTerm' | 'author'>;

/** An applied change, as watchers see it. `before` is absent for a new object, `after` for a deleted one. */
export type AppliedChange = {
  [T in TableName]: {
    table: T;
    id: Stored<T>['id'];
    before?: Readonly<Stored<T>>;
    after?: Readonly<Stored<T>>;
    /** The author of its transaction. */
    author?: string;
  };
}[TableName];

export interface StoreEvent {
  index: number;
  atMs: number;
  changes: readonly AppliedChange[];
  /**
   * The leader's snapshot has replaced the store, so anything may have changed although `changes` is empty. This
   * happens only on a manager that is not the leader.
   */
  isSnapshot?: true;
}

/** A read-only table. Later views return the same object as long as the table has not changed. */
export interface TableView<T> {
  get(id: string): Readonly<T> | undefined;
  /** In ascending order of id. */
  all(): Iterable<Readonly<T>>;
  /** Returns the rows whose ID starts with the prefix. */
  startingWith(prefix: string): readonly Readonly<T>[];
  readonly size: number;
}

/** An immutable snapshot of the whole store. Later changes do not affect it. */
export interface ClusterView {
  /** The Raft index of the last entry in this snapshot. */
  readonly index: number;
  readonly cluster: Readonly<Cluster> | undefined;
  readonly nodes: TableView<Node>;
  readonly services: TableView<Service>;
  readonly revisions: TableView<Revision>;
  readonly tasks: TableView<Task>;
  readonly networks: TableView<Network>;
  readonly secrets: TableView<Secret>;
  readonly configs: TableView<Config>;
  readonly attachments: TableView<Attachment>;
  readonly taskCounts: Readonly<Record<TaskState, number>>;
  /** Any table by its name; empty if nothing was ever written to it. */
  table<T extends TableName>(table: T): TableView<Tables[T]>;
  /** Swarm's tables, and every other that was ever written to. */
  tableNames(): TableName[];
  /** Rows of a feature's table that have this value of a unique or index key, in ascending order of id. */
  rowsByKey(table: FeatureTableName, key: string, value: string): readonly Readonly<FeatureRow>[];
  serviceByName(name: string): Readonly<Service> | undefined;
  networkByName(name: string): Readonly<Network> | undefined;
  secretByName(name: string): Readonly<Secret> | undefined;
  configByName(name: string): Readonly<Config> | undefined;
  /** Nodes whose manager is a member of the Raft group, in ascending order of id. */
  managers(): readonly Readonly<Node>[];
  /** In ascending order. Includes removed services that still have tasks or revisions. */
  serviceIds(): readonly ServiceId[];
  /** In ascending order of id; empty for an unknown id. */
  tasksOfService(id: ServiceId): readonly Readonly<Task>[];
  tasksOfNode(id: NodeId): readonly Readonly<Task>[];
  attachmentsOfNode(id: NodeId): readonly Readonly<Attachment>[];
  attachmentsOfNetwork(id: NetworkId): readonly Readonly<Attachment>[];
  /** Attachments that have neither an address nor an allocation error. */
  waitingAttachments(): readonly Readonly<Attachment>[];
  networksOfKind(kind: NetworkKind): readonly Readonly<Network>[];
  /** Services whose spec names the network by its id or by its name. */
  servicesOfNetwork(id: NetworkId): readonly Readonly<Service>[];
  revisionsOfService(id: ServiceId): readonly Readonly<Revision>[];
  /** Tasks that are `new` or `pending`. */
  waitingTasks(): readonly Readonly<Task>[];
  /** Services that publish or explicitly request this port, such as `80/tcp`. */
  servicesOfPort(port: string): readonly Readonly<Service>[];
  /**
   * Returns the holders of the network's addresses from `first` to `last`, inclusive: services (their virtual IPs),
   * tasks that have not ended, and the attachments of standalone containers.
   */
  addressHolders(network: NetworkId, first: string, last: string): readonly Readonly<AddressHolder>[];
  /** Counts the `addressHolders` without iterating over them. */
  addressesHeld(network: NetworkId, first: string, last: string): number;
}

export type AddressHolder = Service | Task | Attachment;

/**
 * The interface of the replicated store. `propose` resolves with the entry's index once the transaction is on disk at a
 * quorum and has been applied locally. A refused transaction (`version-mismatch`, `conflict`, `not-found` and others)
 * changes nothing. Two rejections leave the outcome unknown: `unavailable`, and the `conflict` that Raft reports for an
 * entry that reached this manager in a snapshot.
 */
export interface ClusterStore {
  view(): ClusterView;
  propose(changes: Change[], options?: ProposeOptions): Promise<{ index: number }>;
  /** Calls the listener after every applied entry, in order. Returns a function that unsubscribes. */
  watch(listener: (event: StoreEvent) => void): () => void;
}
