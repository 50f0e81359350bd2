/** One attempt to reach a destination. */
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
import { urlToHttpOptions } from 'node:url';
import { shortened } from '../events/event-record.js';
import type { Destination } from './alert-tables.js';
import { postOf, textOf, titleOf, type Origin } from './formats.js';
import type { Notice } from './notice.js';

export interface DeliveryFailure {
  /** Has nothing of the destination's address, so viewers may see it. */
  reason: string;
  /** The server's or the system's own words, for admins. */
  detail: string;
  retryAfterMs?: number;
  /** The server objects to this message, and may accept others. */
  isRejected?: boolean;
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
      return await call(new URL(destination.url), {}, origin);
    if (destination.kind === 'email') return await sendMail(destination, notice, origin);
    const { url, ...post } = postOf(destination, notice, origin);
    return await call(url, { method: 'POST', ...post }, origin);
  } catch (error) {
    const { code = '' } = error as { code?: string };
    const detail = shortened(describeError(error), 300);
    const [, reason = 'the connection failed'] =
      reasons.find(([words]) => words.test(`${code} ${detail}`)) ?? [];
    return { reason, detail, isRejected: code === 'EMESSAGE' };
  }
}

async function call(
  url: URL,
  more: Pick<HttpRequest, 'method' | 'headers' | 'body'>,
  { nowMs }: Origin,
): Promise<DeliveryFailure | undefined> {
  const request = { ...more, headers: { 'user-agent': 'Enxame', ...more.headers }, timeoutMs };
  const response = await (url.protocol === 'https:'
    ? sendOutside(url, request)
    : send({ ...urlToHttpOptions(url), ...request }));
  const { statusCode: status = 0, headers } = response;
  // The status decides, even if the body never ends.
  const body = await readBytes(response, 16_384).catch(() => undefined);
  if (status >= 200 && status < 300) return undefined;
  const after = headers['retry-after'] ?? '';
  const waitMs = /^[\d.]+$/.test(after) ? Number(after) * 1_000 : Date.parse(after) - nowMs;
  return {
    reason: `it answered with status ${status}`,
    detail: status < 400 ? 'redirects are not followed' : shortened(body?.toString().trim() ?? '', 300),
    retryAfterMs: waitMs > 0 ? Math.min(waitMs, retryAfterMsMax) : undefined,
    isRejected: [400, 413, 422].includes(status),
  };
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
    secure,
    // A password goes only to a verified server. Without one, any encryption is better than the plain text that is allowed too.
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
