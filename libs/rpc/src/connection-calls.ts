/**
 * Makes gRPC calls over an existing connection, which the other side may have opened. grpc-js cannot do that, because
 * it always dials. The wire format is specified in gRPC's "gRPC over HTTP2".
 */
import { EnxameError } from '#libs/model';
import { Metadata, status, type MethodDefinition, type ServiceError } from '@grpc/grpc-js';
import {
  connect,
  constants,
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type IncomingHttpHeaders,
} from 'node:http2';
import type { Duplex } from 'node:stream';
import { fromServiceError } from './errors.js';
import { messageBytesMax } from './client.js';

const windowBytes = 4 * 1024 * 1024;
const frameHeadBytes = 5;

export type CallMetadata = Readonly<Record<string, string | string[]>>;

/** A bidirectional streaming call. */
export interface MessageStream<Sent, Received> extends AsyncIterable<Received> {
  /** Resolves when there is room for more. */
  send(message: Sent): Promise<void>;
  /** Ends the sending side. */
  end(): void;
  cancel(): void;
}

export class ConnectionCalls {
  readonly #session: ClientHttp2Session;

  constructor(connection: Duplex) {
    this.#session = connect('http://localhost', {
      createConnection: () => connection,
      settings: { initialWindowSize: windowBytes, enablePush: false },
    });
    this.#session.once('connect', () => this.#session.setLocalWindowSize(windowBytes));
    // Ignore the event, because the session's pending calls reject with the same error.
    this.#session.on('error', () => undefined);
  }

  /** Rejects with the other side's error; `signal` cancels the call. */
  async unary<Request, Response>(
    method: MethodDefinition<Request, Response>,
    request: Request,
    signal?: AbortSignal,
  ): Promise<Response> {
    const call = this.stream(method, {}, signal);
    await call.send(request);
    call.end();
    let answer: Response | undefined;
    for await (const message of call) answer = message;
    if (answer === undefined)
      throw new EnxameError('internal', `the client sent no response to ${method.path}`);
    return answer;
  }

  stream<Request, Response>(
    method: MethodDefinition<Request, Response>,
    metadata: CallMetadata,
    signal?: AbortSignal,
  ): MessageStream<Request, Response> {
    if (this.#session.closed || this.#session.destroyed) {
      throw new EnxameError('unavailable', 'the client disconnected');
    }
    const stream = this.#session.request(
      {
        ...metadata,
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: method.path,
        [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
        [constants.HTTP2_HEADER_TE]: 'trailers',
      },
      signal === undefined ? {} : { signal },
    );
    const outcome = outcomeOf(stream);
    return {
      async send(message) {
        if (stream.destroyed || stream.writableEnded) return;
        if (!stream.write(framed(method.requestSerialize(message)))) await drained(stream);
      },
      end: () => void stream.end(),
      cancel: () => void stream.close(constants.NGHTTP2_CANCEL),
      async *[Symbol.asyncIterator]() {
        for await (const bytes of messagesOf(stream, outcome)) yield method.responseDeserialize(bytes);
      },
    };
  }

  close(): void {
    this.#session.destroy();
  }
}

function framed(message: Buffer): Buffer {
  const head = Buffer.alloc(frameHeadBytes);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

/** Resolves when the stream can take more data or has ended. Any error is reported to the stream's reader. */
function drained(stream: ClientHttp2Stream): Promise<void> {
  const events = ['drain', 'close', 'error'];
  return new Promise((resolve) => {
    const over = (): void => {
      for (const event of events) stream.off(event, over);
      resolve();
    };
    for (const event of events) stream.on(event, over);
  });
}

interface Outcome {
  status?: IncomingHttpHeaders;
  error?: Error;
}

function outcomeOf(stream: ClientHttp2Stream): Outcome {
  const outcome: Outcome = {};
  const take = (headers: IncomingHttpHeaders): void => {
    if (headers['grpc-status'] !== undefined) outcome.status = headers;
  };
  stream.once('response', take);
  stream.once('trailers', take);
  stream.once('error', (error) => (outcome.error = error));
  return outcome;
}

async function* messagesOf(stream: ClientHttp2Stream, outcome: Outcome): AsyncGenerator<Buffer> {
  let rest: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
      for (;;) {
        if (rest.length < frameHeadBytes) break;
        const length = rest.readUInt32BE(1);
        if (rest[0] !== 0 || length > messageBytesMax) {
          throw new EnxameError(
            'invalid-argument',
            `invalid gRPC message of ${length} bytes: it must be uncompressed and at most ${messageBytesMax} bytes`,
          );
        }
        if (rest.length < frameHeadBytes + length) break;
        const message = rest.subarray(frameHeadBytes, frameHeadBytes + length);
        rest = rest.subarray(frameHeadBytes + length);
        yield message;
      }
    }
  } catch (error) {
    if (error instanceof EnxameError) throw error;
    outcome.error ??= error as Error;
  }
  const failure = failureOf(outcome);
  if (failure !== undefined) throw failure;
}

function failureOf({ status: headers, error }: Outcome): EnxameError | undefined {
  if (headers === undefined) {
    const words = error === undefined ? '' : `: ${error.message}`;
    return new EnxameError('unavailable', `the client disconnected${words}`, { cause: error });
  }
  const code = Number(headers['grpc-status']);
  if (code === status.OK) return undefined;
  const details = decodeURIComponent(String(headers['grpc-message'] ?? ''));
  const refused: Partial<ServiceError> = { code, details, metadata: new Metadata() };
  return fromServiceError(refused);
}
