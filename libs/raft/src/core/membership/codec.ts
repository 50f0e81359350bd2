/**
 * The data of a membership entry. These entries are small and rare, so they use JSON, which `raft inspect` and people
 * can read.
 */
import type { Membership, MembershipChange, MembershipTransition } from '../types.js';

export type MembershipEntry =
  /** Replaces the membership unconditionally. Used for the first entry of a group, and to force a new cluster. */
  | { kind: 'establish'; membership: Membership }
  | { kind: 'change'; changes: readonly MembershipChange[]; transition: MembershipTransition }
  | { kind: 'leave-joint' };

export function encodeMembershipEntry(entry: MembershipEntry): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(entry));
}

/** Throws on invalid data. Such an entry must not be skipped, or members would disagree. */
export function decodeMembershipEntry(data: Uint8Array): MembershipEntry {
  const value: unknown = JSON.parse(new TextDecoder().decode(data));
  if (!isMembershipEntry(value)) throw new Error('raft: a membership entry contains no membership change');
  return value;
}

function isMembershipEntry(value: unknown): value is MembershipEntry {
  if (typeof value !== 'object' || value === null || !('kind' in value)) return false;
  switch (value.kind) {
    case 'establish':
      return 'membership' in value && typeof value.membership === 'object' && value.membership !== null;
    case 'change':
      return 'changes' in value && Array.isArray(value.changes) && 'transition' in value;
    case 'leave-joint':
      return true;
    default:
      return false;
  }
}
