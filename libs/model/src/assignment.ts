/**
 * Assignments of a node: a keyed set of items that the leader sends whole once per session and then as deltas. Every
 * message carries a generation that only grows; a node refuses an older one and acknowledges the newest it has applied.
 */
import type { GuardedVolume } from './node-volumes.js';
import type { NetworkSpec, TaskSpec } from './docker-spec.js';
import type { GenericResources } from './generic-resources.js';
import type {
  AttachmentId,
  ConfigId,
  NetworkId,
  NodeId,
  RevisionId,
  SecretId,
  ServiceId,
  TaskId,
} from './ids.js';
import type { RegistryAuth, ServiceEndpoint, TaskNetwork, TaskStatus } from './objects.js';
import type { DesiredState } from './task-state.js';

/** A task of this node. `stopAllowed` is set only after every live node has taken the task out of its balancer. */
export interface TaskItem {
  kind: 'task';
  id: TaskId;
  serviceId: ServiceId;
  revisionId: RevisionId;
  slot: number;
  networks: TaskNetwork[];
  genericResources?: GenericResources;
  guardedVolumes?: GuardedVolume[];
  /** The task belongs to a job or a scheduled run, so it gets anonymous volumes of its own. */
  isOneOff?: true;
  /** Ports that its service publishes in host mode. The task fails to start if one of them is in use on its node. */
  hostPorts?: { protocol: 'tcp' | 'udp' | 'sctp'; port: number }[];
  /** As in `Task`. */
  reportAfterMs?: number[];
  desiredState: DesiredState;
  /** Set when a task of a service behind the HTTP gateway is told to stop. */
  leftGateway?: {
    /** How much of its stop grace period the gateways' requests have used. */
    drainedMs: number;
    /** No service publishes port 80 or 443, so no other proxy is in front of the task. */
    isOnlyProxy: boolean;
  };
}

/** A task template that at least one task of this node refers to. */
export interface RevisionItem {
  kind: 'revision';
  id: RevisionId;
  serviceId: ServiceId;
  serviceName: string;
  serviceLabels: Record<string, string>;
  taskTemplate: TaskSpec;
  registryAuth?: RegistryAuth;
  /** Networks of the template that each node makes for itself. */
  nodeLocalNetworks?: NodeLocalNetwork[];
}

/** A network of the cluster with a driver other than overlay: every node has its own part, and gives addresses there. */
export interface NodeLocalNetwork {
  id: NetworkId;
  name: string;
  driver: string;
  /** Configuration network of the node that has the settings; empty: `spec` has them. */
  configFrom: string;
  spec: NetworkSpec;
}

/** An IPv4 subnet, and the addresses of IPv6 that go with its own. */
export interface TwinSubnets {
  subnet: string;
  /** Absent: the network has no IPv6. */
  ipv6Subnet?: string;
  /** Address there that goes with the subnet's first one. Absent: the first. */
  ipv6Start?: string;
}

/** A network of the cluster. `blocks` says which node owns which part of its subnets. */
export interface NetworkItem extends TwinSubnets {
  kind: 'network';
  id: NetworkId;
  name: string;
  /** Beside the first one. */
  moreSubnets?: readonly TwinSubnets[];
  vni: number;
  internal: boolean;
  /** Containers outside services may join it. */
  attachable: boolean;
  createdAtMs: number;
  labels: Record<string, string>;
  blocks: Record<NodeId, string[]>;
  /** Chosen by the user. Absent: the largest that the path between the nodes takes. */
  mtu?: number;
  /** Its packets are encrypted between the nodes. */
  encrypted?: true;
}

/** A container outside services on a network of the cluster. */
export interface AttachmentItem {
  kind: 'attachment';
  id: AttachmentId;
  nodeId: NodeId;
  networkId: NetworkId;
  names: string[];
  /** Absent: none could be allocated, for the reason in `error`. */
  address?: string;
  error?: string;
}

/** A node of the cluster, this one included. */
export interface PeerItem {
  kind: 'peer';
  id: NodeId;
  hostname: string;
  /** Small unique number; VTEP address and marks derive from it. */
  index: number;
  /** Underlay address: where overlay traffic goes to and comes from. */
  address: string;
  /** The node's address as seen by others, where that is another one (`--advertise-addr`). */
  advertisedAddress?: string;
  /** Where its own connections to IPv4 addresses come from, if `address` is of IPv6. */
  ipv4Address?: string;
  /** MTU of the underlay device. */
  mtu?: number;
  /** WireGuard's public key, and its UDP port. Absent: the node cannot be on encrypted networks. */
  linkKey?: string;
  linkPort?: number;
  /** Absent: it encrypts whole networks alone, as earlier versions do. */
  linksNodes?: true;
  /** TCP port of the manager there. Absent: there is none. */
  managerPort?: number;
  /** Address of the router that hides the node's own. Absent: none does. */
  site?: string;
  /** The leader has declared it down. */
  isDown?: true;
}

/** Endpoint of a service: a running, healthy task that may receive new connections. */
export interface EndpointItem {
  taskId: TaskId;
  nodeId: NodeId;
  slot: number;
  /** DNS names of this task alone. */
  hostnames?: string[];
  /** It runs the version that `BalanceItem.newPercent` is for. */
  isNew?: true;
  networks: TaskNetwork[];
}

/** A task that takes no new connections, but that nodes must be able to reach. */
export type InactiveTask = Pick<EndpointItem, 'taskId' | 'nodeId' | 'networks'>;

/** `addresses`: the only addresses of the nodes at which the port is published. */
export type PrivatePort = ServiceEndpoint['ports'][number] & { addresses?: readonly string[] };

/** Endpoints of a service, for the balancer and for DNS. */
export interface BalanceItem {
  kind: 'balance';
  id: ServiceId;
  name: string;
  /** Absent outside stacks, and from a leader before 0.7.0. */
  stack?: string;
  /** Without the private ports, so that an older node, which could not guard them, does not publish them. See `publishedPortsOf`. */
  endpoint: ServiceEndpoint;
  privatePorts?: PrivatePort[];
  /** The ranges that may connect to the private ports. Absent: all. */
  allowedClients?: readonly string[];
  /** DNS aliases by network id. */
  aliases: Record<NetworkId, string[]>;
  /** Sorted by task id. */
  endpoints: EndpointItem[];
  /** The tasks that are draining and, while there is no endpoint, one that is about to start. Sorted by task id. Absent: none. */
  inactive?: InactiveTask[];
  /** During a canary or blue-green rollout: the share of new connections that goes to the endpoints of the new version. */
  newPercent?: number;
  /** `enxame.balance=local` */
  prefersLocal?: true;
  /** The idle time of a service that scales to zero and that other containers can call. Without endpoints, its callers are held. */
  sleepsAfterMs?: number;
}

/** The endpoints that get new connections: not those of a version whose share is zero, unless there are no others. */
export function endpointsInUse({ endpoints, newPercent }: BalanceItem): readonly EndpointItem[] {
  if (newPercent !== 0 && newPercent !== 100) return endpoints;
  const chosen = endpoints.filter(({ isNew = false }) => isNew === (newPercent === 100));
  return chosen.length > 0 ? chosen : endpoints;
}

/** Cluster-wide settings a node needs. */
export interface SettingsItem {
  kind: 'settings';
  id: 'settings';
  dataPathPort: number;
  /** The cluster is a rehearsal, whose containers must not connect to anything outside it. */
  blocksOutside?: true;
  /** All pools networks are cut from: traffic inside them is never masqueraded. */
  addressPools: string[];
  /** Subnets that users chose for networks, whether the node has these or not: its own networks keep out of them. */
  chosenSubnets?: string[];
  /** Packets between nodes go encrypted where one of them has a public address. */
  encryptsPublicLinks?: true;
  /** Packets between nodes go encrypted between any two that can. */
  encryptsAllLinks?: true;
  /** Passes on what nodes behind different routers send to each other. Absent: no manager has a public address. */
  relay?: NodeId;
  /** `TaskDefaults.LogDriver`: for new containers of services that name no log driver. */
  taskLogDriver?: TaskSpec['LogDriver'];
}

/** A secret or config of at least one task of this node. Kept in memory alone. */
export interface PayloadItem {
  kind: 'secret' | 'config';
  id: SecretId | ConfigId;
  name: string;
  /** Base64. */
  data: string;
  /** Go template that is expanded for each task. */
  isTemplate: boolean;
}

/** An item of a feature, whose own type extends this one. Its kind is `FEATURE/NOUN`. */
export interface FeatureItem {
  kind: `${string}/${string}`;
  id: string;
}

/** Names what a feature reports from a node to the leader: `FEATURE/NOUN`. */
export type ReportKind = `${string}/${string}`;

export type AssignmentItem =
  | FeatureItem
  | TaskItem
  | RevisionItem
  | NetworkItem
  | PeerItem
  | BalanceItem
  | AttachmentItem
  | SettingsItem
  | PayloadItem;
export type AssignmentKind = AssignmentItem['kind'];

/** A status an agent reports. Batched; the newest per task wins. */
export interface TaskStatusReport {
  taskId: TaskId;
  status: TaskStatus;
}
