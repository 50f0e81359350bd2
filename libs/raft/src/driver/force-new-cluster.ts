/**
 * Turns a group's log into the log of a sole member, after a majority is permanently lost or when a cluster is restored
 * from a backup. All entries are kept, committed or not, because no other member is left to contradict them.
 */
import { encodeMembershipEntry } from '../core/membership/codec.js';
import { votersOnly } from '../core/membership/membership.js';
import type { Entry, MemberId, Recovered } from '../core/types.js';
import type { WalBatch } from '../wal/records.js';
import { lastIndexOf } from './recovery.js';

/** `batch` must be on disk before the core starts with `recovered`. */
export function forceNewCluster(
  recovered: Recovered,
  id: MemberId,
): { recovered: Recovered; batch: WalBatch } {
  const last = lastIndexOf(recovered);
  // Start a new term: a term must never be reused, and the vote in the old one no longer matters.
  const term = recovered.hardState.term + 1;
  const entry: Entry = {
    index: last + 1,
    term,
    kind: 'membership',
    data: encodeMembershipEntry({ kind: 'establish', membership: votersOnly([id]) }),
  };
  const hardState = { term, commit: entry.index };
  return {
    recovered: { ...recovered, hardState, entries: [...recovered.entries, entry] },
    batch: { hardState, entries: [entry] },
  };
}
