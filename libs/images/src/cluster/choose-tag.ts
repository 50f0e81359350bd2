/** Decides which image a tag refers to when the cluster's nodes and the registry disagree. Pure. */
import type { TagClaim } from '../contract.js';

export interface TagQuestion {
  /** This node's tag. */
  own: TagClaim | undefined;
  /** Undefined when no leader could be asked. */
  others: readonly TagClaim[] | undefined;
  architecture: string;
}

export interface TagChoice {
  claim: TagClaim;
  /** If false, the claim is used only if the registry lacks the tag or is unreachable. */
  overridesRegistry: boolean;
}

/**
 * Chooses a claim. Tags that users set on managers take precedence, then the registry, then other nodes' tags. Returns
 * undefined if no node has the tag.
 */
export function chooseTag({ own, others, architecture }: TagQuestion): TagChoice | undefined {
  // If the managers' claims are unknown, a locally built image must not be replaced by the registry's.
  if (others === undefined) return own && { claim: own, overridesRegistry: !isFromRegistry(own) };
  const all = own === undefined ? others : [own, ...others];
  const native = all.filter((claim) => claim.architecture === '' || claim.architecture === architecture);
  const claims = (native.length > 0 ? native : all).toSorted(newestFirst);
  // The newest user action on a manager decides. If that was a pull or push, the registry has authority again.
  const decided = claims.find(
    ({ isManager, source }) => isManager && (source === 'user' || source === 'pull'),
  );
  if (decided?.source === 'user') return { claim: decided, overridesRegistry: true };
  const rank = (claim: TagClaim): number => {
    if (claim.source === 'worker' || (claim.source === 'user' && !claim.isManager)) return 2;
    return claim.isManager || claim === own ? 0 : 1;
  };
  // An image that a user built or loaded on this node is never replaced by an older one.
  const oldestMs = own?.source === 'user' && claims.includes(own) ? own.namedAtMs : 0;
  const [claim] = claims.filter(({ namedAtMs }) => namedAtMs >= oldestMs).sort((a, b) => rank(a) - rank(b));
  return claim && { claim, overridesRegistry: false };
}

/** Ties are broken the same way on every node. */
function newestFirst(a: TagClaim, b: TagClaim): number {
  return b.namedAtMs - a.namedAtMs || (a.digest < b.digest ? -1 : Number(a.digest > b.digest));
}

export function isFromRegistry({ source }: Pick<TagClaim, 'source'>): boolean {
  return source === 'pull' || source === 'registry';
}

/**
 * Returns the source to record for a copy of this tag. A worker's claim does not gain authority by being copied, even
 * to a manager.
 */
export function sourceOfCopy(claim: TagClaim): TagClaim['source'] {
  if (!claim.isManager || claim.source === 'worker') return 'worker';
  return isFromRegistry(claim) ? 'registry' : 'manager';
}
