/** Maps between ids of a container and ids of the node. Pure. */
import { EnxameError } from '#libs/model';

/** A contiguous range of the node's IDs. */
export interface IdRange {
  first: number;
  count: number;
}

/** The container's ids are counted from 0 through the ranges in turn. */
export interface UserNamespace {
  uids: readonly IdRange[];
  gids: readonly IdRange[];
}

const idEnd = 2 ** 32 - 1;

/** Lines of `/proc/PID/uid_map`. */
export function mapLines(ranges: readonly IdRange[]): string {
  let inside = 0;
  return ranges
    .map(({ first, count }) => {
      const line = `${inside} ${first} ${count}\n`;
      inside += count;
      return line;
    })
    .join('');
}

/** Maps a container's id to the node's; undefined for an unmapped one. */
export function idOnNode(ranges: readonly IdRange[], id: number): number | undefined {
  let inside = 0;
  for (const { first, count } of ranges) {
    if (id >= inside && id < inside + count) return first + id - inside;
    inside += count;
  }
  return undefined;
}

/** Maps a node's id to the container's; undefined for an unmapped one. */
export function idInContainer(ranges: readonly IdRange[], id: number): number | undefined {
  let inside = 0;
  for (const { first, count } of ranges) {
    if (id >= first && id < first + count) return inside + id - first;
    inside += count;
  }
  return undefined;
}

/**
 * Returns the ranges that `/etc/subuid` or `/etc/subgid` gives to a user, by name or number. Throws
 * `failed-precondition` if there are none, or if a range is invalid or includes the node's root.
 */
export function subordinateIds(text: string, owner: { file: string; names: readonly string[] }): IdRange[] {
  const ranges = text
    .split('\n')
    .map((line) => line.trim().split(':'))
    .filter(
      ([name = '', first = '', count = '']) =>
        owner.names.includes(name) && isNumber(first) && isNumber(count),
    )
    .map(([, first, count]) => ({ first: Number(first), count: Number(count) }));
  if (ranges.length === 0) {
    throw new EnxameError(
      'failed-precondition',
      `user namespace: ${owner.file} has no line for ${owner.names.join(' or ')}`,
    );
  }
  return ranges.map((range) => checkedRange(range, owner.file));
}

export function checkedRange(range: IdRange, source: string): IdRange {
  const { first, count } = range;
  if (first > 0 && count > 0 && first + count <= idEnd) return range;
  throw new EnxameError(
    'failed-precondition',
    `user namespace: invalid ID range in ${source}: start ${first}, count ${count}`,
  );
}

function isNumber(text: string): boolean {
  return /^\d{1,10}$/.test(text);
}
