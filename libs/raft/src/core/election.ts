/** Elections: PreVote, votes, and the start of a term. */
import { hasUnappliedMembership } from './applying.js';
import { membersOf } from './membership/membership.js';
import { appendAsLeader, maybeCommit, trackMembers } from './replication.js';
import { type CoreState, Leadership } from './state.js';
import type { MemberId, Message } from './types.js';

type VoteRequest = Extract<Message, { kind: 'pre-vote-request' | 'vote-request' }>;
type VoteResponse = Extract<Message, { kind: 'pre-vote-response' | 'vote-response' }>;

/** Only voters campaign, and only those that have applied every membership change they know to be committed. */
export function mayCampaign(state: CoreState): boolean {
  return state.isVoter && state.rules.mayCampaign(hasUnappliedMembership(state));
}

/** Called when the election timeout passes, or at the driver's request. */
export function startElection(state: CoreState): void {
  if (state.role === 'leader' || !mayCampaign(state)) return;
  if (state.isSoleVoter) campaign(state, { force: false });
  else preCampaign(state);
}

/** Starts an election early at the driver's request, unless that would break the current leader's read lease. */
export function onCampaign(state: CoreState): void {
  if (state.config.readLease !== undefined && state.hasLiveLeader) return;
  startElection(state);
}

/**
 * Called when the connection to a peer breaks. If the peer is the leader, it may be dead, so this member shortens its
 * election timeout to a few heartbeats and stops refusing votes on the leader's behalf. The next heartbeat undoes both.
 * Members that still hear the leader refuse the pre-vote, so a single broken connection cannot depose it. Does nothing
 * with read leases, which must be honored.
 */
export function suspectLeader(state: CoreState, peer: MemberId): void {
  if (state.role !== 'follower' || state.leader !== peer || state.config.readLease !== undefined) return;
  const { heartbeatTicks, random } = state.config;
  const graceTicks = heartbeatTicks * (2 + Math.floor(random() * 3));
  state.ticksSinceContact = Math.max(state.ticksSinceContact, state.electionTimeout - graceTicks);
  state.ticksSinceLeader = Math.max(state.ticksSinceLeader, state.electionTicks);
}

/** Handles the leader's request to take over. In that election, members vote even though the leader is still live. */
export function onTimeoutNow(state: CoreState): void {
  if (state.role === 'leader' || !state.isVoter) return;
  state.takeoverTerm = state.term;
  takeOverWhenDue(state);
}

/**
 * Starts a requested takeover once this member may campaign. It may first have to apply a membership change, because a
 * leader that removes itself asks for the takeover at exactly that moment.
 */
export function takeOverWhenDue(state: CoreState): void {
  const isIdle = state.role === 'follower' || state.role === 'pre-candidate';
  if (state.takeoverTerm === state.term && isIdle && mayCampaign(state)) campaign(state, { force: true });
}

/** Starts an election at once on a sole voter. It need not wait for a timeout, because no other member could win or object. */
export function leadAloneWhenDue(state: CoreState): void {
  if (!state.isSoleVoter || state.role === 'leader' || state.role === 'candidate') return;
  // Wait for the lease to expire: the leader of the previous membership may not know yet that it is no longer a voter,
  // and may still serve reads.
  if (state.config.readLease !== undefined && state.hasLiveLeader) return;
  if (mayCampaign(state)) campaign(state, { force: false });
}

/** PreVote (thesis, 9.6): a member that was cut off must not depose a healthy leader when it comes back. */
function preCampaign(state: CoreState): void {
  state.role = 'pre-candidate';
  state.leader = undefined;
  state.refuseForwardedReads();
  state.resetElectionTimeout();
  state.votes = new Map([[state.config.id, true]]);
  state.announceRole();
  const request: VoteRequest = { kind: 'pre-vote-request', ...ballot(state), term: state.term + 1 };
  for (const peer of otherVoters(state)) state.sendNow(peer, request);
}

function campaign(state: CoreState, { force }: { force: boolean }): void {
  state.role = 'candidate';
  state.leader = undefined;
  state.refuseForwardedReads();
  state.term++;
  state.votedFor = state.config.id;
  state.votes.clear();
  state.resetElectionTimeout();
  state.writeHardState();
  state.announceRole();
  const request: VoteRequest = { kind: 'vote-request', ...ballot(state), force };
  for (const peer of otherVoters(state)) state.sendDurably(peer, request);
}

function ballot(state: CoreState) {
  const { term, log } = state;
  return { term, lastIndex: log.lastIndex, lastTerm: log.lastTerm, ...knownCommit(state) };
}

function knownCommit({ commit, log }: CoreState): Pick<VoteRequest, 'committed'> {
  return commit === 0 ? {} : { committed: { index: commit, term: log.term(commit) as number } };
}

/**
 * Advances the commit index from a vote message. If two logs have the same entry at an index, they are equal up to that
 * index, so the sender's commit index also holds here.
 */
export function learnCommit(state: CoreState, committed: VoteRequest['committed']): void {
  if (committed === undefined || state.role === 'leader' || committed.index <= state.commit) return;
  if (state.log.term(committed.index) === committed.term) state.commit = committed.index;
}

function otherVoters({ membership, config }: CoreState): MemberId[] {
  return membersOf({ ...membership, learners: [] }).filter((member) => member !== config.id);
}

/** A candidate's own vote, like any other, counts only once it is on disk. */
export function countOwnVote(state: CoreState): void {
  if (state.role !== 'candidate') return;
  const { vote } = state.disk;
  if (vote.term !== state.term || vote.votedFor !== state.config.id) return;
  state.votes.set(state.config.id, true);
  decide(state);
}

/**
 * Responds even to candidates that are not members, because this member may be the one that missed a membership change.
 */
export function onVoteRequest(state: CoreState, from: MemberId, request: VoteRequest): void {
  const { rules } = state;
  const isUpToDate = rules.isUpToDate(state.log, request.lastIndex, request.lastTerm);
  if (request.kind === 'pre-vote-request') {
    const granted = request.term > state.term && isUpToDate && !state.hasLiveLeader;
    const term = granted ? request.term : state.term;
    state.sendNow(from, { kind: 'pre-vote-response', term, granted, ...knownCommit(state) });
    return;
  }
  // The caller has already adopted any higher term. So an older term is refused here, and the current term gets at most
  // one vote.
  const { votedFor, leader } = state;
  const isFree = rules.isVoteFree({ votedFor, leader, candidate: from });
  const isAllowed = request.force || !state.hasLiveLeader;
  const granted = request.term === state.term && isFree && isUpToDate && isAllowed;
  if (granted && state.votedFor !== from) {
    state.votedFor = from;
    state.ticksSinceContact = 0;
    state.writeHardState();
  }
  state.sendDurably(from, { kind: 'vote-response', term: state.term, granted, ...knownCommit(state) });
}

export function onVoteResponse(state: CoreState, from: MemberId, response: VoteResponse): void {
  const awaited = response.kind === 'pre-vote-response' ? 'pre-candidate' : 'candidate';
  if (state.role !== awaited) return;
  // Ignore a late grant that answers the request of another term.
  const asked = awaited === 'pre-candidate' ? state.term + 1 : state.term;
  if (response.granted && response.term !== asked) return;
  if (!state.votes.has(from)) state.votes.set(from, response.granted);
  decide(state);
}

function decide(state: CoreState): void {
  const result = state.rules.countVotes(state.membership, state.votes);
  if (result === 'pending') return;
  if (result === 'lost') state.becomeFollower(state.term, undefined);
  else if (state.role === 'candidate') becomeLeader(state);
  // Check again: a membership change may have been committed, but not applied, while the pre-votes came in.
  else if (mayCampaign(state)) campaign(state, { force: false });
  else state.becomeFollower(state.term, undefined);
}

function becomeLeader(state: CoreState): void {
  const leadership = new Leadership();
  state.role = 'leader';
  state.leadership = leadership;
  state.leader = state.config.id;
  state.votes.clear();
  state.resetElectionTimeout();
  trackMembers(state, leadership);
  state.announceRole();
  // Append a no-op, because a leader learns the commit index only by committing an entry of its own term (paper, 5.4.2
  // and 8).
  const index = state.log.lastIndex + 1;
  appendAsLeader(state, leadership, [{ index, term: state.term, kind: 'noop', data: new Uint8Array(0) }]);
  maybeCommit(state);
}
