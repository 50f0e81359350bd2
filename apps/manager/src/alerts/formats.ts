/** A notice in each destination's format. Names and log lines come from users, so no format may read them as markup. Pure. */
import { formatSpan } from '#libs/model';
import { createHmac } from 'node:crypto';
import { stripVTControlCharacters } from 'node:util';
import { shortened } from '../events/event-record.js';
import type { Destination } from './alert-tables.js';
import type { Notice } from './notice.js';

export interface Origin {
  cluster: string;
  /** The host name of the manager that sends. */
  manager: string;
  nowMs: number;
}

export interface Post {
  url: URL;
  headers: Record<string, string>;
  body: string;
}

export const secretPrefix = 'whsec_';

const headings = {
  problem: 'Problem',
  reminder: 'Still a problem',
  resolved: 'Resolved',
  event: 'Failure',
  test: 'Test',
};
const json = { 'content-type': 'application/json' };
const slackSectionLengthMax = 3_000;
const discordLengthMax = 2_000;
const discordSuppressEmbeds = 4;
/** ntfy turns a message of 4,096 bytes or more into an attachment. */
const ntfyBytesMax = 4_000;

const oneLine = (text: string): string =>
  stripVTControlCharacters(text).replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, ' ');

export const titleOf = ({ type, message }: Notice): string =>
  shortened(oneLine(`${headings[type]}: ${message}`), 150);

/** Shortens the prose until the text fits. A command is left out whole, because half of one could do something else. */
export function textOf(notice: Notice, { manager }: Origin, fits = (_text: string): boolean => true): string {
  const { type, message, details, commands, sinceMs, atMs } = notice;
  const began = `${new Date(sinceMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
  const lasted = formatSpan(Math.max(0, atMs - sinceMs));
  const when =
    type === 'resolved'
      ? `Began ${began} and lasted ${lasted}`
      : type === 'event' || type === 'test'
        ? began
        : `Since ${began}`;
  for (let lengthMax = 1_600; ; lengthMax = Math.floor(lengthMax / 2)) {
    const kept = commands.filter(({ length }) => length <= 4 * lengthMax);
    const text = [
      `${headings[type]}: ${shortened(message, 2 * lengthMax)}`,
      ...details.map((line) => `  ${shortened(line, lengthMax)}`),
      ...(kept.length === 0 ? [] : ['', type === 'resolved' ? 'If it returns:' : 'Try:']),
      ...kept.map((command) => `  ${command}`),
      '',
      `${when}. Sent by Enxame on ${manager}.`,
    ]
      .map(oneLine)
      .join('\n');
    if (fits(text) || lengthMax === 1) return text;
  }
}

export function postOf(
  { kind, url: address, secret }: Pick<Destination, 'kind' | 'url' | 'secret'>,
  notice: Notice,
  origin: Origin,
): Post {
  const url = new URL(address);
  if (kind === 'slack') return { url, headers: json, body: JSON.stringify(forSlack(notice, origin)) };
  if (kind === 'discord') {
    // Without `wait`, Discord reports success for a message that it did not save.
    url.searchParams.set('wait', 'true');
    const content = codeBlock(textOf(notice, origin, (text) => codeBlock(text).length <= discordLengthMax));
    const body = { content, allowed_mentions: { parse: [] }, flags: discordSuppressEmbeds };
    return { url, headers: json, body: JSON.stringify(body) };
  }
  if (kind === 'ntfy') {
    const isBad = notice.type !== 'resolved' && notice.type !== 'test';
    // Parameters carry any text, which headers do not. Those in the user's URL win.
    const parameters = {
      title: titleOf(notice),
      priority: isBad ? 'high' : 'default',
      tags: isBad ? 'warning' : 'white_check_mark',
    };
    for (const [name, value] of Object.entries(parameters))
      if (!url.searchParams.has(name)) url.searchParams.set(name, value);
    const body = textOf(notice, origin, (text) => Buffer.byteLength(text) <= ntfyBytesMax);
    return { url, headers: { 'content-type': 'text/plain; charset=utf-8' }, body };
  }
  return { url, ...signedJson(secret ?? '', notice, origin) };
}

/** In Slack, every mention and link starts with `<`. */
const slackEscaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

function forSlack(notice: Notice, origin: Origin): object {
  const text = slackEscaped(
    textOf(notice, origin, (each) => slackEscaped(each).length <= slackSectionLengthMax),
  );
  return {
    // Shown in notifications. Servers that imitate Slack's webhooks also take a bare @name for a mention.
    text: slackEscaped(titleOf(notice)).replaceAll('@', '@\u200b'),
    mrkdwn: false,
    unfurl_links: false,
    unfurl_media: false,
    blocks: [{ type: 'section', text: { type: 'plain_text', text, emoji: false } }],
  };
}

/** A zero-width space after each backtick keeps the text from ending the block. */
const codeBlock = (text: string): string => ['```', text.replaceAll('`', '`\u200b'), '```'].join('\n');

/** Signed as in the Standard Webhooks specification, so that its libraries can verify it. */
function signedJson(secret: string, notice: Notice, { cluster, manager, nowMs }: Origin): Omit<Post, 'url'> {
  const { id, type, key, message, details, commands, service, stack, node } = notice;
  const [since, time] = [notice.sinceMs, notice.atMs].map((ms) => new Date(ms).toISOString());
  const body = JSON.stringify({
    id,
    type,
    key,
    message,
    details,
    commands,
    service,
    stack,
    node,
    since,
    time,
    cluster,
    manager,
  });
  const timestamp = String(Math.floor(nowMs / 1_000));
  const signature = createHmac('sha256', Buffer.from(secret.slice(secretPrefix.length), 'base64'))
    .update(`${id}.${timestamp}.${body}`)
    .digest('base64');
  const headers = {
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': `v1,${signature}`,
  };
  return { headers: { ...json, ...headers }, body };
}
