/** Changes as they travel in the Raft log, and the views that the control loops read. */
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
 * One change of one object. `ifVersion` refuses the whole transaction with `version-mismatch` when the object has
 * moved on since it was read. A `put` makes a new object and refuses an id that exists; a `patch` replaces the named
 * top-level fields of an existing one (an `undefined` field is removed, written as null on the wire).
 * Patches that would move a task's status or desired state backwards lose those fields without an error.
 */
export type Change = {
  [T in TableName]:
    | { op: 'put'; table: T; object: Draft<Stored<T>> }
    | {
        op: 'patch';
        table: T;
        id: Stored<T>['id'];
        fields: Partial<Omit<Draft<Stored<T>>, 'id'>>;
        ifVersion?: number;
      }
    | { op: 'delete'; table: T; id: Stored<T>['id']; ifVersion?: number };
}[TableName];

/** The payload of a log entry. All of it applies, or none. */
export interface Transaction {
  /** The proposer's clock, milliseconds since the epoch; `apply` reads no other. */
  atMs: number;
  changes: Change[];
  /** Refuses the transaction when its entry is of another term: a leader's decisions count only while it leads. */
  ifTerm?: number;
}

/** An applied change, as watchers see it. `before` is absent for a new object, `after` for a deleted one. */
export type AppliedChange = {
  [T in TableName]: {
    table: T;
    id: Stored<T>['id'];
    before?: Readonly<Stored<T>>;
    after?: Readonly<Stored<T>>;
  };
}[TableName];

export interface StoreEvent {
  index: number;
  atMs: number;
  changes: readonly AppliedChange[];
}

/** The same object in later views for as long as nothing in the table changes. */
export interface TableView<T> {
  get(id: string): Readonly<T> | undefined;
  /** In ascending order of id. */
  all(): Iterable<Readonly<T>>;
  /** By the beginning of their ids. */
  startingWith(prefix: string): readonly Readonly<T>[];
  readonly size: number;
}

/** A frozen picture of the whole store. Later changes do not show in it. */
export interface ClusterView {
  /** Raft index of the last entry in this picture. */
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
  /** Nodes with a manager of the Raft group, in ascending order of id. */
  managers(): readonly Readonly<Node>[];
  /** In ascending order, with services of which only tasks or revisions are left. */
  serviceIds(): readonly ServiceId[];
  /** In ascending order of id; empty for an unknown id. */
  tasksOfService(id: ServiceId): readonly Readonly<Task>[];
  tasksOfNode(id: NodeId): readonly Readonly<Task>[];
  attachmentsOfNode(id: NodeId): readonly Readonly<Attachment>[];
  attachmentsOfNetwork(id: NetworkId): readonly Readonly<Attachment>[];
  /** Those with neither an address nor a reason why not. */
  waitingAttachments(): readonly Readonly<Attachment>[];
  networksOfKind(kind: NetworkKind): readonly Readonly<Network>[];
  /** Services whose spec names the network by its id or by its name. */
  servicesOfNetwork(id: NetworkId): readonly Readonly<Service>[];
  revisionsOfService(id: ServiceId): readonly Readonly<Revision>[];
  /** Tasks that are `new` or `pending`. */
  waitingTasks(): readonly Readonly<Task>[];
  /** Services that have this published port or ask for it by number: `80/tcp`. */
  servicesOfPort(port: string): readonly Readonly<Service>[];
  /**
   * Holders of the network's addresses from `first` to `last`, both included: services by their virtual IPs, tasks until
   * they have ended, containers outside services by their attachments.
   */
  addressHolders(network: NetworkId, first: string, last: string): readonly Readonly<AddressHolder>[];
  /** How many they are, without a look at each. */
  addressesHeld(network: NetworkId, first: string, last: string): number;
}

export type AddressHolder = Service | Task | Attachment;

/**
 * The replicated store as its users see it. `propose` resolves when the transaction is on disk at a quorum and
 * applied here, with the index of its entry; it rejects with an EnxameError (`version-mismatch`, `conflict`,
 * `not-found`, `unavailable`) when nothing was applied.
 */
export interface ClusterStore {
  view(): ClusterView;
  propose(changes: Change[], options?: { ifTerm?: number }): Promise<{ index: number }>;
  /** Calls back after every applied entry, in order. Returns the way to stop. */
  watch(listener: (event: StoreEvent) => void): () => void;
}
