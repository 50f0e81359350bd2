/** Docker's health states as a pure state machine: the next state follows from a probe's result and the time. */
import type { ContainerHealth, HealthState } from '../contract.js';

export interface ProbeResult {
  startMs: number;
  endMs: number;
  /** -1 if the probe timed out or could not be started. */
  exitCode: number;
  output: string;
}

const resultsKept = 5;
export const probeOutputBytesMax = 4096;

export const noHealth: HealthState = { status: 'none', failingStreak: 0, log: [] };
export const startingHealth: HealthState = { status: 'starting', failingStreak: 0, log: [] };

/**
 * Returns the state after a probe. While the status is `starting`, failures within the start period do not count, and
 * one success makes the container healthy.
 */
export function afterProbe(
  state: HealthState,
  result: ProbeResult,
  health: ContainerHealth,
  startedAtMs: number,
): HealthState {
  const log = [...state.log, result].slice(-resultsKept);
  if (result.exitCode === 0) return { status: 'healthy', failingStreak: 0, log };
  const isForgiven = state.status === 'starting' && result.startMs - startedAtMs < health.startPeriodMs;
  const failingStreak = isForgiven ? state.failingStreak : state.failingStreak + 1;
  const isOut = failingStreak >= Math.max(1, health.retries);
  return { status: isOut ? 'unhealthy' : state.status, failingStreak, log };
}

/** The delay before the first probe. Most programs are either ready by then, or take much longer. */
const firstProbeMs = 20;

/**
 * Returns the delay from the last probe, or from the start, to the next probe. Failures in the start period are
 * harmless, so a new container is probed whenever its age has doubled, up to the start interval. That detects its first
 * success early.
 */
export function probeDelayMs(
  state: HealthState,
  health: ContainerHealth,
  times: { nowMs: number; startedAtMs: number },
): number {
  const ageMs = times.nowMs - times.startedAtMs;
  const isStarting = state.status === 'starting' && ageMs < health.startPeriodMs;
  if (!isStarting) return Math.max(1, health.intervalMs);
  return Math.max(1, Math.min(health.startIntervalMs, health.intervalMs, Math.max(firstProbeMs, ageMs)));
}

/**
 * Returns the delay to the next early probe, from the last probe of either kind, or undefined if there is none. They
 * come whenever the container's age has doubled, then once a second, and less often if it takes minutes to start.
 */
export function earlyProbeDelayMs(
  state: HealthState,
  health: ContainerHealth,
  ageMs: number,
): number | undefined {
  if (!health.probesEarly || state.status !== 'starting') return undefined;
  return Math.min(Math.max(firstProbeMs, ageMs), Math.max(1_000, ageMs / 30));
}

/**
 * Returns the argv of a test, or undefined if there is nothing to run. As in Docker, that includes a test that starts
 * with neither CMD nor CMD-SHELL.
 */
export function probeCommand(test: readonly string[]): string[] | undefined {
  const [kind, ...rest] = test;
  if (rest.length === 0) return undefined;
  if (kind === 'CMD-SHELL') return ['/bin/sh', '-c', ...rest];
  return kind === 'CMD' ? rest : undefined;
}

/** Cuts a probe's output to the length that Docker keeps. */
export function truncateOutput(output: Buffer, isMore: boolean): string {
  const kept = output.subarray(0, probeOutputBytesMax).toString('utf8');
  return isMore || output.length > probeOutputBytesMax ? `${kept}...` : kept;
}
