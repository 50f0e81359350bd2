/** Compares and edits a node's labels. Pure. */
type Labels = Record<string, string>;

interface Difference {
  field: string;
  before?: string;
  after?: string;
}

export function labelDifferences(before: Labels, after: Labels): Difference[] {
  const [old, current] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  return [...new Set([...old.keys(), ...current.keys()])]
    .sort()
    .map((field) => ({ field, before: old.get(field), after: current.get(field) }))
    .filter((each) => each.before !== each.after);
}

export function withDifferences(labels: Labels, differences: readonly Difference[]): Labels {
  const result = new Map(Object.entries(labels));
  for (const { field, after } of differences)
    if (after === undefined) result.delete(field);
    else result.set(field, after);
  return Object.fromEntries(result);
}
