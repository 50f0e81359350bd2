/** Measures the node and its containers, and reports the sums per service as often as the leader asks. */
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import type { Log } from '#libs/log';
import {
  addUsage,
  noUsage,
  statsPeriodMs,
  type ServiceId,
  type StatsReport,
  type StatsRequestItem,
  type TaskId,
  type Usage,
} from '#libs/model';
import type { ContainerRuntime } from '#libs/runtime';
import { readRunning } from './read-running.js';

export interface StatsSamplerOptions {
  runtime: Pick<ContainerRuntime, 'list' | 'sample'>;
  publish(report: StatsReport): void;
  log: Log;
}

/** One reading. All values except memory are cumulative. */
export interface Counters {
  atMs: number;
  cpuNanoseconds: number;
  memoryBytes: number;
  receivedBytes: number;
  sentBytes: number;
}

export interface Measured {
  labels: Readonly<Record<string, string>>;
  usage: Usage;
}

/** /proc/stat counts in hundredths of a second. */
const nanosecondsPerTick = 1e7;
const machine = 'machine';

export class StatsSampler {
  readonly #options: StatsSamplerOptions;
  #request: StatsRequestItem | undefined;
  #counters = new Map<string, Counters>();
  #latest: { node: Usage; containers: Measured[] } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: StatsSamplerOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = setTimeout(() => {
      void this.#sample().finally(() => this.start());
    }, this.#request?.periodMs ?? statsPeriodMs);
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /**
   * Undefined means that the leader wants no stats. A new leader or watcher gets the last measurement without waiting
   * for the next period.
   */
  follow(request: StatsRequestItem | undefined): void {
    this.#request = request;
    this.#publish();
  }

  #publish(): void {
    if (this.#request === undefined || this.#latest === undefined || this.#isStopped) return;
    this.#options.publish(reportOf(this.#latest.node, this.#latest.containers, this.#request.watched));
  }

  async #sample(): Promise<void> {
    if (this.#request === undefined) return;
    const { runtime } = this.#options;
    const counters = new Map<string, Counters>();
    const usageOf = (id: string, now: Counters): Usage => {
      counters.set(id, now);
      return usageBetween(this.#counters.get(id), now);
    };
    const containers: Measured[] = [];
    await readRunning(this.#options, ({ config: { id, labels } }) => {
      containers.push({ labels, usage: usageOf(id, countersOf(runtime.sample(id))) });
    });
    this.#latest = { node: usageOf(machine, readMachine()), containers };
    this.#counters = counters;
    this.#publish();
  }
}

function countersOf(stats: ReturnType<ContainerRuntime['sample']>): Counters {
  const networks = Object.values(stats.network);
  return {
    atMs: performance.now(),
    cpuNanoseconds: stats.cpuNanoseconds,
    memoryBytes: stats.memoryBytes,
    receivedBytes: networks.reduce((sum, { receivedBytes }) => sum + receivedBytes, 0),
    sentBytes: networks.reduce((sum, { sentBytes }) => sum + sentBytes, 0),
  };
}

function readMachine(): Counters {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = readFileSync('/proc/stat', 'latin1')
    .split(/\s+/, 8)
    .slice(1)
    .map(Number);
  return {
    atMs: performance.now(),
    cpuNanoseconds: (user + nice + system + irq + softirq) * nanosecondsPerTick,
    memoryBytes: totalmem() - freemem(),
    receivedBytes: 0,
    sentBytes: 0,
  };
}

/** Rates are 0 for a first reading, and for a counter that was reset by a container restart. */
export function usageBetween(before: Counters | undefined, now: Counters): Usage {
  const perSecond = (name: keyof Counters): number =>
    before === undefined || now.atMs <= before.atMs
      ? 0
      : (Math.max(0, now[name] - before[name]) * 1000) / (now.atMs - before.atMs);
  return [
    Math.round(perSecond('cpuNanoseconds') / 1e6),
    now.memoryBytes,
    Math.round(perSecond('receivedBytes')),
    Math.round(perSecond('sentBytes')),
  ];
}

export function reportOf(
  [cpu, memory]: Usage,
  containers: readonly Measured[],
  watched: readonly ServiceId[],
): StatsReport {
  const total = noUsage();
  const services = new Map<string, Usage>();
  const tasks = new Map<string, Usage>();
  for (const { labels, usage } of containers) {
    addUsage(total, usage);
    const serviceId = labels['com.docker.swarm.service.id'] as ServiceId | undefined;
    const taskId = labels['com.docker.swarm.task.id'] as TaskId | undefined;
    if (serviceId === undefined || taskId === undefined) continue;
    if (!services.has(serviceId)) services.set(serviceId, noUsage());
    addUsage(services.get(serviceId)!, usage);
    if (watched.includes(serviceId)) tasks.set(taskId, usage);
  }
  return {
    node: [cpu, memory, total[2], total[3]],
    services: Object.fromEntries(services),
    tasks: Object.fromEntries(tasks),
  };
}
