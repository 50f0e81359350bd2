/** How much is kept. Everything here is a picture of the recent past, never a record. */
export interface TelemetryLimits {
  eventsMax: number;
  /** Nodes, services and tasks that have a history of their usage. */
  usageSubjectsMax: number;
  /** Live events that a slow reader has not taken; older ones are dropped and counted. */
  readerQueueMax: number;
  /** Writes that Redis has not answered; more are dropped and counted. */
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
