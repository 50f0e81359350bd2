/** Log replication on the leader: append requests, acknowledgements, commits. */
import { load } from './loading.js';
import { bytesOf } from './log.js';
import { isVoter, membersOf } from './membership/membership.js';
import { releaseEarlyReads, settleReads } from './reads.js';
import type { CoreState, Leadership } from './state.js';
import { Progress } from './tracker/progress.js';
import { abortTransfer, handOverAtExit, offerTakeover } from './transfer.js';
import type { Entry, MemberId, Message } from './types.js';

type Of<K extends Message['kind']> = Extract<Message, { kind: K }>;

/**
 * A probe whose entries exceed this size is sent without them. Probes are repeated after every heartbeat, even while an
 * earlier one is in transit, so large ones would fill the link faster than it drains.
 */
const probeBytesMax = 64 * 1024;

/**
 * Appends entries of the leader's own term and sends them. The local write runs in parallel with the followers' writes.
 */
export function appendAsLeader(state: CoreState, leadership: Leadership, entries: readonly Entry[]): void {
  for (const { index, data } of entries) leadership.uncommitted.add(index, data.length);
  state.persist(entries);
  broadcastAppend(state, leadership);
}

/** Sends every member the entries, or the commit index, that it lacks. */
export function broadcastAppend(state: CoreState, leadership: Leadership): void {
  for (const [peer, progress] of leadership.progress) {
    const lacksEntries = progress.next <= state.log.lastIndex;
    const lacksCommit = progress.sentCommit < Math.min(state.commit, progress.next - 1);
    if (lacksEntries || lacksCommit) sendAppend(state, peer, progress);
  }
}

/**
 * Sends one append request, which may be empty, or a snapshot. Returns false if nothing was sent because the leader is
 * waiting for the member or for the disk.
 */
function sendAppend(state: CoreState, peer: MemberId, progress: Progress): boolean {
  if (!progress.maySend) return false;
  const { log, config, term, commit } = state;
  const prevIndex = progress.next - 1;
  const prevTerm = log.term(prevIndex);
  if (prevTerm === undefined) {
    sendSnapshot(state, peer, progress);
    return true;
  }
  const waiting =
    progress.state === 'replicate' && progress.inflights.isFull
      ? []
      : log.slice(progress.next, log.lastIndex, config.appendBytesMax, config.appendEntriesMax);
  if (waiting === undefined) {
    load(state, peer, progress.next);
    return false;
  }
  const entries = progress.state === 'probe' && bytesOf(waiting) > probeBytesMax ? [] : waiting;
  const last = prevIndex + entries.length;
  state.sendNow(peer, { kind: 'append-request', term, prevIndex, prevTerm, entries, commit });
  progress.sent(entries.length, bytesOf(entries), Math.min(commit, last));
  return true;
}

/** Called when entries that `peer` may be waiting for have been read from disk. */
export function onLoaded(state: CoreState, peer: MemberId): void {
  const progress = state.leadership?.progress.get(peer);
  if (progress !== undefined) sendWaitingEntries(state, peer, progress);
}

/** Sends as many requests as the in-flight window allows. */
function sendWaitingEntries(state: CoreState, peer: MemberId, progress: Progress): void {
  while (progress.next <= state.log.lastIndex && sendAppend(state, peer, progress));
}

function sendSnapshot(state: CoreState, peer: MemberId, progress: Progress): void {
  if (state.snapshot === undefined) {
    throw new Error(
      `internal error: Raft member ${peer} needs log entries before ${state.log.firstIndex}, but they were deleted and no snapshot exists`,
    );
  }
  progress.becomeSnapshot(state.snapshot.index);
  state.sendNow(peer, { kind: 'snapshot', term: state.term, snapshot: state.snapshot });
}

/**
 * Commits the entries that a quorum has on disk. The leader counts towards the quorum only for entries that its own
 * disk has. Returns true if the commit index advanced.
 */
export function maybeCommit(state: CoreState): boolean {
  const { leadership, rules } = state;
  if (leadership === undefined) return false;
  const index = rules.quorumIndex(state.membership, (member) =>
    member === state.config.id ? state.disk.index : (leadership.progress.get(member)?.match ?? 0),
  );
  if (index <= state.commit || !rules.commitsByCounting(state.log.term(index), state.term)) return false;
  state.commit = index;
  releaseEarlyReads(state, leadership);
  broadcastAppend(state, leadership);
  return true;
}

export function onAppendResponse(state: CoreState, from: MemberId, { result }: Of<'append-response'>): void {
  const { leadership } = state;
  const progress = leadership?.progress.get(from);
  if (leadership === undefined || progress === undefined) return;
  progress.recentlyActive = true;
  if (!result.accepted) {
    const retryAfter = state.log.lastIndexOfTermAtMost(result.hintIndex, result.hintTerm);
    if (progress.reject(result.rejectedPrev, retryAfter + 1)) sendAppend(state, from, progress);
    return;
  }
  const wasPaused = progress.isPaused;
  const isNews = progress.accept(result.match);
  settleState(state, progress, isNews || result.match === progress.match);
  if (isNews) maybeCommit(state);
  // Send the commit index if the member missed it while its in-flight window was full.
  if (wasPaused && progress.sentCommit < Math.min(state.commit, progress.next - 1)) {
    sendAppend(state, from, progress);
  }
  sendWaitingEntries(state, from, progress);
  offerTakeover(state, leadership, from);
}

/**
 * Switches the member to `replicate` when possible. `agrees` means that the logs are known to agree through `match`.
 */
function settleState(state: CoreState, progress: Progress, agrees: boolean): void {
  if (progress.state === 'probe' && agrees) progress.becomeReplicate();
  // The snapshot is no longer needed if the log has the member's next entry, however the member got the earlier ones.
  if (progress.state === 'snapshot' && progress.match + 1 >= state.log.firstIndex) progress.becomeReplicate();
}

export function onHeartbeatResponse(
  state: CoreState,
  from: MemberId,
  message: Of<'heartbeat-response'>,
): void {
  const { leadership } = state;
  const progress = leadership?.progress.get(from);
  if (leadership === undefined || progress === undefined) return;
  progress.recentlyActive = true;
  // Check only once per periodic heartbeat, because read rounds can come much faster than responses to append requests.
  if (message.readSequence >= leadership.timedRound && progress.probedRound < leadership.timedRound) {
    progress.probedRound = leadership.timedRound;
    findLosses(state, from, progress);
  }
  const answered = leadership.answeredRound.get(from) ?? 0;
  leadership.answeredRound.set(from, Math.max(answered, message.readSequence));
  settleReads(state, leadership);
  offerTakeover(state, leadership, from);
}

/**
 * Detects lost append requests by sending one more, which continues from `next - 1`. The member either accepts it or
 * rejects it with a hint.
 */
function findLosses(state: CoreState, peer: MemberId, progress: Progress): void {
  progress.isPaused = false;
  if (progress.state === 'probe' || progress.match < state.log.lastIndex) sendAppend(state, peer, progress);
}

/** Called when messages to the peer are being lost, so the requests in flight will not arrive. */
export function onUnreachable(state: CoreState, peer: MemberId): void {
  const progress = state.leadership?.progress.get(peer);
  if (progress?.state === 'replicate') progress.becomeProbe();
}

export function onSnapshotStatus(state: CoreState, peer: MemberId, outcome: 'delivered' | 'failed'): void {
  state.leadership?.progress.get(peer)?.snapshotEnded(outcome);
}

/**
 * CheckQuorum (thesis, 6.2): a leader that was cut off must step down. Returns true if a quorum has responded since the
 * last check.
 */
export function hearsQuorum(state: CoreState, leadership: Leadership): boolean {
  const heard = new Map<MemberId, boolean>([[state.config.id, true]]);
  for (const [peer, progress] of leadership.progress) {
    heard.set(peer, progress.recentlyActive);
    progress.recentlyActive = false;
  }
  return state.rules.countVotes(state.membership, heard) === 'won';
}

/** Updates the set of replication targets to match the current membership. */
export function trackMembers(state: CoreState, leadership: Leadership): void {
  const { progress } = leadership;
  const members = membersOf(state.membership);
  for (const peer of progress.keys()) if (!members.includes(peer)) progress.delete(peer);
  for (const member of members) {
    if (member === state.config.id || progress.has(member)) continue;
    const fresh = new Progress(state.log.lastIndex + 1, state.config);
    // A new member has had no chance to respond yet, so it counts as active in the next quorum check.
    fresh.recentlyActive = true;
    progress.set(member, fresh);
  }
}

/** Updates the leader's state when a membership takes effect. */
export function onMembershipAsLeader(state: CoreState): void {
  const { leadership } = state;
  if (leadership === undefined) return;
  if (!isVoter(state.membership, state.config.id)) {
    // The leader was removed or demoted (thesis, 4.2.2). The commit index has already been sent to the other members.
    handOverAtExit(state, leadership);
    state.becomeFollower(state.term, undefined);
    return;
  }
  trackMembers(state, leadership);
  const { transfer } = leadership;
  if (transfer !== undefined && !state.membership.voters.includes(transfer.to)) {
    abortTransfer(state, leadership);
  }
  // The lease was granted by the old voters, and does not bind the new ones.
  leadership.leaseFrom = Number.NEGATIVE_INFINITY;
  // The quorum may be smaller now, so waiting entries and reads may be able to proceed.
  maybeCommit(state);
  settleReads(state, leadership);
  broadcastAppend(state, leadership);
}
