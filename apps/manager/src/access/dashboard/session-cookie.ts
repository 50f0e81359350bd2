/**
 * Browsers send a cookie to every port of a host, and so to any service that is published on a manager. The cookie is
 * therefore only half of a session: the token XOR a random key. The page keeps the key in localStorage, which other
 * ports cannot read, and scripts cannot read the cookie. Pure.
 */
import { sessionKeyHeader } from '#libs/api-client';
import type { IncomingHttpHeaders } from 'node:http';
import { sessionLifeMs } from './sessions.js';

/** Includes the port, so that several clusters on localhost do not replace each other's sessions. */
function cookieName({ host = '' }: IncomingHttpHeaders): string {
  return `enxame-session${/:\d+$/.exec(host)?.[0].replace(':', '-') ?? ''}`;
}

function xor(data: Uint8Array, key: Uint8Array): Buffer {
  return Buffer.from(data.map((byte, index) => byte ^ (key[index] ?? 0)));
}

/** The value for Set-Cookie. `key` is as long as `secret`. Without a session, it removes the cookie. */
export function sessionCookie(
  headers: IncomingHttpHeaders,
  isSecure: boolean,
  session?: { secret: string; key: Uint8Array },
): string {
  const value = session ? xor(Buffer.from(session.secret), session.key).toString('base64url') : '';
  const attributes = `Max-Age=${session ? sessionLifeMs / 1_000 : 0}; Path=/; HttpOnly; SameSite=Strict`;
  return `${cookieName(headers)}=${value}; ${attributes}${isSecure ? '; Secure' : ''}`;
}

/** The token, if the request has both the cookie and a key. */
export function secretOfSession(headers: IncomingHttpHeaders): string | undefined {
  const key = headers[sessionKeyHeader] ?? headers['sec-websocket-protocol']?.split(',')[1]?.trim();
  const prefix = `${cookieName(headers)}=`;
  const cookie = headers.cookie?.split(/; */).find((each) => each.startsWith(prefix));
  if (typeof key !== 'string' || cookie === undefined) return undefined;
  const secret = xor(Buffer.from(cookie.slice(prefix.length), 'base64url'), Buffer.from(key, 'base64url'));
  return /^[\w-]+$/.exec(secret.toString('latin1'))?.[0];
}
