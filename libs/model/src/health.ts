/** Health of the nodes beyond Docker's API, for `enxame status`. */
import type { TargetBackupHealth } from './backup.js';
import type { NodeId } from './ids.js';
import type { BackupPlan } from './objects.js';
import type { TaskFailure } from './task-failure.js';
import type { TaskState } from './task-state.js';
import type { TrafficEncryption } from './traffic-encryption.js';

/** Route of one node's health, for its machine and for the cluster's managers. */
export const nodeHealth = '/_enxame/health';
/** Route of all nodes' health, gathered by a manager for its own machine. */
export const clusterHealth = '/_enxame/cluster-health';

/** Route of what a manager's loops did last, for its own machine. */
export const managerLoops = '/_enxame/loops';

export interface NodeHealth {
  nowMs: number;
  /** The file system that has images, containers and volumes. `freeBytes`: free to users other than root. */
  disk: {
    path: string;
    bytes: number;
    freeBytes: number;
    /** Set if the disk fills steadily, and will be full within about a day. */
    fullInMs?: number;
  };
  /** Absent: the node is in no cluster. */
  certificateEndsAtMs?: number;
  /** Last check of the paths to other nodes. */
  links?: LinkReport;
  /** Nodes whose probes arrived here through the overlay since this node was asked for its own, or began them. */
  heard?: NodeId[];
  /** Why a container did not start that was tried for this answer (`?start=1`). */
  startFault?: string;
  /** Absent: there are none. */
  portConflicts?: PortConflict[];
  /** Those of `docker info`. Absent: there are none. */
  warnings?: string[];
  /** Running tasks in which the kernel has killed a process for lack of memory. Absent: there are none. */
  memoryKills?: { taskId: string; count: number; agoMs: number }[];
  /** The TCP ports of the container that was named in `?listeners=ID`, if it runs. */
  listeners?: ListeningPort[];
}

export interface ListeningPort {
  port: number;
  isLoopback: boolean;
}

/** A port that a service publishes, and that something else on this node uses too. */
export interface PortConflict {
  service: string;
  protocol: 'tcp' | 'udp' | 'sctp';
  port: number;
  /** Where the other one listens. Absent: on all addresses. */
  address?: string;
  /** For example `sshd (pid 612)`. */
  holder: string;
  /** True: it was there first and keeps the port. False: it came later, and its clients reach the service instead. */
  isKept: boolean;
}

export interface LinkReport {
  /** Number of nodes probed: in a large cluster each check takes some of them. */
  tried: number;
  faults: LinkFault[];
  /** The nodes to which no overlay packet could be sent. Absent before 0.7.0, which counted them as open. */
  untested?: { to: NodeId; hostname: string; reason: string }[];
}

export interface LinkFault {
  to: NodeId;
  hostname: string;
  /** `2377/tcp` */
  port: string;
  /** `silent`: nothing comes back, as where a firewall drops packets. `narrow`: small packets alone get there. */
  how: 'silent' | 'refused' | 'narrow';
  /** Size of the largest packet, for the overlay. */
  packetBytes?: number;
}

export interface ClusterHealth {
  rootEndsAtMs: number;
  /** Absent: nobody has made a backup. */
  backup?: BackupPlan;
  targetBackup?: TargetBackupHealth;
  /** Of traffic between the nodes. Absent, as two fields of nodes are: from a manager of an earlier version. */
  encryption?: TrafficEncryption;
  nodes: GatheredHealth[];
  /** Absent from a manager of an earlier version. */
  services?: ServiceHealth[];
}

export interface GatheredHealth {
  id: NodeId;
  hostname: string;
  address: string;
  isManager: boolean;
  /** It has announced a reboot, and is still expected back. */
  isRebooting?: true;
  /** Address that its overlay traffic goes to. */
  overlayAddress?: string;
  hasWireGuard?: boolean;
  /**
   * Why it did not answer. `stopped`: the machine refuses the connection. `unreachable`: the machine is silent, too. `clock`: its
   * certificate is not valid yet by this manager's clock.
   */
  silence?: 'stopped' | 'unreachable' | 'clock';
  /** Absent: no answer. `clockAheadMs`: the clock's offset beyond what the round trip explains; negative: behind. */
  health?: NodeHealth & { clockAheadMs: number };
}

/** Why a scheduled service is not getting its work done. `failing`: several runs in a row failed. `stopped`: a user asked for that. */
export interface ScheduleNote {
  kind: 'stuck' | 'failed' | 'failing' | 'stopped';
  /** A sentence without its full stop. */
  text: string;
  fixes: { purpose: string; command: string }[];
}

/** What a service's tasks show beyond the number that are running. */
export interface ServiceHealth {
  name: string;
  /** It runs on a schedule, and the other fields describe its last run. */
  isScheduled?: true;
  scheduleNotes?: ScheduleNote[];
  /** Replicas that exited with code 0 and will not be restarted. */
  completed: number;
  /** Replicas that failed and will not be restarted. */
  abandoned: number;
  /** Some replica has exited several times in the last minutes, although it may be running right now. */
  isCrashLooping: boolean;
  /** Replicas in a crash loop that have only just started again. They count as running, but will hardly serve. */
  unsteady?: number;
  /** Set during an update or a rollback, from 0.7.0 on. */
  duringUpdate?: {
    /** Replicas that are missing for another reason than their planned replacement. */
    lost: number;
    /** How long the latest planned replacement has taken so far. */
    replacingMs: number;
  };
  /** The node that runs all of several replicas, although another node could take one. */
  onlyNode?: string;
  /** The unavailable node that its missing replicas are waiting for. */
  lostNode?: string;
  rolloutWait?: RolloutWait;
  /** The most recent task that ended when it should not have, and one that has not started yet. */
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

/** Docker's /info has warnings only as text, so these endings identify them. Older nodes send them too: never change one. */
export const warningEndings = {
  blockedLink: 'see "enxame check"',
  noMemoryLimits: 'memory limits are ignored, and memory use is shown as 0',
  noWireGuard: 'no WireGuard (install wireguard-tools and the kernel module)',
} as const;
