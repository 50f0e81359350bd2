/** Wraps an agent's gRPC stream as incoming and outgoing messages, and reports its end exactly once. */
import { EnxameError } from '#libs/model';
import { toServiceError, type ReadyMessage, type session } from '#libs/rpc';
import type { ServerDuplexStream } from '@grpc/grpc-js';

type Call = ServerDuplexStream<session.AgentMessage, session.LeaderMessage | ReadyMessage>;
export type AgentBody = NonNullable<session.AgentMessage['body']>;
export type LeaderBody = NonNullable<session.LeaderMessage['body']>;

export interface SessionHandlers {
  message(body: AgentBody): void;
  drained(): void;
  /** Called once, whichever side ended the session. */
  ended(reason: string, by: 'agent' | 'manager'): void;
}

export class SessionStream {
  readonly #call: Call;
  #ended = false;
  #handlers: SessionHandlers | undefined;

  constructor(call: Call) {
    this.#call = call;
  }

  open(handlers: SessionHandlers): void {
    this.#handlers = handlers;
    this.#call.on('data', (message: session.AgentMessage) => {
      if (this.#ended || !message.body) return;
      try {
        handlers.message(message.body);
      } catch (error) {
        this.end(error);
      }
    });
    this.#call.on('drain', () => {
      try {
        handlers.drained();
      } catch (error) {
        this.end(error);
      }
    });
    this.#call.on('error', (error: Error) => this.#finish(error.message, 'agent'));
    this.#call.on('cancelled', () => this.#finish('the connection was closed', 'agent'));
    this.#call.on('end', () => {
      this.#finish('the agent closed the session', 'agent');
      this.#call.end();
    });
  }

  /**
   * Returns false if the stream is full. The message is still queued, and `drained` is called when sending may
   * continue.
   */
  send(body: LeaderBody): boolean {
    if (this.#ended) return false;
    return this.#call.write({ body });
  }

  /** Like `send`, for a message that is already encoded. */
  sendReady(message: ReadyMessage): boolean {
    if (this.#ended) return false;
    return this.#call.write(message);
  }

  /** Ends the session with an error the agent sees. */
  end(error: unknown): void {
    if (this.#ended) return;
    this.#finish(error instanceof Error ? error.message : String(error), 'manager');
    this.#call.emit('error', toServiceError(error));
  }

  #finish(reason: string, by: 'agent' | 'manager'): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#handlers?.ended(reason, by);
  }
}

export function protocolError(message: string): EnxameError {
  return new EnxameError('failed-precondition', `protocol error: ${message}`);
}
