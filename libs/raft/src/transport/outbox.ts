/**
 * The queue of messages to one peer. The messages of one event loop turn are sent in one envelope. Requests with
 * entries or proposals stay in order, but small messages overtake them, so that sending a 10 MB proposal does not delay
 * heartbeats.
 */
import type { raft } from '#libs/rpc';
import type { PeerMessage } from '../contract.js';
import { encodeMessage } from './wire.js';

export interface OutboxLimits {
  /**
   * The limit on queued bytes. Above it, entries and proposals are dropped. Above twice the limit, all messages are
   * dropped.
   */
  outboxBytesMax: number;
  /** A larger message is sent in pieces of this size. */
  envelopeBytesMax: number;
}

interface Waiting {
  message: PeerMessage;
  bytes: number;
}

type Append = Extract<PeerMessage, { kind: 'append-request' }>;

export class Outbox {
  #control: Waiting[] = [];
  #bulk: Waiting[] = [];
  /** The rest of a large message that is being sent. */
  #piecesOf: Buffer | undefined;
  #waitingBytes = 0;
  readonly #limits: OutboxLimits;

  constructor(limits: OutboxLimits) {
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#control.length === 0 && this.#bulk.length === 0 && this.#piecesOf === undefined;
  }

  /** Returns false if the message was dropped. */
  add(message: PeerMessage): boolean {
    const isBulk = message.kind === 'append-request' || message.kind === 'forward';
    const { outboxBytesMax } = this.#limits;
    if (this.#waitingBytes >= (isBulk ? outboxBytesMax : 2 * outboxBytesMax)) return false;
    const bytes = sizeOf(message);
    this.#waitingBytes += bytes;
    const queue = isBulk ? this.#bulk : this.#control;
    const last = queue.at(-1);
    const joined = last === undefined ? undefined : join(last.message, message);
    if (last !== undefined && joined !== undefined && last.bytes + bytes <= this.#limits.envelopeBytesMax) {
      last.message = joined;
      last.bytes += bytes;
    } else queue.push({ message, bytes });
    return true;
  }

  /** The next envelope to write. */
  take(): raft.Envelope | undefined {
    const batch = this.#takeWhole();
    if (batch.length > 0) {
      const messages = Buffer.concat(batch);
      return { body: { $case: 'messages', messages } };
    }
    return this.#takePiece();
  }

  #takeWhole(): Uint8Array[] {
    const batch: Uint8Array[] = [];
    let room = this.#limits.envelopeBytesMax;
    for (const queue of this.#piecesOf === undefined ? [this.#control, this.#bulk] : [this.#control]) {
      let count = 0;
      for (const { message, bytes } of queue) {
        if (bytes > room) break;
        room -= bytes;
        this.#waitingBytes -= bytes;
        for (const part of encodeMessage(message)) batch.push(part);
        count++;
      }
      queue.splice(0, count);
      if (queue.length > 0) break;
    }
    return batch;
  }

  #takePiece(): raft.Envelope | undefined {
    if (this.#piecesOf === undefined) {
      const large = this.#control.shift() ?? this.#bulk.shift();
      if (large === undefined) return undefined;
      this.#piecesOf = Buffer.concat(encodeMessage(large.message));
      this.#waitingBytes += this.#piecesOf.length - large.bytes;
    }
    const bytes = this.#piecesOf.subarray(0, this.#limits.envelopeBytesMax);
    const last = bytes.length === this.#piecesOf.length;
    this.#piecesOf = last ? undefined : this.#piecesOf.subarray(bytes.length);
    this.#waitingBytes -= bytes.length;
    return { body: { $case: 'piece', piece: { bytes, last } } };
  }
}

/** Returns a slight overestimate of the message's size on the wire. */
function sizeOf(message: PeerMessage): number {
  const headBytes = 256;
  const partBytes = 16;
  if (message.kind === 'append-request') {
    return message.entries.reduce((sum, { data }) => sum + partBytes + data.length, headBytes);
  }
  if (message.kind === 'forward') {
    return message.proposals.reduce((sum, data) => sum + partBytes + data.length, headBytes);
  }
  return headBytes;
}

/**
 * Merges consecutive append requests, or consecutive acknowledgements, because each message costs the receiver a write
 * and a response.
 */
function join(first: PeerMessage, second: PeerMessage): PeerMessage | undefined {
  if (first.kind === 'append-request' && second.kind === 'append-request') return joinAppends(first, second);
  if (first.kind !== 'append-response' || second.kind !== 'append-response') return undefined;
  const [before, after] = [first.result, second.result];
  if (first.term !== second.term || !before.accepted || !after.accepted) return undefined;
  // An acknowledgement covers every lower index.
  return after.match >= before.match ? second : undefined;
}

function joinAppends(first: Append, second: Append): Append | undefined {
  const end = first.prevIndex + first.entries.length;
  const endTerm = first.entries.at(-1)?.term ?? first.prevTerm;
  if (first.term !== second.term || second.prevIndex !== end || second.prevTerm !== endTerm) return undefined;
  return {
    ...first,
    entries: second.entries.length === 0 ? first.entries : [...first.entries, ...second.entries],
    commit: Math.max(first.commit, second.commit),
  };
}
