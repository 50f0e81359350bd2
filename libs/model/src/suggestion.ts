/** Suggests what a misspelled word was meant to be. */

/** Returns ` (did you mean RUN?)` for the nearest known word within `editsMax` added, missing or wrong letters, else nothing. */
export function suggestion(
  word: string,
  known: readonly string[],
  { isCaseSensitive = true, prefix = '', editsMax = 2 } = {},
): string {
  const folded = (text: string): string => (isCaseSensitive ? text : text.toLowerCase());
  let nearest: string | undefined;
  let edits = editsMax + 1;
  for (const each of known) {
    if (Math.abs(word.length - each.length) >= edits) continue;
    const count = editDistance(folded(word), folded(each));
    if (count >= edits) continue;
    nearest = each;
    edits = count;
  }
  // Suggest nothing for an exact match, because then the spelling is not the problem.
  return nearest === undefined || edits === 0 ? '' : ` (did you mean ${prefix}${nearest}?)`;
}

/** Levenshtein distance. */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_none, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
