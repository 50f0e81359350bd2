/**
 * Waits between the moment when all balancers have removed a task and its stop signal. No new connections arrive
 * through the balancers. Open connections that are in use get up to the stop grace period to end by themselves.
 */
import type { ConnectionCount, ServerSocket } from '#libs/network';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrainProgress, type DrainLimits } from './drain-progress.js';

export interface DrainOptions extends DrainLimits {
  /** True if there is nothing left to wait for, because the container has exited or the task must stop at once. */
  isOver(): boolean;
  /** True while new clients are refused because no other task takes them. */
  isLast(): boolean;
  count(): Promise<ConnectionCount>;
  sockets(): Promise<readonly ServerSocket[]>;
  nowMs(): number;
}

const pollMs = 50;
const socketsIntervalMs = 300;

export async function drain(options: DrainOptions): Promise<void> {
  const { isOver, isLast, count, sockets, nowMs } = options;
  const startedAtMs = nowMs();
  const progress = new DrainProgress(options);
  let socketsAtMs = Number.NEGATIVE_INFINITY;
  while (!isOver() && nowMs() - startedAtMs < Math.max(options.graceMs, options.proxyMs)) {
    const askedAtMs = nowMs();
    const connections = await count();
    const needsSockets = connections.known > 0 && askedAtMs - socketsAtMs >= socketsIntervalMs;
    if (needsSockets) socketsAtMs = askedAtMs;
    const look = { connections, ...(needsSockets ? { sockets: await sockets() } : {}), isLast: isLast() };
    if (progress.isDone({ ...look, fromMs: askedAtMs - startedAtMs, toMs: nowMs() - startedAtMs })) return;
    // Counting is slow with a large connection table, so spend at most half of the time on it.
    await sleep(Math.max(pollMs, nowMs() - askedAtMs));
  }
}
