/**
 * The driver executes the core's commands in order. It owns the disk, the clock and the waiting callers, while the core
 * makes every decision. Its parts are the proposer and the reader (waiting callers), the replica (applied state), the
 * snapshots, and the calls (membership changes and leadership transfers).
 */
import { isDeepStrictEqual } from 'node:util';
import { assertNever, describeError, EnxameError } from '#libs/model';
import { emptyMembership, membersOf, votersOnly } from '../core/membership/membership.js';
import { RaftCore } from '../core/raft-core.js';
import type { Command, CoreStatus, Input, MemberId, Membership, Recovered } from '../core/types.js';
import {
  defaultLimits,
  type Leadership,
  type MembershipChange,
  type PeerMessage,
  type RaftLimits,
  type RaftMember,
  type RaftNode,
  type RaftNodeOptions,
  type RaftSettings,
  type RaftStatus,
} from '../contract.js';
import type { RaftStorage } from '../wal/storage.js';
import { threadStorage } from '../wal/thread-storage.js';
import type { WalContent } from '../wal/wal-content.js';
import { DiskOrder, type DiskBound } from './disk-order.js';
import { forceNewCluster } from './force-new-cluster.js';
import { Calls } from './calls.js';
import { peerStatuses, slowestMatch } from './peer-status.js';
import { Proposer, type ProposalResult } from './proposer.js';
import { Reader } from './reader.js';
import { lastIndexOf, recover } from './recovery.js';
import { Replica } from './replica.js';
import { Snapshots } from './snapshots.js';

const idleSlowdown = 50;

export function createRaftNode(options: RaftNodeOptions): RaftNode {
  const { id, origin, transport } = options;
  if (origin.kind === 'bootstrap' && !origin.members.includes(id)) {
    throw new EnxameError(
      'invalid-argument',
      `internal error: the initial Raft member list does not include this manager (member ID ${id})`,
    );
  }
  if ((origin.kind === 'join' || origin.members.length > 1) && transport === undefined) {
    throw new EnxameError(
      'invalid-argument',
      'internal error: Raft was started for several managers without a network transport to connect them',
    );
  }
  return new Driver(options, { ...defaultLimits, ...options.limits });
}

class Driver implements RaftNode {
  #core: RaftCore | undefined;
  #storage: RaftStorage | undefined;
  #failure: EnxameError | undefined;
  #torn: WalContent['torn'];
  #isRemoved = false;
  /** Last index of the log when it was read from the disk. */
  #recoveredIndex = 0;
  /** If the log is too long for memory, the commit index up to which it must be applied at startup. */
  #catchUpThrough = 0;

  readonly #disk = new DiskOrder((command) => this.#execute(command));
  /** Called when the write of `forceNewCluster` has ended. */
  #onFirstWrite: (() => void) | undefined;
  /** Called when entries have been applied, or when the node has failed. */
  #onAdvance: (() => void) | undefined;

  readonly #inputs: Input[] = [];
  #isStepping = false;
  #ticker: { isIdle: boolean; stop(): void } | undefined;

  #leader: MemberId | 'self' | undefined;
  readonly #replica: Replica;
  readonly #proposer: Proposer;
  readonly #reader: Reader;
  readonly #calls: Calls;
  readonly #snapshots: Snapshots;

  readonly #leadershipListeners = new Set<(leadership: Leadership) => void>();
  readonly #membershipListeners = new Set<(members: readonly RaftMember[]) => void>();
  readonly #stoppers: (() => void)[] = [];
  readonly #options: RaftNodeOptions;
  readonly #limits: RaftLimits;

  constructor(options: RaftNodeOptions, limits: RaftLimits) {
    this.#options = options;
    this.#limits = limits;

    const { id, clock, random, stateMachine, transport } = options;
    const shared = {
      id,
      limits,
      random,
      soon: (callback: () => void): void => (clock.soon ?? queueMicrotask)(callback),
      step: (input: Input): void => this.#step(input),
      send: (to: MemberId, message: PeerMessage): void => transport?.send(to, message),
      failure: (): EnxameError | undefined => this.#refusal(),
      appliedIndex: (): number => this.#replica.lastApplied.index,
    };
    this.#proposer = new Proposer(shared);
    this.#reader = new Reader(shared);
    this.#calls = new Calls({
      ...shared,
      leader: () => this.#leader,
      membership: () => this.#replica.membership,
      isMembershipLate: () => !isDeepStrictEqual(this.#core?.status().membership, this.#replica.membership),
      isRemoved: (member) => this.#replica.isRemoved(member),
      peers: () => this.#core?.peers() ?? [],
    });
    this.#replica = new Replica({
      ...shared,
      stateMachine,
      newestSnapshot: () => this.#storage?.newestSnapshot(),
      applied: (header, verdict, outcome) => this.#proposer.applied(header, verdict, outcome),
      advanced: (index) => this.#advanced(index),
      membershipChanged: (membership) => this.#membershipChanged(membership),
      restored: (sessions) => this.#proposer.restored(sessions),
      fail: (error) => this.#fail(error),
    });
    this.#snapshots = new Snapshots({
      ...shared,
      transport,
      storage: () => this.#storage,
      replica: this.#replica,
      commitIndex: () => this.#core?.status().commit ?? 0,
      slowestMatch: () => slowestMatch(this.#core?.peers() ?? []),
      onFailure: options.onSnapshotFailure,
    });
  }

  async start(): Promise<void> {
    try {
      await this.#open();
      this.#step({ kind: 'start' });
      this.#connect();
      await this.#catchUp();
      if (this.#isAlone()) await this.#becomeReady();
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /**
   * Waits until the committed entries are applied, because only then is the membership known. A log that is too long
   * for memory is read from disk for this.
   */
  async #catchUp(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#onAdvance = () => {
        if (this.#failure !== undefined || this.#replica.lastApplied.index >= this.#catchUpThrough) resolve();
      };
      this.#onAdvance();
    });
    this.#onAdvance = undefined;
    if (this.#failure !== undefined) throw this.#failure;
  }

  #isAlone(): boolean {
    const { id, origin, forceNewCluster } = this.#options;
    if (forceNewCluster === true) return true;
    const { voters } = this.#core?.status().membership ?? emptyMembership;
    if (voters.length > 0) return voters.length === 1 && voters[0] === id;
    // No membership is applied yet. In a new cluster, its entry is still being written, so use the bootstrap list.
    return origin.kind === 'bootstrap' && origin.members.length === 1 && this.#recoveredIndex === 0;
  }

  #connect(): void {
    const { transport } = this.#options;
    this.#setTickRate();
    this.#stoppers.push(() => {
      this.#ticker?.stop();
      this.#ticker = undefined;
    });
    if (transport === undefined) return;
    const stop = transport.listen({
      message: (from, message) => this.#receive(from, message),
      unreachable: (peer) => this.#step({ kind: 'unreachable', peer }),
      isRemoved: (member) => this.#replica.isRemoved(member),
      snapshots: this.#snapshots,
    });
    this.#stoppers.push(stop);
  }

  /** Slows the ticks of an idle sole member, which has no heartbeats to send and no timeouts to track. */
  #setTickRate(): void {
    const status =
      this.#leader === 'self' && this.#core?.peers().length === 0 ? this.#core.status() : undefined;
    const isIdle = status !== undefined && status.applied === status.lastIndex;
    if (this.#ticker?.isIdle === isIdle) return;
    this.#ticker?.stop();
    const periodMs = this.#limits.tickMs * (isIdle ? idleSlowdown : 1);
    this.#ticker = { isIdle, stop: this.#options.clock.every(periodMs, () => this.#tick()) };
  }

  #tick(): void {
    this.#setTickRate();
    this.#step({ kind: 'tick' });
    this.#proposer.tick();
    this.#reader.tick();
    this.#calls.tick();
    this.#watchDisk();
  }

  /**
   * Transfers leadership if the leader's disk stalls, because it can neither apply nor acknowledge entries that are not
   * on its own disk.
   */
  #watchDisk(): void {
    const isStalled = this.#disk.isStalledFor(this.#limits.stalledDiskTicks);
    // If no member can take over, everything keeps waiting for the disk.
    if (isStalled && this.#leader === 'self') this.#calls.handOver();
  }

  #receive(from: MemberId, message: PeerMessage): void {
    if (this.#core === undefined) return;
    if (this.#replica.isRemoved(from)) {
      // Tell a removed member of its removal. It may never have learned of it, because it no longer receives the log.
      if (message.kind !== 'removed') this.#options.transport?.send(from, { kind: 'removed' });
      return;
    }
    switch (message.kind) {
      case 'forward':
        return this.#proposer.forwarded(from, message.proposals);
      case 'forward-refused':
        return this.#proposer.forwardRefused(message.sequences);
      case 'call':
        void this.#calls.called(from, message.ref, message.call);
        return;
      case 'answer':
        return this.#calls.answered(message);
      case 'removed':
        return this.#leave({ goesOnAnswering: false });
      default:
        this.#step({ kind: 'message', from, message });
    }
  }

  /**
   * Waits until a sole member is ready. It becomes the leader as soon as its vote is on disk, and once a read
   * completes, everything committed has been applied.
   */
  async #becomeReady(): Promise<void> {
    await new Promise<void>((resolve) => {
      const isSettled = (): boolean => this.#leader === 'self' || this.#failure !== undefined;
      if (isSettled()) return resolve();
      const stop = this.watchLeadership(() => {
        if (!isSettled()) return;
        stop();
        resolve();
      });
    });
    await this.readIndex();
  }

  async #open(): Promise<void> {
    const { dir, id, origin, random, clusterId, keys = [], openStorage = threadStorage } = this.#options;
    const { segmentBytesMax, heldBytesMax, keptSnapshots } = this.#limits;
    const { storage, content } = await openStorage(
      {
        dir,
        segmentBytesMax,
        heldBytesMax,
        keptSnapshots,
        keys,
        ...(clusterId === undefined ? {} : { clusterId }),
      },
      { persisted: (sequence) => this.#persisted(sequence), failed: (error) => this.#fail(error) },
    );
    this.#storage = storage;
    this.#torn = content.torn;
    const snapshot = storage.newestSnapshot();
    const found = recover(dir, snapshot?.meta, content);
    const recovered = this.#options.forceNewCluster === true ? await this.#forceNewCluster(found) : found;
    this.#replica.recover(snapshot);
    this.#recoveredIndex = lastIndexOf(recovered);
    if (recovered.outline !== undefined) this.#catchUpThrough = recovered.hardState.commit;
    this.#snapshots.recovered(this.#replica.lastApplied.index);
    const bootstrap = origin.kind === 'bootstrap' ? { bootstrap: votersOnly(origin.members) } : {};
    const { makeCore = (config, state) => new RaftCore(config, state) } = this.#options;
    const config = { ...this.#limits, id, ...bootstrap, random };
    this.#core = makeCore(config, recovered, (input) => this.#step(input));
  }

  /**
   * Writes the change to disk before the core sees it. After a crash before that write, the old log is still intact.
   */
  async #forceNewCluster(found: Recovered): Promise<Recovered> {
    const { recovered, batch } = forceNewCluster(found, this.#options.id);
    const written = new Promise<void>((resolve, reject) => {
      this.#onFirstWrite = () => (this.#failure === undefined ? resolve() : reject(this.#failure));
    });
    this.#storage?.append(batch, 0);
    await written;
    this.#onFirstWrite = undefined;
    return recovered;
  }

  async stop(): Promise<void> {
    for (const stop of this.#stoppers.splice(0)) stop();
    this.#core = undefined;
    this.#rejectAll(new EnxameError('unavailable', 'raft: this member is stopping'));
    await this.#snapshots.stop();
    const storage = this.#storage;
    this.#storage = undefined;
    await storage?.close();
  }

  /** Returns why this member cannot accept requests, if it cannot. */
  #refusal(): EnxameError | undefined {
    if (this.#failure !== undefined) return this.#failure;
    if (this.#isRemoved) return removedError();
    return this.#core === undefined ? new EnxameError('unavailable', 'raft: not started') : undefined;
  }

  propose(data: Uint8Array): Promise<ProposalResult> {
    return this.#proposer.propose(data);
  }

  readIndex(): Promise<number> {
    return this.#reader.read();
  }

  changeMembership(changes: readonly MembershipChange[]): Promise<void> {
    return this.#calls.changeMembership(changes);
  }

  transferLeadership(to?: MemberId): Promise<void> {
    return this.#calls.transferLeadership(to);
  }

  members(): readonly RaftMember[] {
    const { membership } = this.#replica;
    return membersOf(membership).map((id) => ({
      id,
      kind: membership.learners.includes(id) ? 'learner' : 'voter',
    }));
  }

  async adjust({ keys, ...limits }: RaftSettings): Promise<void> {
    Object.assign(this.#limits, limits);
    const { keptSnapshots } = this.#limits;
    await this.#storage?.adjust({ keptSnapshots, ...(keys === undefined ? {} : { keys }) });
  }

  setElectionTicks(ticks: number): void {
    this.#step({ kind: 'election-ticks', ticks });
  }

  async keyIdsInUse(): Promise<readonly string[]> {
    return (await this.#storage?.keyIdsInUse()) ?? [];
  }

  status(): RaftStatus {
    const { id, transport } = this.#options;
    const core = this.#core?.status() ?? stoppedStatus;
    return {
      ...core,
      id,
      members: this.members(),
      peers: peerStatuses(
        this.members().filter((member) => member.id !== id),
        this.#core?.peers() ?? [],
        (peer) => transport?.isReachable(peer) ?? false,
      ),
      ...(this.#failure === undefined ? {} : { failure: this.#failure }),

      ...(this.#torn === undefined ? {} : { torn: this.#torn }),
    };
  }

  watchLeadership(listener: (leadership: Leadership) => void): () => void {
    this.#leadershipListeners.add(listener);
    return () => this.#leadershipListeners.delete(listener);
  }

  watchMembership(listener: (members: readonly RaftMember[]) => void): () => void {
    this.#membershipListeners.add(listener);
    return () => this.#membershipListeners.delete(listener);
  }

  /**
   * Processes inputs one at a time, each with all its commands. An input that a listener causes meanwhile is queued.
   */
  #step(first: Input): void {
    this.#inputs.push(first);
    if (this.#isStepping) return;
    this.#isStepping = true;
    try {
      for (let input = this.#inputs.shift(); input !== undefined; input = this.#inputs.shift()) {
        for (const command of this.#core?.step(input) ?? []) {
          if (command.kind === 'persist') this.#disk.write(command, this.#storage);
          else this.#disk.take(command);
        }
        this.#replica.drain();
      }
      if (this.#ticker?.isIdle) this.#setTickRate();
    } catch (cause) {
      // An invariant is broken, so drop the queued inputs and stop the node.
      this.#inputs.length = 0;
      this.#fail(new EnxameError('internal', `raft: ${describeError(cause)}`, { cause }));
    } finally {
      this.#isStepping = false;
    }
  }

  #persisted(sequence: number): void {
    this.#onFirstWrite?.();
    this.#disk.written(sequence);
    this.#step({ kind: 'persisted', sequence });
  }

  #execute(command: DiskBound): void {
    switch (command.kind) {
      case 'send':
        if (command.message.kind === 'snapshot') this.#snapshots.send(command.to, command.message);
        else this.#options.transport?.send(command.to, command.message);
        return;
      case 'load':
        return this.#load(command);
      case 'apply':
      case 'membership-changed':
      case 'install-snapshot':
        return this.#replica.add(command);
      case 'proposed':
        this.#proposer.placed(command.ref);
        return this.#calls.placed(command.ref, command.index);
      case 'refused':
        this.#proposer.refused(command.ref, command.reason);
        this.#reader.refused(command.ref);
        return this.#calls.refused(command);
      case 'read-ready':
        for (const ref of command.refs) this.#reader.confirm(ref, command.index);
        return;
      case 'transfer-ended':
        return this.#calls.transferEnded(command.ref, command.outcome);
      case 'role-changed':
        return this.#roleChanged(command);
      default:
        assertNever(command, 'raft command');
    }
  }

  #load({ reader, ...range }: Extract<Command, { kind: 'load' }>): void {
    this.#storage?.readEntries(range).then(
      (entries) => this.#step({ kind: 'loaded', reader, entries }),
      // A read error is fatal, and has already stopped this member.
      () => undefined,
    );
  }

  #roleChanged({ role, term, leader }: Extract<Command, { kind: 'role-changed' }>): void {
    const isLeader = role === 'leader';
    this.#leader = isLeader ? 'self' : leader;
    this.#proposer.leaderChanged(this.#leader);
    this.#reader.leaderChanged();
    this.#calls.leaderChanged();
    this.#announce({ role, term, isLeader, ...(leader === undefined ? {} : { leader }) });
  }

  #announce(leadership: Leadership): void {
    for (const listener of this.#leadershipListeners) listener(leadership);
  }

  #advanced(index: number): void {
    this.#onAdvance?.();
    this.#reader.applied(index);
    this.#calls.applied();
    this.#step({ kind: 'applied', index });
    if (this.#failure === undefined) this.#snapshots.takeWhenDue();
  }

  #membershipChanged(membership: Membership): void {
    const members = this.members();
    for (const listener of this.#membershipListeners) listener(members);
    const { id } = this.#options;
    const isMember = membersOf(membership).includes(id);
    if (!isMember && this.#replica.isRemoved(id)) this.#leave({ goesOnAnswering: true });
  }

  /**
   * Shuts down a removed member. If it learned of its removal from its own log, it keeps responding to candidates until
   * it is stopped, because they may need it to learn that the change is committed. If another member told it, it stops
   * responding.
   */
  #leave({ goesOnAnswering }: { goesOnAnswering: boolean }): void {
    if (!goesOnAnswering) queueMicrotask(() => this.#fallSilent());
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    // Deferred, so that this turn's messages (the last acknowledgements) are still sent.
    queueMicrotask(() => {
      this.#rejectAll(removedError());
      this.#announce({ role: 'follower', term: 0, isLeader: false });
      this.#options.onRemoved?.();
    });
  }

  #fallSilent(): void {
    for (const stop of this.#stoppers.splice(0)) stop();
    this.#core = undefined;
  }

  #fail(error: EnxameError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#onFirstWrite?.();
    this.#onAdvance?.();
    this.#core = undefined;
    for (const stop of this.#stoppers.splice(0)) stop();
    this.#rejectAll(error);
    this.#announce({ role: 'follower', term: 0, isLeader: false });
    this.#options.onFailure?.(error);
  }

  #rejectAll(error: EnxameError): void {
    this.#leader = undefined;
    this.#disk.clear();
    this.#replica.stop();
    this.#proposer.rejectAll(error);
    this.#reader.rejectAll(error);
    this.#calls.rejectAll(error);
  }
}

const stoppedStatus: CoreStatus = {
  role: 'follower',
  term: 0,
  commit: 0,
  applied: 0,
  firstIndex: 0,
  lastIndex: 0,
  durableIndex: 0,
  snapshotIndex: 0,
  membership: emptyMembership,
};

function removedError(): EnxameError {
  return new EnxameError('unavailable', 'raft: this member was removed from the cluster');
}
