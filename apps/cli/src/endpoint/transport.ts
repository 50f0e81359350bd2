/** Carries the API client's requests to an endpoint, each on its own connection. */
import { errorCodeHeader } from '#libs/model';
import { send } from '#libs/http';
import type { Transport } from '#libs/api-client';
import type { Socket } from 'node:net';
import { connect, type Endpoint } from './endpoint.js';

/** `timeoutMs` is how long the server may stay silent. Errors are Node's own, with their codes. */
export function transportTo(endpoint: Endpoint, timeoutMs: number): Transport {
  return async ({ method, path, headers, body, signal }) => {
    const connection = await connect(endpoint);
    const giveUp = (): void =>
      void connection.destroy(new Error(`no response within ${timeoutMs / 1_000} s`));
    // A stream over ssh has no idle timer, so it gets one here.
    const timer = 'setTimeout' in connection ? undefined : setTimeout(giveUp, timeoutMs);
    if (timer === undefined) (connection as Socket).setTimeout(timeoutMs, giveUp);
    connection.once('close', () => clearTimeout(timer));
    const response = await send({ connection, method, path, headers, body, signal });
    if (timer !== undefined) connection.on('data', () => timer.refresh());
    response.once('close', () => connection.destroy());
    return {
      status: response.statusCode ?? 0,
      errorCode: response.headers[errorCodeHeader]?.toString(),
      body: response,
    };
  };
}
