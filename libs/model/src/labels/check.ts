import { invalidArgument } from '../errors.js';
import { label, type LabelGroup } from './label.js';
import { expected, names, pathBytesMax, plainText, portNumber } from './values.js';

export interface CheckTarget {
  /** Defaults to the port of the service's route, or to its only published TCP port. */
  port?: number;
  /** With its query. It has only characters that are safe in a request line. */
  path: string;
}

/** Includes both ends. */
export interface StatusRange {
  min: number;
  max: number;
}

export interface CheckRequest {
  port: number;
  path: string;
  /** `http`, `h2c` or `https`. */
  protocol: string;
  /** The host name of the route that leads to the port. Empty if there is none. */
  host: string;
  statuses: StatusRange[];
}

const statusRangesMax = 20;

export const check = {
  title: 'Checks',
  page: '../deploy/connections.md',
  labels: {
    target: label({
      name: 'enxame.check',
      summary:
        'A new task gets connections once a `GET` request for this path succeeds. The port is optional with a route or one published TCP port. `none` turns off the check that `enxame deploy` adds to a public route without a health check.',
      parse: parseTarget,
      samples: [':8000/ready', 'none', ':80/'],
      scope: 'revision',
    }),
    statuses: label({
      name: 'enxame.check.status',
      summary: 'The statuses that pass the check, as a list of numbers and ranges.',
      parse: parseStatuses,
      default: '200-399',
      samples: ['200-299,401', '204'],
      scope: 'revision',
      needs: 'enxame.check',
    }),
  },
} satisfies LabelGroup;

/** Undefined for `none`. */
function parseTarget(text: string): CheckTarget | undefined {
  if (text.toLowerCase() === 'none') return undefined;
  const [, port, written = ''] =
    /^(?::(\d+))?(\/.*)$/s.exec(plainText(text)) ?? expected('a path such as /ready or :8000/ready, or none');
  if (new TextEncoder().encode(written).length > pathBytesMax)
    throw invalidArgument(`the path is longer than ${pathBytesMax} bytes`);
  // Keeps what RFC 3986 allows in a path and a query, including the escapes that the user wrote.
  const path = written.replace(/%(?![\da-fA-F]{2})|[^\w%/?:@!$&'()*+,;=.~-]/gu, encodeURIComponent);
  return { ...(port !== undefined && { port: portNumber(port) }), path };
}

function parseStatuses(text: string): readonly StatusRange[] {
  return names(
    'statuses or ranges',
    /./,
    statusRangesMax,
  )(text).map((entry) => {
    const [, min, max = min] = /^([2-5]\d\d)(?:-([2-5]\d\d))?$/.exec(entry) ?? [];
    return Number(min) <= Number(max)
      ? { min: Number(min), max: Number(max) }
      : expected('statuses from 200 to 599, such as 200-399 or 200,401');
  });
}
