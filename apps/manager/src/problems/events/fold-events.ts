/** Folds repeats of an event into one line. Pure. */
import type { EventRecord } from './event-record.js';

export interface FoldedEvent {
  latest: EventRecord;
  firstAtMs: number;
  count: number;
}

/** A little over an hour, so that the runs of an hourly job are one line. */
const gapMsMax = 65 * 60_000;

export class EventFolder {
  /** Newest first. */
  readonly events: FoldedEvent[] = [];
  readonly #byText = new Map<string, FoldedEvent>();
  /** The text of the oldest record so far, by volume. */
  readonly #byVolume = new Map<string, string>();

  constructor(readonly limit: number) {}

  /** Call with the newest record first. Returns false if the record would need a line beyond the limit. */
  add(record: EventRecord): boolean {
    const text = `${record.level} ${record.problemKey} ${record.message}`;
    const later = this.#mayRepeat(record, text) ? this.#byText.get(text) : undefined;
    if (record.kind === 'volume') this.#byVolume.set(record.name, text);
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

  /**
   * Only problems, scheduled runs and a volume's backups are folded, the latter if nothing else happened to the volume
   * in between.
   */
  #mayRepeat({ author, level, kind, name }: EventRecord, text: string): boolean {
    if (author !== undefined) return false;
    return level !== 'info' || kind === 'job' || (kind === 'volume' && this.#byVolume.get(name) === text);
  }
}
