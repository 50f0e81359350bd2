/** `enxame alert`. */
import type { AlertMute } from '#libs/api-client';
import { formatDuration } from '#libs/model';
import { text } from 'node:stream/consumers';
import { apiClient } from '../api.js';
import { aligned, printable, warn } from '../output.js';
import { printJson } from '../print-json.js';
import { fullServiceName } from '../service-name.js';
import { shownTime } from '../tokens/tokens.js';
import { UserError } from '../user-error.js';

const kinds = [
  'webhook',
  'slack',
  'discord',
  'teams',
  'telegram',
  'mattermost',
  'ntfy',
  'email',
  'heartbeat',
] as const;
const noDestinations = 'Nobody is told about problems. Add a destination with "enxame alert add".';

interface Output {
  json: boolean;
}

interface AddOptions extends Output, Partial<Record<(typeof kinds)[number] | 'smtp' | 'from', string>> {
  stack?: string[];
  after?: number;
  withLogs?: boolean;
}

export async function addDestination(name: string, options: AddOptions): Promise<void> {
  const { email: to, smtp, from, stack: stacks, after: afterSeconds, withLogs } = options;
  const [kind, second] = kinds.filter((each) => options[each] !== undefined);
  if (kind === undefined || second !== undefined)
    throw new UserError(`give exactly one of ${kinds.map((each) => `--${each}`).join(', ')}`);
  if ((kind === 'email') !== (smtp !== undefined))
    throw new UserError('mail needs both --email ADDRESS and --smtp smtp://USER:PASSWORD@HOST:PORT');
  const given = smtp ?? options[kind]!;
  const url = given === '-' ? await text(process.stdin) : given;
  const added = await apiClient().call('addAlertDestination', {
    body: { name, kind, url, to, from, stacks, afterSeconds, withLogs },
  });
  for (const warning of added.warnings) warn(warning);
  if (options.json) return printJson(added);
  console.log(`Added ${name}. Try it with: enxame alert test ${name}`);
  if (added.secret)
    console.log(`Requests are signed with this secret, which is not shown again: ${added.secret}`);
}

export async function testDestinations(only: string | undefined, { json }: Output): Promise<void> {
  const client = apiClient();
  const chosen = only === undefined ? (await client.call('listAlerts')).destinations : [{ name: only }];
  if (chosen.length === 0)
    throw new UserError('there is no destination to test: an admin can add one with "enxame alert add"');
  const results = await Promise.all(
    chosen.map(async ({ name }) => ({
      name,
      ...(await client.call('testAlertDestination', { params: { name } })),
    })),
  );
  if (results.some(({ delivered }) => !delivered)) process.exitCode = 1;
  if (json) return printJson(results);
  const counts = { passed: 0, failed: 0, 'not-tested': 0 };
  for (const { name, delivered, result = delivered ? 'passed' : 'failed', error, note } of results) {
    const lines = {
      passed: note === undefined ? `Delivered to ${name}.` : `Accepted by ${name}: ${note}.`,
      failed: `Not delivered to ${name}: ${error}`,
      'not-tested': `Delivery to ${name} was not tested: ${note}.`,
    };
    console.log(printable(lines[result]));
    counts[result]++;
  }
  if (results.length > 1)
    console.log(`${counts.passed} passed, ${counts.failed} failed, ${counts['not-tested']} not tested.`);
}

export async function listAlerts({ json }: Output): Promise<void> {
  const client = apiClient();
  const list = await client.call('listAlerts');
  if (json) return printJson(list);
  const destinations = list.destinations.map(
    ({ name, kind, target = '-', stacks, afterSeconds, waiting, failure }) => [
      name,
      kind,
      target,
      ...(kind === 'heartbeat'
        ? ['-', '-']
        : [stacks?.join(',') ?? 'all', formatDuration(afterSeconds * 1_000)]),
      String(waiting),
      failure ?? '-',
    ],
  );
  const alerts = list.alerts.map(({ key, since, sentTo, message }) => [
    key,
    shownTime(since),
    sentTo.join(',') || '-',
    message,
  ]);
  if (destinations.length > 0)
    console.log(
      `${aligned([['NAME', 'KIND', 'TO', 'STACKS', 'AFTER', 'WAITING', 'FAILURE'], ...destinations]).join('\n')}\n`,
    );
  else if ((await client.call('whoami')).stacks === undefined) return console.log(noDestinations);
  console.log(
    alerts.length === 0
      ? 'No open alerts.'
      : aligned([['ALERT', 'SINCE (UTC)', 'SENT TO', 'PROBLEM'], ...alerts]).join('\n'),
  );
  for (const mute of list.mutes) console.log(muteLine(mute));
}

export async function removeDestination(name: string, { json }: Output): Promise<void> {
  await apiClient().call('removeAlertDestination', { params: { name } });
  if (json) return printJson({ name });
  console.log(`Removed ${name}.`);
}

export async function muteAlerts(
  name: string | undefined,
  options: Output & { for?: number; off?: boolean },
): Promise<void> {
  const target = name && (await fullServiceName(name));
  const seconds = options.off ? 0 : (options.for ?? 3_600);
  const mute = await apiClient().call('muteAlerts', { body: { target, seconds } });
  if (options.json) return printJson(mute);
  console.log(seconds === 0 ? `Ended the mute of ${target ?? 'all alerts'}.` : muteLine(mute));
}

export function muteLine({ target, kind, until, author }: AlertMute): string {
  const subject = `Alerts ${kind === 'destination' ? 'to' : 'for'} ${kind ? `${kind} ` : ''}${target}`;
  return printable(
    `${target === undefined ? 'All alerts' : subject} are muted until ${shownTime(until)} UTC, by ${author}.`,
  );
}
