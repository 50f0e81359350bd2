/**
 * A stream between two members, opened by either of them. Each side sends a hello, and then messages. The stream
 * reports its end exactly once, with the reason.
 */
import type { ClientDuplexStream, ServerDuplexStream } from '@grpc/grpc-js';
import { EnxameError } from '#libs/model';
import { fromServiceError, type raft, toServiceError } from '#libs/rpc';
import type { PeerMessage } from '../contract.js';
import { Outbox, type OutboxLimits } from './outbox.js';
import { decodeMessages } from './wire.js';

export interface StreamLimits extends OutboxLimits {
  /** The size limit for a message that arrives in pieces. */
  messageBytesMax: number;
  helloTimeoutMs: number;
  /** How long a replaced stream is given to finish. */
  retireMs: number;
  /** How long a new commit index may be held back, in the hope of sending it together with entries. */
  newsDelayMs: number;
  /** A peer that sent a request within this time is told of commits at once, because it is waiting for them. */
  askedLatelyMs: number;
}

export interface StreamHandlers {
  /** Called once, before any message. A throw ends the stream with the error. */
  hello(hello: raft.Hello): void;
  message(message: PeerMessage): void;
  /** Messages were dropped because too much is waiting. */
  overflowed(): void;
  /** Called once. */
  ended(error: EnxameError): void;
}

type Call =
  | { opener: 'self'; stream: ClientDuplexStream<raft.Envelope, raft.Envelope> }
  | { opener: 'peer'; stream: ServerDuplexStream<raft.Envelope, raft.Envelope> };

export class PeerStream {
  readonly #outbox: Outbox;
  readonly #helloTimer: NodeJS.Timeout;
  #retireTimer: NodeJS.Timeout | undefined;
  #pieces: Buffer[] = [];
  #pieceBytes = 0;
  #hasHello = false;
  #hasEnded = false;
  #isFlushScheduled = false;
  #newsTimer: NodeJS.Timeout | undefined;
  /** When the oldest commit index that is being held back was queued. */
  #newsSinceMs: number | undefined;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  #mustDrain = false;
  readonly #call: Call;
  readonly #limits: StreamLimits;
  readonly #handlers: StreamHandlers;

  constructor(call: Call, limits: StreamLimits, handlers: StreamHandlers) {
    this.#call = call;
    this.#limits = limits;
    this.#handlers = handlers;

    this.#outbox = new Outbox(limits);
    this.#helloTimer = setTimeout(() => {
      this.end(
        new EnxameError(
          'deadline-exceeded',
          `raft: the peer sent no hello message within ${limits.helloTimeoutMs} ms`,
        ),
      );
    }, limits.helloTimeoutMs);
    const { stream } = call;
    stream.on('data', (envelope: raft.Envelope) => this.#take(envelope));
    stream.on('drain', () => {
      this.#mustDrain = false;
      this.#flush();
    });
    stream.on('error', (error: Error) => this.#finish(fromServiceError(error)));
    stream.on('cancelled', () => this.#finish(gone('the connection was closed')));
    stream.on('end', () => {
      this.#finish(gone('the peer closed the stream'));
      stream.end();
    });
  }

  get opener(): 'self' | 'peer' {
    return this.#call.opener;
  }

  sendHello(hello: raft.Hello): void {
    if (!this.#hasEnded) this.#call.stream.write({ body: { $case: 'hello', hello } });
  }

  send(message: PeerMessage): void {
    if (this.#hasEnded || this.#retireTimer !== undefined) return;
    if (!this.#outbox.add(message)) {
      this.#handlers.overflowed();
      return;
    }
    if (this.#isFlushScheduled || this.#mustDrain) return;
    if (this.#mayWait(message)) {
      this.#newsSinceMs ??= performance.now();
      this.#newsTimer ??= setTimeout(() => this.#sendNews(), this.#limits.newsDelayMs);
      return;
    }
    this.#isFlushScheduled = true;
    // Use `nextTick`, because `setImmediate` would poll all sockets once more before the entries are sent.
    process.nextTick(() => {
      this.#isFlushScheduled = false;
      this.#flush();
    });
  }

  /**
   * Whether a message can be held back. An append request without entries only announces a commit or probes the log.
   * Sending it alone costs both processes an extra wakeup per write, so it waits for the next entries.
   */
  #mayWait(message: PeerMessage): boolean {
    if (message.kind !== 'append-request' || message.entries.length > 0) return false;
    return performance.now() - this.#askedAtMs > this.#limits.askedLatelyMs;
  }

  /** Ends the stream. Omit `error` if the stream is simply no longer needed. */
  end(error?: EnxameError): void {
    if (this.#hasEnded) return;
    const call = this.#call;
    this.#finish(error ?? gone('the stream is no longer needed'));
    if (call.opener === 'self') call.stream.cancel();
    else if (error === undefined) call.stream.end();
    else call.stream.emit('error', toServiceError(error));
  }

  /**
   * Ends a stream that has been replaced, without losing queued messages. The opener closes it after its last message,
   * and the other side only waits.
   */
  retire(): void {
    if (this.#hasEnded) return;
    this.#retireTimer = setTimeout(() => this.end(), this.#limits.retireMs);
    if (this.#call.opener === 'peer') return;
    for (let rest = this.#outbox.take(); rest !== undefined; rest = this.#outbox.take()) {
      this.#call.stream.write(rest);
    }
    this.#call.stream.end();
  }

  /**
   * Sends a held-back commit index when its delay is over. If the index that started the timer has been sent since, and
   * a newer one is waiting, restarts the timer for the rest of the newer one's delay.
   */
  #sendNews(): void {
    this.#newsTimer = undefined;
    if (this.#newsSinceMs === undefined) return;
    const leftMs = this.#newsSinceMs + this.#limits.newsDelayMs - performance.now();
    if (leftMs > 1) this.#newsTimer = setTimeout(() => this.#sendNews(), leftMs);
    else this.#flush();
  }

  #flush(): void {
    this.#newsSinceMs = undefined;
    while (!this.#mustDrain && !this.#hasEnded) {
      const envelope = this.#outbox.take();
      if (envelope === undefined) return;
      this.#mustDrain = !this.#call.stream.write(envelope);
    }
  }

  #take(envelope: raft.Envelope): void {
    if (this.#hasEnded || envelope.body === undefined) return;
    try {
      this.#takeBody(envelope.body);
    } catch (error) {
      this.end(
        error instanceof EnxameError
          ? error
          : new EnxameError('internal', 'raft: cannot process a message from another manager', {
              cause: error,
            }),
      );
    }
  }

  #takeBody(body: NonNullable<raft.Envelope['body']>): void {
    if (body.$case === 'hello') {
      if (this.#hasHello) throw protocolError('the peer sent a second hello message');
      this.#hasHello = true;
      clearTimeout(this.#helloTimer);
      this.#handlers.hello(body.hello);
      return;
    }
    if (!this.#hasHello) throw protocolError('the peer sent another message before its hello message');
    if (body.$case === 'messages') this.#deliver(body.messages);
    else this.#takePiece(body.piece);
  }

  #takePiece({ bytes, last }: raft.Piece): void {
    this.#pieces.push(bytes);
    this.#pieceBytes += bytes.length;
    if (this.#pieceBytes > this.#limits.messageBytesMax) {
      throw protocolError(`the peer sent a message larger than ${this.#limits.messageBytesMax} bytes`);
    }
    if (!last) return;
    const whole = Buffer.concat(this.#pieces, this.#pieceBytes);
    this.#pieces = [];
    this.#pieceBytes = 0;
    this.#deliver(whole);
  }

  #deliver(bytes: Buffer): void {
    for (const message of decodeMessages(bytes)) {
      if (this.#hasEnded) return;
      if (message.kind === 'forward' || message.kind === 'read-request' || message.kind === 'call') {
        this.#askedAtMs = performance.now();
      }
      this.#handlers.message(message);
    }
  }

  #finish(error: EnxameError): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearTimeout(this.#helloTimer);
    clearTimeout(this.#retireTimer);
    clearTimeout(this.#newsTimer);
    this.#handlers.ended(error);
  }
}

export function protocolError(message: string): EnxameError {
  return new EnxameError('failed-precondition', `raft: ${message}`);
}

function gone(message: string): EnxameError {
  return new EnxameError('unavailable', `raft: ${message}`);
}
