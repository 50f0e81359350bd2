/** Makes one attempt to deliver a notice to a destination. */
import {
  machineCas,
  readBytes,
  send,
  sendOutside,
  TimeoutError,
  tunnelOutside,
  type HttpRequest,
} from '#libs/http';
import { describeError } from '#libs/model';
import { Socket } from 'node:net';
import { hostname } from 'node:os';
import { domainToASCII, urlToHttpOptions } from 'node:url';
import { shortened } from '../events/event-record.js';
import type { Destination } from './alert-tables.js';
import { doubtAbout } from './answers.js';
import { postOf, textOf, titleOf, type Origin } from './formats.js';
import type { Notice } from './notice.js';

export interface DeliveryFailure {
  /** Contains no part of the destination's address, so viewers may see it. */
  reason: string;
  /** The original error text from the server or the operating system. Only for admins. */
  detail: string;
  retryAfterMs?: number;
  /** The server rejected this particular message, and may accept others. */
  isRejected?: boolean;
  /** The message is not sent again. See `Doubt`. */
  mayBePosted?: true;
}

type Address = Pick<Destination, 'kind' | 'url' | 'secret' | 'mail'>;

const timeoutMs = 20_000;
const retryAfterMsMax = 3_600_000;

const reasons: [RegExp, string][] = [
  [/ECONNREFUSED/, 'the connection was refused'],
  [/ENOTFOUND|EAI_AGAIN|EDNS/, 'its host name cannot be resolved'],
  [/EAUTH/, 'the mail server refused the login'],
  [/EENVELOPE/, 'the mail server refused the sender or the recipient'],
  [/EMESSAGE/, 'the mail server refused the message'],
  [/certificate/i, 'its TLS certificate is not trusted'],
  [/ETLS|SSL/, 'the connection cannot be encrypted'],
  [/ETIMEDOUT|no answer within/, 'it does not answer'],
];

/** Resolves to undefined on success, and never rejects. A heartbeat has no notice. */
export async function deliver(
  destination: Address,
  notice: Notice | undefined,
  origin: Origin,
): Promise<DeliveryFailure | undefined> {
  try {
    if (notice === undefined || destination.kind === 'heartbeat')
      return await call(destination.kind, new URL(destination.url), {}, origin);
    if (destination.kind === 'email') return await sendMail(destination, notice, origin);
    const { url, ...post } = postOf(destination, notice, origin);
    return await call(destination.kind, url, { method: 'POST', ...post }, origin);
  } catch (error) {
    const { code = '', responseCode = 0 } = error as { code?: string; responseCode?: number };
    const detail = shortened(describeError(error), 300);
    // Keep retrying after an SMTP 4xx reply, because it is temporary. Greylisting, for example, lasts minutes.
    if (responseCode >= 400 && responseCode < 500 && code !== 'ETLS')
      return { reason: 'the mail server asked to try again later', detail, isRejected: false };
    const [, reason = 'the connection failed'] =
      reasons.find(([words]) => words.test(`${code} ${detail}`)) ?? [];
    return { reason, detail, isRejected: code === 'EMESSAGE' && responseCode >= 500 };
  }
}

async function call(
  kind: Address['kind'],
  url: URL,
  more: Pick<HttpRequest, 'method' | 'headers' | 'body'>,
  { nowMs }: Origin,
): Promise<DeliveryFailure | undefined> {
  const request = { ...more, headers: { 'user-agent': 'Enxame', ...more.headers }, timeoutMs };
  const response = await (url.protocol === 'https:'
    ? sendOutside(url, request)
    : send({ ...urlToHttpOptions(url), ...request }));
  const { statusCode: status = 0, headers } = response;
  const body = await readBytes(response, 65_536).catch(() => undefined);
  const answer = body?.toString().trim() ?? '';
  const detail = shortened(answer, 300);
  if (status >= 200 && status < 300) {
    const doubt = doubtAbout(kind, body && answer, headers['content-type']);
    return doubt && { ...doubt, detail, retryAfterMs: 60_000 };
  }
  const after = headers['retry-after'] ?? '';
  const waitMs = /^[\d.]+$/.test(after) ? Number(after) * 1_000 : Date.parse(after) - nowMs;
  return {
    reason: `it answered with status ${status}`,
    detail: status < 400 ? 'redirects are not followed' : detail,
    retryAfterMs: waitMs > 0 ? Math.min(waitMs, retryAfterMsMax) : undefined,
    // Telegram also answers 400 if the chat is gone. Do not count that as a rejection, because the message is not at
    // fault.
    isRejected:
      [400, 413, 422].includes(status) && !(kind === 'telegram' && /chat|thread|topic|rights/i.test(answer)),
  };
}

/** The name for SMTP's EHLO. Google's relay refuses the `[127.0.0.1]` that nodemailer sends for a host without a domain. */
export function greetingName(host: string, sender: string): string {
  const isPublic = host.includes('.') && !/^localhost\b|\.(local|localdomain|internal|lan)$/i.test(host);
  return isPublic ? host : domainToASCII(sender.split('@')[1] ?? '') || host;
}

async function sendMail({ url: address, mail }: Address, notice: Notice, origin: Origin): Promise<undefined> {
  const { createTransport } = await import('nodemailer');
  const url = new URL(address);
  const secure = url.protocol === 'smtps:' || url.port === '465';
  const hasLogin = url.username !== '';
  const server = {
    host: urlToHttpOptions(url).hostname!,
    port: Number(url.port || (secure ? 465 : hasLogin ? 587 : 25)),
  };
  // Like plain HTTP, mail that needs no TLS is meant for a server nearby, and uses no proxy.
  const tunnel = secure || hasLogin ? await tunnelOutside(server, timeoutMs) : undefined;
  const socket = tunnel ?? new Socket();
  const transport = createTransport({
    ...(tunnel ? { connection: tunnel } : { socket }),
    ...server,
    name: greetingName(hostname(), mail!.from),
    secure,
    // A password is sent only to a verified server. Without a password, plain text is allowed, so unverified TLS is
    // accepted too.
    requireTLS: hasLogin,
    tls: secure || hasLogin ? { ca: machineCas() } : { rejectUnauthorized: false },
    ...(hasLogin && {
      auth: { user: decodeURIComponent(url.username), pass: decodeURIComponent(url.password) },
    }),
  });
  let timer: NodeJS.Timeout | undefined;
  try {
    await Promise.race([
      new Promise(
        (_resolve, reject) => (timer = setTimeout(() => reject(new TimeoutError(timeoutMs)), timeoutMs)),
      ),
      transport.sendMail({
        from: { name: 'Enxame', address: mail!.from },
        to: mail!.to,
        subject: titleOf(notice),
        text: textOf(notice, origin),
        messageId: `<${notice.id}@${mail!.from.split('@')[1]}>`,
        headers: {
          'Auto-Submitted': 'auto-generated',
          'X-Enxame-Type': notice.type,
          'X-Enxame-Key': notice.key,
        },
      }),
    ]);
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
