/**
 * The driver: carries out what the core asks for, in the order it asks. It owns the disk, the clock and the callers;
 * every decision is the core's. Its parts: the proposer and the reader (callers that wait), the replica (what was
 * applied), the snapshots, and the calls (changes of membership, transfer of leadership).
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
  /** Commit index of a log that is too long for memory. */
  #catchUpThrough = 0;

  readonly #disk = new DiskOrder((command) => this.#carryOut(command));
  /** Called when the write of `forceNewCluster` has ended. */
  #onFirstWrite: (() => void) | undefined;
  /** Called when something was applied, or nothing will be. */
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

  /** The membership is known once its changes are applied; a log too long for memory is read from the disk for that. */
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
    // A new cluster's first entry is still on its way to the disk.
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

  /** A sole member with nothing to write has no heartbeat to send and no timeout to keep, so it wakes its process less often. */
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

  /** Hands over when the leader's disk stalls: entries that are not on its own disk are neither applied nor acknowledged. */
  #watchDisk(): void {
    const isStalled = this.#disk.isStalledFor(this.#limits.stalledDiskTicks);
    // Where nobody can take over, everything waits for the disk as before.
    if (isStalled && this.#leader === 'self') this.#calls.handOver();
  }

  #receive(from: MemberId, message: PeerMessage): void {
    if (this.#core === undefined) return;
    if (this.#replica.isRemoved(from)) {
      // A removed member may never have heard of its removal: nobody sends it the log any more.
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

  /** A sole member leads as soon as its vote is on disk; once its read passes, everything committed is applied. */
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

  /** On the disk before the core sees it: a crash in between begins again from what was there before. */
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

  /** Why this member can take no requests. */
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
      ...(this.#snapshots.error === undefined ? {} : { snapshotError: this.#snapshots.error }),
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

  /** Inputs one after the other, each with all its commands: an input that a listener causes meanwhile waits. */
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
      // A broken invariant: going on could only make it worse.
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

  #carryOut(command: DiskBound): void {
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
      // A disk that cannot be read has ended this member already.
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
   * Ends the part of a removed member. One that knows of its removal from its own log goes on answering candidates until it
   * is stopped: they may need it to learn that the change is committed. One that was told by others answers nothing.
   */
  #leave({ goesOnAnswering }: { goesOnAnswering: boolean }): void {
    if (!goesOnAnswering) queueMicrotask(() => this.#fallSilent());
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    // Messages of this turn (the last acknowledgements) still go out.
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
