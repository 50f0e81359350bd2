/** Measures each task of the autoscaled services on this node, and reports it to the leader. */
import type { Log } from '#libs/log';
import {
  describeError,
  loadPeriodMs,
  type LoadReport,
  type LoadRequestItem,
  type TaskId,
  type TaskLoad,
} from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { setImmediate as nextTurn } from 'node:timers/promises';

export interface LoadSamplerOptions {
  runtime: Pick<ContainerRuntime, 'list' | 'counters'>;
  askTask(container: ContainerState, url: NonNullable<LoadRequestItem['url']>): Promise<number>;
  publish(report: LoadReport): void;
  /** Monotonic. */
  nowMs(): number;
  log: Log;
}

interface CpuReading {
  atMs: number;
  nanoseconds: number;
}

export class LoadSampler {
  readonly #options: LoadSamplerOptions;
  #requests: ReadonlyMap<string, LoadRequestItem> = new Map();
  #cpu = new Map<TaskId, CpuReading>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: LoadSamplerOptions) {
    this.#options = options;
  }

  /** `requests` is keyed by service ID. */
  follow(requests: ReadonlyMap<string, LoadRequestItem>): void {
    this.#requests = requests;
    if (requests.size === 0) this.stop();
    else this.#timer ??= setInterval(() => void this.sample(), loadPeriodMs);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#cpu.clear();
  }

  async sample(): Promise<void> {
    const { runtime, publish, log } = this.#options;
    const report: LoadReport = {};
    const cpu = new Map<TaskId, CpuReading>();
    const questions: Promise<unknown>[] = [];
    for (const container of runtime.list()) {
      const { phase, health, config } = container;
      const request = this.#requests.get(config.labels['com.docker.swarm.service.id'] ?? '');
      const taskId = config.labels['com.docker.swarm.task.id'] as TaskId | undefined;
      // Also skip a task that is still starting, because its usage then says nothing about the load.
      if (
        request === undefined ||
        taskId === undefined ||
        phase !== 'running' ||
        health.status === 'starting'
      )
        continue;
      try {
        const load = (report[taskId] = this.#measure(container, taskId, cpu));
        if (request.url !== undefined) questions.push(this.#ask(container, request.url, load));
      } catch (error) {
        // Skip a container that exited while it was being read.
        log('debug', 'cannot measure the load of a task', { task: taskId, error });
      }
      await nextTurn();
    }
    this.#cpu = cpu;
    await Promise.all(questions);
    if (cpu.size > 0) publish(report);
  }

  #measure({ config }: ContainerState, taskId: TaskId, readings: Map<TaskId, CpuReading>): TaskLoad {
    const counters = this.#options.runtime.counters(config.id);
    const now = {
      atMs: this.#options.nowMs(),
      nanoseconds: counters.cpuUserNanoseconds + counters.cpuSystemNanoseconds,
    };
    readings.set(taskId, now);
    const memoryBytes = Math.max(0, counters.memoryBytes - counters.memoryInactiveFileBytes);
    const before = this.#cpu.get(taskId);
    if (before === undefined || now.atMs <= before.atMs || now.nanoseconds < before.nanoseconds)
      return { memoryBytes };
    const cpuMillicores = Math.round(
      (now.nanoseconds - before.nanoseconds) / (now.atMs - before.atMs) / 1000,
    );
    return { cpuMillicores, memoryBytes };
  }

  async #ask(
    container: ContainerState,
    url: NonNullable<LoadRequestItem['url']>,
    load: TaskLoad,
  ): Promise<void> {
    try {
      load.value = await this.#options.askTask(container, url);
    } catch (error) {
      load.problem = `GET :${url.port}${url.path} failed: ${describeError(error)}`;
    }
  }
}
