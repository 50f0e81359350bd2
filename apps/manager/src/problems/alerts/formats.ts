/**
 * Formats a notice for each kind of destination. Names and log lines come from users, so they must never be interpreted
 * as markup. Pure.
 */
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
const headingOf = ({ type, isWorse }: Notice): string => (isWorse ? 'Worse' : headings[type]);
const json = { 'content-type': 'application/json' };
const slackSectionLengthMax = 3_000;
const discordLengthMax = 2_000;
const discordSuppressEmbeds = 4;
/** ntfy turns a message of 4,096 bytes or more into an attachment. */
const ntfyBytesMax = 4_000;
const telegramLengthMax = 4_096;
/** Older Mattermost servers split a longer post, which would break its code block. */
const mattermostLengthMax = 4_000;
/** Mattermost accepts Slack's webhooks, but shows only their `text`. */
const mattermostPath = /\/hooks\/[a-z0-9]{26}$/;
/** Teams allows 28 KB for the whole card. */
const teamsBytesMax = 20_000;

const oneLine = (text: string): string =>
  stripVTControlCharacters(text).replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, ' ');

export const titleOf = (notice: Notice): string =>
  shortened(oneLine(`${headingOf(notice)}: ${notice.message}`), 150);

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
      `${headingOf(notice)}: ${shortened(message, 2 * lengthMax)}`,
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
  const post = (body: object): Post => ({ url, headers: json, body: JSON.stringify(body) });
  const inCodeBlock = (lengthMax: number): string =>
    codeBlock(textOf(notice, origin, (text) => codeBlock(text).length <= lengthMax));
  if (kind === 'mattermost' || (kind === 'slack' && mattermostPath.test(url.pathname)))
    return post({ text: inCodeBlock(mattermostLengthMax) });
  if (kind === 'slack') return post(forSlack(notice, origin));
  if (kind === 'teams')
    return post(
      teamsCard(
        textOf(notice, origin, (text) => Buffer.byteLength(JSON.stringify(teamsCard(text))) <= teamsBytesMax),
      ),
    );
  if (kind === 'telegram') {
    const text = textOf(notice, origin, ({ length }) => length <= telegramLengthMax);
    // The URL's parameters name the chat. Telegram finds no mentions, commands or links in preformatted text.
    const parameters = Object.fromEntries(url.searchParams);
    url.search = '';
    return post({
      ...parameters,
      text,
      parse_mode: undefined,
      entities: [{ type: 'pre', offset: 0, length: text.length }],
    });
  }
  if (kind === 'discord') {
    // Without `wait`, Discord reports success for a message that it did not save.
    url.searchParams.set('wait', 'true');
    const content = inCodeBlock(discordLengthMax);
    return post({ content, allowed_mentions: { parse: [] }, flags: discordSuppressEmbeds });
  }
  if (kind === 'ntfy') {
    const isBad = notice.type !== 'resolved' && notice.type !== 'test';
    // Use query parameters, because headers cannot carry arbitrary text. Parameters in the user's URL take precedence.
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

/** Escaping `<` is enough to disable Slack's mentions and links, because they all start with it. */
const slackEscaped = (text: string): string =>
  text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');

function forSlack(notice: Notice, origin: Origin): object {
  const text = slackEscaped(
    textOf(notice, origin, (each) => slackEscaped(each).length <= slackSectionLengthMax),
  );
  return {
    // Shown in notifications. Servers that imitate Slack's webhooks also treat a bare @name as a mention.
    text: slackEscaped(titleOf(notice)).replaceAll('@', '@\u200b'),
    mrkdwn: false,
    unfurl_links: false,
    unfurl_media: false,
    blocks: [{ type: 'section', text: { type: 'plain_text', text, emoji: false } }],
  };
}

/** A Teams workflow posts only Adaptive Cards. Unlike a TextBlock, a TextRun is not read as Markdown. */
function teamsCard(text: string): object {
  const body = text
    .split('\n')
    .filter((line) => line !== '')
    .map((line, index) => {
      const style = index === 0 ? { weight: 'Bolder' } : line.startsWith(' ') && { fontType: 'Monospace' };
      return {
        type: 'RichTextBlock',
        spacing: 'Small',
        inlines: [{ type: 'TextRun', text: line.trim(), ...style }],
      };
    });
  const content = { type: 'AdaptiveCard', version: '1.2', msteams: { width: 'Full' }, body };
  return {
    type: 'message',
    attachments: [{ contentType: 'application/vnd.microsoft.card.adaptive', content }],
  };
}

/** A zero-width space after each backtick keeps the text from ending the block. */
const codeBlock = (text: string): string => ['```', text.replaceAll('`', '`\u200b'), '```'].join('\n');

/** Signed as in the Standard Webhooks specification, so that its libraries can verify it. */
function signedJson(secret: string, notice: Notice, { cluster, manager, nowMs }: Origin): Omit<Post, 'url'> {
  const { id, type, key, message, details, commands, service, stack, node, severity, isWorse } = notice;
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
    severity,
    worse: isWorse,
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
