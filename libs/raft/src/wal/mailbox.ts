/// <reference lib="es2024.sharedmemory" />
/**
 * Passes requests from the driver's thread to the storage thread, and replies back. Both are numbered and stay in
 * order.
 *
 * A message port would cost more than the write itself, because both ends serialize and are woken through an event
 * loop. So a write's batch is put in shared memory, and each side waits only on a counter. The storage thread blocks on
 * it, since it has no event loop to serve, and the driver gets a callback. Large or rare messages go through a port,
 * and are posted before the counter announces them.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import type { HardState } from '../core/types.js';
import type { StorageReply, StorageRequest } from './storage.js';

/** The size of the slot: the shared memory that holds one write. A larger write goes through the message port. */
const slotBytes = 512 * 1024;

/**
 * The position of each counter in shared memory. Request numbers wrap around after 2^32 requests, so they must be
 * compared for equality or by their 32-bit difference.
 */
const place = {
  requested: 0,
  answered: 1,
  /** The number of the request that is in the slot. */
  inSlot: 2,
  payloadBytes: 3,
  hardStateBytes: 4,
  /** The newest reply that went through the port. */
  repliedByPort: 5,
} as const;
const counterCount = 6;
const indexesOffset = 32;
const slotOffset = 64;

/** Goes to the storage's thread as part of its `workerData`. */
export interface MailboxEnd {
  memory: SharedArrayBuffer;
  port: MessagePort;
}

class Memory {
  readonly counters: Int32Array;
  /** The indexes of the first and the last entry in the slot. */
  readonly #indexes: Float64Array;
  readonly #slot: Uint8Array;

  constructor(memory: SharedArrayBuffer) {
    this.counters = new Int32Array(memory, 0, counterCount);
    this.#indexes = new Float64Array(memory, indexesOffset, 2);
    this.#slot = new Uint8Array(memory, slotOffset);
  }

  get(at: number): number {
    return Atomics.load(this.counters, at);
  }

  set(at: number, value: number): void {
    Atomics.store(this.counters, at, value);
  }

  /** Returns false if the batch does not fit. The slot must be free: only one write uses it at a time. */
  put(number: number, { batch }: Extract<StorageRequest, { kind: 'append' }>): boolean {
    const hardState = Buffer.from(JSON.stringify(batch.hardState), 'utf8');
    const { payload } = batch;
    if (payload.length + hardState.length > this.#slot.length) return false;
    this.#slot.set(payload, 0);
    this.#slot.set(hardState, payload.length);
    this.#indexes.set([batch.firstIndex, batch.lastIndex]);
    this.set(place.payloadBytes, payload.length);
    this.set(place.hardStateBytes, hardState.length);
    this.set(place.inSlot, number);
    return true;
  }

  take(): StorageRequest {
    const payloadBytes = this.get(place.payloadBytes);
    const end = payloadBytes + this.get(place.hardStateBytes);
    const hardState = Buffer.from(this.#slot.subarray(payloadBytes, end)).toString('utf8');
    const [firstIndex = 0, lastIndex = 0] = this.#indexes;
    return {
      kind: 'append',
      batch: {
        payload: this.#slot.slice(0, payloadBytes) as Uint8Array<ArrayBuffer>,
        firstIndex,
        lastIndex,
        hardState: JSON.parse(hardState) as HardState,
      },
    };
  }
}

/** Reply that came through the port, with the number of its request. */
interface Fetched {
  number: number;
  reply: StorageReply;
}

/** The driver's side of the mailbox. */
export class Mailbox {
  readonly workerEnd: MailboxEnd;
  readonly #memory: Memory;
  readonly #port: MessagePort;
  /** Callers in the order of their requests, which is the order of the replies. */
  #waiting: ((reply: StorageReply) => void)[] = [];
  #requested = 0;
  #answered = 0;
  #slotHolds: number | undefined;
  #isWatching = false;

  constructor() {
    const { port1, port2 } = new MessageChannel();
    // Replies are fetched by `receiveMessageOnPort`, never by events: the port must not keep the process alive.
    port1.unref();
    this.#port = port1;
    this.workerEnd = { memory: new SharedArrayBuffer(slotOffset + slotBytes), port: port2 };
    this.#memory = new Memory(this.workerEnd.memory);
  }

  send(request: StorageRequest, done: (reply: StorageReply) => void): void {
    const number = (this.#requested + 1) | 0;
    this.#requested = number;
    this.#waiting.push(done);
    const isInSlot =
      request.kind === 'append' && this.#slotHolds === undefined && this.#memory.put(number, request);
    if (isInSlot) this.#slotHolds = number;
    else this.#port.postMessage(request, request.kind === 'append' ? [request.batch.payload.buffer] : []);
    this.#memory.set(place.requested, number);
    Atomics.notify(this.#memory.counters, place.requested);
    if (!this.#isWatching) void this.#watch();
  }

  /** Closes the mailbox, and gives this reply to all pending requests. */
  end(reply: StorageReply): void {
    for (const done of this.#waiting.splice(0)) done(reply);
    this.#answered = this.#requested;
    Atomics.notify(this.#memory.counters, place.answered);
    this.#port.close();
  }

  /** Waits for replies without blocking this thread, while requests are under way. */
  async #watch(): Promise<void> {
    this.#isWatching = true;
    while (this.#waiting.length > 0) {
      // Also yields if the reply is already there, because `send` must return before its callback runs.
      await Atomics.waitAsync(this.#memory.counters, place.answered, this.#answered).value;
      this.#takeReplies(this.#memory.get(place.answered));
    }
    this.#isWatching = false;
  }

  #takeReplies(through: number): void {
    const byPort = this.#memory.get(place.repliedByPort);
    while (this.#answered !== through && this.#waiting.length > 0) {
      const number = (this.#answered + 1) | 0;
      this.#answered = number;
      if (this.#slotHolds === number) this.#slotHolds = undefined;
      this.#waiting.shift()?.(this.#replyOf(number, byPort));
    }
  }

  #fetched: Fetched | undefined;

  /**
   * Returns the reply to a request. Every reply other than `done` arrives through the port, with its request's number.
   */
  #replyOf(number: number, lastByPort: number): StorageReply {
    if (this.#fetched === undefined && ((lastByPort - number) | 0) >= 0) {
      const received = receiveMessageOnPort(this.#port);
      this.#fetched = received?.message as Fetched | undefined;
    }
    const fetched = this.#fetched;
    if (fetched?.number !== number) return { kind: 'done' };
    this.#fetched = undefined;
    return fetched.reply;
  }
}

/** The storage thread's side of the mailbox. Handles requests one at a time until `handle` returns `isLast`. */
export function serveMailbox(
  end: MailboxEnd,
  handle: (request: StorageRequest) => { reply: StorageReply; isLast: boolean },
): void {
  const memory = new Memory(end.memory);
  for (let number = 1; ; number = (number + 1) | 0) {
    const before = (number - 1) | 0;
    while (memory.get(place.requested) === before) Atomics.wait(memory.counters, place.requested, before);
    const request = memory.get(place.inSlot) === number ? memory.take() : received(end.port);
    const { reply, isLast } = handle(request);
    if (reply.kind !== 'done') {
      end.port.postMessage({ number, reply });
      memory.set(place.repliedByPort, number);
    }
    memory.set(place.answered, number);
    Atomics.notify(memory.counters, place.answered);
    if (isLast) return;
  }
}

function received(port: MessagePort): StorageRequest {
  const next = receiveMessageOnPort(port);
  if (next === undefined)
    throw new Error('internal error: the raft storage thread expected a request, but its queue is empty');
  return next.message as StorageRequest;
}
