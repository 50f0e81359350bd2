/** The tables for local volumes: which node has each volume's data, and the moves between nodes. */
import {
  FeatureTable,
  memoized,
  type ClusterView,
  type Node,
  type NodeId,
  type ObjectMeta,
  type ServiceId,
  type TaskId,
} from '#libs/model';

/**
 * Refers to a node. The hostname still identifies the machine after it has left the cluster and rejoined with a new ID.
 */
export interface NodeReference {
  id: NodeId;
  hostname: string;
}

/** The location of one slot's data in one volume. It is keyed by names, so it outlives tasks and the service. */
export interface VolumeLocation extends ObjectMeta {
  /** `VOLUME/SLOT/SERVICE`. */
  id: string;
  volume: string;
  /** Starts at 1, also for jobs. */
  slot: number;
  /** Empty for a volume that was moved before any service used it. */
  service: string;
  node: NodeReference;
  /**
   * The node where the slot last ran, on a separate volume of the same name, because `node` could not take the task.
   */
  standIn?: NodeReference | undefined;
  /** The last task that started on `standIn`. Each new task changes the row, and so causes an event. */
  standInTask?: string | undefined;
}

export const volumeLocations = new FeatureTable<VolumeLocation>({
  name: 'volume-locations/location',
  events: {
    type: 'volume-location',
    attributes: ({ volume, service, node, standIn }) => ({
      name: volume,
      service,
      node: node.hostname,
      ...(standIn && {
        warning: `the task started on ${standIn.hostname}, but its data is on ${node.hostname}`,
      }),
    }),
  },
});

export function locationId({
  volume,
  slot,
  service,
}: Pick<VolumeLocation, 'volume' | 'slot' | 'service'>): string {
  return `${volume}/${slot}/${service}`;
}

export function locationsOfVolume(view: ClusterView, volume: string): readonly Readonly<VolumeLocation>[] {
  return volumeLocations.rows(view).startingWith(`${volume}/`);
}

/** A pinned volume. The row outlives the services that mount it. */
export interface VolumeHome extends ObjectMeta {
  /** The volume's name. */
  id: string;
  /**
   * The names of the services that pin the volume. Empty if only a standby does (`standbyOwners`), or while the end of the
   * pin waits for `node` to answer.
   */
  pinnedBy: string[];
  /** Absent until the first task is assigned. */
  node?: NodeReference | undefined;
  /** The directory has existed on `node`. From then on only the user changes the home, and no node creates the directory again. */
  hasData?: true | undefined;
  /** The volume turned out to be on shared storage, so it ties no task to a node. */
  isShared?: true | undefined;
}

export const volumeHomes = new FeatureTable<VolumeHome>({ name: 'volume-homes/home' });

/** Undefined for a volume that is not pinned, or that is on shared storage. */
export function homeOf(view: ClusterView, volume: string): Readonly<VolumeHome> | undefined {
  const home = volumeHomes.rows(view).get(volume);
  return home?.isShared ? undefined : home;
}

/** The node on which a pinned service writes to a host path. */
export interface HostPath extends ObjectMeta {
  /** `STACK:PATH:SERVICE`. */
  id: string;
  node: NodeReference;
  /** Set until a task has been prepared there. The path may not exist on that node, so the row counts only while this task lives. */
  firstTask?: TaskId | undefined;
}

export const hostPaths = new FeatureTable<HostPath>({ name: 'volume-homes/host-path' });

/** The node on which a replica with anonymous volumes last ran. */
export interface ReplicaNode extends ObjectMeta {
  /** `SERVICE-ID/SLOT`. A global service has one row, which only says that it has such volumes. */
  id: string;
  serviceId: ServiceId;
  nodeId: NodeId;
}

export const replicaNodes = new FeatureTable<ReplicaNode>({
  name: 'volume-homes/replica',
  isStatus: true,
});

export const moveStates = ['stopping', 'copying', 'verifying', 'done', 'failed'] as const;

/** The latest move of a volume. */
export interface VolumeMove extends ObjectMeta {
  /** The volume's name. */
  id: string;
  /** Identifies the copy on the target node. It stays the same when a failed move is repeated. */
  moveId: string;
  from: NodeReference;
  to: NodeReference;
  /** The user agreed that a volume with data on the target is renamed to make room. */
  replace: boolean;
  state: (typeof moveStates)[number];
  copiedBytes: number;
  totalBytes: number;
  error?: string | undefined;
  /** The new name of the volume that already existed on the target. */
  replacedVolume?: string | undefined;
  /** Set while the tasks keep running during the copy of most of the data. */
  isLive?: true | undefined;
  /** Volumes that move at the same time. The tasks stop when all of them are nearly copied. */
  together?: string[] | undefined;
  /** A volume of this name that the source node creates after this time is not the copy that the move left behind. */
  sourceCreatedByMs?: number | undefined;
}

export const volumeMoves = new FeatureTable<VolumeMove>({ name: 'volume-locations/move', isStatus: true });

type ActiveMove = Readonly<VolumeMove> & { state: 'stopping' | 'copying' | 'verifying' };

export function isActiveMove(move: Readonly<VolumeMove> | undefined): move is ActiveMove {
  return move !== undefined && move.state !== 'done' && move.state !== 'failed';
}

export function stopsTasks(move: Readonly<VolumeMove> | undefined): move is ActiveMove {
  return isActiveMove(move) && !move.isLive;
}

export function referenceTo({ id, description }: Readonly<Node>): NodeReference {
  return { id, hostname: description.hostname };
}

/** Keyed by the nodes table, which stays the same object until a node changes. */
const nodesByHostname = memoized(
  (nodes: ClusterView['nodes']) =>
    new Map(Array.from(nodes.all(), (each) => [each.description.hostname, each])),
);

/** Undefined if the machine is no longer in the cluster. */
export function resolveNode(view: ClusterView, { id, hostname }: NodeReference): Readonly<Node> | undefined {
  return view.nodes.get(id) ?? nodesByHostname(view.nodes).get(hostname);
}

/** Gives the reference the ID and hostname that its machine has now, if that is still in the cluster. */
export function presentReference(view: ClusterView, reference: NodeReference): NodeReference {
  const node = resolveNode(view, reference);
  return node === undefined ? reference : referenceTo(node);
}

/** True if the machine is down or has left the cluster. */
export const isNodeGone = (view: ClusterView, node: NodeReference): boolean =>
  (resolveNode(view, node)?.status.state ?? 'down') === 'down';

export function isNode(
  view: ClusterView,
  reference: NodeReference | undefined,
  id: NodeId | undefined,
): boolean {
  return (
    reference !== undefined &&
    id !== undefined &&
    (reference.id === id || resolveNode(view, reference)?.id === id)
  );
}

export function isSameNode(view: ClusterView, a: NodeReference, b: NodeReference): boolean {
  return (resolveNode(view, a) ?? a).id === (resolveNode(view, b) ?? b).id;
}
