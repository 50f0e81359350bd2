/** Holds back commands until the writes that they depend on are durable, and then runs them in the core's order. */
import type { Command } from '../core/types.js';
import type { RaftStorage } from '../wal/storage.js';

export type Persist = Extract<Command, { kind: 'persist' }>;
export type DiskBound = Exclude<Command, Persist>;

export class DiskOrder {
  readonly #execute: (command: DiskBound) => void;
  /** Commands that are waiting for a write. */
  #waiting: DiskBound[] = [];
  #durableSequence = 0;
  #writtenSequence = 0;
  /** Ticks since the disk last completed a write. Counted only while a write is pending. */
  #stalledTicks = 0;

  constructor(execute: (command: DiskBound) => void) {
    this.#execute = execute;
  }

  write(command: Persist, storage: RaftStorage | undefined): void {
    this.#writtenSequence = command.sequence;
    storage?.append(command, command.sequence);
  }

  take(command: DiskBound): void {
    if (command.afterPersist > this.#durableSequence) this.#waiting.push(command);
    else this.#execute(command);
  }

  written(sequence: number): void {
    this.#durableSequence = sequence;
    this.#stalledTicks = 0;
    // The list is sorted by `afterPersist`, because each command waits for all writes issued before it.
    let ready = 0;
    while ((this.#waiting[ready]?.afterPersist ?? Number.POSITIVE_INFINITY) <= sequence) ready++;
    for (const command of this.#waiting.splice(0, ready)) this.#execute(command);
  }

  /** Must be called on every tick. Returns true once every `stalledTicks` ticks while no pending write completes. */
  isStalledFor(stalledTicks: number): boolean {
    if (this.#writtenSequence <= this.#durableSequence) return false;
    return ++this.#stalledTicks % stalledTicks === 0;
  }

  clear(): void {
    this.#waiting = [];
  }
}
