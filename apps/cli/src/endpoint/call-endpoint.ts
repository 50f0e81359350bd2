/** One JSON request to an endpoint. */
import { ApiClient, type TextResponse } from '#libs/api-client';
import { describeError } from '#libs/model';
import { UserError } from '../user-error.js';
import type { Endpoint } from './endpoint.js';
import { otherManagersHint } from './managers-of-context.js';
import { transportTo } from './transport.js';

export interface EndpointCall {
  method: 'GET' | 'POST';
  path: string;
  timeoutMs: number;
}

export function callEndpoint(
  endpoint: Endpoint,
  { method, path, timeoutMs }: EndpointCall,
): Promise<TextResponse> {
  return new ApiClient(transportTo(endpoint, timeoutMs)).text(method, path);
}

export function unreachable(endpoint: Endpoint, cause: unknown): UserError {
  const { host, context } = endpoint;
  const what = context === undefined ? host : `Docker context "${context}" (${host})`;
  const reason = cause instanceof UserError ? cause.message : describeError(cause);
  return new UserError(`cannot reach ${what}: ${reason}${otherManagersHint(context)}`, { cause });
}
