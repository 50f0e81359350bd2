/**
 * The stage on which a plot runs: a world with its own network, disks and clocks. Only the plot decides which messages
 * are lost or delayed, which members crash, and what clients request and when. It then waits for the consequences. If
 * one does not come in time, for example because another member was elected or a clock was faster, the plot is
 * abandoned.
 */
import type {
  CoreStatus,
  MemberId,
  MembershipChange,
  MembershipTransition,
  Message,
  PeerMessage,
} from '#libs/raft';
import { Client } from '../client.js';
import type { MemberProcess } from '../member-process.js';
import type { World } from '../world.js';

/** Yields the conditions that it waits for. */
export type Script<T = void> = Generator<() => boolean, T, void>;

type MessageOf<K extends Message['kind']> = Extract<Message, { kind: K }>;
type Match = (from: MemberId, to: MemberId, message: Message) => boolean;

/** Messages that a plot has intercepted. */
export interface Taken {
  readonly messages: readonly { from: MemberId; to: MemberId; message: Message }[];
  /** Delivers the matching messages now. */
  release(match?: Match): void;
  /** Stops intercepting. */
  end(): void;
}

const patienceMs = 15_000;
const lookEveryMs = 5;

export class Stage {
  outcome: 'playing' | 'done' | 'given-up' = 'playing';
  readonly #script: Script;
  #waitsFor: (() => boolean) | undefined;
  #untilMs = 0;
  readonly #takers: { match: Match; taken: { from: MemberId; to: MemberId; message: Message }[] }[] = [];
  #nextClient = 1;
  readonly #over: () => void;

  constructor(
    readonly world: World,
    play: (stage: Stage) => Script,
    over: () => void,
  ) {
    this.#over = over;

    this.#script = play(this);
    world.network.isReliable = true;
    world.network.take = (from, to, packet) =>
      packet.kind === 'peer' && isOfCore(packet.message) && this.#takes(from, to, packet.message);
    this.#passTime();
  }

  /** Called after each event, to advance the script. */
  look(): void {
    const { scheduler } = this.world;
    while (this.outcome === 'playing') {
      if (this.#waitsFor !== undefined && !this.#waitsFor()) {
        if (scheduler.nowMs > this.#untilMs) this.end('given-up');
        return;
      }
      const { value, done } = this.#script.next();
      if (done === true) return this.end('done');
      this.#waitsFor = value;
      this.#untilMs = scheduler.nowMs + patienceMs;
    }
  }

  get ids(): readonly MemberId[] {
    return this.world.contacts();
  }

  others(...ids: MemberId[]): MemberId[] {
    return this.ids.filter((id) => !ids.includes(id));
  }

  /** Undefined while the member is down. */
  process(id: MemberId): MemberProcess | undefined {
    const { process } = this.world.members.get(id) ?? {};
    return process?.core === undefined ? undefined : process;
  }

  status(id: MemberId): CoreStatus | undefined {
    return this.process(id)?.status();
  }

  term(id: MemberId): number {
    return this.status(id)?.term ?? 0;
  }

  lastIndex(id: MemberId): number {
    return this.status(id)?.lastIndex ?? 0;
  }

  /** The term of an entry that is on the disk. */
  durableTerm(id: MemberId, index: number): number | undefined {
    return (this.status(id)?.durableIndex ?? 0) < index ? undefined : this.process(id)?.termAt(index);
  }

  *leader(among: readonly MemberId[] = this.ids, afterTerm = 0): Script<MemberId> {
    const leads = (id: MemberId): boolean => {
      const status = this.status(id);
      return status?.role === 'leader' && status.term > afterTerm;
    };
    yield () => among.some(leads);
    return among.find(leads) as MemberId;
  }

  /** Makes these members campaign repeatedly until the condition holds. */
  *campaign(ids: readonly MemberId[], until: () => boolean): Script {
    const { scheduler, options } = this.world;
    // Long enough for an election.
    const everyMs = 4 * (options.network.latencyMs[1] + options.diskLatencyMs[1]);
    let nextMs = scheduler.nowMs;
    yield () => {
      if (until()) return true;
      if (scheduler.nowMs >= nextMs) {
        nextMs = scheduler.nowMs + everyMs;
        for (const id of ids) this.process(id)?.campaign();
      }
      return false;
    };
  }

  /** Waits for a leader that all members follow and whose entries they have all applied. */
  *settled(): Script<MemberId> {
    const agree = (leader: MemberId): boolean => {
      const { commit, lastIndex, term } = this.status(leader) as CoreStatus;
      if (commit !== lastIndex || this.process(leader)?.termAt(commit) !== term) return false;
      return this.ids.every((id) => {
        const status = this.status(id);
        return status?.leader === leader && status.term === term && status.applied === commit;
      });
    };
    const settled = (): MemberId | undefined =>
      this.ids.find((id) => this.status(id)?.role === 'leader' && agree(id));
    yield () => settled() !== undefined;
    return settled() as MemberId;
  }

  *forMs(ms: number): Script {
    const endMs = this.world.scheduler.nowMs + ms;
    yield () => this.world.scheduler.nowMs >= endMs;
  }

  /** Blocks all messages between the two sides. */
  separate(some: readonly MemberId[], others: readonly MemberId[]): void {
    for (const one of some) {
      for (const other of others) {
        this.world.network.cut(one, other);
        this.world.network.cut(other, one);
      }
    }
  }

  mend(): void {
    this.world.network.mendAll();
  }

  /** Intercepts matching messages, which can be released later. */
  take(match: Match): Taken {
    const taker = { match, taken: [] as { from: MemberId; to: MemberId; message: Message }[] };
    this.#takers.push(taker);
    return {
      messages: taker.taken,
      release: (wanted = () => true) => {
        const released = taker.taken.filter(({ from, to, message }) => wanted(from, to, message));
        taker.taken.splice(0, taker.taken.length, ...taker.taken.filter((each) => !released.includes(each)));
        for (const { from, to, message } of released) {
          this.world.network.pass(from, to, { kind: 'peer', message });
        }
      },
      end: () => {
        this.#takers.splice(this.#takers.indexOf(taker), 1);
      },
    };
  }

  /** Crashes the member and restarts it at once. */
  restart(id: MemberId, kind: 'kill' | 'power'): void {
    const member = this.world.members.get(id);
    if (member === undefined) return;
    this.world.crash(member, kind);
    this.world.scheduler.after(0, () => this.world.start(member));
  }

  /** Starts a write through this member. Returns a function that tells whether the write has finished. */
  write(through: MemberId): () => boolean {
    return this.#ask({ op: 'append', key: 'k1', value: `w${this.#nextClient} ` }, through);
  }

  read(through: MemberId): () => boolean {
    return this.#ask({ op: 'get', key: 'k1' }, through);
  }

  /** Starts a membership change through this member. Returns a function that gives the outcome, once that is known. */
  change(
    through: MemberId,
    changes: readonly MembershipChange[],
    transition: MembershipTransition,
  ): () => string | undefined {
    let outcome: string | undefined;
    this.process(through)?.changeMembership(changes, transition, (told) => {
      outcome = told;
    });
    return () => outcome;
  }

  end(outcome: 'done' | 'given-up'): void {
    if (this.outcome !== 'playing') return;
    this.outcome = outcome;
    this.world.tell(() => `the plot is over: ${outcome}`);
    this.world.network.take = undefined;
    this.world.network.isReliable = false;
    this.mend();
    this.#over();
  }

  /** Keeps scheduling events, because a plot may wait for a time at which nothing else happens. */
  #passTime(): void {
    if (this.outcome === 'playing') this.world.scheduler.after(lookEveryMs, () => this.#passTime());
  }

  #ask(input: Parameters<Client['plan']>[0], through: MemberId): () => boolean {
    const client = this.world.addClient(new Client(this.world, `p${this.#nextClient++}`));
    client.stopDrawing();
    client.plan(input, through);
    return () => !client.isBusy;
  }

  #takes(from: MemberId, to: MemberId, message: Message): boolean {
    const taker = this.#takers.find(({ match }) => match(from, to, message));
    taker?.taken.push({ from, to, message });
    return taker !== undefined;
  }
}

export function isKind<K extends Message['kind']>(message: Message, kind: K): message is MessageOf<K> {
  return message.kind === kind;
}

/** False for the messages between drivers that their cores never see. */
function isOfCore(message: PeerMessage): message is Message {
  return !['forward', 'forward-refused', 'call', 'answer', 'removed'].includes(message.kind);
}
