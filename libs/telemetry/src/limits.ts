/** Limits on how much is kept. Telemetry shows only the recent past, and is never a permanent record. */
export interface TelemetryLimits {
  eventsMax: number;
  /** The most nodes, services and tasks that have a usage history. */
  usageSubjectsMax: number;
  /** The most live events queued for a slow reader. Older ones are dropped and counted. */
  readerQueueMax: number;
  /** The most writes that may be waiting for Redis to respond. Further writes are dropped and counted. */
  redisWritesInFlightMax: number;
  redisTimeoutMs: number;
}

export const defaultLimits: TelemetryLimits = {
  eventsMax: 8192,
  usageSubjectsMax: 2000,
  readerQueueMax: 8192,
  redisWritesInFlightMax: 8192,
  redisTimeoutMs: 2000,
};
