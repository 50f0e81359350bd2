/** Decides when a task may join the tasks that already serve. Pure. */
import {
  anyPort,
  formatDuration,
  portsGivenUp,
  reachablePorts,
  strayPorts,
  waitingForPorts,
  type AwaitedPorts,
  type ListeningPort,
  type NodeHealth,
} from '#libs/model';

export const portWaitMsMax = {
  /** After this time a task runs anyway, unless it belongs to an update and would serve nobody. */
  usual: 120_000,
  /** The limit without a route or a published port. Such a program may rightly have stopped listening, so it never fails. */
  withoutEntry: 30_000,
  /** How long one open port waits for those that no route or published port leads to. */
  others: 15_000,
};

/** How long a back end may fail `GET /`. With `ready` it then runs anyway, and otherwise it fails. */
const checkMsMax = { ready: 60_000, works: 60_000, silent: 300_000 };
const isCheck = (greeting: string): boolean => /^(ready|works|root|page):/.test(greeting);

/** A program may log each greeting in the wrong protocol. */
const greetingPauseMs = 1_000;
const askAgainMs = 5_000;

export type PortVerdict =
  | { is: 'ready' }
  | { is: 'waiting'; message: string; pauseMs?: number }
  | { is: 'failed'; error: string };

export class PortWait {
  #ports: AwaitedPorts;
  /** When the task was first seen with all entry ports open, and at least one port. */
  #listensSinceMs: number | undefined;
  #askedAtMs = 0;
  /** A program that is slow to start may answer with errors for a moment, so these are timed apart from its silence. */
  readonly #failsCheckSinceMs: { silent?: number; works?: number } = {};

  readonly #startPeriodMs: number;

  /** A program may fail `GET /` for as long as the start period of its health check, even if it passes that. */
  constructor(ports: AwaitedPorts, startPeriodMs = 0) {
    this.#ports = ports;
    this.#startPeriodMs = startPeriodMs;
  }

  get isEmpty(): boolean {
    return this.#ports.entryPorts.length + this.#ports.otherPorts.length === 0;
  }

  /** A user may correct a port while an update's task waits for it, so the leader is asked again now and then. */
  async refresh(waitedMs: number, ask: () => Promise<AwaitedPorts | undefined>): Promise<void> {
    if (this.#ports.failsAfterMs === 0 || waitedMs - this.#askedAtMs < askAgainMs) return;
    this.#askedAtMs = waitedMs;
    const ports = await ask();
    // Once the old tasks are gone, the leader can no longer say what they served.
    if (ports !== undefined && ports.failsAfterMs > 0) this.#ports = ports;
  }

  /** Judges the ports, and then their protocols. `greet` answers as `NodeHealth.speaks`. */
  async look(
    listeners: readonly ListeningPort[],
    isHealthy: boolean,
    waitedMs: number,
    greet: (greetings: readonly string[]) => Promise<NonNullable<NodeHealth['speaks']>>,
  ): Promise<PortVerdict> {
    if (!isHealthy || this.isMisplaced(listeners)) {
      const verdict = this.judge(reachablePorts(listeners), waitedMs);
      if (verdict.is !== 'ready') return verdict;
    }
    const answers = {
      ...(!isHealthy && this.#closedChecks(reachablePorts(listeners))),
      ...(await greet(this.#ports.greetings)),
    };
    const refusals = Object.entries(answers).filter(([, isSpoken]) => !isSpoken);
    const refused = refusals.find(([key]) => !key.startsWith('ready:')) ?? refusals[0];
    if (refused === undefined) return { is: 'ready' };
    if (isCheck(refused[0])) return this.#judgeCheck(...refused, waitedMs);
    const [protocol, port] = refused[0].split(':');
    return waitedMs < this.#ports.failsAfterMs
      ? {
          is: 'waiting',
          message: `${waitingForPorts} port ${port} with ${protocol}`,
          pauseMs: greetingPauseMs,
        }
      : {
          is: 'failed',
          error: `the program does not speak ${protocol} on port ${port}. Correct the route's protocol`,
        };
  }

  /** Nothing greets a closed port, but a back end's callers use it, so it counts as silence. */
  #closedChecks(open: readonly number[]): Record<string, null> {
    const keys = this.#ports.greetings.filter(isCheck).map((greeting) => greeting.split(':', 2));
    const closed = keys.filter(([, port]) => !open.includes(Number(port)));
    return Object.fromEntries(closed.map((key) => [key.join(':'), null]));
  }

  #judgeCheck(key: string, answer: boolean | null, waitedMs: number): PortVerdict {
    const [kind, port] = key.split(':');
    const path =
      /\/[^!]*/.exec(this.#ports.greetings.find((each) => each.startsWith(`${key}:`)) ?? '')?.[0] ?? '/';
    const fault = answer === null ? 'silent' : 'works';
    const limitMs = Math.max(checkMsMax[kind === 'ready' ? kind : fault], this.#startPeriodMs);
    const sinceMs = (this.#failsCheckSinceMs[fault] ??= waitedMs);
    if (waitedMs - sinceMs < limitMs)
      return {
        is: 'waiting',
        message: `${waitingForPorts} port ${port} and answer GET ${path} without an error`,
        pauseMs: greetingPauseMs,
      };
    if (kind === 'ready') return { is: 'ready' };
    return {
      is: 'failed',
      error: `GET ${path} on port ${port} got ${answer === null ? 'no answer' : kind === 'page' ? 'a 4xx or 5xx status or endless redirects' : 'an error'} for ${formatDuration(limitMs)}, while the old tasks answered it. ${portsGivenUp}, give it a health check with a start_period. If it does that on purpose, deploy once with update_config.failure_action: continue`,
    };
  }

  /**
   * True if a task of an update listens only on localhost, or on another port instead of an awaited one. A health check
   * passes in both cases, because it runs inside the container.
   */
  isMisplaced(listeners: readonly ListeningPort[]): boolean {
    const { entryPorts, otherPorts, failsAfterMs } = this.#ports;
    const missing = this.#missing(reachablePorts(listeners));
    if (failsAfterMs === 0 || missing.length === 0) return false;
    const isLocal = listeners.some(({ port }) => missing.includes(port));
    return isLocal || strayPorts(listeners, [...entryPorts, ...otherPorts]).length > 0;
  }

  /** The closed ports without which the task would serve a route, or all published ports, to nobody. */
  #missing(open: readonly number[]): number[] {
    const { entryPorts, requiredPorts } = this.#ports;
    const isAnyOpen = entryPorts.some((port) => (port === anyPort ? open.length > 0 : open.includes(port)));
    return isAnyOpen ? requiredPorts.filter((port) => !open.includes(port)) : entryPorts;
  }

  judge(open: readonly number[], waitedMs: number): PortVerdict {
    const closed = (ports: readonly number[]): number[] =>
      ports.filter((port) => (port === anyPort ? open.length === 0 : !open.includes(port)));
    const { entryPorts, otherPorts, failsAfterMs } = this.#ports;
    const [entries, others] = [closed(entryPorts), closed(otherPorts)];
    const required = failsAfterMs > 0 ? this.#missing(open) : [];
    if (required.length > 0 && waitedMs >= failsAfterMs) {
      const error = `the program did not listen on ${named(required)} within ${formatDuration(failsAfterMs)}, where its callers expect it. ${portsGivenUp} or is not meant to listen, give it a health check`;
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
  if (ports.includes(anyPort)) return 'a port';
  return `${ports.length === 1 ? 'port' : 'ports'} ${ports.join(', ')}`;
}
