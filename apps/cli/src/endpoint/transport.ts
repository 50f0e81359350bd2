/** The CLI's only HTTP code: carries the API client's requests to an endpoint, each on its own connection. */
import type { Transport } from '#libs/api-client';
import { request, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { connect, type Endpoint } from './endpoint.js';

/** `timeoutMs` is how long the server may stay silent. Errors are Node's own, with their codes. */
export function transportTo(endpoint: Endpoint, timeoutMs: number): Transport {
  return async ({ method, path, headers, body, signal }) => {
    const connection = await connect(endpoint);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const call = request(
        { method, path, headers, signal, createConnection: () => connection as Socket },
        resolve,
      );
      const giveUp = (): void => void call.destroy(new Error(`no response within ${timeoutMs / 1_000} s`));
      if ('setTimeout' in connection) (connection as Socket).setTimeout(timeoutMs, giveUp);
      else {
        // A stream over ssh has no idle timer.
        const timer = setTimeout(giveUp, timeoutMs);
        call.once('response', () => connection.on('data', () => timer.refresh()));
        call.once('close', () => clearTimeout(timer));
      }
      call.on('error', reject);
      if (typeof body === 'object') pipeline(body, call).catch(reject);
      else call.end(body);
    });
    response.once('close', () => connection.destroy());
    return { status: response.statusCode ?? 0, body: response };
  };
}
