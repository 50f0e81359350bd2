/**
 * Tracks which part of this member's state is on disk. The core never waits for the disk. It numbers its writes, and is
 * told later which have completed (thesis, 10.2.1: a leader writes in parallel with its followers).
 */
import type { CoreLog } from './log.js';
import type { Rules } from './rules.js';
import type { Command, Entry, HardState, MemberId, SnapshotMeta } from './types.js';

interface Write {
  sequence: number;
  term: number;
  votedFor: MemberId | undefined;
  commit: number;
  /** Last index that this write makes durable, lowered when a later write replaces entries. */
  index: number;
}

export class Durability {
  /** Number of the newest write. */
  sequence = 0;
  /** Entries through here are on the disk. */
  index: number;
  /** Commit index on the disk. */
  commit: number;
  /** The commit index that will be on disk once the pending writes complete. */
  writtenCommit: number;
  /** The newest vote on the disk. */
  vote: { term: number; votedFor: MemberId | undefined };
  readonly #writes: Write[] = [];
  readonly #log: CoreLog;
  readonly #rules: Rules;

  constructor(log: CoreLog, rules: Rules, { term, votedFor, commit }: HardState) {
    this.#log = log;
    this.#rules = rules;

    this.index = log.lastIndex;
    this.commit = commit;
    this.writtenCommit = commit;
    this.vote = { term, votedFor };
  }

  /**
   * Returns the command that writes the hard state, together with entries that are already in the log, or with a
   * snapshot that replaces the log.
   */
  write(hardState: HardState, entries: readonly Entry[], snapshot?: SnapshotMeta): Command {
    this.sequence++;
    const { term, votedFor, commit } = hardState;
    this.writtenCommit = commit;
    this.#writes.push({ sequence: this.sequence, term, votedFor, commit, index: this.#log.lastIndex });
    return {
      kind: 'persist',
      sequence: this.sequence,
      hardState: this.#rules.durableHardState(hardState),
      entries,
      ...(snapshot === undefined ? {} : { snapshot }),
    };
  }

  /**
   * Called when the entries after `keptThrough` are replaced. A pending write may still contain the old entries at
   * those indexes, so its completion must not mark the new ones as durable.
   */
  cut(keptThrough: number): void {
    this.index = this.#rules.durableAfterCut(this.index, keptThrough);
    for (const write of this.#writes) {
      write.index = this.#rules.durableAfterCut(write.index, keptThrough);
    }
  }

  /** Called when every write through `sequence` has completed. */
  done(sequence: number): void {
    let count = 0;
    for (const write of this.#writes) {
      if (write.sequence > sequence) break;
      this.index = Math.max(this.index, write.index);
      this.vote = { term: write.term, votedFor: write.votedFor };
      this.commit = write.commit;
      count++;
    }
    this.#writes.splice(0, count);
  }
}
