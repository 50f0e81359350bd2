/** Decides when a task without a health check may join the tasks that already serve. Pure. */
import { formatDuration, waitingForPorts, type AwaitedPorts } from '#libs/model';

export const portWaitMsMax = {
  /** After this time a task runs anyway, unless it belongs to an update and would serve nobody. */
  usual: 120_000,
  /** The limit without a route or a published port. Such a program may rightly have stopped listening, so it never fails. */
  withoutEntry: 30_000,
  /** How long one open port waits for those that no route or published port leads to. */
  others: 15_000,
};

export type PortVerdict =
  | { is: 'ready' }
  | { is: 'waiting'; message: string }
  | { is: 'failed'; error: string };

export class PortWait {
  readonly #ports: AwaitedPorts;
  /** When the task was first seen with all entry ports open, and at least one port. */
  #listensSinceMs: number | undefined;

  constructor(ports: AwaitedPorts) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#ports.entryPorts.length + this.#ports.otherPorts.length === 0;
  }

  judge(open: readonly number[], waitedMs: number): PortVerdict {
    const closed = (ports: readonly number[]): number[] => ports.filter((port) => !open.includes(port));
    const { entryPorts, otherPorts, requiredPorts, failsAfterMs } = this.#ports;
    const [entries, others] = [closed(entryPorts), closed(otherPorts)];
    const missing = entries.length === entryPorts.length ? entries : closed(requiredPorts);
    const required = failsAfterMs > 0 ? missing : [];
    if (required.length > 0 && waitedMs >= failsAfterMs) {
      const error = `the program did not listen on ${named(required)} within ${formatDuration(failsAfterMs)}, as the service's other tasks do. If it needs longer or is not meant to listen, give it a health check. If it waits for the old task to exit, use the update order stop-first`;
      return { is: 'failed', error };
    }
    if (entries.length === 0 && open.length > 0) this.#listensSinceMs ??= waitedMs;
    const waitsForOthers = waitedMs - (this.#listensSinceMs ?? waitedMs) < portWaitMsMax.others;
    const awaited = entries.length > 0 || !waitsForOthers ? entries : others;
    const limitMs = portWaitMsMax[entryPorts.length > 0 ? 'usual' : 'withoutEntry'];
    if (awaited.length === 0 || (required.length === 0 && waitedMs >= limitMs)) return { is: 'ready' };
    return { is: 'waiting', message: `${waitingForPorts} ${named(awaited)}` };
  }
}

function named(ports: readonly number[]): string {
  return `${ports.length === 1 ? 'port' : 'ports'} ${ports.join(', ')}`;
}
