/** The follower's side of log replication. */
import { takeMembership } from './applying.js';
import type { CoreState } from './state.js';
import { WaitingBytes } from './tracker/waiting-bytes.js';
import type { MemberId, Message } from './types.js';

type Of<K extends Message['kind']> = Extract<Message, { kind: K }>;

/** Called for each message from this term's leader. A term has only one leader. */
export function followLeader(state: CoreState, from: MemberId, term: number): void {
  if (state.role === 'leader')
    throw new Error(`raft: two leaders in term ${term}: member ${from} and this member`);
  if (state.role !== 'follower' || state.leader !== from) state.becomeFollower(term, from);
  state.ticksSinceContact = 0;
  state.ticksSinceLeader = 0;
}

export function onAppendRequest(state: CoreState, from: MemberId, request: Of<'append-request'>): void {
  const { prevIndex, prevTerm, entries } = request;
  if (prevIndex < state.commit) {
    // All members have the same entries through the commit index, so tell the leader to continue from there.
    respond(state, from, { accepted: true, match: state.commit });
    return;
  }
  if (!state.rules.logMatches(state.log, prevIndex, prevTerm)) {
    const hintIndex = state.log.lastIndexOfTermAtMost(prevIndex, prevTerm);
    const hintTerm = state.log.term(hintIndex) ?? 0;
    respond(state, from, { accepted: false, rejectedPrev: prevIndex, hintIndex, hintTerm });
    return;
  }
  const match = prevIndex + entries.length;
  // Keep the entries that already match, so that a delayed older request cannot truncate newer entries.
  const firstNew = state.rules.firstNew(state.log, entries);
  const at = entries[firstNew]?.index;
  if (at !== undefined && at <= state.commit) {
    throw new Error(`raft: leader ${from} tried to overwrite entry ${at}, which is already committed`);
  }
  // Update the commit index before the write, so that the entries reach the disk together with it. Otherwise a crash
  // could leave a second membership change in the log without the record that the first one was committed.
  state.commit = Math.max(state.commit, Math.min(request.commit, match));
  if (at !== undefined) state.persist(entries.slice(firstNew));
  respond(state, from, { accepted: true, match });
}

function respond(state: CoreState, to: MemberId, result: Of<'append-response'>['result']): void {
  state.sendDurably(to, { kind: 'append-response', term: state.term, result });
}

export function onHeartbeat(state: CoreState, from: MemberId, message: Of<'heartbeat'>): void {
  // The leader never sends a commit index beyond what this member has acknowledged in this term, so the logs match up
  // to there.
  state.commit = Math.max(state.commit, Math.min(message.commit, state.log.lastIndex));
  const { term } = state;
  state.sendNow(from, { kind: 'heartbeat-response', term, readSequence: message.readSequence });
}

export function onSnapshot(state: CoreState, from: MemberId, message: Of<'snapshot'>): void {
  const { snapshot } = message;
  if (snapshot.index <= state.commit) {
    respond(state, from, { accepted: true, match: state.commit });
    return;
  }
  if (state.log.term(snapshot.index) === snapshot.term) {
    // The log already covers the snapshot, which the leader did not know. Later entries are kept (Raft paper, figure
    // 13, step 6).
    state.commit = snapshot.index;
    respond(state, from, { accepted: true, match: snapshot.index });
    return;
  }
  state.commit = snapshot.index;
  state.replaceLog(snapshot);
  state.applying = snapshot.index;
  state.applyingBytes = new WaitingBytes();
  const afterPersist = state.disk.sequence;
  state.emit({ kind: 'install-snapshot', snapshot, afterPersist });
  takeMembership(state, { index: snapshot.index, membership: snapshot.membership, afterPersist });
  respond(state, from, { accepted: true, match: snapshot.index });
}
