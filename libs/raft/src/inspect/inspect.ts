/**
 * A read-only view of a data directory: segments, snapshots, the newest hard state, the membership and the individual
 * entries. The directory may be in use, in which case a write in progress appears as a torn write.
 */
import { join } from 'node:path';
import { decodeMembershipEntry, type MembershipEntry } from '../core/membership/codec.js';
import { nextMembership } from '../core/membership/changer.js';
import { emptyMembership } from '../core/membership/membership.js';
import { termInOutline } from '../core/outline.js';
import type { Entry, HardState, Membership, SnapshotMeta } from '../core/types.js';
import { unwrapProposal } from '../driver/sessions/envelope.js';
import type { Disk } from '../wal/disk.js';
import type { FileOwner } from '../wal/file-header.js';
import { readLog } from '../wal/log-reader.js';
import { snapshotPaths, SnapshotFileReader } from '../wal/snapshot-file.js';
import { LogShape, type WalContent } from '../wal/wal-content.js';

export interface InspectedSegment {
  file: string;
  /** The indexes of the first and last entries written to this segment. Undefined if it has no entries. */
  first: number | undefined;
  last: number | undefined;
  /** Number of entries as written; later segments may replace some. */
  entries: number;
  keyId: string | undefined;
  clusterId: string | undefined;
}

export interface InspectedSnapshot {
  file: string;
  meta: SnapshotMeta;
  /** Made from the index, the term, the chunk count, the size and the checksum. */
  id: string;
  keyId: string | undefined;
}

export interface InspectedRaft {
  hardState: HardState;
  /** Index range of the log as it stands; undefined when it is empty. */
  first: number | undefined;
  last: number | undefined;
  /** The membership as of the hard state's commit index. */
  membership: Membership;
  segments: InspectedSegment[];
  snapshots: InspectedSnapshot[];
  torn: WalContent['torn'];
}

/** An entry with its decoded content: a membership change, or the data for the state machine. */
export interface InspectedEntry extends Entry {
  membership?: MembershipEntry;
  session?: { id: string; sequence: number };
}

export interface InspectOptions extends FileOwner {
  /** The data directory, which contains `wal` and `snapshots`. */
  dir: string;
}

export function inspectRaft(disk: Disk, { dir, ...owner }: InspectOptions): InspectedRaft {
  const snapshots = snapshotPaths(disk, join(dir, 'snapshots')).map((file): InspectedSnapshot => {
    const reader = new SnapshotFileReader(disk, file, owner);
    try {
      return { file, meta: reader.meta, id: reader.id(), keyId: reader.keyId };
    } finally {
      reader.close();
    }
  });
  const segments = new Map<string, InspectedSegment>();
  const shape = new LogShape(0);
  const changes = new Map<number, MembershipEntry>();
  const log = readLog(disk, join(dir, 'wal'), owner, (batch, _payload, place) => {
    const { path, keyId, clusterId } = place.segment;
    shape.take(batch);
    let segment = segments.get(path);
    if (segment === undefined) {
      segment = { file: path, first: undefined, last: undefined, entries: 0, keyId, clusterId };
      segments.set(path, segment);
    }
    for (const entry of batch.entries) {
      segment.first ??= entry.index;
      segment.last = entry.index;
      segment.entries++;
      changes.delete(entry.index);
      if (entry.kind === 'membership') changes.set(entry.index, decodeMembershipEntry(entry.data));
    }
  });
  for (const { path, keyId, clusterId } of log.segments) {
    if (segments.has(path)) continue;
    segments.set(path, { file: path, first: undefined, last: undefined, entries: 0, keyId, clusterId });
  }
  const base = snapshots.at(-1)?.meta;
  return {
    hardState: log.hardState,
    first: shape.outline?.first,
    last: shape.outline?.last,
    membership: membershipAt(Math.max(log.hardState.commit, base?.index ?? 0), base, changes),
    segments: [...segments.values()].sort((a, b) => (a.file < b.file ? -1 : 1)),
    snapshots,
    torn: log.torn,
  };
}

/** Visits the log's entries from one index to another, without those that a later leader replaced. */
export function visitRaftEntries(
  disk: Disk,
  options: InspectOptions & { from: number; to: number },
  visit: (entry: InspectedEntry) => void,
): void {
  const { dir, from, to, ...owner } = options;
  const wal = join(dir, 'wal');
  const shape = new LogShape(0);
  readLog(disk, wal, owner, (batch) => shape.take(batch));
  const { outline } = shape;
  readLog(disk, wal, owner, (batch) => {
    for (const entry of batch.entries) {
      if (entry.index < from || entry.index > to) continue;
      if (outline !== undefined && termInOutline(outline, entry.index) === entry.term)
        visit(inspected(entry));
    }
  });
}

function inspected(entry: Entry): InspectedEntry {
  if (entry.kind === 'membership') return { ...entry, membership: decodeMembershipEntry(entry.data) };
  const proposal = entry.kind === 'data' ? unwrapProposal(entry.data) : undefined;
  if (proposal === undefined) return entry;
  const { session, sequence } = proposal.header;
  return { ...entry, data: proposal.data, session: { id: session.toString(16), sequence } };
}

function membershipAt(
  index: number,
  base: SnapshotMeta | undefined,
  changes: ReadonlyMap<number, MembershipEntry>,
): Membership {
  let membership = base?.membership ?? emptyMembership;
  for (const [at, change] of [...changes].sort(([a], [b]) => a - b)) {
    if (at <= (base?.index ?? 0) || at > index) continue;
    const next = nextMembership(membership, change);
    // Skip an invalid change instead of throwing, so that the log can still be inspected.
    if (next.ok) membership = next.membership;
  }
  return membership;
}
