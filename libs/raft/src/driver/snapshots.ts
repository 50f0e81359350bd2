/** Takes snapshots when they are due, sends them to members that lag far behind, and receives them from the leader. */
import { EnxameError } from '#libs/model';
import type { Input, MemberId, SnapshotMeta } from '../core/types.js';
import type { OutgoingSnapshot, RaftLimits, RaftTransport, SnapshotIntake } from '../contract.js';
import type { RaftStorage, SnapshotWriter } from '../wal/storage.js';
import type { Replica } from './replica.js';

export interface SnapshotsDependencies {
  limits: RaftLimits;
  transport: RaftTransport | undefined;
  storage(): RaftStorage | undefined;
  replica: Replica;
  step(input: Input): void;
  commitIndex(): number;
  /** The `match` of the slowest member that responds. Undefined if none does, or if this member is not the leader. */
  slowestMatch(): number | undefined;
  onFailure: ((cause: unknown) => void) | undefined;
}

interface Incoming {
  from: MemberId;
  id: string;
  message: OutgoingSnapshot['message'];
  writer: SnapshotWriter;
  wanted: number;
}

export class Snapshots implements SnapshotIntake {
  #index = 0;
  #bytesAtLast = 0;
  /** The size of the last snapshot that this member took. */
  #size = 0;
  #notBefore = 0;
  #taking: Promise<void> | undefined;
  readonly #sending = new Map<MemberId, Promise<void>>();
  #incoming: Incoming | undefined;
  #isStopped = false;
  /**
   * The index and `appliedBytes` at each earlier snapshot, used to work out how many bytes of log follow that snapshot.
   */
  #marks: { index: number; bytes: number }[] = [];

  readonly #dependencies: SnapshotsDependencies;

  constructor(dependencies: SnapshotsDependencies) {
    this.#dependencies = dependencies;
  }

  recovered(index: number): void {
    this.#index = index;
  }

  takeWhenDue(): void {
    const { limits, replica } = this.#dependencies;
    const storage = this.#dependencies.storage();
    const { index } = replica.lastApplied;
    const bytes = replica.appliedBytes - this.#bytesAtLast;
    if (storage === undefined || this.#taking !== undefined || index < this.#notBefore) return;
    if (index - this.#index < limits.snapshotEntries && bytes < limits.snapshotBytes) return;
    // Wait until the new entries are as large as the last snapshot. A snapshot's cost grows with the state, so this
    // keeps the cost per change constant.
    if (bytes < this.#size) return;
    this.#bytesAtLast = replica.appliedBytes;
    // The state is captured here, before anything else is applied. Its chunks are produced as they are written.
    const { meta, chunks } = replica.snapshot();
    let size = 0;
    const counted = (function* () {
      for (const chunk of chunks) {
        size += chunk.length;
        yield chunk;
      }
    })();
    this.#taking = storage
      .writeSnapshot(meta, counted)
      .then(() => {
        this.#size = size;
        this.#taken(meta);
      })
      .catch((cause: unknown) => {
        // A failed snapshot only lets the log grow, so keep running. Disk space may be freed later.
        this.#dependencies.onFailure?.(cause);
        this.#notBefore = meta.index + Math.ceil(limits.snapshotEntries / 10);
      })
      .finally(() => {
        this.#taking = undefined;
      });
  }

  #taken(meta: SnapshotMeta): void {
    this.#index = Math.max(this.#index, meta.index);

    const compactThrough = this.#compactThrough(meta.index);
    this.#dependencies.step({ kind: 'snapshot-taken', snapshot: meta, compactThrough });
    this.#dependencies.storage()?.release(compactThrough);
  }

  /**
   * Returns how far to compact the log. Entries before the snapshot are kept for lagging members, up to a byte limit.
   */
  #compactThrough(index: number): number {
    const { keptEntries, keptBytes } = this.#dependencies.limits;
    const { appliedBytes } = this.#dependencies.replica;
    this.#marks.push({ index, bytes: appliedBytes });
    while (this.#marks.length > 1 && appliedBytes - (this.#marks[0]?.bytes ?? 0) > keptBytes)
      this.#marks.shift();
    const usual = index - keptEntries;
    const slowest = Math.min(usual, this.#dependencies.slowestMatch() ?? usual);
    return Math.max(0, slowest, Math.min(usual, this.#marks[0]?.index ?? usual));
  }

  /** Sends the newest snapshot, which may be newer than the one that the message names. */
  send(to: MemberId, message: OutgoingSnapshot['message']): void {
    if (this.#sending.has(to)) return;
    const sending = this.#stream(to, message)
      .then(
        () => this.#dependencies.step({ kind: 'snapshot-status', peer: to, outcome: 'delivered' }),
        () => this.#dependencies.step({ kind: 'snapshot-status', peer: to, outcome: 'failed' }),
      )
      .finally(() => this.#sending.delete(to));
    this.#sending.set(to, sending);
  }

  async #stream(to: MemberId, message: OutgoingSnapshot['message']): Promise<void> {
    const reader = await this.#dependencies.storage()?.openSnapshot();
    if (reader === undefined || this.#dependencies.transport === undefined)
      throw new Error('there is no snapshot');
    try {
      await this.#dependencies.transport.sendSnapshot(to, {
        message: { ...message, snapshot: reader.meta },
        id: reader.id,
        read: (number) => (this.#isStopped ? Promise.reject(stopping()) : reader.read(number)),
      });
    } finally {
      if (!this.#isStopped) await reader.close();
    }
  }

  async begin(from: MemberId, { message, id }: Pick<OutgoingSnapshot, 'message' | 'id'>): Promise<number> {
    const storage = this.#dependencies.storage();
    if (storage === undefined) throw new EnxameError('unavailable', 'raft: this member is not running');
    const { index } = message.snapshot;
    if (index <= this.#dependencies.commitIndex()) {
      // Pass the message to the core anyway, so that its response tells the leader which entry to send next.
      this.#dependencies.step({ kind: 'message', from, message });
      throw new EnxameError(
        'conflict',
        `raft: snapshot refused: this member already has all entries up to index ${index}`,
      );
    }
    const held = this.#incoming;
    if (held?.id === id) {
      // The same id means the same content, so keep the chunks from an earlier stream or another leader.
      held.from = from;
      held.message = message;
      return held.wanted;
    }
    this.#incoming = undefined;
    await held?.writer.abort();
    const writer = await storage.receiveSnapshot(message.snapshot, id);
    this.#incoming = { from, id, message, writer, wanted: 0 };
    return 0;
  }

  async chunk(from: MemberId, number: number, chunk: Uint8Array): Promise<number> {
    const incoming = this.#held(from);
    incoming.wanted = await incoming.writer.write(number, chunk);
    return incoming.wanted;
  }

  async end(from: MemberId): Promise<void> {
    const { writer, message } = this.#held(from);
    this.#incoming = undefined;
    await writer.finish();
    this.#index = Math.max(this.#index, message.snapshot.index);
    this.#dependencies.step({ kind: 'message', from, message });
  }

  #held(from: MemberId): Incoming {
    if (this.#incoming?.from === from) return this.#incoming;
    throw new EnxameError('conflict', 'raft: the received snapshot was replaced by a newer snapshot');
  }

  /** Must be called before the storage closes. Does not wait for outgoing streams, which may stall for a long time. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#taking;
  }
}

function stopping(): EnxameError {
  return new EnxameError('unavailable', 'raft: this member is stopping');
}
