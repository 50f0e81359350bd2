/** Joins a log to the newest snapshot when a crash has left a gap between them. */
import type { HardState, SnapshotMeta } from '../core/types.js';
import type { WalBatch } from './records.js';
import type { LogShape } from './wal-content.js';

/**
 * A snapshot from the leader is made durable before the log's marker for it. After a crash between the two, the log
 * ends before the snapshot, or has a conflicting entry at the snapshot's index. This returns the missing marker, which
 * must be written now. Otherwise new entries would follow a gap, or old entries would follow a snapshot that they
 * conflict with.
 */
export function joinSnapshot(
  log: Pick<LogShape, 'outline' | 'termAtSnapshot' | 'snapshot'>,
  hardState: HardState,
  meta: SnapshotMeta | undefined,
): WalBatch | undefined {
  if (meta === undefined || log.snapshot?.index === meta.index) return undefined;
  // No marker is needed if the log starts after the snapshot. The snapshot is then this member's own, and the entries
  // that it covers were released.
  if (log.outline !== undefined && log.outline.first > meta.index) return undefined;
  if (log.termAtSnapshot === meta.term) return undefined;
  return {
    snapshot: meta,
    entries: [],
    // If the snapshot's term is newer, adopt it. This member has not voted in that term.
    hardState:
      meta.term > hardState.term
        ? { term: meta.term, commit: meta.index }
        : { ...hardState, commit: meta.index },
  };
}
