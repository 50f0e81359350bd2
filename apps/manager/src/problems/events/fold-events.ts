/** Folds repeats of an event into one line. Pure. */
import type { EventRecord } from './event-record.js';

export interface FoldedEvent {
  latest: EventRecord;
  firstAtMs: number;
  count: number;
}

/** A little over an hour, so that the runs of an hourly job are one line. */
const gapMsMax = 65 * 60_000;

/** Problems repeat, and so does the scheduled work of jobs and volumes. Each change stands alone. */
const mayRepeat = ({ author, level, kind }: EventRecord): boolean =>
  author === undefined && (level !== 'info' || kind === 'job' || kind === 'volume');

export class EventFolder {
  /** Newest first. */
  readonly events: FoldedEvent[] = [];
  readonly #byText = new Map<string, FoldedEvent>();

  constructor(readonly limit: number) {}

  /** Call with the newest record first. Returns false if the record would need a line beyond the limit. */
  add(record: EventRecord): boolean {
    const text = `${record.level} ${record.problemKey} ${record.message}`;
    const later = mayRepeat(record) ? this.#byText.get(text) : undefined;
    if (later !== undefined && later.firstAtMs - record.atMs <= gapMsMax) {
      later.firstAtMs = record.atMs;
      later.count++;
      return true;
    }
    if (this.events.length === this.limit) return false;
    const event = { latest: record, firstAtMs: record.atMs, count: 1 };
    this.events.push(event);
    this.#byText.set(text, event);
    return true;
  }
}
