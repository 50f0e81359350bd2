/** A POST that turns its connection into a raw stream, as Docker's attach does. */
import type { Duplex } from 'node:stream';
import { openRequest, readText, TimeoutError } from './request.js';

const refusalBytesMax = 64 * 1024;

/**
 * Resolves with undefined if the upgrade succeeded, and `connection` is now the raw stream. Otherwise closes the
 * connection and resolves with the server's response.
 */
export function upgrade(
  connection: Duplex,
  { path, json, timeoutMs }: { path: string; json: unknown; timeoutMs: number },
): Promise<{ status: number; text: string } | undefined> {
  const body = Buffer.from(JSON.stringify(json));
  const headers = {
    connection: 'Upgrade',
    upgrade: 'tcp',
    'content-type': 'application/json',
    'content-length': body.length,
  };
  const request = openRequest({ connection, method: 'POST', path, headers });
  const timer = setTimeout(() => request.destroy(new TimeoutError(timeoutMs)), timeoutMs);
  return new Promise<{ status: number; text: string } | undefined>((resolve, reject) => {
    request.on('error', reject);
    request.once('upgrade', (_response, socket, head) => {
      socket.on('error', () => socket.destroy());
      if (head.length > 0) socket.unshift(head);
      resolve(undefined);
    });
    request.once('response', (response) => {
      readText(response, refusalBytesMax)
        .finally(() => connection.destroy())
        .then((text) => resolve({ status: response.statusCode ?? 502, text }), reject);
    });
    request.end(body);
  }).finally(() => clearTimeout(timer));
}
