/**
 * The disk operations that the log needs, all synchronous. In production they run in a separate thread on real files.
 * In simulations they run on a disk that loses unsynced data, tears writes, fills up, stalls and flips bits. Errors
 * have the system's `code` (`ENOSPC`, `EIO`, ...).
 */
export interface Disk {
  /** Also creates missing parents, with mode 0700. */
  makeDirectory(path: string): void;
  /** Returns the names in the directory, sorted. Empty if the directory does not exist. */
  list(dir: string): string[];
  /**
   * `create` creates the file with mode 0600, or truncates an existing one. The other modes require the file to exist.
   */
  open(path: string, mode: 'read' | 'write' | 'create'): DiskFile;
  /** Replaces any file at `to`. Like every change to a name, it is durable only once the directory is synced. */
  rename(from: string, to: string): void;
  /** Does nothing if the file does not exist. */
  remove(path: string): void;
  syncDirectory(dir: string): void;
}

export interface DiskFile {
  size(): number;
  /** Fills `into`, starting at `position` in the file. Reads fewer bytes only at the end of the file. */
  read(into: Uint8Array, position: number): number;
  /** Writes all of `bytes` or throws. After a throw, any part of them may be in the file. */
  write(bytes: Uint8Array, position: number): void;
  truncate(bytes: number): void;
  /** The content and length are durable when this returns. After a throw, the file's content is undefined. */
  sync(): void;
  close(): void;
}

export function readWhole(disk: Disk, path: string): Buffer {
  const file = disk.open(path, 'read');
  try {
    const bytes = Buffer.allocUnsafe(file.size());
    return bytes.subarray(0, file.read(bytes, 0));
  } finally {
    file.close();
  }
}
