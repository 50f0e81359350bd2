import type { Log } from '#libs/log';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { setImmediate as nextTurn } from 'node:timers/promises';

/** Reading this many containers takes about a millisecond. Other work runs between the batches. */
const containersPerTurn = 10;

/** Calls `read` for each running container. Skips one for which it throws, because that one has just exited. */
export async function readRunning(
  { runtime, log }: { runtime: Pick<ContainerRuntime, 'list'>; log?: Log },
  read: (container: ContainerState) => void,
): Promise<void> {
  let count = 0;
  for (const container of runtime.list()) {
    if (container.phase !== 'running') continue;
    if (count++ % containersPerTurn === 0) await nextTurn();
    try {
      read(container);
    } catch (error) {
      log?.('debug', "cannot read a container's counters", { container: container.config.id, error });
    }
  }
}
