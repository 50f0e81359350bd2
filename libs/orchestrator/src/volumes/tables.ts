/** What the cluster stores about local volumes: which node has each one's data, and moves to another node. */
import { FeatureTable, type ClusterView, type Node, type NodeId, type ObjectMeta } from '#libs/model';

export const volumesFeature = 'volume-locations';

/** The hostname outlives the node object, and finds a machine again that has left the cluster and rejoined with a new id. */
export interface NodeReference {
  id: NodeId;
  hostname: string;
}

/** Where one slot's data in one volume is. Keyed by names, so it outlives tasks and the service. */
export interface VolumeLocation extends ObjectMeta {
  /** `VOLUME/SLOT/SERVICE`. */
  id: string;
  volume: string;
  /** From 1, for jobs too. */
  slot: number;
  /** Empty for a volume that was moved before any service used it. */
  service: string;
  node: NodeReference;
  /** The slot last ran there, on another volume of the same name, because `node` could not take it. */
  standIn?: NodeReference | undefined;
  /** The last task that started there. Each new one changes the row, and so causes an event. */
  standInTask?: string;
}

export const volumeLocations = new FeatureTable<VolumeLocation>({
  name: `${volumesFeature}/location`,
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

export const moveStates = ['stopping', 'copying', 'verifying', 'done', 'failed'] as const;

/** The latest move of a volume. */
export interface VolumeMove extends ObjectMeta {
  /** The volume's name. */
  id: string;
  /** Marks the copy on the target. It stays the same when a failed move is repeated. */
  moveId: string;
  from: NodeReference;
  to: NodeReference;
  /** The user agreed that a volume with data on the target is renamed to make room. */
  replace: boolean;
  state: (typeof moveStates)[number];
  copiedBytes: number;
  totalBytes: number;
  error?: string | undefined;
  /** New name of the volume that the target had. */
  replacedVolume?: string | undefined;
}

export const volumeMoves = new FeatureTable<VolumeMove>({ name: `${volumesFeature}/move` });

type ActiveMove = Readonly<VolumeMove> & { state: 'stopping' | 'copying' | 'verifying' };

export function isActiveMove(move: Readonly<VolumeMove> | undefined): move is ActiveMove {
  return move !== undefined && move.state !== 'done' && move.state !== 'failed';
}

export function referenceTo({ id, description }: Readonly<Node>): NodeReference {
  return { id, hostname: description.hostname };
}

/** By the nodes table, which stays the same object until a node changes. */
const nodesByHostname = new WeakMap<object, Map<string, Readonly<Node>>>();

/** Undefined if the machine is no longer in the cluster. */
export function resolveNode(view: ClusterView, { id, hostname }: NodeReference): Readonly<Node> | undefined {
  const node = view.nodes.get(id);
  if (node !== undefined) return node;
  let byHostname = nodesByHostname.get(view.nodes);
  if (byHostname === undefined) {
    byHostname = new Map(Array.from(view.nodes.all(), (each) => [each.description.hostname, each]));
    nodesByHostname.set(view.nodes, byHostname);
  }
  return byHostname.get(hostname);
}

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
