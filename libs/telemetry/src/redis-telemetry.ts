/**
 * Telemetry that is also written to Redis streams, so that history outlives a leader. The process keeps its own copy and uses
 * only that while Redis is down, full or refusing it: a failure of Redis costs older history and nothing else.
 */
import { Redis } from 'ioredis';
import { backoffMs, describeError, type ClusterEvent } from '#libs/model';
import { historyRanges, type HistoryRange, type TelemetryHealth, type UsagePoint } from './contract.js';
import type { TelemetryLimits } from './limits.js';
import { MemoryTelemetry } from './memory-telemetry.js';
import { type EventRange, isInRange, type PublishedEvent } from './published.js';
import { tlsConnector } from './tls-connector.js';

const pageEntries = 1000;
const reconnectDelayMs = { first: 100, max: 2_000 };
/**
 * Range queries are widened by this much. A stream's ids are arrival times by Redis's clock, which differ from the
 * events' own times.
 */
const arrivalSlackMs = 60_000;

export class RedisTelemetry extends MemoryTelemetry {
  readonly #redis: Redis;
  readonly #keyPrefix: string;
  #inFlight = 0;
  #connectionProblem = 'not connected yet';
  #writeProblem: string | undefined;

  constructor(url: string, keyPrefix: string, limits: TelemetryLimits) {
    super(limits);
    this.#keyPrefix = keyPrefix;
    this.#redis = new Redis(url, {
      ...(url.startsWith('rediss:') && { Connector: tlsConnector() }),
      lazyConnect: true,
      enableOfflineQueue: false,
      maxRetriesPerRequest: 0,
      connectTimeout: limits.redisTimeoutMs,
      commandTimeout: limits.redisTimeoutMs,
      retryStrategy: (attempt) => backoffMs(reconnectDelayMs, attempt),
      // Reconnect after a failover. The host name then points to the new primary, while this connection still goes to
      // the old one.
      reconnectOnError: ({ message }) => message.startsWith('READONLY'),
    });
    this.#redis.on('error', (error) => (this.#connectionProblem = reasonOf(error)));
    this.#redis.on('ready', () => (this.#connectionProblem = 'the connection was lost'));
  }

  /** Does not wait for Redis, which may come up later or never. */
  override start(): Promise<void> {
    // The client keeps trying by itself, and its errors reach the listener above.
    this.#redis.connect().catch(() => undefined);
    return Promise.resolve();
  }

  override close(): Promise<void> {
    this.#redis.disconnect();
    return super.close();
  }

  override health(): TelemetryHealth {
    const connected = this.#redis.status === 'ready';
    const problem = connected ? this.#writeProblem : this.#connectionProblem;
    return { kind: 'redis', connected, dropped: this.dropped, ...(problem === undefined ? {} : { problem }) };
  }

  override async usageHistory(subject: string, range: HistoryRange, nowMs: number): Promise<UsagePoint[]> {
    const { stepMs, points } = historyRanges[range];
    const own = await super.usageHistory(subject, range, nowMs);
    const stored = await this.#read(this.#usageKey(subject, range), '-', '+');
    const byTime = new Map<number, UsagePoint>();
    for (const point of [...stored.flatMap(({ point }) => parsed<UsagePoint>(point)), ...own])
      if (point.atMs > nowMs - stepMs * points) byTime.set(point.atMs, point);
    return [...byTime.values()].sort((a, b) => a.atMs - b.atMs);
  }

  protected override pointCompleted(subject: string, range: HistoryRange, point: UsagePoint): void {
    const { stepMs, points } = historyRanges[range];
    const key = this.#usageKey(subject, range);
    this.#write(async () => {
      await this.#redis.xadd(key, 'MAXLEN', '~', points, '*', 'point', JSON.stringify(point));
      await this.#redis.pexpire(key, stepMs * points);
    });
  }

  protected override deliver(published: PublishedEvent): void {
    super.deliver(published);
    const fields = ['mark', published.mark, 'event', JSON.stringify(published.event)];
    this.#write(() =>
      this.#redis.xadd(this.#eventsKey(), 'MAXLEN', '~', this.limits.eventsMax, '*', ...fields),
    );
  }

  protected override async history(range: EventRange): Promise<PublishedEvent[]> {
    const slackMs = BigInt(arrivalSlackMs);
    const sinceMs = range.sinceNano === undefined ? 0n : range.sinceNano / 1_000_000n - slackMs;
    const until = range.untilNano === undefined ? '+' : String(range.untilNano / 1_000_000n + slackMs);
    const stored = await this.#read(this.#eventsKey(), String(sinceMs > 0n ? sinceMs : 0n), until);
    const found = stored
      .flatMap(({ mark = '', event }) => parsed<ClusterEvent>(event).map((each) => ({ mark, event: each })))
      .filter((each) => isInRange(each, range));
    // Events published while Redis was unreachable exist only in this process.
    const known = new Set(found.map((each) => each.mark));
    found.push(...(await super.history(range)).filter((each) => !known.has(each.mark)));
    return found.sort((a, b) => a.event.timeNano - b.event.timeNano);
  }

  /** Does not wait; a write that fails is counted. */
  #write(send: () => Promise<unknown>): void {
    if (this.#redis.status !== 'ready' || this.#inFlight >= this.limits.redisWritesInFlightMax) {
      this.dropped++;
      return;
    }
    this.#inFlight++;
    void send()
      .then(
        () => (this.#writeProblem = undefined),
        (error: unknown) => {
          this.dropped++;
          this.#writeProblem = reasonOf(error);
        },
      )
      .finally(() => this.#inFlight--);
  }

  /** The fields of each entry. Empty when Redis does not answer. */
  async #read(key: string, from: string, to: string): Promise<Record<string, string | undefined>[]> {
    const found: Record<string, string | undefined>[] = [];
    for (let start = from; ; ) {
      const page = await this.#redis.xrange(key, start, to, 'COUNT', pageEntries).catch(() => []);
      for (const [, fields] of page)
        found.push(
          Object.fromEntries(fields.flatMap((name, at) => (at % 2 === 0 ? [[name, fields[at + 1]]] : []))),
        );
      if (page.length < pageEntries) return found;
      start = `(${page.at(-1)![0]}`;
    }
  }

  #eventsKey(): string {
    return `${this.#keyPrefix}:events`;
  }

  #usageKey(subject: string, range: HistoryRange): string {
    return `${this.#keyPrefix}:stats:${range}:${subject}`;
  }
}

/** Returns an empty list if the text is not JSON, as in an entry that another program wrote. */
function parsed<T>(text: string | undefined): T[] {
  try {
    return [JSON.parse(text ?? '') as T];
  } catch {
    return [];
  }
}

/** Connecting to a host with several addresses fails with an AggregateError, which has no message of its own. */
function reasonOf(error: unknown): string {
  return describeError(error instanceof AggregateError ? error.errors[0] : error);
}
