/** The API clients of the CLI's commands. */
import { ApiClient } from '#libs/api-client';
import { unreachable } from './endpoint/call-endpoint.js';
import { currentEndpoint, type Endpoint } from './endpoint/endpoint.js';
import { transportTo } from './endpoint/transport.js';

/**
 * Returns a client for the endpoint, by default that of the current Docker context. A failed connection throws a
 * message for the user.
 */
export function apiClient(endpoint: Endpoint = currentEndpoint(), timeoutMs = 60_000): ApiClient {
  const transport = transportTo(endpoint, timeoutMs);
  return new ApiClient((request) =>
    transport(request).catch((cause: unknown) => Promise.reject(unreachable(endpoint, cause))),
  );
}

/** Returns a client for a local socket. A failed connection throws Node's own error, so callers can check its code. */
export function socketClient(socketPath: string, timeoutMs = 10_000): ApiClient {
  return new ApiClient(transportTo({ host: `unix://${socketPath}` }, timeoutMs));
}
