/**
 * Decides whether a 2xx answer means that the alert was posted. A sign-in page, a wrong path and some real services
 * answer 200 and post nothing. Pure.
 */
import type { DestinationKind } from './alert-tables.js';

export interface Doubt {
  reason: string;
  /** The server may have posted the message. It is not sent again, because that could repeat it forever. */
  mayBePosted?: true;
}

type Fields = Readonly<Record<string, unknown>>;

export const unconfirmed = 'its answer does not confirm the message';

/** Slack and Mattermost answer `ok`. The JSON forms are those of Slack's workflows, Rocket.Chat and Zulip. */
const isSlackSuccess = (text: string, { ok, success, result }: Fields): boolean =>
  /^ok$/i.test(text) || ok === true || success === true || result === 'success';

/** Teams workflows, heartbeats and plain webhooks have no fixed answer. */
const confirmations: Partial<Record<DestinationKind, (text: string, fields: Fields) => boolean>> = {
  slack: isSlackSuccess,
  mattermost: isSlackSuccess,
  // Discord and ntfy answer with the message that they have stored.
  discord: (_, { id, channel_id: channel }) => typeof id === 'string' && typeof channel === 'string',
  ntfy: (_, { id, event }) => typeof id === 'string' && event === 'message',
  telegram: (_, { ok }) => ok === true,
};

/** `text` is undefined if the body was too long or did not end. Returns undefined if the message counts as sent. */
export function doubtAbout(kind: DestinationKind, text: string | undefined, type = ''): Doubt | undefined {
  // Healthchecks.io, including self-hosted copies, reports these two errors with status 200.
  if (text === 'OK (not found)') return { reason: 'the monitor does not know this check' };
  if (text === 'OK (rate limited)')
    return { reason: 'the monitor ignored the request because it gets too many' };
  // The manual promises a webhook's receiver that any 2xx is enough.
  if (kind === 'webhook') return undefined;
  // Many frameworks also label a plain "ok" as HTML, so the type decides only without a body.
  if (text === undefined ? /html/i.test(type) : /^<(!|[a-z])/i.test(text))
    return { reason: 'it answered with a web page, so its address is probably wrong' };
  const fields = fieldsOf(text ?? '');
  if (fields['ok'] === false || fields['success'] === false) return { reason: 'its answer reports an error' };
  // The retired Office 365 connectors report errors with status 200.
  if (kind === 'teams' && /delivery failed|returned HTTP error/i.test(text ?? ''))
    return { reason: 'Teams did not post the message' };
  return confirmations[kind]?.(text ?? '', fields) === false
    ? { reason: unconfirmed, mayBePosted: true }
    : undefined;
}

function fieldsOf(text: string): Fields {
  try {
    return Object(JSON.parse(text)) as Fields;
  } catch {
    return {};
  }
}
