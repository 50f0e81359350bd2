/** Answers `GET /events` from any source of events: one JSON object per line, each sent at once. */
import type { ClusterEvent } from '#libs/model';
import { once } from 'node:events';
import { eventMatches, parseEventQuery, presentEvent } from './events.js';
import type { ApiRequest, ApiResponse } from './contract.js';

export type EventSource = (options: {
  sinceNano?: bigint;
  untilNano?: bigint;
  follow: boolean;
  signal: AbortSignal;
}) => AsyncIterable<ClusterEvent>;

/** RFC 7464: each object begins with a record separator. */
const jsonSequence = 'application/json-seq';
const timerMsMax = 2 ** 31 - 1;

export async function streamEvents(
  source: EventSource,
  request: ApiRequest,
  response: ApiResponse,
  nowMs: number,
): Promise<void> {
  const { filters, ...range } = parseEventQuery(request.query, nowMs);
  const type = contentTypeFor(request);
  const separator = type === jsonSequence ? '\x1e' : '';
  const output = response.stream(200, { 'Content-Type': type });
  const end = new AbortController();
  const leave = (): void => end.abort();
  request.signal.addEventListener('abort', leave, { once: true });
  // A range in the past needs no timer. It ends with its last event, however long reading the history takes.
  const { untilNano, follow } = range;
  const timer = untilNano === undefined || !follow ? undefined : setTimeout(leave, waitMs(untilNano, nowMs));
  try {
    // Without `since` or `until`, a client asks only for events from now on.
    const sinceNano = range.sinceNano ?? BigInt(nowMs) * 1_000_000n;
    for await (const event of source({ ...range, sinceNano, signal: end.signal })) {
      if (end.signal.aborted) break;
      if (!eventMatches(event, filters)) continue;
      const mayGoOn = output.write(`${separator}${JSON.stringify(presentEvent(event))}\n`);
      if (!mayGoOn) await once(output, 'drain', { signal: end.signal });
    }
  } catch (error) {
    // The stream normally ends with an abort, when the range ends or the client disconnects.
    if (!end.signal.aborted) throw error;
  } finally {
    clearTimeout(timer);
    request.signal.removeEventListener('abort', leave);
    end.abort();
    output.end();
  }
}

/** Since API 1.52, the client can choose the format: the first supported type in `Accept` is used. */
function contentTypeFor({ version, headers }: ApiRequest): string {
  const accepted =
    version[1] < 52 ? [] : (headers.accept ?? '').split(',').map((type) => type.split(';')[0]!.trim());
  return (
    accepted.find((type) => [jsonSequence, 'application/x-ndjson', 'application/jsonl'].includes(type)) ??
    'application/json'
  );
}

function waitMs(untilNano: bigint, nowMs: number): number {
  return Math.max(0, Math.min(timerMsMax, Number(untilNano / 1_000_000n) - nowMs));
}
