/** Requirements on a node, common to all tasks of a service and revision. */
import {
  bridgeNetwork,
  isNodeLocal,
  isWhollyEncrypted,
  sharedDeviceClassesOf,
  type ClusterView,
  type Placement,
  type Revision,
  type Service,
  type Task,
} from '#libs/model';
import { keepsWritersApart } from './exclusive-data.js';
import { placementRules, type PlacementRules } from './labels.js';

export interface Demand extends PlacementRules {
  service: Readonly<Service>;
  revision: Readonly<Revision>;
  nanoCpus: number;
  memoryBytes: number;
  /** How many of each kind. */
  genericResources: ReadonlyMap<string, number>;
  /** The volume driver plugins that the tasks need. */
  volumePlugins: readonly string[];
  constraints: readonly string[];
  platforms: NonNullable<Placement['Platforms']>;
  /** `80/tcp` for every port published on the node itself. */
  hostPorts: readonly string[];
  /** The task is on an encrypted network. */
  isEncrypted: boolean;
  /** 0 means no limit. */
  maxReplicasPerNode: number;
  /** A node takes only one replica, because two would write to the same exclusive volume. */
  isSoleWriter: boolean;
  /** Labels to spread over, outermost first: `node.labels.zone`. */
  spreadOver: readonly string[];
}

/** Undefined when the service or the revision is gone: such a task waits for the orchestrator to remove it. */
export function demandOf(
  view: ClusterView,
  task: Pick<Task, 'serviceId' | 'revisionId'>,
): Demand | undefined {
  const service = view.services.get(task.serviceId);
  const revision = view.revisions.get(task.revisionId);
  if (service === undefined || revision === undefined) return undefined;
  const { nanoCpus, memoryBytes } = reservationOf(revision);
  const placement = revision.taskTemplate.Placement;
  return {
    service,
    revision,
    nanoCpus,
    memoryBytes,
    genericResources: genericResourcesOf(revision),
    volumePlugins: volumePluginsOf(revision),
    constraints: placement?.Constraints ?? [],
    platforms: placement?.Platforms ?? [],
    hostPorts: hostPortsOf(service),
    isEncrypted: isOnEncrypted(view, service, revision),
    maxReplicasPerNode: service.spec.Mode?.Global === undefined ? (placement?.MaxReplicas ?? 0) : 0,
    isSoleWriter: keepsWritersApart(view, service, revision),
    spreadOver: (placement?.Preferences ?? []).flatMap(({ Spread }) => Spread?.SpreadDescriptor ?? []),
    ...placementRules(view, service.spec),
  };
}

function isOnEncrypted(view: ClusterView, service: Service, { taskTemplate }: Revision): boolean {
  const named = taskTemplate.Networks ?? service.spec.Networks ?? [];
  const networks = named.flatMap(
    ({ Target = '' }) => view.networks.get(Target) ?? view.networkByName(Target) ?? [],
  );
  const isPublished = (service.spec.EndpointSpec?.Ports?.length ?? 0) > 0;
  const isOnOverlay = networks.some(({ spec }) => !isNodeLocal(spec));
  const isOnNodeLocal = networks.length > 0 || named.some(({ Target }) => Target === bridgeNetwork);
  // The allocator adds the ingress network if the service names no network, or publishes ports and is only on
  // node-local networks.
  if (named.length === 0 || (isPublished && isOnNodeLocal && !isOnOverlay))
    networks.push(...view.networksOfKind('ingress'));
  return networks.some(({ spec }) => isWhollyEncrypted(view.cluster, spec));
}

export function reservationOf(revision: Readonly<Revision>): { nanoCpus: number; memoryBytes: number } {
  const reserved = revision.taskTemplate.Resources?.Reservations;
  return { nanoCpus: reserved?.NanoCPUs ?? 0, memoryBytes: reserved?.MemoryBytes ?? 0 };
}

function volumePluginsOf({ taskTemplate }: Readonly<Revision>): string[] {
  return (taskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ VolumeOptions }) => {
    const driver = VolumeOptions?.DriverConfig?.Name;
    return driver && driver !== 'local' ? [driver] : [];
  });
}

function genericResourcesOf({ taskTemplate }: Readonly<Revision>): Map<string, number> {
  // A device that tasks share must exist, but need not be free.
  const wanted = new Map(sharedDeviceClassesOf(taskTemplate).map((kind) => [kind, 0]));
  for (const resource of taskTemplate.Resources?.Reservations?.GenericResources ?? []) {
    const { Kind = '', Value = 0 } = resource.DiscreteResourceSpec ?? {};
    if (Value > 0) wanted.set(Kind, (wanted.get(Kind) ?? 0) + Value);
    // The scheduler chooses which named resources a task gets. As in SwarmKit, a request for a specific name matches no
    // node.
    const named = resource.NamedResourceSpec?.Kind;
    if (named) wanted.set(named, Infinity);
  }
  return wanted;
}

export function hostPortsOf(service: Readonly<Service>): string[] {
  return (service.spec.EndpointSpec?.Ports ?? [])
    .filter((port) => port.PublishMode === 'host' && (port.PublishedPort ?? 0) !== 0)
    .map((port) => `${port.PublishedPort}/${port.Protocol ?? 'tcp'}`);
}
