/**
 * One run of a member's process around the real driver, with its storage on the simulated disk, its messages and
 * snapshot streams on the simulated network, and a drifting clock. Every command is proposed once, and the driver must
 * ensure that it is applied at most once.
 */
import {
  type Command,
  type CoreStatus,
  createRaftNode,
  localStorage,
  type MemberId,
  emptyMembership,
  type Membership,
  type MembershipChange,
  type MembershipTransition,
  type OutgoingSnapshot,
  type PeerMessage,
  type RaftNode,
  type RaftTransport,
  type TransportReceiver,
} from '#libs/raft';
import type { Observed } from './checkers/observer.js';
import { encodeCommand, KeyValueMachine } from './machine.js';
import type { Member } from './member.js';
import { type ChangeOutcome, ObservedCore } from './observed-core.js';
import {
  type ClientOutcome,
  type ClientRequest,
  describeCommand,
  describeRecovered,
  type Packet,
} from './packets.js';
import { ProcessTime } from './process-time.js';
import type { World } from './world.js';

/** A snapshot stream that is silent for this long counts as broken. */
const streamMsMax = 4000;

export class MemberProcess implements Observed {
  readonly id: MemberId;
  isOver = false;
  readonly machine = new KeyValueMachine();

  core: ObservedCore | undefined;
  #node: RaftNode | undefined;
  #receiver: TransportReceiver | undefined;
  readonly #stoppers: (() => void)[] = [];
  readonly #time: ProcessTime;
  readonly #member: Member;
  readonly #world: World;

  constructor(
    member: Member,
    world: World,
    readonly incarnation: number,
  ) {
    this.#member = member;
    this.#world = world;

    this.id = member.id;
    this.#time = new ProcessTime(this, member, world);
  }

  get isLeader(): boolean {
    return !this.isOver && this.#node?.status().role === 'leader';
  }

  /** The membership that the state machine has applied. */
  get membership(): Membership {
    return this.core?.membershipAt(this.machine.index) ?? emptyMembership;
  }

  status(): CoreStatus {
    if (this.core === undefined) throw new Error(`${this.id} has not started`);
    return this.core.status();
  }

  termAt(index: number): number | undefined {
    return this.core?.termAt(index);
  }

  /** Restores in steps, so that the simulation also covers a member that is loading a snapshot. */
  *#restore(chunks: Iterable<Uint8Array>): Generator<number, void> {
    const taken: Uint8Array[] = [];
    for (const chunk of chunks) yield taken.push(chunk);
    this.machine.restore(taken);
    const { index, term, hash } = this.machine;
    this.#world.checkers.restored(this, { index, term, membership: emptyMembership }, hash);
  }

  async start(): Promise<void> {
    const { machine } = this;
    const world = this.#world;
    const member = this.#member;
    const { options } = world;
    const { readLease, ...limits } = options.raft;
    const founders = member.bootstrap?.voters;
    const node = createRaftNode({
      id: this.id,
      origin: founders === undefined ? { kind: 'join' } : { kind: 'bootstrap', members: founders },
      dir: '/raft',
      stateMachine: {
        apply: (entry) => {
          const result = machine.apply(entry);
          if (result.kind === 'stale' || result.isRepeat) {
            world.report(`at most once: ${this.id} applied a command again at ${entry.index}`);
          }
          this.#applied(entry.index);
          return result;
        },
        advance: (index) => {
          machine.advance(index, this.core?.entryAt(index)?.term ?? machine.term);
          this.#applied(index);
        },
        snapshot: () => machine.snapshot(),
        restore: (chunks) => this.#restore(chunks),
      },
      transport: this.#transport(),
      clock: {
        every: (ms, callback) => {
          const stop = member.clock.every(ms, () => this.isOver || callback());
          this.#stoppers.push(stop);
          return stop;
        },
        soon: (callback) => this.#time.later(0, callback),
      },
      makeCore: (config, recovered, drive) => {
        const withLease = { ...config, ...(readLease === undefined ? {} : { readLease }) };
        this.core = new ObservedCore(
          { config: withLease, recovered, drive, rules: world.rules },
          {
            persisted: (sequence) => world.checkers.persisted(this, sequence),
            stepped: (commands) => this.#stepped(commands),
            delay: () => this.#applyDelay(),
          },
        );
        world.tell(() => `${this.id} comes back with ${describeRecovered(recovered)}`);
        world.checkers.recovered(this, recovered);
        return this.core;
      },
      openStorage: localStorage(member.disk, (work) => this.#time.afterDisk(work)),
      random: () => world.random.fraction(),
      limits: {
        ...limits,
        tickMs: options.tickMs,
        snapshotEntries: options.snapshotEntries,
        keptEntries: options.keptEntries,
        keptBytes: 1000,
        segmentBytesMax: options.segmentBytesMax,
      },
      onFailure: (error) => {
        if (error.code === 'internal' && !member.disk.isDead && !error.message.includes('EIO')) {
          world.report(`${this.id} stopped: ${error.message}`);
        }
        world.processEnded(member);
      },
    });
    this.#node = node;
    node.watchLeadership(({ isLeader }) => {
      if (isLeader && !this.isOver) world.elected(this.id);
    });
    node.watchMembership(() => {
      if (!this.isOver) world.membershipChanged(machine.index, this.membership);
    });
    await node.start();
  }

  #stepped(commands: readonly Command[]): void {
    this.#world.checkers.stepped(this, commands);
    for (const command of commands) {
      if (command.kind !== 'send') this.#world.tell(() => `${this.id} ${describeCommand(command)}`);
    }
  }

  #applied(index: number): void {
    const entry = this.core?.entryAt(index);
    if (entry === undefined) throw new Error(`entry ${index} was applied that the core has not handed over`);
    this.#world.checkers.applied(this, entry, this.machine.hash);
  }

  /** Returns a function that delays the state machine, or undefined if there is no delay. */
  #applyDelay(): ((release: () => void) => void) | undefined {
    const { options, scheduler, random } = this.#world;
    const isStalled = (): boolean => scheduler.nowMs < this.#member.applyStalledUntilMs;
    if (options.applyDelayMs === 0 && !isStalled()) return undefined;
    return (release) => {
      const releaseWhenFree = (): void => {
        if (isStalled()) this.#time.later(10, releaseWhenFree);
        else release();
      };
      this.#time.later(random.fraction() * options.applyDelayMs, releaseWhenFree);
    };
  }

  end(): void {
    this.isOver = true;
    for (const stop of this.#stoppers.splice(0)) stop();
  }

  receive(from: string, packet: Packet): void {
    if (packet.kind === 'peer') this.#receiver?.message(from, packet.message);
    if (packet.kind === 'request') void this.#serve(packet.request);
  }

  unreachable(peer: MemberId): void {
    this.#receiver?.unreachable(peer);
  }

  changeMembership(
    changes: readonly MembershipChange[],
    transition: MembershipTransition,
    done: (outcome: ChangeOutcome) => void,
  ): void {
    // The driver supports only the `auto` transition, so the other transitions go directly to the core.
    if (transition === 'auto') this.#settle(this.#node?.changeMembership(changes), done);
    else this.core?.changeMembership(changes, transition, this.#whileRunning(done));
  }

  leaveJoint(done: (outcome: ChangeOutcome) => void): void {
    this.core?.leaveJoint(this.#whileRunning(done));
  }

  #whileRunning(done: (outcome: ChangeOutcome) => void): (outcome: ChangeOutcome) => void {
    return (outcome) => {
      if (!this.isOver) done(outcome);
    };
  }

  /** Makes this member start an election now. */
  campaign(): void {
    this.core?.campaign();
  }

  transfer(to: MemberId, done: (outcome: ChangeOutcome) => void): void {
    this.#settle(this.#node?.transferLeadership(to), (outcome) =>
      done(outcome === 'done' ? 'stepped-down' : outcome),
    );
  }

  /**
   * A change that a rule refuses was definitely not made. After any other failure the outcome is unknown, which is
   * reported as `replaced`.
   */
  #settle(promise: Promise<void> | undefined, done: (outcome: ChangeOutcome) => void): void {
    promise?.then(
      () => this.isOver || done('done'),
      (error: unknown) => {
        if (this.isOver) return;
        const isRefusal = error instanceof Error && 'code' in error && error.code === 'failed-precondition';
        done(isRefusal ? 'refused' : 'replaced');
      },
    );
  }

  async #serve(request: ClientRequest): Promise<void> {
    const node = this.#node;
    if (node === undefined) return;
    const { client, id, input } = request;
    let outcome: ClientOutcome;
    try {
      if (input.op === 'get') {
        await node.readIndex();
        outcome = { kind: 'done', output: this.machine.get(input.key) };
      } else {
        // Every attempt is a separate command, with its own session.
        const data = encodeCommand({ session: `${client} ${id}`, sequence: 1, input });
        const { index, result } = await node.propose(data);
        if (!this.isOver) this.#world.acknowledged(index);
        const { output } = result as { output: string | boolean | null };
        outcome = { kind: 'done', output };
      }
    } catch (error) {
      const code = error instanceof Error && 'code' in error ? error.code : undefined;
      outcome = { kind: input.op === 'get' || code === 'resource-exhausted' ? 'again' : 'unknown' };
    }
    if (!this.isOver) this.#world.send(this.id, client, { kind: 'response', id, outcome });
  }

  #transport(): RaftTransport {
    const world = this.#world;
    const member = this.#member;
    return {
      send: (to: MemberId, message: PeerMessage) => {
        if (this.isOver) return;
        world.send(this.id, to, { kind: 'peer', message });
        if (message.kind === member.crashAfterSend) world.crashSoon(member);
      },
      sendSnapshot: (to, snapshot) => this.#sendSnapshot(to, snapshot),
      isReachable: (peer) => !world.network.isCut(this.id, peer),
      listen: (receiver) => {
        this.#receiver = receiver;
        return () => {
          this.#receiver = undefined;
        };
      },
    };
  }

  /** Sends one chunk at a time, each with network latency. A partition or a crash of the receiver breaks the stream. */
  async #sendSnapshot(to: MemberId, snapshot: OutgoingSnapshot): Promise<void> {
    const world = this.#world;
    const { message, id } = snapshot;
    await world.delay(world.network.latencyMs());
    const intake = world.intakeOf(this.id, to);
    let number = await within(world, intake.begin(this.id, { message, id }));
    world.counts.snapshotsSent++;
    for (let chunk = await snapshot.read(number); chunk !== undefined; chunk = await snapshot.read(number)) {
      await world.delay(world.network.latencyMs());
      if (world.intakeOf(this.id, to) !== intake) throw new Error('the stream broke');
      number = await within(world, intake.chunk(this.id, number, chunk));
    }
    await world.delay(world.network.latencyMs());
    if (world.intakeOf(this.id, to) !== intake) throw new Error('the stream broke');
    await within(world, intake.end(this.id));
  }

  intake(): TransportReceiver['snapshots'] | undefined {
    return this.#receiver?.snapshots;
  }
}

/** Rejects if the promise does not settle in time, because a crashed receiver never responds. */
function within<T>(world: World, promise: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    world.scheduler.after(streamMsMax, () => reject(new Error('the stream is silent')));
    promise.then(resolve, reject);
  });
}
