import { setTimeout as sleep } from 'node:timers/promises';

/** Polls until `isDone` returns true. Returns false on timeout. */
export async function until(waitMs: number, isDone: () => Promise<boolean>, pollMs = 10): Promise<boolean> {
  const untilMs = performance.now() + waitMs;
  while (!(await isDone())) {
    if (performance.now() > untilMs) return false;
    await sleep(pollMs);
  }
  return true;
}
