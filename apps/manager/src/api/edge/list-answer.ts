import { StreamableFile } from '@nestjs/common';
import { Readable } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';

/** The longest that a list may block the event loop at a time. */
const partMsMax = 5;

interface Part {
  shown: unknown[];
  isLast: boolean;
}

/**
 * Returns a list, or streams it in parts if it takes longer than `partMsMax` to build. Other requests are then served
 * between the parts, and the whole text is never in memory. The limit is a time because sizes do not predict the cost:
 * a service's status counts its tasks, and a filter may scan millions of tasks and match none.
 */
export function listAnswer<T>(
  objects: Iterable<T>,
  { matches, present }: { matches(object: T): boolean; present(object: T): unknown },
): unknown {
  const left = objects[Symbol.iterator]();
  const nextPart = (): Part => {
    const untilMs = performance.now() + partMsMax;
    const shown: unknown[] = [];
    for (let next = left.next(); next.done !== true; next = left.next()) {
      if (matches(next.value)) shown.push(present(next.value));
      if (performance.now() >= untilMs) return { shown, isLast: false };
    }
    return { shown, isLast: true };
  };
  const first = nextPart();
  if (first.isLast) return first.shown;
  const parts = Readable.from(jsonParts(first, nextPart), { objectMode: false });
  return new StreamableFile(parts, { type: 'application/json; charset=utf-8' });
}

async function* jsonParts(first: Part, nextPart: () => Part): AsyncGenerator<string, void> {
  yield '[';
  let comma = '';
  for (let part = first; ; part = nextPart()) {
    if (part.shown.length > 0) {
      yield comma + JSON.stringify(part.shown).slice(1, -1);
      comma = ',';
    }
    if (part.isLast) break;
    await turn();
  }
  yield ']';
}
