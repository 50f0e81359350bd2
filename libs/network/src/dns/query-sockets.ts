/**
 * Sockets for queries to name servers. Each carries one query at a time. A random port and a fresh ID protect against
 * forged responses, which must also repeat the question. Creating a socket costs more than the rest of a query, so idle
 * sockets are reused for a while.
 */
import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { sameQuestion, withId } from './message.js';

const questionsPerSocketMax = 64;
const idleMs = 2000;
const freeSocketsMax = 64;

class QuestionSocket {
  questions = 0;
  isBroken = false;
  #pending: { message: Buffer; id: number; resolve(answer: Buffer | undefined): void } | undefined;
  readonly #socket: Socket;
  readonly #connected: Promise<boolean>;

  constructor(upstream: Upstream) {
    this.#socket = createSocket(isIPv6(upstream.host.replace(/%.*/, '')) ? 'udp6' : 'udp4');
    // The server is not listening or is unreachable.
    this.#socket.on('error', () => this.fail());
    this.#socket.on('message', (answer) => this.#hear(answer));
    this.#connected = new Promise((resolve) => {
      // Called on failure, too, and never after a close.
      this.#socket.connect(upstream.port, upstream.host, (failure?: Error) => resolve(failure === undefined));
    });
  }

  async ask(message: Buffer, timeoutMs: number): Promise<Buffer | undefined> {
    this.questions++;
    const id = randomInt(65_536);
    const answered = new Promise<Buffer | undefined>((resolve) => (this.#pending = { message, id, resolve }));
    const timer = setTimeout(() => this.fail(), timeoutMs);
    void this.#connected.then((isConnected) => {
      if (!isConnected) return this.fail();
      if (!this.isBroken) this.#socket.send(withId(message, id), (error) => error && this.fail());
    });
    const answer = await answered;
    clearTimeout(timer);
    return answer;
  }

  #hear(answer: Buffer): void {
    const pending = this.#pending;
    if (!pending || !sameQuestion(pending.message, answer) || answer.readUInt16BE(0) !== pending.id) return;
    this.#pending = undefined;
    pending.resolve(withId(answer, pending.message.readUInt16BE(0)));
  }

  /** Closes the socket, so that a late response cannot be mistaken for that of the next query. */
  fail(): void {
    this.#pending?.resolve(undefined);
    this.#pending = undefined;
    if (this.isBroken) return;
    this.isBroken = true;
    this.#socket.close();
  }
}

export class QuerySockets {
  /** Idle sockets by upstream, the latest used last. */
  readonly #free = new Map<string, QuestionSocket[]>();
  #idleTimer: NodeJS.Timeout | undefined;

  async ask(upstream: Upstream, message: Buffer, timeoutMs: number): Promise<Buffer | undefined> {
    const key = `${upstream.host} ${upstream.port}`;
    const socket = this.#free.get(key)?.pop() ?? new QuestionSocket(upstream);
    const answer = await socket.ask(message, timeoutMs);
    this.#release(key, socket);
    return answer;
  }

  #release(key: string, socket: QuestionSocket): void {
    const free = this.#free.get(key) ?? [];
    if (socket.isBroken || socket.questions >= questionsPerSocketMax || free.length >= freeSocketsMax)
      return socket.fail();
    free.push(socket);
    this.#free.set(key, free);
    this.#idleTimer ??= setTimeout(() => this.close(), idleMs).unref();
  }

  /** Closes the idle sockets. Those in use are unaffected. */
  close(): void {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = undefined;
    for (const socket of [...this.#free.values()].flat()) socket.fail();
    this.#free.clear();
  }
}

export interface Upstream {
  host: string;
  port: number;
}
