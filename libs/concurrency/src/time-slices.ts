/** Runs long computations in slices, so that they do not block the event loop. */
import { setImmediate as othersHaveTheirTurn } from 'node:timers/promises';

/** Short enough that nobody notices the delay, and long enough that the pauses cost little. */
const partMs = 10;

/** Runs a generator to completion, yielding to the event loop every few milliseconds. */
export async function inTimeSlices<Result>(steps: Iterator<unknown, Result>): Promise<Result> {
  for (;;) {
    const pauseAt = performance.now() + partMs;
    do {
      const { done, value } = steps.next();
      if (done) return value as Result;
    } while (performance.now() < pauseAt);
    await othersHaveTheirTurn();
  }
}

/** Runs a generator to completion without pausing. Use it when there are few steps. */
export function atOnce<Result>(steps: Iterator<unknown, Result>): Result {
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value as Result;
  }
}

/** Like `map`, with a step for each item. */
export function* mapInSteps<Item, Result>(
  items: readonly Item[],
  convert: (item: Item) => Result,
): Generator<void, Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    results.push(convert(item));
    yield;
  }
  return results;
}
