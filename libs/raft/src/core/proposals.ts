/** Proposals of data and of membership changes, and when a leader accepts them. */
import { encodeMembershipEntry, type MembershipEntry } from './membership/codec.js';
import { nextMembership } from './membership/changer.js';
import { isJoint } from './membership/membership.js';
import { appendAsLeader } from './replication.js';
import type { CoreState, Leadership } from './state.js';
import type { Entry } from './types.js';

export function propose(state: CoreState, proposals: readonly { ref: number; data: Uint8Array }[]): void {
  const { leadership } = state;
  if (leadership === undefined || leadership.transfer !== undefined) {
    const reason = leadership === undefined ? 'not-leader' : 'transferring';
    for (const { ref } of proposals) state.refuse(ref, reason);
    return;
  }
  const entries: Entry[] = [];
  leadership.uncommitted.freeThrough(Math.min(state.commit, state.disk.index));
  let bytes = leadership.uncommitted.total;
  for (const { ref, data } of proposals) {
    // A proposal over the limit is accepted if nothing else is uncommitted. Otherwise a large proposal could never be
    // accepted.
    if (bytes > 0 && bytes + data.length > state.config.uncommittedBytesMax) {
      state.refuse(ref, 'uncommitted-full', `${bytes} bytes are still waiting to be committed and written`);
      continue;
    }
    bytes += data.length;
    const index = state.log.lastIndex + 1 + entries.length;
    entries.push({ index, term: state.term, kind: 'data', data });
    state.emit({ kind: 'proposed', ref, index, term: state.term, afterPersist: 0 });
  }
  if (entries.length > 0) appendAsLeader(state, leadership, entries);
}

/**
 * Proposes a membership change. Only one may be pending at a time, so it can be validated against the current
 * membership.
 */
export function proposeMembership(state: CoreState, ref: number, entry: MembershipEntry): void {
  const { leadership } = state;
  if (leadership === undefined) return state.refuse(ref, 'not-leader');
  if (leadership.transfer !== undefined) return state.refuse(ref, 'transferring');
  const isPending = state.log.nextMembershipAfter(state.applying) !== undefined;
  const { hasCommittedInTerm } = state;
  if (!state.rules.mayChangeMembership({ isPending, hasCommittedInTerm })) {
    const detail = isPending
      ? 'another membership change has not been applied yet'
      : 'this leader has not yet committed an entry in its term';
    return state.refuse(ref, 'membership-pending', detail);
  }
  const next = nextMembership(state.membership, entry);
  if (!next.ok) return state.refuse(ref, 'membership-invalid', next.reason);
  const index = state.log.lastIndex + 1;
  state.emit({ kind: 'proposed', ref, index, term: state.term, afterPersist: 0 });
  appendMembership(state, leadership, entry);
}

/** On the leader, proposes the end of a joint phase that has `autoLeave` set, even if an earlier leader began it. */
export function leaveJointWhenDue(state: CoreState): void {
  const { leadership, membership, log, applying } = state;
  if (leadership === undefined || leadership.transfer !== undefined) return;
  if (!isJoint(membership) || !membership.autoLeave) return;
  if (log.nextMembershipAfter(applying) !== undefined || !state.hasCommittedInTerm) return;
  appendMembership(state, leadership, { kind: 'leave-joint' });
}

function appendMembership(state: CoreState, leadership: Leadership, entry: MembershipEntry): void {
  const data = encodeMembershipEntry(entry);
  const index = state.log.lastIndex + 1;
  appendAsLeader(state, leadership, [{ index, term: state.term, kind: 'membership', data }]);
}
