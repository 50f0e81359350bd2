/** Decides when a starting task may take connections. It never fails a task, which is left to the rollout. Pure. */
import {
  anyPort,
  reachablePorts,
  waitingForPorts,
  type AwaitedPorts,
  type CheckRequest,
  type CheckResult,
  type ListeningPort,
  type TaskStatus,
} from '#libs/model';
import type { ContainerState } from '#libs/runtime';

/** After these times a task runs anyway. */
const waitMsMax = {
  /** For a task that no rollout judges. */
  unjudged: 120_000,
  /** For the ports that only other containers use, once the required ones are open. */
  otherPorts: 30_000,
};
const checkEveryMs = 1_000;
const askAgainMs = 5_000;

export interface Look {
  listeners: readonly ListeningPort[];
  waitedMs: number;
  /** Clients have another task to go to. */
  othersServe: boolean;
  check(request: CheckRequest): Promise<CheckResult>;
}

type Wait = Pick<TaskStatus, 'message' | 'portWait'>;

export class PortWait {
  #ports: AwaitedPorts;
  readonly #isHealthy: boolean;
  /** An external runtime, such as gVisor, may keep its sockets outside the kernel. */
  readonly #hidesSockets: boolean;
  #listensSinceMs: number | undefined;
  #askedAtMs = 0;
  #lastCheck: (CheckResult & { atMs: number }) | undefined;

  constructor(ports: AwaitedPorts, { config, health }: Pick<ContainerState, 'config' | 'health'>) {
    this.#ports = ports;
    this.#isHealthy = health.status === 'healthy';
    this.#hidesSockets = config.runtime !== undefined;
  }

  get isEmpty(): boolean {
    const { requiredPorts, otherPorts, check } = this.#ports;
    return requiredPorts.length + otherPorts.length === 0 && check === undefined;
  }

  get hasPassed(): boolean {
    return this.#lastCheck?.passes === true;
  }

  /** A user may correct a port or a check while the task waits, so the leader is asked again now and then. */
  async refresh(waitedMs: number, ask: () => Promise<AwaitedPorts | undefined>): Promise<void> {
    const { failsAfterMs, check } = this.#ports;
    if ((failsAfterMs === 0 && check === undefined) || waitedMs - this.#askedAtMs < askAgainMs) return;
    this.#askedAtMs = waitedMs;
    this.#ports = (await ask()) ?? this.#ports;
  }

  /** Returns what the task waits for, or undefined if it may run. */
  async look(look: Look): Promise<Wait | undefined> {
    const { check } = this.#ports;
    // After the first check, stop looking at the ports, so that one that opens and closes cannot extend the wait.
    const closed = this.#hidesSockets || (check && this.#lastCheck) ? [] : this.#closedPorts(look);
    if (closed.length > 0) return { message: `${waitingForPorts} ${named(closed)}`, portWait: {} };
    return check && this.#awaitCheck(check, look);
  }

  #closedPorts({ listeners, waitedMs }: Look): number[] {
    const { requiredPorts, otherPorts, failsAfterMs, check } = this.#ports;
    const open = reachablePorts(listeners);
    const isClosed = (port: number): boolean => (port === anyPort ? open.length === 0 : !open.includes(port));
    const required = requiredPorts.filter(isClosed);
    if (required.length > 0) return waitedMs < (failsAfterMs || waitMsMax.unjudged) ? required : [];
    this.#listensSinceMs ??= waitedMs;
    // Do not wait for the other ports if a health check or `enxame.check` shows whether the program is ready.
    const isOver = this.#isHealthy || check || waitedMs - this.#listensSinceMs >= waitMsMax.otherPorts;
    return isOver ? [] : otherPorts.filter(isClosed);
  }

  async #awaitCheck(request: CheckRequest, look: Look): Promise<Wait | undefined> {
    const { listeners, waitedMs, othersServe } = look;
    const isOpen = this.#hidesSockets || reachablePorts(listeners).includes(request.port);
    if (this.#lastCheck ? waitedMs - this.#lastCheck.atMs >= checkEveryMs : isOpen)
      this.#lastCheck = { ...(await look.check(request)), atMs: waitedMs };
    // In the end, let a proven version run despite its failing check if no other task serves, because that is better
    // than none.
    const givesUp = !this.#ports.mustPass && !othersServe && waitedMs >= waitMsMax.unjudged;
    if (this.hasPassed || givesUp) return undefined;
    const message = `${waitingForPorts} port ${request.port}`;
    if (this.#lastCheck === undefined) return { message, portWait: {} };
    const { text } = this.#lastCheck;
    return { message: `${message} and pass its check: ${text}`, portWait: { checkFault: text } };
  }
}

function named(ports: readonly number[]): string {
  if (ports.includes(anyPort)) return 'a port';
  return `${ports.length === 1 ? 'port' : 'ports'} ${ports.join(', ')}`;
}
