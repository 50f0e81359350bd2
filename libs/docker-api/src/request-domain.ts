/**
 * The fault domain of one HTTP request. A fault produces an error response, or closes the connection if the response
 * has already begun.
 */
import type { FaultDomain } from '#libs/model';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';

/**
 * How long after the response a callback still belongs to the request. A later one is assumed to belong to something
 * shared that outlives the request.
 */
const lateCallbackMsMax = 10_000;

export class RequestDomain implements FaultDomain {
  readonly kind = 'request';
  readonly name: string;
  /** Aborts if the client disconnects before the response has ended, or after a fault. */
  readonly abort = new AbortController();
  readonly #connection: Duplex;
  #response: ServerResponse | undefined;
  #refuse: (error: unknown) => void = () => undefined;
  #hasFaulted = false;
  #overAtMs: number | undefined;

  constructor(request: IncomingMessage, connection: Duplex) {
    this.name = `${request.method} ${request.url}`;
    this.#connection = connection;
    this.abort.signal.addEventListener('abort', () => this.#end(), { once: true });
  }

  /** `refuse` sends an error response in the handler's place. */
  answersWith(response: ServerResponse, refuse: (error: unknown) => void): void {
    this.#response = response;
    this.#refuse = refuse;
    response.once('finish', () => this.#end());
  }

  isOpen(): boolean {
    return this.#overAtMs === undefined || performance.now() - this.#overAtMs < lateCallbackMsMax;
  }

  faulted(error: unknown, when: 'during' | 'after'): void {
    this.#hasFaulted = true;
    // A fault `during` the handler rejects its promise, so in that case the handler's caller sends the error response.
    if (when === 'after' && this.#response?.writableFinished !== true) this.#refuse(error);
  }

  /** Called once the error response is sent. A handler that faulted may wait forever, so its signal is aborted. */
  answered(error: unknown): void {
    if (this.#hasFaulted) this.abort.abort(error);
  }

  /** Destroys the connection, which is the only way left to show that the response is incomplete. */
  cut(): void {
    if (this.isTaken) this.#connection.destroy();
    else this.#response?.destroy();
  }

  /** Whether the handler has taken over the connection, so that no HTTP response can be sent. */
  get isTaken(): boolean {
    return this.#response !== undefined && this.#response.socket === null && !this.#response.writableEnded;
  }

  #end(): void {
    this.#overAtMs ??= performance.now();
  }
}
