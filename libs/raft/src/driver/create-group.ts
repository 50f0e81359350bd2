/** Creates a new one-member group from an existing state, such as a backup. */
import { dirname, join } from 'node:path';
import { votersOnly } from '../core/membership/membership.js';
import type { MemberId } from '../core/types.js';
import type { Disk } from '../wal/disk.js';
import type { FileOwner } from '../wal/file-header.js';
import { SnapshotFileWriter } from '../wal/snapshot-file.js';
import { encodeHead } from './replica.js';
import { SessionTable } from './sessions/session-table.js';

export interface FoundingState extends FileOwner {
  /** Must not hold a log. */
  dir: string;
  id: MemberId;
  /**
   * The index and term of the last entry that the state covers. `term` must be at least as high as any term that the
   * nodes of the original cluster have seen.
   */
  index: number;
  term: number;
  /** The state machine's snapshot. */
  chunks: Iterable<Uint8Array>;
}

/** The group is durable when this returns. A node that starts on the directory becomes the leader with that state. */
export function createGroupFrom(disk: Disk, { dir, id, index, term, chunks, ...owner }: FoundingState): void {
  if (disk.list(join(dir, 'wal')).length > 0) throw new Error(`${dir} already contains a Raft log`);
  const snapshots = join(dir, 'snapshots');
  disk.makeDirectory(snapshots);
  const meta = { index, term, membership: votersOnly([id]) };
  const writer = new SnapshotFileWriter(disk, snapshots, meta, owner, 0);
  try {
    writer.add(encodeHead({ sessions: new SessionTable(), removed: [] }));
    for (const chunk of chunks) writer.add(chunk);
    writer.finish(undefined);
  } catch (error) {
    writer.abort();
    throw error;
  }
  disk.syncDirectory(dir);
  disk.syncDirectory(dirname(dir));
}
