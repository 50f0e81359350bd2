/** A transaction that changes a row twice is refused, and would be planned again forever. Pure. */
import type { Change } from '#libs/model';

const rowOf = (change: Change): string =>
  `${change.table} ${change.op === 'put' ? (change.object as { id: string }).id : change.id}`;

/** Takes back what `add` has added if it touches a row of the earlier changes. The next plan sees those, and decides again. */
export function unlessColliding(changes: Change[], add: () => void): void {
  const count = changes.length;
  add();
  if (count === 0 || changes.length === count) return;
  const rows = new Set(changes.slice(count).map(rowOf));
  if (changes.slice(0, count).some((change) => rows.has(rowOf(change)))) changes.length = count;
}
