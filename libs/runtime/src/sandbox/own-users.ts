/** Allocates a range of the node's IDs for the exclusive use of one container. Pure. */
import { EnxameError } from '#libs/model';
import { checkedRange, type IdRange, type UserNamespace } from './user-namespace.js';

/** Ids of the container mapped to given ids of the node, such as the owner of a bound folder. */
export interface IdMapping {
  inside: number;
  outside: number;
  count: number;
}

/** Options of a container that asks for ids of its own. */
export interface OwnUsers {
  /** Defaults to 65,536, which covers the IDs that images usually have, including `nobody`. */
  count?: number;
  uids?: readonly IdMapping[];
  gids?: readonly IdMapping[];
}

const countDefault = 65_536;

/**
 * The default pool. It is above all IDs that systems assign to users, and ends below the IDs that stand for small
 * negative numbers in programs that sometimes treat IDs as signed.
 */
const defaultRange: IdRange = { first: 2 ** 31, count: 2 ** 31 - 65_536 };
export const defaultUserPool: UserNamespace = { uids: [defaultRange], gids: [defaultRange] };

/**
 * Throws `resource-exhausted` if no contiguous range of that size is free, `invalid-argument` for mappings that overlap
 * or exceed `count`, and `failed-precondition` for one whose range of the node's IDs is invalid.
 */
export function ownUsers(
  asked: OwnUsers,
  pool: UserNamespace,
  taken: readonly UserNamespace[],
): UserNamespace {
  const count = asked.count ?? countDefault;
  const rangesOf = (kind: keyof UserNamespace): IdRange[] => {
    const mappings = checkedMappings(asked[kind] ?? [], count);
    const forced = mappings.map(({ outside, count: length }) => ({ first: outside, count: length }));
    const rest = count - forced.reduce((sum, range) => sum + range.count, 0);
    const others = taken.flatMap((users) => users[kind]);
    return withMappings(freeRange(pool[kind], [...others, ...forced], rest), mappings);
  };
  return { uids: rangesOf('uids'), gids: rangesOf('gids') };
}

function checkedMappings(mappings: readonly IdMapping[], count: number): IdMapping[] {
  const sorted = [...mappings].sort((a, b) => a.inside - b.inside);
  let end = 0;
  for (const { inside, outside, count: length } of sorted) {
    if (inside < end || inside + length > count) {
      throw new EnxameError(
        'invalid-argument',
        `user namespace: container IDs ${inside} to ${inside + length - 1} ${inside < end ? 'overlap another mapping' : `do not fit in the allowed range 0 to ${count - 1}`}`,
      );
    }
    checkedRange({ first: outside, count: length }, 'a mapping');
    end = inside + length;
  }
  return sorted;
}

/** Returns the lowest free range that is large enough. */
function freeRange(pool: readonly IdRange[], taken: readonly IdRange[], count: number): IdRange {
  const sorted = [...taken].sort((a, b) => a.first - b.first);
  for (const range of pool) {
    let first = range.first;
    for (const other of sorted) {
      if (other.first >= first + count) break;
      first = Math.max(first, other.first + other.count);
    }
    if (first + count <= range.first + range.count) return { first, count };
  }
  throw new EnxameError(
    'resource-exhausted',
    `cannot create a user namespace for the container: this node has no free range of ${count} IDs left`,
  );
}

/**
 * Returns the container's ID ranges in order: those of `own`, with the explicit mappings inserted at their positions.
 */
function withMappings(own: IdRange, mappings: readonly IdMapping[]): IdRange[] {
  const ranges: IdRange[] = [];
  let inside = 0;
  let { first } = own;
  const take = (count: number): void => {
    if (count > 0) ranges.push({ first, count });
    first += count;
    inside += count;
  };
  for (const mapping of mappings) {
    take(mapping.inside - inside);
    ranges.push({ first: mapping.outside, count: mapping.count });
    inside += mapping.count;
  }
  take(own.first + own.count - first);
  return ranges;
}
