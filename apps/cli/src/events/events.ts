/** `enxame events`. Times are read and printed in this machine's time zone, as `docker events` does. */
import type { StoredEvent } from '#libs/api-client';
import { apiClient } from '../api.js';
import { printable, warn } from '../output.js';
import { printJson } from '../print-json.js';
import { fullServiceName } from '../service-name.js';
import { shownTime } from '../tokens/tokens.js';

interface EventOptions {
  since?: string;
  until?: string;
  problems: boolean;
  last: number;
  json: boolean;
}

export async function showEvents(name: string | undefined, options: EventOptions): Promise<void> {
  const { since, until } = options;
  const service = name && (await fullServiceName(name));
  const list = await apiClient().call('listEvents', {
    query: { service, since, until, problems: options.problems, limit: options.last },
  });
  if (options.json) return printJson(list);
  if (list.events.length === 0)
    return console.log(`No events${service ? ` of ${service}` : ''} in this time range.`);
  // Name the time zone, because logs and alerts show UTC.
  if (new Date().getTimezoneOffset() !== 0)
    console.error(`Times are local: ${new Date().toTimeString().slice(9)}`);
  console.log(list.events.toReversed().flatMap(linesOf).map(printable).join('\n'));
  if (list.truncated)
    warn(`only the last ${options.last} events are shown. For earlier ones, use --until or --last`);
}

function linesOf({ time, firstTime, count, kind, level, message, details = [] }: StoredEvent): string[] {
  const heading = kind === 'problem' && level === 'problem' ? 'Problem: ' : '';
  const repeats = count > 1 ? ` (${count} times since ${localTime(firstTime)})` : '';
  return [
    `${localTime(time)}  ${heading}${message}${repeats}`,
    ...details.map((line) => `${' '.repeat(23)}${line}`),
  ];
}

function localTime(time: string): string {
  const date = new Date(time);
  return shownTime(new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString());
}
