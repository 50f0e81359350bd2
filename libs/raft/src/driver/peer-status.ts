/** Derives the status of the other members from what this member knows. Does no I/O. */
import type { PeerStatus, RaftMember } from '../contract.js';
import type { RaftCore } from '../core/raft-core.js';
import type { MemberId } from '../core/types.js';

type Progress = ReturnType<RaftCore['peers']>[number];

export function peerStatuses(
  others: readonly RaftMember[],
  progress: readonly Progress[],
  isReachable: (id: MemberId) => boolean,
): PeerStatus[] {
  const progressOf = new Map(progress.map((peer) => [peer.id, peer]));
  return others.map((member) => {
    const known = progressOf.get(member.id);
    const stands = isReachable(member.id);
    if (known === undefined) return { ...member, reachable: stands };
    const { state, match, next, isActive } = known;
    return { ...member, reachable: stands && isActive, progress: { state, match, next } };
  });
}

/** Returns the lowest `match` among the members that respond, or undefined if none does. */
export function slowestMatch(progress: readonly Progress[]): number | undefined {
  const active = progress.filter((peer) => peer.isActive);
  return active.length === 0 ? undefined : Math.min(...active.map((peer) => peer.match));
}
