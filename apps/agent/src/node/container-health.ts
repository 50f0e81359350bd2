/** Facts about running containers that only the node can see, for its health report. */
import {
  EnxameError,
  reachablePorts,
  type CheckOrder,
  type CheckResult,
  type ContainerId,
  type NodeHealth,
} from '#libs/model';
import type { ContainerRuntime } from '#libs/runtime';
import { listenersOf } from './container-listeners.js';
import { checkContainer } from './container-check.js';
import { readRunning } from './read-running.js';

export class ContainerHealth {
  readonly #runtime: Pick<ContainerRuntime, 'get' | 'list' | 'counters' | 'pids'>;
  /** The address from which the gateway connects to tasks. */
  readonly #source: string;
  readonly #nowMs: () => number;
  /** Out-of-memory kills by task. The kernel keeps only a count, so `atMs` is when the count was seen to change. */
  #kills = new Map<string, { count: number; atMs: number }>();

  constructor(
    runtime: Pick<ContainerRuntime, 'get' | 'list' | 'counters' | 'pids'>,
    nowMs: () => number,
    source: string,
  ) {
    this.#source = source;
    this.#runtime = runtime;
    this.#nowMs = nowMs;
  }

  /** Has no `listeners` if the container's runtime may keep its sockets outside the kernel, as gVisor does. */
  async listeners(containerId: string): Promise<Pick<NodeHealth, 'listeners'>> {
    const container = this.#runtime.get(containerId as ContainerId);
    // The process may have exited.
    const listeners = container ? await listenersOf(this.#runtime, container).catch(() => []) : [];
    const mayBeHidden = container?.config.runtime !== undefined && reachablePorts(listeners).length === 0;
    return mayBeHidden ? {} : { listeners };
  }

  async check({ containerId, request }: CheckOrder): Promise<CheckResult> {
    const container = this.#runtime.get(containerId as ContainerId);
    if (container?.phase !== 'running')
      throw new EnxameError('not-found', `container ${containerId} is not running`);
    const listeners = await listenersOf(this.#runtime, container).catch(() => []);
    return checkContainer(container, listeners, request, this.#source);
  }

  async report(): Promise<Pick<NodeHealth, 'memoryKills' | 'pausedTasks'>> {
    await this.#countKills();
    const memoryKills = Array.from(this.#kills, ([taskId, { count, atMs }]) => ({
      taskId,
      count,
      agoMs: this.#nowMs() - atMs,
    }));
    const pausedTasks = [...this.#runtime.list()].flatMap(
      ({ paused, config }) => (paused && config.labels['com.docker.swarm.task.id']) || [],
    );
    return {
      ...(memoryKills.length > 0 && { memoryKills }),
      ...(pausedTasks.length > 0 && { pausedTasks }),
    };
  }

  async #countKills(): Promise<void> {
    const kills = new Map<string, { count: number; atMs: number }>();
    await readRunning({ runtime: this.#runtime }, ({ config }) => {
      const taskId = config.labels['com.docker.swarm.task.id'];
      if (taskId === undefined || !config.resources.memoryBytes) return;
      const [count, known] = [this.#runtime.counters(config.id).memoryKills, this.#kills.get(taskId)];
      if (count > 0) kills.set(taskId, known?.count === count ? known : { count, atMs: this.#nowMs() });
    });
    this.#kills = kills;
  }
}
