/** Creates the first entry of a new group. */
import { encodeMembershipEntry } from './membership/codec.js';
import type { CoreState } from './state.js';

/**
 * A founding member with an empty disk starts as if all founders had committed entry 1 in term 1. A member that joins
 * later gets the same entry from the leader, so the log alone determines the membership.
 */
export function bootstrapWhenEmpty(state: CoreState): void {
  const { bootstrap } = state.config;
  if (bootstrap === undefined || state.term > 0 || state.log.lastIndex > 0) return;
  state.term = 1;
  state.commit = 1;
  const data = encodeMembershipEntry({ kind: 'establish', membership: bootstrap });
  state.persist([{ index: 1, term: 1, kind: 'membership', data }]);
}
