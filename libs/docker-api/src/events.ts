/** The query and response of `GET /events`, for both a node's own events and the whole cluster's. */
import { invalidArgument, type ClusterEvent } from '#libs/model';
import { anyValue, labelsMatch, parseFilters } from './filters.js';
import type { Filters } from './contract.js';

/** Filters that name an object of their type, by id or name. */
const objectFilters = [
  'config',
  'container',
  'daemon',
  'network',
  'node',
  'plugin',
  'secret',
  'service',
  'task',
  'volume',
] as const;
const eventFilterNames = [...objectFilters, 'event', 'image', 'label', 'scope', 'type'];

export interface EventQuery {
  sinceNano?: bigint;
  untilNano?: bigint;
  /** False if the requested range is entirely in the past. */
  follow: boolean;
  filters: Filters;
}

/** Reads `since`, `until` and `filters`. `nowMs` tells whether `until` lies in the future. */
export function parseEventQuery(query: URLSearchParams, nowMs: number): EventQuery {
  const untilNano = parseTimestamp(query.get('until'), 'until');
  // `until` alone, or `since=0`, asks for all events that are still stored.
  const isFromTheFirst = query.get('since') === '0' || (!query.get('since') && untilNano !== undefined);
  const sinceNano = isFromTheFirst ? 0n : parseTimestamp(query.get('since'), 'since');
  if (untilNano !== undefined && sinceNano !== undefined && sinceNano > untilNano) {
    throw invalidArgument(
      `\`since\` time (${query.get('since')}) cannot be after \`until\` time (${query.get('until')})`,
    );
  }
  const follow = untilNano === undefined || untilNano > BigInt(nowMs) * 1_000_000n;
  const filters = parseFilters(query.get('filters'), eventFilterNames);
  return { sinceNano, untilNano, follow, filters };
}

/**
 * Parses a Docker timestamp: seconds since the epoch with up to nine decimals, or RFC 3339. Returns nanoseconds since
 * the epoch, or undefined if the text is missing, empty or `0`.
 */
export function parseTimestamp(text: string | null, field: string): bigint | undefined {
  if (text === null || text === '' || text === '0') return undefined;
  const seconds = /^(-?\d{1,12})(?:\.(\d{1,9}))?$/.exec(text);
  if (seconds !== null) {
    return BigInt(seconds[1] ?? '0') * 1_000_000_000n + BigInt((seconds[2] ?? '').padEnd(9, '0'));
  }
  const milliseconds = Date.parse(text);
  if (Number.isNaN(milliseconds)) {
    throw invalidArgument(`invalid ${field}: must be seconds since the epoch or an RFC 3339 time`);
  }
  return BigInt(milliseconds) * 1_000_000n;
}

export function eventMatches(event: ClusterEvent, filters: Filters): boolean {
  return (
    anyValue(filters, 'type', (type) => event.Type === type) &&
    anyValue(filters, 'scope', (scope) => event.scope === scope) &&
    // The filter `exec_start` also matches `exec_start: ls -l`, and `health_status` matches `health_status: healthy`.
    anyValue(
      filters,
      'event',
      (action) => event.Action === action || event.Action.startsWith(`${action}:`),
    ) &&
    anyValue(filters, 'image', (image) => isImage(event, image)) &&
    objectFilters.every((type) => anyValue(filters, type, (value) => isObject(event, type, value))) &&
    labelsMatch(filters, 'label', event.Actor.Attributes)
  );
}

/**
 * Matches an id or a name by prefix, as Docker does. A `service` filter also matches the service's containers, and a
 * `node` filter also matches the node's local events.
 */
function isObject(event: ClusterEvent, type: string, value: string): boolean {
  const { ID, Attributes } = event.Actor;
  const named =
    event.Type === type
      ? [ID, Attributes['name']]
      : event.Type === 'container' && type === 'service'
        ? [Attributes['com.docker.swarm.service.id'], Attributes['com.docker.swarm.service.name']]
        : event.scope === 'local' && type === 'node'
          ? [event.nodeId]
          : [];
  return named.some((each) => each?.startsWith(value));
}

/** Matches a container event by the container's image, and an image event by id or name. The tag may be omitted. */
function isImage(event: ClusterEvent, image: string): boolean {
  const untagged = (name: string): string => name.replace(/(:[^/:]*)?(@.*)?$/, '');
  const { ID, Attributes } = event.Actor;
  if (event.Type === 'image') {
    const name = Attributes['name'] ?? '';
    return ID === image || name === image || untagged(name) === image;
  }
  const from = Attributes['image'] ?? '';
  return event.Type === 'container' && (from === image || untagged(from) === image);
}

/** Returns an event in Docker's format, including the deprecated fields that some clients still read. */
export function presentEvent(event: ClusterEvent): Record<string, unknown> {
  const { nodeId, ...shown } = event;
  const older =
    event.Type === 'container' || event.Type === 'image'
      ? { status: event.Action, id: event.Actor.ID, from: event.Actor.Attributes['image'] }
      : {};
  const attributes =
    nodeId === undefined || event.scope === 'swarm'
      ? event.Actor.Attributes
      : { ...event.Actor.Attributes, 'com.docker.swarm.node.id': nodeId };
  return { ...older, ...shown, Actor: { ...event.Actor, Attributes: attributes } };
}

/** RFC 3339 with nanoseconds as Go prints it: no trailing zeros in the fraction. */
export function rfc3339Nano(ms: number): string {
  // The text ends like `:56.780Z`. Lists format several times per item, so the zeros are trimmed by index for speed.
  const text = new Date(ms).toISOString();
  const point = text.length - 5;
  let end = text.length - 1;
  while (end > point && (text[end - 1] === '0' || end - 1 === point)) end--;
  return `${text.slice(0, end)}Z`;
}

/** Go's zero time, which Docker shows for a time that is not set. */
export const zeroTime = '0001-01-01T00:00:00Z';
