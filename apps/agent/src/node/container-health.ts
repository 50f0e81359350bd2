/** Facts about running containers that only the node can see, for its health report. */
import type { ContainerId, NodeHealth } from '#libs/model';
import { listeningPorts } from '#libs/network';
import type { ContainerRuntime } from '#libs/runtime';
import { setImmediate as nextTurn } from 'node:timers/promises';

const containersPerTurn = 10;

export class ContainerHealth {
  readonly #runtime: Pick<ContainerRuntime, 'get' | 'list' | 'counters'>;
  readonly #nowMs: () => number;
  /** Out-of-memory kills by task. The kernel keeps only a count, so `atMs` is when the count was seen to change. */
  #kills = new Map<string, { count: number; atMs: number }>();

  constructor(runtime: Pick<ContainerRuntime, 'get' | 'list' | 'counters'>, nowMs: () => number) {
    this.#runtime = runtime;
    this.#nowMs = nowMs;
  }

  /** `listenersOf` is the ID of a container whose ports are wanted. */
  async report(
    listenersOf: string | null,
  ): Promise<Pick<NodeHealth, 'listeners' | 'memoryKills' | 'pausedTasks'>> {
    const container = listenersOf ? this.#runtime.get(listenersOf as ContainerId) : undefined;
    // An external runtime such as gVisor may keep its sockets outside the kernel.
    const pid = container?.config.runtime === undefined ? container?.pid : undefined;
    const listeners = pid ? await listeningPorts(pid).catch(() => undefined) : undefined;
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
      ...(listeners && { listeners }),
      ...(memoryKills.length > 0 && { memoryKills }),
      ...(pausedTasks.length > 0 && { pausedTasks }),
    };
  }

  async #countKills(): Promise<void> {
    const kills = new Map<string, { count: number; atMs: number }>();
    let read = 0;
    for (const { phase, config } of this.#runtime.list()) {
      const taskId = config.labels['com.docker.swarm.task.id'];
      if (phase !== 'running' || taskId === undefined || !config.resources.memoryBytes) continue;
      if (++read % containersPerTurn === 0) await nextTurn();
      try {
        const [count, known] = [this.#runtime.counters(config.id).memoryKills, this.#kills.get(taskId)];
        if (count > 0) kills.set(taskId, known?.count === count ? known : { count, atMs: this.#nowMs() });
      } catch {
        // The container has ended meanwhile, and its task reports why.
      }
    }
    this.#kills = kills;
  }
}
