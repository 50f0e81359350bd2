/**
 * The core that runs inside a member's real driver during simulation. It shows each step to the checkers, gives the
 * operator access to inputs that the driver does not expose, and can simulate a slow state machine by holding back its
 * commands.
 */
import {
  type Command,
  type CoreConfig,
  emptyMembership,
  type Entry,
  type Input,
  type Membership,
  type MembershipChange,
  type MembershipTransition,
  RaftCore,
  type Recovered,
} from '#libs/raft';
import type { Rules } from '#libs/raft/testing';

/** 'done' for a change that was made, 'stepped-down' for a transfer, or else why it was not made. */
export type ChangeOutcome = string;

type Done = (outcome: ChangeOutcome) => void;

export interface CoreObserver {
  persisted(sequence: number): void;
  stepped(commands: readonly Command[]): void;
  /** Returns a function that calls `release` when the state machine may continue, or undefined if there is no delay. */
  delay(): ((release: () => void) => void) | undefined;
}

/** Keeps clear of the driver's own refs: far above those of its proposals and reads, and below those of its calls. */
const firstRef = 2 ** 40;

export class ObservedCore extends RaftCore {
  readonly #observer: CoreObserver;
  readonly #drive: (input: Input) => void;
  #nextRef = firstRef;
  readonly #asked = new Map<number, Done>();
  readonly #placed = new Map<number, { term: number; done: Done }>();
  /** Entries that were handed to the state machine since the start. */
  readonly #entries = new Map<number, Entry>();
  /** The recovered membership, followed by all changes since the start. */
  readonly #memberships: { index: number; membership: Membership }[];
  /** The commands held back from a slow state machine. Undefined while there is no delay. */
  #held: Command[] | undefined;
  #released: Command[] = [];

  constructor(
    given: {
      config: CoreConfig;
      recovered: Recovered;
      drive: (input: Input) => void;
      rules: Rules | undefined;
    },
    observer: CoreObserver,
  ) {
    super(given.config, given.recovered, given.rules);
    this.#memberships = [{ index: 0, membership: given.recovered.snapshot?.membership ?? emptyMembership }];
    this.#drive = given.drive;
    this.#observer = observer;
  }

  entryAt(index: number): Entry | undefined {
    return this.#entries.get(index);
  }

  /** Returns the membership as of `index`. */
  membershipAt(index: number): Membership {
    return this.#memberships.findLast((change) => change.index <= index)?.membership ?? emptyMembership;
  }

  campaign(): void {
    this.#drive({ kind: 'campaign' });
  }

  changeMembership(changes: readonly MembershipChange[], transition: MembershipTransition, done: Done): void {
    this.#drive({ kind: 'propose-membership', ref: this.#ask(done), changes, transition });
  }

  leaveJoint(done: Done): void {
    this.#drive({ kind: 'leave-joint', ref: this.#ask(done) });
  }

  transfer(to: string, done: Done): void {
    this.#drive({ kind: 'transfer', ref: this.#ask(done), to });
  }

  #ask(done: Done): number {
    const ref = this.#nextRef++;
    this.#asked.set(ref, done);
    return ref;
  }

  override step(input: Input): Command[] {
    if (input.kind === 'persisted') this.#observer.persisted(input.sequence);
    const commands = super.step(input);
    this.#observer.stepped(commands);
    for (const command of commands) this.#note(command);
    const released = this.#released;
    this.#released = [];
    return [...released, ...this.#holdBack(commands)];
  }

  #note(command: Command): void {
    if (command.kind === 'apply') for (const entry of command.entries) this.#noteEntry(entry);
    if (command.kind === 'membership-changed') this.#memberships.push(command);
    if (command.kind !== 'proposed' && command.kind !== 'refused' && command.kind !== 'transfer-ended')
      return;
    const done = this.#asked.get(command.ref);
    if (done === undefined) return;
    this.#asked.delete(command.ref);
    if (command.kind === 'proposed') this.#placed.set(command.index, { term: command.term, done });
    else done(command.kind === 'refused' ? command.reason : command.outcome);
  }

  #noteEntry(entry: Entry): void {
    this.#entries.set(entry.index, entry);
    const placed = this.#placed.get(entry.index);
    this.#placed.delete(entry.index);
    placed?.done(placed.term === entry.term ? 'done' : 'replaced');
  }

  #holdBack(commands: Command[]): Command[] {
    const forMachine = commands.filter(isForMachine);
    if (forMachine.length === 0) return commands;
    if (this.#held === undefined) {
      const delay = this.#observer.delay();
      if (delay === undefined) return commands;
      this.#held = [];
      delay(() => {
        this.#released = this.#held ?? [];
        this.#held = undefined;
        // This input has no effect. It only triggers a step, which returns the released commands.
        this.#drive({ kind: 'forget-reads', refs: [] });
      });
    }
    this.#held.push(...forMachine);
    return commands.filter((command) => !isForMachine(command));
  }
}

function isForMachine({ kind }: Command): boolean {
  return kind === 'apply' || kind === 'membership-changed' || kind === 'install-snapshot';
}
