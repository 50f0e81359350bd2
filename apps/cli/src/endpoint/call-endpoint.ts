/** One JSON request to an endpoint. */
import { describeError } from '#libs/model';
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { UserError } from '../user-error.js';
import { connect, type Endpoint } from './endpoint.js';
import { otherManagersHint } from './managers-of-context.js';

export interface EndpointCall {
  method: 'GET' | 'POST';
  path: string;
  timeoutMs: number;
}

export async function callEndpoint(
  endpoint: Endpoint,
  { method, path, timeoutMs }: EndpointCall,
): Promise<{ status: number; body: string }> {
  const connection = await connect(endpoint);
  const call = request({ method, path, createConnection: () => connection });
  const timer = setTimeout(
    () => call.destroy(new Error(`no response within ${timeoutMs / 1000} s`)),
    timeoutMs,
  );
  try {
    const [response] = (await once(call.end(), 'response')) as [IncomingMessage];
    // From here on, the response reports errors.
    call.on('error', () => undefined);
    return { status: response.statusCode ?? 0, body: await text(response) };
  } finally {
    clearTimeout(timer);
    connection.destroy();
  }
}

export function unreachable(endpoint: Endpoint, cause: unknown): UserError {
  const { host, context } = endpoint;
  const what = context === undefined ? host : `Docker context "${context}" (${host})`;
  const reason = cause instanceof UserError ? cause.message : describeError(cause);
  return new UserError(`cannot reach ${what}: ${reason}${otherManagersHint(context)}`, { cause });
}
