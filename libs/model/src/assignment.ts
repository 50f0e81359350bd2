/**
 * A node's assignments are a keyed set of items. The leader sends the full set once per session, and deltas after that.
 * Every message carries an increasing generation. A node rejects an older generation and acknowledges the newest one
 * that it has applied.
 */
import type { GuardedVolume } from './node-volumes.js';
import type { CheckRequest } from './labels/check.js';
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

/** A task assigned to this node. */
export interface TaskItem {
  kind: 'task';
  id: TaskId;
  serviceId: ServiceId;
  revisionId: RevisionId;
  slot: number;
  networks: TaskNetwork[];
  genericResources?: GenericResources;
  guardedVolumes?: GuardedVolume[];
  /** The task belongs to a job or a scheduled run, so it gets its own anonymous volumes. */
  isOneOff?: true;
  /**
   * Ports that its service publishes in host mode. The task fails to start if one of them is in use on its node. Absent
   * for a task without `networks`, such as one on the host network, which binds its ports itself.
   */
  hostPorts?: { protocol: 'tcp' | 'udp' | 'sctp'; port: number }[];
  /** The task may join or replace others that take connections, so its node asks the leader for its `AwaitedPorts`. */
  awaitsPorts?: true;
  /**
   * The task replaces one of another version, or has a check. Its node asks for its `AwaitedPorts` even if no other
   * task takes connections.
   */
  isUpdate?: true;
  /** As in `Task`. */
  reportAfterMs?: number[];
  desiredState: DesiredState;
  /** Set when a task of a service behind the HTTP gateway is told to stop. */
  leftGateway?: {
    /** How much of the task's stop grace period was spent waiting for the gateways' requests to finish. */
    drainedMs: number;
    /** No service publishes port 80 or 443, so no other proxy is in front of the task. */
    isOnlyProxy: boolean;
  };
}

/** What a starting task must do before it takes connections. */
export interface AwaitedPorts {
  /** The TCP ports that routes, published ports and its check lead to. */
  requiredPorts: number[];
  /** The same ports, for nodes of the previous release. */
  entryPorts: number[];
  /** The ports that only other containers may use. A new version may have dropped them. */
  otherPorts: number[];
  /**
   * The time limit for opening `requiredPorts`, or 0 if no rollout sets one. A node of the previous release fails the
   * task after it.
   */
  failsAfterMs: number;
  check?: CheckRequest | undefined;
  /** The task must pass `check` before it counts as running, because its version has not been seen to work. */
  mustPass: boolean;
}

/** How the status message of a task begins while it waits for its `AwaitedPorts`. Leaders of the previous release read it. */
export const waitingForPorts = 'waiting for its program to listen on';

/** Returns `TaskStatus.portWait`. A node of the previous release reports only the message. */
export function portWaitOf({ state, message, portWait }: Readonly<TaskStatus>): TaskStatus['portWait'] {
  if (state !== 'starting') return undefined;
  return portWait ?? (message.startsWith(waitingForPorts) ? {} : undefined);
}

/** True if a starting task has begun to wait for its ports, or waits for something else than before. */
export function hasNewPortWait(before: Readonly<TaskStatus>, after: Readonly<TaskStatus>): boolean {
  return portWaitOf(after) !== undefined && after.message !== before.message;
}

/** The short DNS names that a stack declares, also those of services that it has not created yet. The ID is the stack's name. */
export interface StackNamesItem extends FeatureItem {
  kind: 'stack-names/names';
  /** In lower case, and sorted. */
  names: string[];
  /** The current revisions of the stack's services. */
  revisions: RevisionId[];
  /** Set while `docker stack deploy` runs, which may yet add names. */
  isDeploying?: true;
  /** The IDs of the stack's last deployment that succeeded and its last `docker stack deploy`, as far as this leader knows them. */
  deployedBy: string[];
}

/** Tells the leader that a `docker stack deploy` runs or has ended. */
export interface StackDeployReport {
  /** Tells commands for the same stack apart. */
  id: string;
  stack: string;
  isRunning: boolean;
}

export const stackDeployReportKind: ReportKind = 'stack-names/deploy';
/** A running command is reported this often, because reports can be lost and the leader can change. */
export const stackDeployRenewMs = 1_000;
/** The manager posts its own clients' reports here, and the agent passes them to the leader. */
export const stackDeployPath = '/_enxame/stack-deploy';

/** A task template that at least one task of this node refers to. */
export interface RevisionItem {
  kind: 'revision';
  id: RevisionId;
  serviceId: ServiceId;
  serviceName: string;
  serviceLabels: Record<string, string>;
  taskTemplate: TaskSpec;
  registryAuth?: RegistryAuth;
  /** The template's networks that each node creates locally. */
  nodeLocalNetworks?: NodeLocalNetwork[];
}

/**
 * A cluster network with a driver other than overlay. Each node creates its own instance and assigns the addresses in
 * it.
 */
export interface NodeLocalNetwork {
  id: NetworkId;
  name: string;
  driver: string;
  /** The config-only network on the node that holds the settings. Empty if `spec` holds them. */
  configFrom: string;
  spec: NetworkSpec;
}

/** An IPv4 subnet and the IPv6 range that its addresses map to. */
export interface TwinSubnets {
  subnet: string;
  /** Absent if the network has no IPv6. */
  ipv6Subnet?: string;
  /** The IPv6 address that the IPv4 subnet's first address maps to. Defaults to the start of `ipv6Subnet`. */
  ipv6Start?: string;
}

/** A network of the cluster. `blocks` says which node owns which part of its subnets. */
export interface NetworkItem extends TwinSubnets {
  kind: 'network';
  id: NetworkId;
  name: string;
  /** Subnets in addition to the first. */
  moreSubnets?: readonly TwinSubnets[];
  vni: number;
  internal: boolean;
  /** Standalone containers may join the network. */
  attachable: boolean;
  createdAtMs: number;
  labels: Record<string, string>;
  blocks: Record<NodeId, string[]>;
  /** Chosen by the user. Defaults to the largest MTU that the path between the nodes allows. */
  mtu?: number;
  /** Its packets are encrypted between the nodes. */
  encrypted?: true;
}

/** A standalone container's connection to a cluster network. */
export interface AttachmentItem {
  kind: 'attachment';
  id: AttachmentId;
  nodeId: NodeId;
  networkId: NetworkId;
  names: string[];
  /** Absent if no address could be allocated. `error` then gives the reason. */
  address?: string;
  error?: string;
}

/** A node of the cluster, this one included. */
export interface PeerItem {
  kind: 'peer';
  id: NodeId;
  hostname: string;
  /** A small unique number, from which the node's VTEP address and packet marks are derived. */
  index: number;
  /** The underlay address: the source and destination of the node's overlay traffic. */
  address: string;
  /** The node's address as seen by others (`--advertise-addr`), if it differs from `address`. */
  advertisedAddress?: string;
  /** The source address of the node's own IPv4 connections. Set if `address` is IPv6. */
  ipv4Address?: string;
  /** MTU of the underlay device. */
  mtu?: number;
  /** WireGuard's public key and UDP port. Absent if the node cannot join encrypted networks. */
  linkKey?: string;
  linkPort?: number;
  /** Only the previous release reads this. Without it, that release does not encrypt all traffic to the node. */
  linksNodes?: true;
  /** The TCP port of the node's manager. Absent if the node has no manager. */
  managerPort?: number;
  /** The address of the NAT router that the node is behind, if any. */
  site?: string;
  /** The leader has declared it down. */
  isDown?: true;
}

/** Endpoint of a service: a running, healthy task that may receive new connections. */
export interface EndpointItem {
  taskId: TaskId;
  nodeId: NodeId;
  slot: number;
  /** DNS names that resolve to this task only. */
  hostnames?: string[];
  /** The task runs the new version, to which `BalanceItem.newPercent` applies. */
  isNew?: true;
  /** The task runs another version, in which these published ports had other targets. The keys are `PORT/PROTOCOL`. */
  targetPorts?: Record<string, number>;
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
  /** Absent outside stacks. */
  stack?: string;
  /** Omits the private ports. `publishedPortsOf` returns both kinds. */
  endpoint: ServiceEndpoint;
  privatePorts?: PrivatePort[];
  /** The ranges that may connect to the private ports. Absent: all. */
  allowedClients?: readonly string[];
  /** DNS aliases by network id. */
  aliases: Record<NetworkId, string[]>;
  /** Sorted by task id. */
  endpoints: EndpointItem[];
  /**
   * The draining tasks, sorted by task id. While the service has no endpoint, the list also has one task that is about
   * to start. Absent if it would be empty.
   */
  inactive?: InactiveTask[];
  /** During a canary or blue-green rollout: the share of new connections that goes to the endpoints of the new version. */
  newPercent?: number;
  /** `enxame.balance=local` */
  prefersLocal?: true;
  /**
   * The idle timeout of a service that scales to zero and that other containers can call. While it has no endpoints,
   * their connections are held.
   */
  sleepsAfterMs?: number;
}

/** Returns the endpoints that get new connections. Skips a version with a 0% share, unless no other has endpoints. */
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
  /** All pools from which networks are allocated. Traffic inside them is never masqueraded. */
  addressPools: string[];
  /**
   * Subnets that users chose for cluster networks, including networks that this node is not on. The node's local
   * networks avoid them.
   */
  chosenSubnets?: string[];
  /** Traffic between two nodes is encrypted if one of them has a public address. */
  encryptsPublicLinks?: true;
  /** Traffic is encrypted between any two nodes that support it. */
  encryptsAllLinks?: true;
  /**
   * The node that relays traffic between nodes behind different NAT routers. Absent if no manager has a public address.
   */
  relay?: NodeId;
  /** `TaskDefaults.LogDriver`: for new containers of services that name no log driver. */
  taskLogDriver?: TaskSpec['LogDriver'];
}

/** A secret or config that at least one task on this node uses. It is kept only in memory. */
export interface PayloadItem {
  kind: 'secret' | 'config';
  id: SecretId | ConfigId;
  name: string;
  /** Base64. */
  data: string;
  /** `data` is a Go template that is expanded for each task. */
  isTemplate: boolean;
}

/** The base type of the items that features define. The kind is `FEATURE/NOUN`. */
export interface FeatureItem {
  kind: `${string}/${string}`;
  id: string;
}

/** The kind of a report that a feature sends from a node to the leader: `FEATURE/NOUN`. */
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

/** In `otherPorts`, if no node could say where the old tasks listen. Any open port satisfies it. */
export const anyPort = 0;
