/** `GET /containers/:id/stats`: a single sample, or a stream with one sample per second. */
import { queryFlag, zeroTime, type Route } from '#libs/docker-api';
import { isEnxameError, type ContainerId } from '#libs/model';
import type { BlockCount, ContainerRuntime, ContainerState, ContainerStats } from '#libs/runtime';
import { readFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { existingContainer } from '../events/container-lookup.js';
import type { ContainerRouteDependencies } from './dependencies.js';

const intervalMs = 1_000;

interface Sample {
  stats: ContainerStats;
  /** The total time of all CPUs since boot, in nanoseconds. */
  systemNanoseconds: number;
}

export function statsRoute({ runtime }: ContainerRouteDependencies): Route {
  return {
    method: 'GET',
    path: '/containers/:id/stats',
    async handler(request, response) {
      const { query, signal } = request;
      const { config } = existingContainer(runtime, request.params['id']);
      const streams = queryFlag(query, 'stream', true);
      const oneShot = !streams && queryFlag(query, 'one-shot');
      let before = oneShot ? undefined : await sample(runtime, config.id);
      const output = response.stream(200, { 'Content-Type': 'application/json' });
      for (let isFirst = true; !signal.aborted; isFirst = false) {
        // Send the first line of a stream at once, without a previous sample to compare with.
        if (!oneShot && !(streams && isFirst))
          await delay(intervalMs, undefined, { signal }).catch(() => undefined);
        const state = runtime.get(config.id);
        if (state === undefined || signal.aborted) break;
        const now = await sample(runtime, config.id);
        output.write(
          `${JSON.stringify(presentStats(state, now, isFirst && streams ? undefined : before))}\n`,
        );
        before = now;
        if (!streams) break;
      }
      output.end();
    },
  };
}

/** Undefined if the container is not running. */
async function sample(runtime: ContainerRuntime, id: ContainerId): Promise<Sample | undefined> {
  try {
    const [stats, machine] = await Promise.all([runtime.stats(id), readFile('/proc/stat', 'utf8')]);
    return { stats, systemNanoseconds: parseSystemNanoseconds(machine) };
  } catch (error) {
    if (isEnxameError(error) && (error.code === 'conflict' || error.code === 'not-found')) return undefined;
    throw error;
  }
}

const ticksPerSecond = 100;
/** user, nice, system, idle, iowait, irq, softirq, steal: guest time is part of user already. */
const countedColumns = 8;

export function parseSystemNanoseconds(procStat: string): number {
  const [line = ''] = procStat.split('\n');
  const ticks = line
    .trim()
    .split(/\s+/)
    .slice(1, 1 + countedColumns)
    .reduce((sum, column) => sum + Number(column), 0);
  return ticks * (1_000_000_000 / ticksPerSecond);
}

function presentStats(
  state: ContainerState,
  now: Sample | undefined,
  before: Sample | undefined,
): Record<string, unknown> {
  const identity = { name: `/${state.config.name}`, id: state.config.id };
  const read = (sampled: Sample | undefined): string =>
    sampled === undefined ? zeroTime : new Date(sampled.stats.atMs).toISOString();
  const stats = now?.stats;
  return {
    ...identity,
    read: read(now),
    preread: read(before),
    pids_stats:
      stats === undefined
        ? {}
        : { current: stats.pids, ...(stats.pidsLimit === undefined ? {} : { limit: stats.pidsLimit }) },
    blkio_stats: {
      io_service_bytes_recursive: presentBlocks(stats?.detail?.blockBytes),
      io_serviced_recursive: presentBlocks(stats?.detail?.blockRequests),
      io_queue_recursive: null,
      io_service_time_recursive: null,
      io_wait_time_recursive: null,
      io_merged_recursive: null,
      io_time_recursive: null,
      sectors_recursive: null,
    },
    num_procs: 0,
    storage_stats: {},
    cpu_stats: presentCpu(now),
    precpu_stats: presentCpu(before),
    memory_stats: stats === undefined ? {} : presentMemory(stats),
    ...(stats === undefined ? {} : { networks: presentNetworks(stats) }),
    os_type: 'linux',
  };
}

function presentCpu(sampled: Sample | undefined): Record<string, unknown> {
  const detail = sampled?.stats.detail;
  const throttling = {
    periods: detail?.throttling.periods ?? 0,
    throttled_periods: detail?.throttling.throttledPeriods ?? 0,
    throttled_time: detail?.throttling.throttledNanoseconds ?? 0,
  };
  if (sampled === undefined) {
    return {
      cpu_usage: { total_usage: 0, usage_in_kernelmode: 0, usage_in_usermode: 0 },
      throttling_data: throttling,
    };
  }
  const { stats, systemNanoseconds } = sampled;
  return {
    cpu_usage: {
      total_usage: stats.cpuNanoseconds,
      ...(detail?.cpuPerProcessor === undefined ? {} : { percpu_usage: detail.cpuPerProcessor }),
      usage_in_kernelmode: stats.cpuSystemNanoseconds,
      usage_in_usermode: stats.cpuUserNanoseconds,
    },
    system_cpu_usage: systemNanoseconds,
    online_cpus: availableParallelism(),
    throttling_data: throttling,
  };
}

/** Clients subtract the inactive file pages from the usage. They look for the field under its cgroup v1 or v2 name. */
function presentMemory(stats: ContainerStats): Record<string, unknown> {
  const { detail } = stats;
  return {
    usage: stats.memoryBytes,
    ...(detail?.memoryPeakBytes === undefined ? {} : { max_usage: detail.memoryPeakBytes }),
    stats: {
      ...detail?.memory,
      inactive_file: stats.memoryInactiveFileBytes,
      total_inactive_file: stats.memoryInactiveFileBytes,
    },
    ...(detail?.memoryFailures === undefined ? {} : { failcnt: detail.memoryFailures }),
    limit: stats.memoryLimitBytes,
  };
}

function presentBlocks(counts: readonly BlockCount[] = []): Record<string, unknown>[] | null {
  if (counts.length === 0) return null;
  return counts.map(({ major, minor, operation, value }) => ({ major, minor, op: operation, value }));
}

function presentNetworks(stats: ContainerStats): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(stats.network).map(([name, counters]) => [
      name,
      {
        rx_bytes: counters.receivedBytes,
        rx_packets: counters.receivedPackets,
        rx_errors: counters.receivedErrors,
        rx_dropped: counters.receivedDropped,
        tx_bytes: counters.sentBytes,
        tx_packets: counters.sentPackets,
        tx_errors: counters.sentErrors,
        tx_dropped: counters.sentDropped,
      },
    ]),
  );
}
