/**
 * Membership changes and leadership transfers, requested on any member. The leader performs them, and other members
 * forward them to the leader. Both are retried until they succeed, are refused for good, or time out. Each attempt
 * first checks whether the call has already taken effect.
 */
import { EnxameError, errorCatalogue, type ErrorCode } from '#libs/model';
import { isJoint, isVoter } from '../core/membership/membership.js';
import type { Command, Input, MemberId, Membership, PeerProgress } from '../core/types.js';
import type { MembershipChange, PeerCall, PeerMessage, RaftLimits } from '../contract.js';

/** `again`: the call was not started. `unknown`: it may have been started, and this member does not know the result. */
type Outcome = 'done' | 'again' | 'unknown' | EnxameError;
type Answer = Extract<PeerMessage, { kind: 'answer' }>;

export interface CallsDependencies {
  id: MemberId;
  limits: RaftLimits;
  step(input: Input): void;
  send(to: MemberId, message: PeerMessage): void;
  leader(): MemberId | 'self' | undefined;
  /** The membership that this member has applied. */
  membership(): Membership;
  /** Whether a membership change is committed but not yet applied by this member. */
  isMembershipLate(): boolean;
  appliedIndex(): number;
  /** Whether this member knows that `member` was removed. */
  isRemoved(member: MemberId): boolean;
  peers(): readonly PeerProgress[];
  failure(): EnxameError | undefined;
}

interface Change {
  index: number;
  settle: (outcome: Outcome) => void;
}

export class Calls {
  #nextRef = 1;
  /** Starts far above the refs of proposals and reads, so that a refusal of one of those never settles a call. */
  #nextCoreRef = 2 ** 52;
  #tickCount = 0;
  #tickWaiters: (() => void)[] = [];
  /** Requests to the core, by ref: changes that are not in the log yet, and transfers that have not ended. */
  readonly #asked = new Map<number, (outcome: Outcome) => void>();
  #changes: Change[] = [];
  #transferring: Promise<Outcome> | undefined;
  /** Requests to the leader, by ref. */
  readonly #remote = new Map<number, (outcome: Outcome) => void>();
  readonly #dependencies: CallsDependencies;

  constructor(dependencies: CallsDependencies) {
    this.#dependencies = dependencies;
  }

  changeMembership(changes: readonly MembershipChange[]): Promise<void> {
    if (changes.length === 0) {
      return Promise.reject(
        new EnxameError(
          'invalid-argument',
          'internal error: a request to change the Raft members contains no changes',
        ),
      );
    }
    return this.#untilDone({ kind: 'change-membership', changes });
  }

  async transferLeadership(to?: MemberId): Promise<void> {
    await this.#untilDone({ kind: 'transfer-leadership', ...(to === undefined ? {} : { to }) });
    const deadline = this.#tickCount + this.#dependencies.limits.callTimeoutTicks;
    // The old leader has stepped down. Wait until this member has heard from the new one.
    while (this.#dependencies.leader() === undefined && this.#tickCount < deadline) await this.#nextTick();
  }

  #nextTick(): Promise<void> {
    return new Promise((resolve) => this.#tickWaiters.push(resolve));
  }

  async #untilDone(call: PeerCall): Promise<void> {
    const deadline = this.#tickCount + this.#dependencies.limits.callTimeoutTicks;
    let firstLeader: MemberId | 'self' | undefined;
    let mayBeDone = false;
    for (let attempt = 0; ; attempt++) {
      // Check for success before checking `failure()`: a leader that removed itself reports a failure, although it
      // knows that the change was made.
      if (attempt > 0 && call.kind === 'change-membership' && this.#isMade(call.changes)) return;
      const failure = this.#dependencies.failure();
      if (failure !== undefined) throw failure;
      const leader = this.#dependencies.leader();
      firstLeader ??= leader;
      let outcome: Outcome = 'again';
      if (call.kind === 'transfer-leadership' && isHandedOver(call.to, firstLeader, leader)) outcome = 'done';
      else if (leader === 'self') outcome = await this.#execute(call);
      else if (leader !== undefined) outcome = await this.#ask(leader, call);
      if (outcome === 'done') return;
      if (outcome === 'unknown') mayBeDone = true;
      else if (outcome !== 'again') throw mayBeDone ? overtaken(call, outcome) : outcome;
      if (this.#tickCount >= deadline) {
        throw new EnxameError(
          'unavailable',
          `raft: timed out waiting for a leader to confirm ${inWords(call)}`,
        );
      }
      await this.#nextTick();
    }
  }

  #execute(call: PeerCall): Promise<Outcome> {
    return call.kind === 'change-membership' ? this.#change(call.changes) : this.#transfer(call.to);
  }

  #isMade(changes: readonly MembershipChange[]): boolean {
    const membership = this.#dependencies.membership();
    if (isJoint(membership)) return false;
    return changes.every(({ kind, id }) => {
      const isLearner = membership.learners.includes(id);
      if (kind === 'add-voter') return isVoter(membership, id);
      return kind === 'add-learner' ? isLearner : !isLearner && !isVoter(membership, id);
    });
  }

  #change(changes: readonly MembershipChange[]): Promise<Outcome> {
    // Wait until the pending change is applied, because it may remove a member that these changes add.
    if (this.#dependencies.isMembershipLate()) return Promise.resolve('again');
    if (this.#isMade(changes)) return Promise.resolve('done');
    // Removed members are told to leave for good, so an id cannot be added again. The request may be a late repeat.
    const back = changes.find(({ kind, id }) => kind !== 'remove' && this.#dependencies.isRemoved(id));
    if (back !== undefined) {
      const rule = `raft: member ${back.id} was removed, and member IDs cannot be reused`;
      return Promise.resolve(new EnxameError('failed-precondition', rule));
    }
    return new Promise((settle) => {
      const ref = this.#nextCoreRef++;
      this.#asked.set(ref, settle);
      this.#dependencies.step({ kind: 'propose-membership', ref, changes, transition: 'auto' });
    });
  }

  #transfer(wanted: MemberId | undefined): Promise<Outcome> {
    // Reuse a transfer in progress, because a transfer to another target would abort it.
    if (wanted === undefined && this.#transferring !== undefined) return this.#transferring;
    const to = wanted ?? this.#furthestVoter();
    if (to === undefined) {
      const words = 'raft: there is no other voting member that could become the leader';
      return Promise.resolve(new EnxameError('failed-precondition', words));
    }
    if (to === this.#dependencies.id) return Promise.resolve('done');
    const transferring = new Promise<Outcome>((settle) => {
      const ref = this.#nextCoreRef++;
      this.#asked.set(ref, settle);
      this.#dependencies.step({ kind: 'transfer', ref, to });
    }).finally(() => {
      if (this.#transferring === transferring) this.#transferring = undefined;
    });
    this.#transferring = transferring;
    return transferring;
  }

  /** Transfers leadership to any other voter, in one attempt. */
  handOver(): void {
    void this.#transfer(undefined);
  }

  #furthestVoter(): MemberId | undefined {
    const voters = this.#dependencies.peers().filter((peer) => !peer.isLearner && peer.isActive);
    return voters.sort((a, b) => b.match - a.match || (a.id < b.id ? -1 : 1))[0]?.id;
  }

  placed(ref: number, index: number): void {
    const settle = this.#asked.get(ref);
    if (settle === undefined) return;
    this.#asked.delete(ref);
    this.#changes.push({ index, settle });
  }

  refused(command: Extract<Command, { kind: 'refused' }>): void {
    const settle = this.#asked.get(command.ref);
    if (settle === undefined) return;
    this.#asked.delete(command.ref);
    const { reason, detail } = command;
    const isForGood = reason === 'membership-invalid' || reason === 'transfer-target-invalid';
    const words =
      detail ?? (reason === 'transfer-target-invalid' ? 'the target is not an eligible voter' : reason);
    settle(isForGood ? new EnxameError('failed-precondition', `raft: ${words}`) : 'again');
  }

  transferEnded(ref: number, outcome: 'stepped-down' | 'aborted'): void {
    const settle = this.#asked.get(ref);
    this.#asked.delete(ref);
    settle?.(
      outcome === 'stepped-down'
        ? 'done'
        : new EnxameError(
            'unavailable',
            'raft: the leadership transfer timed out before another member became the leader',
          ),
    );
  }

  /** Called after every membership change, and whenever the applied index advances. */
  applied(): void {
    if (this.#changes.length === 0 || isJoint(this.#dependencies.membership())) return;
    const index = this.#dependencies.appliedIndex();
    const done = this.#changes.filter((change) => change.index <= index);
    this.#changes = this.#changes.filter((change) => change.index > index);
    for (const change of done) change.settle('done');
  }

  leaderChanged(): void {
    const changes = this.#changes;
    this.#changes = [];
    for (const change of changes) change.settle('unknown');
    for (const settle of this.#remote.values()) settle('unknown');
    this.#remote.clear();
  }

  #ask(leader: MemberId, call: PeerCall): Promise<Outcome> {
    return new Promise((resolve) => {
      const ref = this.#nextRef++;
      this.#remote.set(ref, resolve);
      this.#dependencies.send(leader, { kind: 'call', ref, call });
      // Stop waiting after `callRetryTicks`, because the request or its response may be lost.
      const giveUpAt = this.#tickCount + this.#dependencies.limits.callRetryTicks;
      const watch = (): void => {
        if (!this.#remote.has(ref)) return;
        if (this.#tickCount < giveUpAt) {
          this.#tickWaiters.push(watch);
          return;
        }
        this.#remote.delete(ref);
        resolve('unknown');
      };
      this.#tickWaiters.push(watch);
    });
  }

  /** Handles another member's call. A member that is not the leader responds with "again". */
  async called(from: MemberId, ref: number, call: PeerCall): Promise<void> {
    const outcome = this.#dependencies.leader() === 'self' ? await this.#execute(call) : 'again';
    this.#dependencies.send(from, {
      kind: 'answer',
      ref,
      ...(outcome === 'done' ? {} : { error: errorOf(outcome) }),
    });
  }

  answered({ ref, error }: Answer): void {
    const settle = this.#remote.get(ref);
    this.#remote.delete(ref);
    if (error === undefined) settle?.('done');
    else if (error.code === 'not-manager') settle?.('again');
    else if (error.code === 'unavailable') settle?.('unknown');
    else settle?.(new EnxameError(error.code in errorCatalogue ? error.code : 'internal', error.message));
  }

  tick(): void {
    this.#tickCount++;
    this.#wake();
  }

  rejectAll(error: EnxameError): void {
    for (const settle of [...this.#asked.values(), ...this.#remote.values()]) settle(error);
    for (const change of this.#changes) change.settle(error);
    this.#asked.clear();
    this.#remote.clear();
    this.#changes = [];
    // Wake the calls that are waiting for a tick, so that they see the failure.
    this.#wake();
  }

  #wake(): void {
    const waiters = this.#tickWaiters;
    this.#tickWaiters = [];
    for (const wake of waiters) wake();
  }
}

/**
 * Whether the leadership transfer is complete. If no particular leader is wanted, any leader other than `first` will
 * do, because asking again would cause a needless second transfer.
 */
function isHandedOver(
  wanted: MemberId | undefined,
  first: MemberId | undefined,
  leader: MemberId | undefined,
): boolean {
  if (leader === undefined) return false;
  return wanted === undefined ? leader !== first : leader === wanted;
}

function errorOf(outcome: 'again' | 'unknown' | EnxameError): { code: ErrorCode; message: string } {
  if (outcome === 'again') return { code: 'not-manager', message: 'raft: not the leader' };
  if (outcome === 'unknown')
    return { code: 'unavailable', message: 'raft: the leader changed during the request' };
  return { code: outcome.code, message: outcome.message };
}

/**
 * Reports a refused retry as an unknown outcome. The unconfirmed first attempt may have succeeded, even if the change
 * has been undone since.
 */
function overtaken(call: PeerCall, refusal: EnxameError): EnxameError {
  if (refusal.code !== 'failed-precondition') return refusal;
  const words = `raft: ${inWords(call)} may or may not have happened: the first attempt was not confirmed, and the retry was refused`;
  return new EnxameError('unavailable', words, { cause: refusal });
}

function inWords(call: PeerCall): string {
  if (call.kind === 'transfer-leadership') return 'the leadership transfer';
  return `the membership change (${call.changes.map(({ kind, id }) => `${kind} ${id}`).join(', ')})`;
}
