/**
 * Sends a snapshot on a separate stream. The receiver says which chunk to start from, and its flow control paces the
 * sender.
 */
import type { ClientDuplexStream, ServerDuplexStream } from '@grpc/grpc-js';
import { once } from 'node:events';
import { EnxameError } from '#libs/model';
import { fromServiceError, type raft } from '#libs/rpc';
import type { MemberId } from '../core/types.js';
import type { OutgoingSnapshot, SnapshotIntake } from '../contract.js';
import { protocolError } from './peer-stream.js';

export interface SnapshotLimits {
  snapshotPieceBytesMax: number;
  /** The size limit for one chunk of the state machine's snapshot. */
  chunkBytesMax: number;
  /** The stream is aborted after this long without progress. */
  snapshotStallMs: number;
}

type Outgoing = ClientDuplexStream<raft.SnapshotPart, raft.SnapshotProgress>;
type Incoming = ServerDuplexStream<raft.SnapshotPart, raft.SnapshotProgress>;

/** Resolves when the receiver has the whole snapshot on its disk. */
export async function writeSnapshotStream(
  stream: Outgoing,
  options: { hello: raft.Hello; snapshot: OutgoingSnapshot; limits: SnapshotLimits },
): Promise<void> {
  const { hello, snapshot, limits } = options;
  const stall = new StallTimer(limits.snapshotStallMs, () => stream.cancel());
  const broken = new Promise<never>((_, reject) => stream.once('error', reject));
  // The races below report the error. This prevents an unhandled rejection while no race is pending.
  broken.catch(() => undefined);
  let isBroken = false;
  stream.on('error', () => {
    isBroken = true;
  });
  const progress = stream[Symbol.asyncIterator]();
  const answer = async (): Promise<NonNullable<raft.SnapshotProgress['body']>> => {
    const next = await Promise.race([progress.next(), broken]);
    stall.reset();
    const body = next.done === true ? undefined : (next.value as raft.SnapshotProgress).body;
    if (body === undefined) throw protocolError('the receiving manager aborted the snapshot transfer');
    return body;
  };
  const write = async (body: NonNullable<raft.SnapshotPart['body']>): Promise<void> => {
    if (isBroken) await broken;
    if (!stream.write({ body })) await Promise.race([once(stream, 'drain'), broken]);
    stall.reset();
  };
  try {
    const message = Buffer.from(JSON.stringify(snapshot.message), 'utf8');
    await write({ $case: 'header', header: { hello, message, id: snapshot.id } });
    const begin = await answer();
    if (begin.$case !== 'wanted')
      throw protocolError(
        `the receiving manager sent a reply of type "${begin.$case}" instead of requesting a snapshot chunk`,
      );
    for (let number = begin.wanted; ; number++) {
      const chunk = await snapshot.read(number);
      if (chunk === undefined) break;
      for (const piece of piecesOf(chunk, limits.snapshotPieceBytesMax)) {
        await write({ $case: 'chunk', chunk: { number, piece } });
      }
    }
    await write({ $case: 'end', end: {} });
    const end = await answer();
    if (end.$case !== 'taken')
      throw protocolError(
        `the receiving manager sent a reply of type "${end.$case}" instead of confirming the snapshot`,
      );
  } catch (error) {
    throw stall.hasFired
      ? new EnxameError(
          'deadline-exceeded',
          `raft: the snapshot transfer stalled for ${limits.snapshotStallMs} ms`,
        )
      : fromServiceError(error);
  } finally {
    stall.stop();
    stream.cancel();
  }
}

function* piecesOf(chunk: Uint8Array, bytesMax: number): Iterable<raft.Piece> {
  const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
  let at = 0;
  do {
    const piece = bytes.subarray(at, at + bytesMax);
    at += piece.length;
    yield { bytes: piece, last: at === bytes.length };
  } while (at < bytes.length);
}

/** Resolves when the intake has the whole snapshot. Rejects with the error to send to the sender. */
export async function readSnapshotStream(
  stream: Incoming,
  options: {
    /** Throws if the sender is not authorized. */
    authorize: (hello: raft.Hello | undefined) => MemberId;
    intake: SnapshotIntake;
    limits: SnapshotLimits;
  },
): Promise<void> {
  const { intake, limits } = options;
  const stall = new StallTimer(limits.snapshotStallMs, () =>
    stream.destroy(new EnxameError('deadline-exceeded', 'raft: the snapshot transfer stalled')),
  );
  const answer = (body: NonNullable<raft.SnapshotProgress['body']>): void => void stream.write({ body });
  let from: MemberId | undefined;
  let wanted = 0;
  let pieces: Buffer[] = [];
  let pieceBytes = 0;
  try {
    // Keep the stream open if this loop exits early, so that the error can still be sent to the sender.
    const parts: AsyncIterable<raft.SnapshotPart> = stream.iterator({ destroyOnReturn: false });
    for await (const { body } of parts) {
      if (body === undefined) throw protocolError('received an empty message during the snapshot transfer');
      // Time that this member's disk needs does not count as a stall of the sender.
      stall.pause();
      if (body.$case === 'header') {
        if (from !== undefined) throw protocolError('duplicate snapshot header');
        from = options.authorize(body.header.hello);
        const { id, message } = body.header;
        wanted = await intake.begin(from, { id, message: parseMessage(message) });
        answer({ $case: 'wanted', wanted });
      } else if (from === undefined) {
        throw protocolError('missing snapshot header');
      } else if (body.$case === 'end') {
        await intake.end(from);
        answer({ $case: 'taken', taken: {} });
        return;
      } else {
        const { number, piece } = body.chunk;
        if (number !== wanted || piece === undefined) {
          throw protocolError(`received snapshot chunk ${number}, expected ${wanted}`);
        }
        pieces.push(piece.bytes);
        pieceBytes += piece.bytes.length;
        if (pieceBytes > limits.chunkBytesMax) {
          throw protocolError(`received a snapshot chunk larger than ${limits.chunkBytesMax} bytes`);
        }
        if (piece.last) {
          wanted = await intake.chunk(from, number, Buffer.concat(pieces, pieceBytes));
          pieces = [];
          pieceBytes = 0;
        }
      }
      stall.reset();
    }
    throw protocolError('the snapshot is truncated');
  } finally {
    stall.stop();
  }
}

function parseMessage(bytes: Buffer): OutgoingSnapshot['message'] {
  const message: unknown = JSON.parse(bytes.toString('utf8'));
  const isOne =
    typeof message === 'object' && message !== null && 'kind' in message && message.kind === 'snapshot';
  if (!isOne) throw protocolError('invalid snapshot header');
  return message as OutgoingSnapshot['message'];
}

class StallTimer {
  #timer: NodeJS.Timeout | undefined;
  hasFired = false;
  readonly #ms: number;
  readonly #fire: () => void;

  constructor(ms: number, fire: () => void) {
    this.#ms = ms;
    this.#fire = fire;

    this.reset();
  }

  reset(): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.hasFired = true;
      this.#fire();
    }, this.#ms);
  }

  pause(): void {
    clearTimeout(this.#timer);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}
