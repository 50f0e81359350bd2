/** The recent past of a cluster: events and stats. Losing them never stops orchestration. */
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
  /** Never throws and never blocks: what cannot be kept is dropped and counted. */
  publishEvent(event: ClusterEvent): void;
  /** Call every 10 s with the current usage of every subject, such as `service/ID`. Never throws and never blocks. */
  recordUsage(atMs: number, subjects: Iterable<readonly [subject: string, usage: Readonly<Usage>]>): void;
  /** Kept events in `[sinceNano, untilNano]`, oldest first, then live ones until `signal` aborts (unless `follow` is false). */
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
