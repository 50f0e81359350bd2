/** What a manager and a node exchange to list volumes and to copy one to another node. */

/** Root of the routes, on the engine port. Only managers may call them. */
export const nodeVolumes = '/node-volumes';

export interface VolumeUser {
  /** The container's name. */
  name: string;
  isRunning: boolean;
  /** Set for the container of a task. */
  taskId?: string;
  service?: string;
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
  freeBytes: number;
  /** Absent if the node has no such volume. */
  volume?: Omit<NodeVolume, 'sizeBytes'> & {
    labels: Record<string, string>;
    /** Without the holes of sparse files. */
    diskBytes: number;
    isEmpty: boolean;
    /** The move that brought it here. */
    moveId?: string;
  };
}

/** The last line of a slow response. Empty lines before it show that the node is still working. */
export type SlowAnswer<T> = { result: T } | { error: string };
