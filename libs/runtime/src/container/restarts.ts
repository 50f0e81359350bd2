/** Applies a container's restart policy: whether it runs again, and after which delay. */
import type { ContainerExit, RestartPolicy } from '../contract.js';
import type { RuntimeClock } from '../options.js';
import { isWantedAtStart, restartDelayMs } from '../restart/restart-policy.js';
import type { StoredRecord } from './stored-record.js';

export class Restarts {
  readonly #clock: RuntimeClock;
  readonly #kept: StoredRecord;
  #cancel: (() => void) | undefined;
  /** The delay before the current run. Undefined if the run was started manually. */
  #lastDelayMs: number | undefined;

  constructor(clock: RuntimeClock, kept: StoredRecord) {
    this.#clock = clock;
    this.#kept = kept;
  }

  get isWaiting(): boolean {
    return this.#cancel !== undefined;
  }

  /** How often the policy has restarted the container since it was last started manually. */
  get count(): number {
    return this.#kept.now.restart?.count ?? 0;
  }

  get #policy(): RestartPolicy {
    return this.#kept.now.config.restart ?? { name: 'no', retriesMax: 0 };
  }

  get #isStoppedByUser(): boolean {
    return this.#kept.now.restart?.stoppedByUser ?? false;
  }

  /** Whether the container should be started when the node starts. */
  get isWantedAtStart(): boolean {
    const { phase, exit, startedAtMs } = this.#kept.now;
    if (phase !== 'exited' || exit === undefined || startedAtMs === undefined) return false;
    return isWantedAtStart({
      policy: this.#policy,
      restartCount: this.count,
      exitCode: exit.exitCode,
      stoppedByUser: this.#isStoppedByUser,
    });
  }

  /** Returns the delay before the restart after this exit, or undefined if there is no restart. */
  delayMsAfter(exit: ContainerExit): number | undefined {
    return restartDelayMs({
      policy: this.#policy,
      restartCount: this.count,
      exitCode: exit.exitCode,
      ranMs: exit.finishedAtMs - (this.#kept.now.startedAtMs ?? exit.finishedAtMs),
      lastDelayMs: this.#lastDelayMs,
      stoppedByUser: this.#isStoppedByUser,
    });
  }

  wait(delayMs: number, then: () => void): void {
    this.cancel();
    this.#lastDelayMs = delayMs;
    this.#cancel = this.#clock.setTimeout(then, delayMs);
  }

  /** Ends the wait, because it is over or the restart is no longer wanted. */
  cancel(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  /** A manual start resets the delay. */
  startedByHand(): void {
    this.cancel();
    this.#lastDelayMs = undefined;
  }

  /** Keeps the policy from restarting the container. This is saved, so it survives a restart of the agent. */
  async stoppedByUser(): Promise<void> {
    if (this.#policy.name === 'no' || this.#isStoppedByUser) return;
    await this.#kept.save({ restart: { count: this.count, stoppedByUser: true } });
  }
}
