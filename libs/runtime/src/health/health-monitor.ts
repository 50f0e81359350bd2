/** Runs a container's health check repeatedly, resuming from the state that the previous agent saved. */
import type { RuntimeClock } from '../options.js';
import type { ContainerHealth, HealthState } from '../contract.js';
import { afterProbe, earlyProbeDelayMs, probeDelayMs } from './health-state.js';

export interface HealthMonitorOptions {
  health: ContainerHealth;
  clock: RuntimeClock;
  startedAtMs: number;
  state: HealthState;
  /** Runs one probe within `timeoutMs`. Resolves with undefined if the container has exited. */
  probe(timeoutMs: number): Promise<{ exitCode: number; output: string } | undefined>;
  onState(state: HealthState): void;
  onError(error: unknown): void;
}

export class HealthMonitor {
  readonly #options: HealthMonitorOptions;
  #state: HealthState;
  #cancelTimer: (() => void) | undefined;
  #stopped = false;

  constructor(options: HealthMonitorOptions) {
    this.#options = options;
    this.#state = options.state;
  }

  start(): void {
    this.#schedule();
  }

  /** A running probe is left to exit with its container, and its result is ignored. */
  stop(): void {
    this.#stopped = true;
    this.#cancelTimer?.();
  }

  #schedule(): void {
    const { clock, health, startedAtMs } = this.#options;
    const nowMs = clock.nowMs();
    const last = this.#state.log.at(-1)?.endMs ?? startedAtMs;
    const delayMs = probeDelayMs(this.#state, health, { nowMs: last, startedAtMs });
    // The last probe is in the future if the clock has been set back since.
    const elapsedMs = Math.max(0, nowMs - last);
    const dueMs = Math.max(0, delayMs - elapsedMs);
    const earlyMs = earlyProbeDelayMs(this.#state, health, nowMs - startedAtMs) ?? Infinity;
    this.#cancelTimer = clock.setTimeout(() => void this.#probe(earlyMs < dueMs), Math.min(earlyMs, dueMs));
  }

  async #probe(isEarly: boolean): Promise<void> {
    const { clock, health, probe, startedAtMs, onState, onError } = this.#options;
    const startMs = clock.nowMs();
    try {
      const result = await probe(health.timeoutMs);
      if (this.#stopped || result === undefined) return;
      if (isEarly && result.exitCode !== 0) return this.#schedule();
      this.#state = afterProbe(
        this.#state,
        { startMs, endMs: clock.nowMs(), ...result },
        health,
        startedAtMs,
      );
      onState(this.#state);
    } catch (error) {
      onError(error);
    }
    if (!this.#stopped) this.#schedule();
  }
}
