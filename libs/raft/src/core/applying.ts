/** Passes committed entries to the state machine, and puts membership changes into effect. */
import { load } from './loading.js';
import { bytesOf } from './log.js';
import { decodeMembershipEntry } from './membership/codec.js';
import { nextMembership } from './membership/changer.js';
import { onMembershipAsLeader } from './replication.js';
import type { CoreState } from './state.js';
import type { Entry, Membership } from './types.js';

/**
 * Passes committed entries to the state machine once they are on this member's disk, and no faster than it applies
 * them. A membership takes effect when its entry is passed on.
 */
export function applyCommitted(state: CoreState): void {
  const { log, config } = state;
  for (;;) {
    const through = applicableThrough(state);
    const bytesLeft = config.applyingBytesMax - state.applyingBytes.total;
    if (through <= state.applying || bytesLeft <= 0) return;
    const from = state.applying + 1;
    const changeAt = log.nextMembershipAfter(state.applying) ?? through;
    const entries = log.slice(from, Math.min(through, changeAt), bytesLeft);
    if (entries === undefined) {
      // Read ahead from disk only while at most one append's worth of entries is waiting to be applied, because they
      // wait in memory.
      if (state.applyingBytes.total <= config.appendBytesMax) load(state, config.id, from);
      return;
    }
    const last = entries.at(-1) as Entry;
    state.applying = last.index;
    state.applyingBytes.add(last.index, bytesOf(entries));
    state.emit({ kind: 'apply', entries, afterPersist: 0 });
    if (last.kind === 'membership') applyMembership(state, last);
  }
}

/**
 * A membership change takes effect only once this member's commit index on disk covers it. Otherwise a crash could make
 * every member forget that it was committed, when the members that it removed are already gone and can no longer vote.
 */
function applicableThrough(state: CoreState): number {
  const { disk } = state;
  const through = Math.min(state.commit, disk.index);
  const changeAt = state.log.nextMembershipAfter(state.applying) ?? Number.POSITIVE_INFINITY;
  if (changeAt > through || changeAt <= disk.commit) return through;
  if (disk.writtenCommit < changeAt) state.writeHardState();
  return changeAt - 1;
}

/** Called when the state machine has applied every entry through `index`. */
export function onApplied(state: CoreState, index: number): void {
  state.applied = Math.max(state.applied, index);
  state.applyingBytes.freeThrough(index);
}

function applyMembership(state: CoreState, entry: Entry): void {
  const next = nextMembership(state.membership, decodeMembershipEntry(entry.data));
  // Cannot happen: a leader proposes only valid changes, and all members have the same membership at this index.
  if (!next.ok)
    throw new Error(
      `internal error: invalid membership change in Raft log entry ${entry.index}: ${next.reason}`,
    );
  takeMembership(state, { index: entry.index, membership: next.membership, afterPersist: 0 });
  onMembershipAsLeader(state);
}

export function takeMembership(
  state: CoreState,
  change: { index: number; membership: Membership; afterPersist: number },
): void {
  state.membership = change.membership;
  state.emit({ kind: 'membership-changed', ...change });
}

/**
 * True if a membership change is known to be committed but is not in effect yet, because the disk or the state machine
 * lags.
 */
export function hasUnappliedMembership(state: CoreState): boolean {
  return (state.log.nextMembershipAfter(state.applying) ?? Number.POSITIVE_INFINITY) <= state.commit;
}
