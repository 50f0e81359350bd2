/**
 * Membership changes (Ongaro's thesis, chapter 4) as pure functions: the current membership and a change give the next
 * membership, or the reason for refusing it. All members must reach the same result, so it depends on nothing else.
 */
import type { MemberId, Membership, MembershipChange } from '../types.js';
import type { MembershipEntry } from './codec.js';
import { emptyMembership, isJoint } from './membership.js';

export type ChangeResult = { ok: true; membership: Membership } | { ok: false; reason: string };

/** Returns the membership that results from a log entry. */
export function nextMembership(now: Membership, entry: MembershipEntry): ChangeResult {
  switch (entry.kind) {
    case 'establish':
      return checked(sortedMembership(entry.membership));
    case 'leave-joint':
      return leaveJoint(now);
    case 'change': {
      const { changes, transition } = entry;
      if (transition === 'auto' && votersMoved(now, changes) <= 1) return changeOneVoter(now, changes);
      return enterJoint(now, changes, transition !== 'joint-until-left');
    }
  }
}

/**
 * Single-server change, without a joint phase: at most one voter may come or go, so that any old majority and any new
 * one share a member (thesis, 4.1).
 */
export function changeOneVoter(now: Membership, changes: readonly MembershipChange[]): ChangeResult {
  if (isJoint(now)) return refused('a joint membership change is already in progress');
  const draft = new Draft(now);
  for (const change of changes) draft.make(change);
  const membership = draft.membership(false);
  if (symmetricDifference(now.voters, membership.voters) > 1) {
    return refused('changing more than one voter requires a joint phase');
  }
  return checked(membership);
}

/** Enters joint consensus, in which decisions need both the old and the new voters. */
export function enterJoint(
  now: Membership,
  changes: readonly MembershipChange[],
  autoLeave: boolean,
): ChangeResult {
  if (isJoint(now)) return refused('a joint membership change is already in progress');
  if (now.voters.length === 0) return refused('a membership without voters cannot become joint');
  const draft = new Draft(now, now.voters);
  for (const change of changes) draft.make(change);
  return checked(draft.membership(autoLeave));
}

/** Leaves joint consensus, so that only the new voters decide. */
export function leaveJoint(now: Membership): ChangeResult {
  if (!isJoint(now)) return refused('the membership is not joint');
  return checked({
    voters: now.voters,
    outgoing: [],
    learners: [...now.learners, ...now.learnersNext].sort(),
    learnersNext: [],
    autoLeave: false,
  });
}

/** A mutable copy of a membership, to which changes are applied. */
class Draft {
  readonly #voters: Set<MemberId>;
  readonly #learners: Set<MemberId>;
  readonly #learnersNext: Set<MemberId>;
  readonly #outgoing: readonly MemberId[];

  constructor(now: Membership, outgoing: readonly MemberId[] = []) {
    this.#outgoing = outgoing;

    this.#voters = new Set(now.voters);
    this.#learners = new Set(now.learners);
    this.#learnersNext = new Set(now.learnersNext);
  }

  make({ kind, id }: MembershipChange): void {
    this.#voters.delete(id);
    this.#learners.delete(id);
    this.#learnersNext.delete(id);
    if (kind === 'add-voter') this.#voters.add(id);
    // An outgoing voter becomes a learner only after the joint phase, because the old majority still counts it.
    if (kind === 'add-learner') (this.#outgoing.includes(id) ? this.#learnersNext : this.#learners).add(id);
  }

  membership(autoLeave: boolean): Membership {
    return {
      voters: [...this.#voters].sort(),
      outgoing: this.#outgoing,
      learners: [...this.#learners].sort(),
      learnersNext: [...this.#learnersNext].sort(),
      autoLeave,
    };
  }
}

/** Describes the first invariant that a membership breaks. Undefined if it is valid. */
export function flawOf({
  voters,
  outgoing,
  learners,
  learnersNext,
  autoLeave,
}: Membership): string | undefined {
  if (voters.length === 0) return 'no voter would be left';
  for (const list of [voters, outgoing, learners, learnersNext]) {
    if (list.some((id, at) => at > 0 && (list[at - 1] as MemberId) >= id)) {
      return 'a member list is unsorted or has duplicates';
    }
  }
  const both = learners.find((id) => voters.includes(id) || outgoing.includes(id));
  if (both !== undefined) return `${both} would be both a voter and a learner`;
  const early = learnersNext.find((id) => !outgoing.includes(id) || voters.includes(id));
  if (early !== undefined) return `${early} is staged to become a learner but is not an outgoing voter`;
  if (outgoing.length === 0 && autoLeave) return 'there is no joint phase to leave';
  return undefined;
}

function checked(membership: Membership): ChangeResult {
  const flaw = flawOf(membership);
  return flaw === undefined ? { ok: true, membership } : refused(flaw);
}

function refused(reason: string): ChangeResult {
  return { ok: false, reason };
}

/** Counts the voters that the changes add or remove. */
function votersMoved(now: Membership, changes: readonly MembershipChange[]): number {
  const draft = new Draft(now);
  for (const change of changes) draft.make(change);
  return symmetricDifference(now.voters, draft.membership(false).voters);
}

function symmetricDifference(before: readonly MemberId[], after: readonly MemberId[]): number {
  return (
    before.filter((id) => !after.includes(id)).length + after.filter((id) => !before.includes(id)).length
  );
}

function sortedMembership(membership: Membership): Membership {
  const { voters, outgoing, learners, learnersNext } = membership;
  return {
    ...emptyMembership,
    autoLeave: membership.autoLeave,
    voters: voters.toSorted(),
    outgoing: outgoing.toSorted(),
    learners: learners.toSorted(),
    learnersNext: learnersNext.toSorted(),
  };
}
