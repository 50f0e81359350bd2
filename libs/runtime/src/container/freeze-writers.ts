/**
 * Freezes the containers that write to a directory during its snapshot. Unlike `docker pause`, this shows in no state
 * and no event.
 */
import { timedFreeze } from '../cgroup/timed-freeze.js';
import type { FreezeRequest } from '../contract.js';
import type { Container } from './container.js';
import { canWrite, type WriteGate } from './write-gate.js';

const patienceMs = 120_000;

export function freezeWriters<T>(
  node: { gate: WriteGate; launcherPath: string; containers(): Container[] },
  { directories, maxPauseMs }: FreezeRequest,
  work: (thawed: AbortSignal) => Promise<T>,
): Promise<{ result: T; pauseMs: number }> {
  return node.gate.close(directories, AbortSignal.timeout(patienceMs), async () => {
    // A container that its user has paused is frozen already, and must stay so.
    const writers = node
      .containers()
      .filter(({ isRunning, isPaused, config }) => isRunning && !isPaused && canWrite(config, directories));
    try {
      const cgroups = writers.map(({ pausing, pid }) => pausing.beginSnapshot(pid));
      return await timedFreeze({ launcherPath: node.launcherPath, cgroups, maxPauseMs }, work);
    } finally {
      await Promise.all(writers.map(({ pausing }) => pausing.endSnapshot()));
    }
  });
}
