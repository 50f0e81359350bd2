/** Node health data that Docker's API lacks, for `enxame status`. */
import type { TargetBackupHealth } from './backup.js';
import type { NodeId } from './ids.js';
import type { BackupPlan } from './objects.js';
import type { TaskFailure } from './task-failure.js';
import type { TaskState } from './task-state.js';
import type { TrafficEncryption } from './traffic-encryption.js';

/** The route that returns one node's health, to local clients and to the cluster's managers. */
export const nodeHealth = '/_enxame/health';
/** The route that returns the health of all nodes. A manager gathers it for local clients. */
export const clusterHealth = '/_enxame/cluster-health';

/** The route that returns the latest activity of a manager's control loops to local clients. */
export const managerLoops = '/_enxame/loops';

/** The route on which a manager tells its own agent `NodeHealth.apiFault`. */
export const managerApiFault = '/_enxame/api-fault';

export interface NodeHealth {
  nowMs: number;
  /**
   * The file system that holds images, containers and volumes. `freeBytes` is the space available to users other than
   * root.
   */
  disk: {
    path: string;
    bytes: number;
    freeBytes: number;
    /** Set if the disk fills steadily, and will be full within about a day. */
    fullInMs?: number;
  };
  /** Set if the volumes have had a disk of their own, which is not mounted now. It says what to do. */
  missingDisk?: string;
  /** Absent if the node is not in a cluster. */
  certificateEndsAtMs?: number;
  /** The result of the last connectivity check to other nodes. */
  links?: LinkReport;
  /** The nodes whose overlay probes have arrived here since this node's own check was requested or started. */
  heard?: NodeId[];
  /** With `?start=1` the node starts a test container. This is the reason if that failed. */
  startFault?: string;
  /** Why this node's manager cannot open its HTTPS port or renew that port's certificate. */
  apiFault?: string;
  /** How often this node's manager has crashed since it last ran for three minutes. Absent if never. */
  managerCrashes?: number;
  /** Absent if there are none. */
  portConflicts?: PortConflict[];
  /** The warnings of `docker info`. Absent if there are none. */
  warnings?: string[];
  /** Running tasks in which the kernel has killed a process for lack of memory. Absent if there are none. */
  memoryKills?: { taskId: string; count: number; agoMs: number }[];
  /** The IDs of the tasks whose containers a user has paused. Absent if there are none. */
  pausedTasks?: string[];
  /** The TCP ports of the container that was named in `?listeners=ID`, if it runs. */
  listeners?: ListeningPort[];
}

export interface ListeningPort {
  port: number;
  /** Clients cannot reach it. */
  isLoopback: boolean;
  /** Set if it is bound to one IPv4 address other than localhost, or else `onlyIpv6` if the port refuses IPv4. */
  address?: string;
  /** It is bound to all IPv6 addresses, and the node could not find out whether it accepts IPv4. */
  mayRefuseIpv4?: true;
}

export const onlyIpv6 = 'IPv6';

/**
 * Marks listeners on other networks as unreachable, because routes and published ports lead to a task's address on its
 * first network.
 */
export function seenByClients(
  listeners: readonly ListeningPort[],
  { networks: [first] }: { networks: readonly { address: string }[] },
): ListeningPort[] {
  return listeners.map((each) =>
    first && each.address && each.address !== first.address ? { ...each, isLoopback: true } : each,
  );
}

/** The lowest port that the kernel chooses by itself. A program gets a different one of these at each start. */
export const chosenPortMin = 32_768;

export function reachablePorts(listeners: readonly ListeningPort[]): number[] {
  return [...new Set(listeners.flatMap(({ port, isLoopback }) => (isLoopback ? [] : port)))];
}

/** A port that a service publishes, and that something else on this node uses too. */
export interface PortConflict {
  service: string;
  protocol: 'tcp' | 'udp' | 'sctp';
  port: number;
  /** The address that the other program listens on. Absent if it listens on all addresses. */
  address?: string;
  /** For example `sshd (pid 612)`. */
  holder: string;
  /**
   * True if the other program used the port first, and keeps it. False if the service published the port first, so that
   * the program's clients reach the service instead.
   */
  isKept: boolean;
}

export interface LinkReport {
  /** The number of nodes probed. In a large cluster, each check probes only some of them. */
  tried: number;
  faults: LinkFault[];
  /** The nodes to which no overlay packet could be sent. */
  untested?: { to: NodeId; hostname: string; reason: string }[];
}

export interface LinkFault {
  to: NodeId;
  hostname: string;
  /** `2377/tcp` */
  port: string;
  /** `silent`: no reply, as when a firewall drops packets. `narrow`: only small packets arrive. */
  how: 'silent' | 'refused' | 'narrow';
  /** Size of the largest packet, for the overlay. */
  packetBytes?: number;
}

export interface ClusterHealth {
  rootEndsAtMs: number;
  /** Absent if no backup has been made. */
  backup?: BackupPlan;
  targetBackup?: TargetBackupHealth;
  /** The encryption of traffic between nodes. */
  encryption?: TrafficEncryption;
  nodes: GatheredHealth[];
  services?: ServiceHealth[];
}

export interface GatheredHealth {
  id: NodeId;
  hostname: string;
  address: string;
  isManager: boolean;
  /** The node has announced a reboot, and is still expected back. */
  isRebooting?: true;
  /** The deployments' jobs that the node still runs, although it is drained. */
  awaitedJobs?: string[];
  /** Address that its overlay traffic goes to. */
  overlayAddress?: string;
  hasWireGuard?: boolean;
  /**
   * Why the node did not answer. `stopped`: the machine refuses the connection. `unreachable`: the machine does not
   * respond at all. `clock`: its certificate is not valid yet by this manager's clock.
   */
  silence?: 'stopped' | 'unreachable' | 'clock';
  /**
   * Absent if the node did not answer. `clockAheadMs` is the clock offset that the round trip cannot explain, and is
   * negative if the clock is behind.
   */
  health?: NodeHealth & { clockAheadMs: number };
}

/** Why a scheduled service is not getting its work done. `failing`: several runs in a row failed. `stopped`: a user asked for that. */
export interface ScheduleNote {
  kind: 'stuck' | 'failed' | 'failing' | 'stopped';
  /** A sentence without its full stop. */
  text: string;
  fixes: { purpose: string; command: string }[];
}

/** The health of a service's tasks, beyond the number that are running. */
export interface ServiceHealth {
  name: string;
  /** The service runs on a schedule, and the other fields describe its last run. */
  isScheduled?: true;
  scheduleNotes?: ScheduleNote[];
  /** The service is a job, and its stack has been undone since its last run began. */
  isUndone?: true;
  /** Replicas that exited with code 0 and will not be restarted. */
  completed: number;
  /** Replicas that will not be restarted after they failed, or after they exited in a service that takes requests. */
  abandoned: number;
  /** Some replica has exited several times in the last minutes, although it may be running right now. */
  isCrashLooping: boolean;
  /**
   * Replicas in a crash loop that have only just restarted. They count as running, but are unlikely to serve requests.
   */
  unsteady?: number;
  /** Set during an update or a rollback. */
  duringUpdate?: {
    /** Replicas that are missing for another reason than their planned replacement. */
    lost: number;
    /** How long the latest planned replacement has taken so far, including the earlier attempts that never ran. */
    replacingMs: number;
  };
  /** The node that runs all of several replicas, although another node could take one. */
  onlyNode?: string;
  /** The unavailable node that its missing replicas are waiting for. */
  lostNode?: string;
  /** Set if a global service takes requests and no node can run it: why the first nodes cannot. */
  noNode?: TaskTrouble['refusals'];
  rolloutWait?: RolloutWait;
  /** The most recent task that ended unexpectedly, and a task that has not started yet. */
  tasks: TaskTrouble[];
}

export interface RolloutWait {
  /** `verdict`: the new version had errors, and the requests so far neither pass nor fail it. */
  awaits: 'verdict' | 'promotion';
  /** The requests of both versions, in words. */
  figures: string;
}

export interface TaskTrouble {
  /** `web.2` */
  name: string;
  state: TaskState;
  /** How long it has been in this state. */
  sinceMs: number;
  node?: { id: NodeId; hostname: string };
  error?: string;
  failure?: TaskFailure;
  containerId?: string;
  lastLogLine?: string;
  /** The last run of the health check, if it failed. */
  healthCheck?: { exitCode: number; output: string };
  /** For a task that no node accepts: the reasons of the first few nodes. */
  refusals?: { hostname: string; reason: string }[];
}

/**
 * The endings by which code recognizes warnings in Docker's /info, which has only their text. Never change one, because
 * the node and its reader may run different versions.
 */
export const warningEndings = {
  blockedLink: 'see "enxame check"',
  noMemoryLimits: 'memory limits are ignored, and memory use is shown as 0',
  noWireGuard: 'no WireGuard (install wireguard-tools and the kernel module)',
} as const;
