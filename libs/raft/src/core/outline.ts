/**
 * An outline is a log without its data: the term of each index, and the positions of membership changes. It stays small
 * however long the log is, because it stores only where each term begins. It is plain data, so it can be passed between
 * threads.
 */
import type { Entry, LogOutline } from './types.js';

/** Returns the outline of an empty log whose first entry will have the index `first`. */
export function emptyOutline(first: number): LogOutline {
  return { first, last: first - 1, terms: [], memberships: [] };
}

export function outlineOf(entries: readonly Entry[]): LogOutline {
  const outline = emptyOutline(entries[0]?.index ?? 1);
  for (const entry of entries) addToOutline(outline, entry);
  return outline;
}

/** Appends an entry. If its index is already in use, that entry and all later ones are replaced. */
export function addToOutline(outline: LogOutline, { index, term, kind }: Omit<Entry, 'data'>): void {
  if (index <= outline.last) cutOutline(outline, index - 1);
  if (index < outline.first) outline.first = index;
  outline.last = index;
  if (outline.terms.at(-1)?.term !== term) outline.terms.push({ from: index, term });
  if (kind === 'membership') outline.memberships.push(index);
}

function cutOutline(outline: LogOutline, last: number): void {
  const { terms, memberships } = outline;
  while ((terms.at(-1)?.from ?? 0) > last) terms.pop();
  while ((memberships.at(-1) ?? 0) > last) memberships.pop();
  outline.last = last;
}

/** Returns undefined if the log has no entry at `index`. */
export function termInOutline({ first, last, terms }: LogOutline, index: number): number | undefined {
  if (index < first || index > last) return undefined;
  // Search from the end, because nearly all queries are for the newest term.
  return terms.findLast(({ from }) => from <= index)?.term;
}
