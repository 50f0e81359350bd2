/** Runs the processes that host the simulated nodes, and collects their reports. */
import { fork, type ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { eventually, type TestCluster } from '../../harness/cluster.js';
import { call } from '../api-call.js';
import { stopAll } from '../raft/processes.js';
import { usageOf } from './leader-process.js';
import type { Notice, Order } from './nodes.js';
import type { Place } from './simulated-node.js';

const program = fileURLToPath(new URL('nodes.js', import.meta.url));
const processes = 2;

export interface Counts {
  registered: number;
  placed: number;
  running: number;
  messages: number;
  bytes: number;
}

type Placement = Extract<Notice, { kind: 'placed' | 'failed' }>;

/** Returns the address and token with which nodes join a local cluster. */
export async function placeOf(cluster: TestCluster): Promise<Place> {
  const { JoinTokens } = await call<{ JoinTokens: { Worker: string } }>(cluster.socket, 'GET', '/swarm');
  const target = await cluster.docker(['node', 'inspect', '--format', '{{.ManagerStatus.Addr}}', 'self']);
  return { target: target.trim(), joinToken: JoinTokens.Worker };
}

export class SimulatedNodes {
  readonly #children: ChildProcess[] = [];
  readonly #counts = new Map<ChildProcess, Counts>();
  readonly #waiting = new Set<(notice: Notice) => void>();
  /** The totals over all processes, recorded each time a process reports its counts. */
  readonly history: (Counts & { atMs: number })[] = [];
  lost = 0;
  /** Rejects when a process exits unexpectedly. */
  readonly #broken: Promise<never>;

  constructor() {
    let fail: (error: Error) => void = () => undefined;
    this.#broken = new Promise((_, reject) => (fail = reject));
    this.#broken.catch(() => undefined);
    for (let i = 0; i < processes; i++) {
      const child = fork(program, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], execArgv: [] });
      child.on('message', (notice: Notice) => this.#hear(child, notice));
      child.once('exit', (code) => fail(new Error(`a process of simulated nodes ended with ${code}`)));
      this.#children.push(child);
    }
  }

  get counts(): Counts {
    const sum = { registered: 0, placed: 0, running: 0, messages: 0, bytes: 0 };
    for (const { registered, placed, running, messages, bytes } of this.#counts.values()) {
      sum.registered += registered;
      sum.placed += placed;
      sum.running += running;
      sum.messages += messages;
      sum.bytes += bytes;
    }
    return sum;
  }

  get processorSeconds(): number {
    return this.#children.reduce((sum, { pid = 0 }) => sum + usageOf(pid).processorSeconds, 0);
  }

  async join(place: Place, count: number, waitMs: number): Promise<void> {
    const share = Math.ceil(count / processes);
    this.#children.forEach((child, index) => {
      const from = index * share;
      child.send({ kind: 'join', place, from, count: Math.min(share, count - from) } satisfies Order);
    });
    await this.until(`${count} nodes`, waitMs, ({ registered }) => registered >= count);
  }

  async until(what: string, waitMs: number, isSo: (counts: Counts) => boolean): Promise<void> {
    await Promise.race([eventually(what, waitMs, async () => isSo(this.counts)), this.#broken]);
  }

  watch(isOn: boolean): void {
    for (const child of this.#children) child.send({ kind: 'watch', isOn } satisfies Order);
  }

  /** Fails one task, and returns the milliseconds until a node is assigned its replacement. */
  async replacement(waitMs: number): Promise<number> {
    const notices: Placement[] = [];
    return this.#order({ kind: 'fail-task' }, waitMs, (notice) => {
      if (notice.kind === 'placed' || notice.kind === 'failed') notices.push(notice);
      const failed = notices.find(({ kind }) => kind === 'failed');
      const next = notices.find(
        ({ kind, serviceId, slot }) =>
          kind === 'placed' && serviceId === failed?.serviceId && slot === failed.slot,
      );
      return failed && next && next.atMs - failed.atMs;
    });
  }

  /** Makes one node stop responding. Resolves with the number of tasks that it had. */
  killNode(): Promise<number> {
    return this.#order({ kind: 'kill-node' }, 10_000, (notice) =>
      notice.kind === 'killed' ? notice.tasks : undefined,
    );
  }

  async stop(): Promise<void> {
    await stopAll(this.#children);
  }

  #order<T>(order: Order, waitMs: number, answerIn: (notice: Notice) => T | undefined): Promise<T> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(hear);
      };
      const timer = setTimeout(() => {
        end();
        reject(new Error(`${order.kind}: nothing came of it within ${waitMs} ms`));
      }, waitMs);
      const hear = (notice: Notice): void => {
        const answer = answerIn(notice);
        if (answer === undefined) return;
        end();
        resolve(answer);
      };
      this.#waiting.add(hear);
      this.#children[Math.floor(Math.random() * processes)]?.send(order);
    });
  }

  #hear(child: ChildProcess, notice: Notice): void {
    if (notice.kind === 'counts') {
      this.#counts.set(child, notice);
      this.history.push({ ...this.counts, atMs: notice.atMs });
    } else if (notice.kind === 'lost' && this.lost++ === 0) {
      console.log(`${notice.hostname} lost its session: ${notice.reason}`);
    }
    for (const hear of this.#waiting) hear(notice);
  }
}
