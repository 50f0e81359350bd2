/** What a manager and a node exchange to list and guard volumes, and to copy one to another node. */
import { describeError, errorCodeOf, type ErrorCode } from './errors.js';
import { faultOf, type Fault } from './faults.js';
import type { NodeId } from './ids.js';
import { releasedFaultIn } from './released-faults.js';

/** Root of the routes, on the engine port. Only managers may call them. */
export const nodeVolumes = '/node-volumes';

/**
 * Root of the route from which the target of a move reads the volume. The target must present a ticket, which the
 * leader requests for it.
 */
export const volumeCopies = '/volume-copies';

/** A line of the target's response while it reads a volume from the source. */
export type FetchLine =
  | { bytes: number; passes: number }
  // The result is the receipt for the complete copy.
  | SlowAnswer<string>
  | { unreachable: string };

export interface VolumeUser {
  /** The container's name. */
  name: string;
  isRunning: boolean;
  /** Set for the container of a task. */
  taskId?: string;
  service?: string;
  /** It mounts a host path in the volume, so it neither stops nor moves with the volume's tasks. */
  isByPath?: true;
}

export interface NodeVolume {
  name: string;
  driver: string;
  /** Its files are on the node's own disk: no plugin, NFS share or other file system provides them. */
  isLocal: boolean;
  /** Sum of the file sizes. Absent unless it is local. */
  sizeBytes?: number;
  users: VolumeUser[];
}

/** A node as the source or the target of a move. */
export interface TransferFacts {
  /** The free disk space, minus the reserve that the node keeps for its services. */
  freeBytes: number;
  /** As in `NodeHealth`. Only set without `volume`. */
  missingDisk?: string | undefined;
  /** Absent if the node has no such volume. */
  volume?: Omit<NodeVolume, 'sizeBytes'> & {
    labels: Record<string, string>;
    /** Without the holes of sparse files. */
    diskBytes: number;
    isEmpty: boolean;
    /** The volume's directory was deleted by hand, or its disk is not mounted. */
    hasNoDirectory?: true;
    /** The cause of `hasNoDirectory` is a disk that is no longer mounted there. */
    lacksMount?: true;
    /** The state of a disk that is mounted in it. */
    diskFault?: 'failed' | 'read-only';
    /** Where that disk was mounted. */
    lostMount?: string | undefined;
    /** Its options name another directory or disk of the node. */
    isOnHost?: true;
    /** A disk is mounted or linked in place of its directory. */
    isMountPoint?: true;
    createdAtMs: number;
    /** The move that brought it here. */
    moveId?: string;
    /** Set for the old copy of a volume: the host name of the node that it was moved to. */
    movedTo?: string;
  };
}

/** The last line of a slow response. Empty lines before it show that the node is still working. */
export type SlowAnswer<T> = { result: T } | FailedAnswer;

export interface FailedAnswer {
  error: string;
  code?: ErrorCode;
  /** Null for an error without a fault. Only the previous release leaves it out. */
  fault?: Fault | null;
}

export const failedAnswer = (error: unknown): FailedAnswer => ({
  error: describeError(error),
  code: errorCodeOf(error),
  fault: faultOf(error) ?? null,
});

export const faultOfAnswer = ({ error, fault }: FailedAnswer): Fault | undefined =>
  fault === undefined ? releasedFaultIn(error) : (fault ?? undefined);

/** A pinned volume of a task. The task must not use a copy that a move has left behind. */
export interface GuardedVolume {
  name: string;
  /** The volume has held data on this node, so the node must not create it. */
  mustExist: boolean;
}

/** Why a node holds back a task: the volume is missing, or it is an old copy. */
export interface VolumeFault {
  volume: string;
  /** For an old copy, the host name of the node that the volume was moved to. */
  movedTo?: string;
}

/** A volume that is pinned or has been moved. */
export interface PinnedVolumeItem {
  kind: 'volume-homes/volume';
  /** The volume's name. */
  id: string;
  /** The volume is pinned and a service mounts it, whether or not that service has tasks. */
  isMounted: boolean;
  /** The volume's last move. `to` is a host name. */
  move?: { id: string; from: NodeId; to: string; sourceCreatedByMs?: number };
}

/** A service whose replicas have anonymous volumes. */
export interface VolumeOwnerItem {
  kind: 'volume-homes/owner';
  /** The service's ID. */
  id: string;
}

/** An anonymous volume that a replica's next task mounts at `target`. */
export interface ReplicaVolume {
  name: string;
  labels: Record<string, string>;
  serviceId: string;
  slot: number;
  target: string;
}

/** A node's answer when it has staged copies of volumes. */
export interface Clones {
  /** How long ago the copies were taken. It is an age because a timestamp would depend on the node's clock. */
  ageMs: number;
  /** `content` counts the regular files and their sizes. */
  clones: { volume: string; digest: string; diskBytes: number; content?: { files: number; bytes: number } }[];
  /** How much more space a second set of these copies would need. */
  missingBytes?: number;
}
