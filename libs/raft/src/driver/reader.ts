/**
 * Linearizable reads on any member. Reads requested in the same turn share one round of the core. When the maximum
 * number of rounds is in flight, further reads are batched for the next. A round whose response is lost is retried with
 * a new ref, so that an old response is never mistaken for a new one.
 */
import { EnxameError } from '#libs/model';
import type { Input } from '../core/types.js';
import type { RaftLimits } from '../contract.js';

interface Waiter {
  resolve: (index: number) => void;
  reject: (error: EnxameError) => void;
  expiresAtTick: number;
}

interface Round {
  waiters: Waiter[];
  retryAtTick: number;
}

export interface ReaderDependencies {
  limits: RaftLimits;
  soon(callback: () => void): void;
  step(input: Input): void;
  appliedIndex(): number;
  failure(): EnxameError | undefined;
}

export class Reader {
  #gathering: Waiter[] = [];
  #isFlushScheduled = false;
  readonly #rounds = new Map<number, Round>();
  #nextRef = 1;
  /** Confirmed reads that are waiting for the state machine to reach their index. */
  #confirmed: { index: number; waiters: Waiter[] }[] = [];
  #waiting = 0;
  #tickCount = 0;
  readonly #dependencies: ReaderDependencies;

  constructor(dependencies: ReaderDependencies) {
    this.#dependencies = dependencies;
  }

  read(): Promise<number> {
    const failure = this.#dependencies.failure();
    if (failure !== undefined) return Promise.reject(failure);
    const { pendingReadsMax, readTimeoutTicks } = this.#dependencies.limits;
    if (this.#waiting >= pendingReadsMax) {
      return Promise.reject(
        new EnxameError(
          'resource-exhausted',
          `raft: too many reads are waiting (${this.#waiting}), try again`,
        ),
      );
    }
    this.#waiting++;
    return new Promise((resolve, reject) => {
      this.#gathering.push({ resolve, reject, expiresAtTick: this.#tickCount + readTimeoutTicks });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isFlushScheduled || this.#gathering.length === 0) return;
    if (this.#rounds.size >= this.#dependencies.limits.readRoundsMax) return;
    this.#isFlushScheduled = true;
    this.#dependencies.soon(() => {
      this.#isFlushScheduled = false;
      const waiters = this.#gathering;
      this.#gathering = [];
      if (waiters.length > 0) this.#ask(waiters);
    });
  }

  #ask(waiters: Waiter[]): void {
    const ref = this.#nextRef++;
    this.#rounds.set(ref, {
      waiters,
      retryAtTick: this.#tickCount + this.#dependencies.limits.readRetryTicks,
    });
    this.#dependencies.step({ kind: 'read', refs: [ref] });
  }

  confirm(ref: number, index: number): void {
    const round = this.#rounds.get(ref);
    if (round === undefined) return;
    this.#rounds.delete(ref);
    this.#confirmed.push({ index, waiters: round.waiters });
    this.applied(this.#dependencies.appliedIndex());
    this.#schedule();
  }

  /** Retries the round on the next tick. There is no leader, or the leader cannot respond now. */
  refused(ref: number): void {
    const round = this.#rounds.get(ref);
    if (round !== undefined) round.retryAtTick = this.#tickCount + 1;
  }

  /** Retries all rounds, because the previous leader will not respond to them. */
  leaderChanged(): void {
    this.#askAgain([...this.#rounds.keys()]);
  }

  applied(index: number): void {
    if (this.#confirmed.length === 0) return;
    const ready = this.#confirmed.filter((read) => read.index <= index);
    if (ready.length === 0) return;
    this.#confirmed = this.#confirmed.filter((read) => read.index > index);
    for (const read of ready) {
      this.#waiting -= read.waiters.length;
      for (const waiter of read.waiters) waiter.resolve(read.index);
    }
  }

  tick(): void {
    this.#tickCount++;
    this.#gathering = this.#unexpired(this.#gathering);
    for (const read of this.#confirmed) read.waiters = this.#unexpired(read.waiters);
    const late: number[] = [];
    for (const [ref, round] of this.#rounds) {
      round.waiters = this.#unexpired(round.waiters);
      if (round.retryAtTick <= this.#tickCount) late.push(ref);
    }
    this.#askAgain(late);
  }

  #askAgain(refs: readonly number[]): void {
    if (refs.length === 0) return;
    const waiters: Waiter[] = [];
    for (const ref of refs) {
      waiters.push(...(this.#rounds.get(ref)?.waiters ?? []));
      this.#rounds.delete(ref);
    }
    this.#dependencies.step({ kind: 'forget-reads', refs });
    if (waiters.length > 0) this.#ask(waiters);
    this.#schedule();
  }

  #unexpired(waiters: Waiter[]): Waiter[] {
    if (waiters.every((waiter) => waiter.expiresAtTick > this.#tickCount)) return waiters;
    const error = new EnxameError(
      'unavailable',
      'raft: cannot read the latest cluster state: timed out waiting for a leader to respond',
    );
    return waiters.filter((waiter) => {
      if (waiter.expiresAtTick > this.#tickCount) return true;
      this.#waiting--;
      waiter.reject(error);
      return false;
    });
  }

  rejectAll(error: EnxameError): void {
    const all = [
      ...this.#gathering,
      ...[...this.#rounds.values()].flatMap((round) => round.waiters),
      ...this.#confirmed.flatMap((read) => read.waiters),
    ];
    this.#gathering = [];
    this.#rounds.clear();
    this.#confirmed = [];
    this.#waiting = 0;
    for (const waiter of all) waiter.reject(error);
  }
}
