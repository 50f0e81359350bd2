interface Timed {
  /** Compared as text. */
  time: string;
}

export interface TimedSource<Item> {
  /**
   * A lower bound for the times of the items. The source is not read until the merge reaches this time, so thousands of
   * sources cost little memory.
   */
  from: string;
  batches: AsyncIterator<Item[], void>;
}

const compare = (a: string, b: string): number => (a < b ? -1 : Number(a > b));

export const byTime = (a: Timed, b: Timed): number => compare(a.time, b.time);

/** Merges sources that are each in order. An item that is out of order, as after a clock change, is still yielded. */
export async function* mergeByTime<Item extends Timed>(
  sources: readonly TimedSource<Item>[],
): AsyncGenerator<Item[], void> {
  const waiting = [...sources].sort((a, b) => compare(b.from, a.from));
  const held = new Map<TimedSource<Item>, Item[]>();
  try {
    while (waiting.length > 0 || held.size > 0) {
      // Items up to this time can be yielded: no open source has an earlier item that is still unread.
      let horizon: string | undefined;
      for (const [source, rest] of held) {
        const items = rest.length > 0 ? rest : await nextItems(source);
        const last = items.at(-1);
        if (last === undefined) held.delete(source);
        else held.set(source, items);
        if (last !== undefined && (horizon === undefined || last.time < horizon)) horizon = last.time;
      }
      const next = waiting.at(-1);
      if (next !== undefined && (horizon === undefined || next.from <= horizon)) held.set(waiting.pop()!, []);
      else if (horizon !== undefined)
        yield [...held.values()].flatMap((items) => takeUntil(items, horizon)).sort(byTime);
    }
  } finally {
    for (const { batches } of held.keys()) await batches.return?.();
  }
}

async function nextItems<Item>({ batches }: TimedSource<Item>): Promise<Item[]> {
  for (;;) {
    const next = await batches.next();
    if (next.done) return [];
    if (next.value.length > 0) return [...next.value];
  }
}

function takeUntil<Item extends Timed>(items: Item[], horizon: string): Item[] {
  const isAllDue = items.at(-1)!.time <= horizon;
  return items.splice(0, isAllDue ? items.length : items.findIndex(({ time }) => time > horizon));
}
