/** Test helpers that put a single core into a given state, with short builders for inputs and expected commands. */
import { emptyMembership } from '../membership/membership.js';
import { RaftCore } from '../raft-core.js';
import { type Rules, soundRules } from '../rules.js';
import type {
  Command,
  CoreConfig,
  Entry,
  HardState,
  Input,
  LogOutline,
  MemberId,
  Membership,
  Message,
  Role,
} from '../types.js';

export interface Situation {
  id?: MemberId;
  membership?: Partial<Membership>;
  term?: number;
  votedFor?: MemberId;
  /** The entries from index 1 on. */
  log?: readonly Entry[];
  /** Describes earlier entries that are only on disk. */
  outline?: LogOutline;
  commit?: number;
  config?: Partial<CoreConfig>;
}

/** Creates a data entry. Its text defaults to `index/term`. */
export function entry(index: number, term: number, text = `${index}/${term}`): Entry {
  return { index, term, kind: 'data', data: Buffer.from(text) };
}

export function noop(index: number, term: number): Entry {
  return { index, term, kind: 'noop', data: new Uint8Array(0) };
}

/** A log of data entries with these terms. */
export function logOf(...terms: number[]): Entry[] {
  return terms.map((term, at) => entry(at + 1, term));
}

export const send = (to: MemberId, message: Message, afterPersist = 0): Command => ({
  kind: 'send',
  to,
  message,
  afterPersist,
});

export const persist = (sequence: number, hardState: HardState, entries: readonly Entry[] = []): Command => ({
  kind: 'persist',
  sequence,
  hardState,
  entries,
});

export const role = (name: Role, term: number, leader?: MemberId): Command => ({
  kind: 'role-changed',
  role: name,
  term,
  ...(leader === undefined ? {} : { leader }),
  afterPersist: 0,
});

export const apply = (...entries: Entry[]): Command => ({ kind: 'apply', entries, afterPersist: 0 });

export class LoneCore {
  readonly core: RaftCore;
  /** Number of the newest write that the core asked for. */
  sequence = 0;
  /** Number of the newest heartbeat that the core sent. */
  #round = 0;
  readonly #membership: Membership;

  constructor(
    readonly situation: Situation = {},
    rules: Rules = soundRules,
  ) {
    const { id = 'm1', term = 0, votedFor, log = [], commit = 0, config = {}, outline } = situation;
    this.#membership = { ...emptyMembership, voters: ['m1', 'm2', 'm3'], ...situation.membership };
    this.core = new RaftCore(
      {
        id,
        electionTicks: 10,
        heartbeatTicks: 1,
        appendEntriesMax: 100,
        appendBytesMax: 1000,
        inflightAppendsMax: 4,
        inflightBytesMax: 1000,
        uncommittedBytesMax: 1000,
        applyingBytesMax: 100_000,
        heldBytesMax: 1_000_000,
        random: () => 0,
        ...config,
      },
      {
        hardState: { term, commit, ...(votedFor === undefined ? {} : { votedFor }) },
        // An empty snapshot at index 0 gives the core its initial membership.
        snapshot: { index: 0, term: 0, membership: this.#membership },
        ...(outline === undefined ? {} : { outline }),
        entries: log,
      },
      rules,
    );
    this.step({ kind: 'start' });
  }

  step(input: Input): Command[] {
    const commands = this.core.step(input);
    for (const command of commands) {
      if (command.kind === 'persist') this.sequence = command.sequence;
      if (command.kind === 'send' && command.message.kind === 'heartbeat') {
        this.#round = command.message.readSequence;
      }
    }
    return commands;
  }

  receive(from: MemberId, message: Message): Command[] {
    return this.step({ kind: 'message', from, message });
  }

  /** Completes all pending writes. */
  sync(): Command[] {
    return this.step({ kind: 'persisted', sequence: this.sequence });
  }

  tick(count = 1): Command[] {
    return Array.from({ length: count }, () => this.step({ kind: 'tick' })).flat();
  }

  propose(...texts: string[]): Command[] {
    const proposals = texts.map((text, at) => ({ ref: at + 1, data: Buffer.from(text) }));
    return this.step({ kind: 'propose', proposals });
  }

  get term(): number {
    return this.core.status().term;
  }

  get peers(): MemberId[] {
    const { voters, outgoing } = this.#membership;
    return [...new Set([...voters, ...outgoing])].filter((each) => each !== (this.situation.id ?? 'm1'));
  }

  /** Makes the core a candidate in the next term, with its own vote on disk. */
  becomeCandidate(): Command[] {
    this.tick(10);
    for (const peer of this.peers) {
      if (this.core.status().role === 'candidate') break;
      this.receive(peer, { kind: 'pre-vote-response', term: this.term + 1, granted: true });
    }
    return this.sync();
  }

  /**
   * Makes the core the leader of the next term, with its first entry only on its own disk. Returns the commands that
   * the deciding vote caused.
   */
  becomeLeader(): Command[] {
    this.becomeCandidate();
    let last: Command[] = [];
    for (const peer of this.peers) {
      if (this.core.status().role === 'leader') break;
      last = this.receive(peer, { kind: 'vote-response', term: this.term, granted: true });
    }
    this.sync();
    return last;
  }

  /** Sends a heartbeat, and delivers the response from `from`. */
  beat(from: MemberId): Command[] {
    this.tick();
    return this.receive(from, { kind: 'heartbeat-response', term: this.term, readSequence: this.#round });
  }

  /** Acknowledges that `from` has the entries through `match` on disk, by default all of them. */
  ack(from: MemberId, match = this.core.status().lastIndex): Command[] {
    return this.receive(from, {
      kind: 'append-response',
      term: this.term,
      result: { accepted: true, match },
    });
  }

  /** The log as `index/term`. */
  get log(): string {
    const { firstIndex, lastIndex } = this.core.status();
    const terms: string[] = [];
    for (let index = firstIndex; index <= lastIndex; index++)
      terms.push(`${index}/${this.core.termAt(index)}`);
    return terms.join(' ');
  }

  /** The state in the paper's terms. */
  get state(): { role: Role; term: number; commit: number; log: string } {
    const { role: name, term, commit } = this.core.status();
    return { role: name, term, commit, log: this.log };
  }
}
