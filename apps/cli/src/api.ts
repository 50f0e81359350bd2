/** The API client of the CLI's commands, connected through the current Docker context. */
import { ApiClient, type Transport } from '#libs/api-client';
import { describeError } from '#libs/model';
import { request, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { connect, currentEndpoint, type Endpoint } from './endpoint/endpoint.js';
import { UserError } from './user-error.js';

/** `timeoutMs` is how long the server may stay silent. Streams send keep-alive lines more often. */
export function apiClient(endpoint: Endpoint = currentEndpoint(), timeoutMs = 60_000): ApiClient {
  return new ApiClient(transportTo(endpoint, timeoutMs));
}

function transportTo(endpoint: Endpoint, timeoutMs: number): Transport {
  const failure = (cause: unknown): UserError => {
    const context = endpoint.context === undefined ? '' : ` (Docker context ${endpoint.context})`;
    return new UserError(`cannot reach ${endpoint.host}${context}: ${describeError(cause)}`, { cause });
  };
  return async ({ method, path, headers, body, signal }) => {
    const connection = await connect(endpoint).catch((cause: unknown) => {
      throw cause instanceof UserError ? cause : failure(cause);
    });
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const call = request(
        { method, path, headers, signal, createConnection: () => connection as Socket },
        resolve,
      );
      const giveUp = (): void => void call.destroy(new Error(`no response within ${timeoutMs / 1_000} s`));
      const timer = setTimeout(giveUp, timeoutMs);
      for (const event of ['response', 'close']) call.once(event, () => clearTimeout(timer));
      // Not available over ssh, which has its own keep-alive.
      (connection as Partial<Socket>).setTimeout?.(timeoutMs, giveUp);
      call.on('error', (cause) => reject(failure(cause)));
      call.end(body);
    });
    return { status: response.statusCode ?? 0, body: response };
  };
}
