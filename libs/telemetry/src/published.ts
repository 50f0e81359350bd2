/** An event with a mark that is unique across all processes. */
import type { ClusterEvent } from '#libs/model';

export interface PublishedEvent {
  /** `<process>-<number>`. */
  mark: string;
  event: ClusterEvent;
}

export interface EventRange {
  sinceNano?: bigint;
  untilNano?: bigint;
}

/** True when the event lies in the range, both ends included. */
export function isInRange({ event }: PublishedEvent, { sinceNano, untilNano }: EventRange): boolean {
  // Nanoseconds since 1970 exceed a number's precision, so the time is only exact to the microsecond.
  const at = BigInt(event.timeNano);
  return (sinceNano === undefined || at >= sinceNano) && (untilNano === undefined || at <= untilNano);
}
