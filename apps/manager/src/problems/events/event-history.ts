/**
 * Records the event history on every manager, as the manager applies the Raft log. Events therefore add nothing to the
 * log, and do not depend on the leader's disk. Records that a crash left unwritten are recreated when the log is
 * replayed.
 */
import { Reconciler, Turns } from '#libs/concurrency';
import { throttled, type Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import type { Clock } from '../../timing/clock.js';
import { describeChanges } from './describe-changes.js';
import type { EventAlert } from './describe-rollback.js';
import { EventFiles, hourOf } from './event-files.js';
import type { EventRecord } from './event-record.js';

/** An event that is sent to alert destinations once, such as a rollback, a failed run or a promotion with lost data. */
export interface Incident extends EventRecord, EventAlert {
  /** The index of the log entry that caused the incident. */
  index: number;
}

/** The history is written in batches, so that its syncs do not slow the Raft log on the same disk. */
const batchIntervalMs = 5_000;
/** While the disk is full, the oldest unwritten records are dropped. */
const pendingMax = 20_000;
const incidentsMax = 1_000;

export class EventHistory {
  readonly files: EventFiles;
  /** The most recent incidents, oldest first. */
  readonly incidents: Incident[] = [];
  readonly #writer: Reconciler;
  readonly #turns = new Turns();
  readonly #pending = new Set<EventRecord>();
  readonly #warn: (error: unknown) => void;
  #unwatch: (() => void) | undefined;

  constructor(directory: string, clock: Clock, log: Log) {
    const rarely = throttled(log);
    this.#warn = (error) => rarely('warn', 'cannot store events', { error });
    this.files = new EventFiles(directory, clock);
    this.#writer = new Reconciler({
      name: 'event history',
      run: () => this.#write().then(() => batchIntervalMs),
      retryMs: { first: batchIntervalMs, max: 60_000 },
      failed: this.#warn,
      nowMs: () => clock.nowMs(),
    });
  }

  start(store: Pick<ClusterStore, 'view' | 'watch'>): void {
    this.#writer.start();
    this.#unwatch = store.watch((event) => {
      try {
        for (const { alert, ...record } of describeChanges(event, store.view())) {
          this.add(record);
          if (alert) this.incidents.push({ ...record, ...alert, index: event.index });
          if (this.incidents.length > incidentsMax) this.incidents.shift();
        }
      } catch (error) {
        // Only log the error. Otherwise an entry that cannot be described would crash every manager, and crash it again
        // at each replay.
        this.#warn(error);
      }
    });
  }

  async stop(): Promise<void> {
    this.#unwatch?.();
    await this.#writer.stop();
    await this.flush();
  }

  add(record: EventRecord): void {
    this.#pending.add(record);
    if (this.#pending.size > pendingMax) this.#pending.delete(this.#pending.values().next().value!);
    this.#writer.kick('new event');
  }

  /** Writes now. If that fails, the records wait for the next attempt. */
  flush(): Promise<void> {
    return this.#write().catch(this.#warn);
  }

  /** The records of each hour in the range, newest first, including those that are not written yet. */
  async *read({
    sinceMs = 0,
    untilMs = Number.POSITIVE_INFINITY,
    containing = '',
  }): AsyncGenerator<EventRecord[]> {
    const unwritten = [...this.#pending].reverse().map((record) => ({ record, hour: hourOf(record.atMs) }));
    const hours = new Set([...(await this.files.hours()), ...unwritten.map(({ hour }) => hour)]);
    for (const hour of [...hours].sort().reverse()) {
      if (hour < hourOf(sinceMs)) return;
      if (Date.parse(`${hour}:00Z`) > untilMs) continue;
      const all = unwritten.flatMap((each) => (each.hour === hour ? each.record : []));
      const byId = new Map(
        all.concat(await this.files.read(hour, containing)).map((each) => [each.id, each]),
      );
      yield [...byId.values()]
        .filter(({ atMs }) => atMs >= sinceMs && atMs <= untilMs)
        .sort((a, b) => b.atMs - a.atMs);
    }
  }

  #write(): Promise<void> {
    return this.#turns.take(async () => {
      const batch = [...this.#pending];
      await this.files.add(batch);
      for (const record of batch) this.#pending.delete(record);
    });
  }
}
