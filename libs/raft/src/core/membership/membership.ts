/** Helpers that create and query memberships. */
import type { MemberId, Membership } from '../types.js';

/** The membership of a member that has not been contacted by a group yet. Such a member takes no action by itself. */
export const emptyMembership: Membership = Object.freeze({
  voters: [],
  outgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
});

/** Returns a membership with only voters, such as a new group has. */
export function votersOnly(voters: readonly MemberId[]): Membership {
  return { ...emptyMembership, voters: voters.toSorted() };
}

export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0;
}

/** True if the member votes in either half of a joint membership. */
export function isVoter(membership: Membership, member: MemberId): boolean {
  return membership.voters.includes(member) || membership.outgoing.includes(member);
}

/** Returns all members that receive the log, sorted. */
export function membersOf({ voters, outgoing, learners }: Membership): MemberId[] {
  return [...new Set([...voters, ...outgoing, ...learners])].sort();
}
