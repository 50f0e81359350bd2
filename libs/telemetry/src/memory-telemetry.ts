/** Keeps telemetry in this process. That is enough if the history may start over with each new leader. */
import { randomBytes } from 'node:crypto';
import type { ClusterEvent, Usage } from '#libs/model';
import { defaultLimits, type TelemetryLimits } from './limits.js';
import type { HistoryRange, Telemetry, TelemetryHealth, UsagePoint } from './contract.js';
import { type EventRange, isInRange, type PublishedEvent } from './published.js';
import { ReaderQueue } from './reader-queue.js';
import { UsageHistory } from './usage-history.js';

export class MemoryTelemetry implements Telemetry {
  readonly #recent: PublishedEvent[] = [];
  readonly #usage: UsageHistory;
  readonly #readers = new Set<ReaderQueue<PublishedEvent>>();
  readonly #processMark = randomBytes(8).toString('hex');
  #published = 0;
  protected dropped = 0;

  constructor(protected readonly limits: TelemetryLimits) {
    this.#usage = new UsageHistory(limits.usageSubjectsMax);
  }

  start(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<void> {
    for (const reader of this.#readers) reader.close();
    this.#readers.clear();
    return Promise.resolve();
  }

  publishEvent(event: ClusterEvent): void {
    this.deliver({ mark: `${this.#processMark}-${++this.#published}`, event });
  }

  recordUsage(atMs: number, subjects: Iterable<readonly [string, Readonly<Usage>]>): void {
    this.#usage.record(atMs, subjects, (subject, range, point) =>
      this.pointCompleted?.(subject, range, point),
    );
  }

  protected pointCompleted?(subject: string, range: HistoryRange, point: UsagePoint): void;

  /**
   * Past events are included only if a range is given or `follow` is false. This matches `docker events`, which shows
   * only new events without `--since`.
   */
  async *events(options: EventRange & { follow: boolean; signal: AbortSignal }): AsyncIterable<ClusterEvent> {
    const { follow, signal, sinceNano, untilNano } = options;
    if (signal.aborted) return;
    const queue = new ReaderQueue<PublishedEvent>(this.limits.readerQueueMax, () => this.dropped++);
    const close = (): void => queue.close();
    // Subscribe before reading the history, so that no event is missed. Events that appear in both are recognized by
    // their mark.
    if (follow) this.#readers.add(queue);
    signal.addEventListener('abort', close);
    try {
      const told = new Set<string>();
      if (sinceNano !== undefined || untilNano !== undefined || !follow) {
        for (const published of await this.history(options)) {
          if (signal.aborted) return;
          told.add(published.mark);
          yield published.event;
        }
      }
      if (!follow) return;
      for (;;) {
        const batch = await queue.take();
        if (batch === undefined) return;
        for (const published of batch) {
          if (untilNano !== undefined && BigInt(published.event.timeNano) > untilNano) return;
          if (!told.has(published.mark) && isInRange(published, options)) yield published.event;
        }
        told.clear();
      }
    } finally {
      signal.removeEventListener('abort', close);
      this.#readers.delete(queue);
    }
  }

  usageHistory(subject: string, range: HistoryRange, nowMs: number): Promise<UsagePoint[]> {
    return Promise.resolve(this.#usage.read(subject, range, nowMs));
  }

  health(): TelemetryHealth {
    return { kind: 'memory', connected: true, dropped: this.dropped };
  }

  protected history(range: EventRange): Promise<PublishedEvent[]> {
    return Promise.resolve(this.#recent.filter((published) => isInRange(published, range)));
  }

  protected deliver(published: PublishedEvent): void {
    if (this.#recent.push(published) > this.limits.eventsMax) this.#recent.shift();
    for (const reader of this.#readers) reader.push(published);
  }
}

/** For a program that never uses Redis, so that its bundle leaves the client out. */
export function createMemoryTelemetry(): Telemetry {
  return new MemoryTelemetry(defaultLimits);
}
