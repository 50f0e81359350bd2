/** One HTTP request. It follows no redirect, and goes straight to its target whatever the proxy settings are. */
import { request as plainRequest, type ClientRequest, type IncomingMessage } from 'node:http';
import { request as tlsRequest, type RequestOptions } from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';

interface RequestHead extends Omit<RequestOptions, 'createConnection' | 'timeout'> {
  /** An open connection to use instead of `host` or `socketPath`. */
  connection?: Duplex;
}

export interface HttpRequest extends RequestHead {
  /** If this is a function, it must write the body and end the request. */
  body?: string | Uint8Array | AsyncIterable<Uint8Array> | ((call: ClientRequest) => void) | undefined;
  /** The time limit for everything, from connecting to the last byte of the response. */
  timeoutMs?: number;
  /** The time limit until the response begins, for responses that are streams. */
  headTimeoutMs?: number;
}

export class TimeoutError extends Error {
  constructor(ms: number) {
    super(`no answer within ${ms / 1000} s`);
  }
}

/** For relays and upgraded connections, which need the request's events. Everything else uses `send`. */
export function openRequest({ connection, ...options }: RequestHead): ClientRequest {
  // Never Node's global agent: in Node.js 24, NODE_USE_ENV_PROXY makes it send everything to the proxy.
  const way = connection
    ? { createConnection: () => connection as Socket }
    : { agent: options.agent ?? false };
  return (options.protocol === 'https:' ? tlsRequest : plainRequest)({ ...options, ...way });
}

/** Resolves when the response begins, whatever its status. Connection errors are Node's own, with their codes. */
export function send({ body, timeoutMs, headTimeoutMs, ...head }: HttpRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const call = openRequest(head);
    let response: IncomingMessage | undefined;
    const limit = (ms: number | undefined): NodeJS.Timeout | undefined =>
      ms === undefined ? undefined : setTimeout(() => fail(new TimeoutError(ms)), ms);
    const [timer, headTimer] = [limit(timeoutMs), limit(headTimeoutMs)];
    // Handle an abort ourselves while the request waits for its agent's connection, because Node emits no event then.
    const abort = (): void => void (head.agent && call.socket === null && fail(head.signal?.reason as Error));
    const cleanUp = (): void => {
      clearTimeout(timer);
      clearTimeout(headTimer);
      head.signal?.removeEventListener('abort', abort);
    };
    const fail = (error: Error): void => {
      cleanUp();
      reject(error);
      (response ?? call).destroy(error);
    };
    head.signal?.addEventListener('abort', abort);
    call.on('error', reject).once('close', cleanUp);
    call.once('response', (begun) => {
      clearTimeout(headTimer);
      resolve((response = begun));
    });
    if (typeof body === 'function') body(call);
    else if (typeof body === 'object' && Symbol.asyncIterator in body) pipeline(body, call).catch(reject);
    else call.end(body);
  });
}

/** Returns undefined, and closes the response, if it is larger than `bytesMax`. */
export async function readBytes(
  response: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export async function readText(response: AsyncIterable<Buffer>, bytesMax: number): Promise<string> {
  const bytes = await readBytes(response, bytesMax);
  if (bytes === undefined) throw new Error(`the response is larger than ${bytesMax} bytes`);
  return bytes.toString();
}
