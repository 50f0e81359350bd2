/** A cluster's recent events and usage statistics. Losing them never stops orchestration. */
import type { ClusterEvent, Usage } from '#libs/model';

export const historyRanges = {
  hour: { stepMs: 10_000, points: 360 },
  day: { stepMs: 60_000, points: 1440 },
} as const;

export type HistoryRange = keyof typeof historyRanges;

/** The mean over one step of its range, which starts at `atMs`. */
export interface UsagePoint {
  atMs: number;
  usage: Usage;
}

export interface TelemetryHealth {
  kind: 'memory' | 'redis';
  connected: boolean;
  dropped: number;
  /** Why Redis is not storing anything at the moment. */
  problem?: string;
}

export interface Telemetry {
  start(): Promise<void>;
  close(): Promise<void>;
  /** Never throws or blocks. An event that cannot be stored is dropped and counted. */
  publishEvent(event: ClusterEvent): void;
  /** Call every 10 s with the current usage of every subject, such as `service/ID`. Never throws and never blocks. */
  recordUsage(atMs: number, subjects: Iterable<readonly [subject: string, usage: Readonly<Usage>]>): void;
  /**
   * Yields the stored events in `[sinceNano, untilNano]`, oldest first. If `follow` is true, then yields live events
   * until `signal` aborts or one is later than `untilNano`. With `follow` and no range, yields only live events.
   */
  events(options: {
    sinceNano?: bigint;
    untilNano?: bigint;
    follow: boolean;
    signal: AbortSignal;
  }): AsyncIterable<ClusterEvent>;
  /** Oldest first, without the steps that have no data. */
  usageHistory(subject: string, range: HistoryRange, nowMs: number): Promise<UsagePoint[]>;
  health(): TelemetryHealth;
}
