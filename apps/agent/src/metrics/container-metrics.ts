/** Container metrics under cAdvisor's names. Pure: the usage is an argument. */
import type { ContainerCounters, ContainerState } from '#libs/runtime';
import {
  containerLabelName,
  labelsText,
  type Exposition,
  type FamilyKind,
  type Labels,
} from './exposition.js';

/** Docker's default period of a CPU quota, in microseconds. */
const quotaPeriod = 100_000;

/**
 * Exports only the `com.docker.` labels, because a careless user label would create a series for each of its values.
 */
export function containerLabels({ config }: Pick<ContainerState, 'config'>): Labels {
  const swarm = Object.entries(config.labels).filter(([name]) => name.startsWith('com.docker.'));
  return {
    // Dashboards look for the cgroup path that dockerd's containers have.
    id: `/docker/${config.id}`,
    name: config.name,
    image: config.image.reference,
    ...Object.fromEntries(swarm.map(([name, value]) => [containerLabelName(name), value])),
  };
}

export function addContainer(out: Exposition, state: ContainerState, counters: ContainerCounters): void {
  const own = containerLabels(state);
  const labels = labelsText(own);
  // Omit the figures that this kernel does not count, because zero would be misleading.
  const add = (kind: FamilyKind, name: string, value: number | undefined): void => {
    if (value !== undefined) out.add(kind, `container_${name}`, labels, value);
  };
  const counter = (name: string, value: number | undefined): void => add('counter', name, value);
  const gauge = (name: string, value: number | undefined): void => add('gauge', name, value);
  const { throttling, cpuUserNanoseconds, cpuSystemNanoseconds } = counters;
  gauge('last_seen', Math.floor(counters.atMs / 1000));
  gauge('start_time_seconds', Math.floor((state.startedAtMs ?? 0) / 1000));
  counter('cpu_usage_seconds_total', (cpuUserNanoseconds + cpuSystemNanoseconds) / 1e9);
  counter('cpu_user_seconds_total', cpuUserNanoseconds / 1e9);
  counter('cpu_system_seconds_total', cpuSystemNanoseconds / 1e9);
  if (throttling !== undefined) {
    counter('cpu_cfs_periods_total', throttling.periods);
    counter('cpu_cfs_throttled_periods_total', throttling.throttledPeriods);
    counter('cpu_cfs_throttled_seconds_total', throttling.throttledNanoseconds / 1e9);
  }
  gauge('memory_usage_bytes', counters.memoryBytes);
  gauge('memory_working_set_bytes', Math.max(0, counters.memoryBytes - counters.memoryInactiveFileBytes));
  gauge('memory_rss', counters.memoryRssBytes);
  gauge('memory_cache', counters.memoryCacheBytes);
  gauge('memory_swap', counters.memorySwapBytes);
  gauge('memory_max_usage_bytes', counters.memoryPeakBytes);
  counter('memory_failcnt', counters.memoryFailures);
  counter('oom_events_total', counters.memoryKills);
  gauge('processes', counters.pids);
  counter('fs_reads_bytes_total', counters.readBytes);
  counter('fs_writes_bytes_total', counters.writtenBytes);
  counter('fs_reads_total', counters.reads);
  counter('fs_writes_total', counters.writes);
  addNetwork(out, own, counters);
  addSpec(out, labels, state);
}

function addNetwork(out: Exposition, own: Labels, { network }: ContainerCounters): void {
  for (const [device, counters] of Object.entries(network)) {
    const labels = labelsText({ ...own, interface: device });
    const add = (name: string, value: number): void =>
      out.add('counter', `container_network_${name}_total`, labels, value);
    add('receive_bytes', counters.receivedBytes);
    add('receive_packets', counters.receivedPackets);
    add('receive_errors', counters.receivedErrors);
    add('receive_packets_dropped', counters.receivedDropped);
    add('transmit_bytes', counters.sentBytes);
    add('transmit_packets', counters.sentPackets);
    add('transmit_errors', counters.sentErrors);
    add('transmit_packets_dropped', counters.sentDropped);
  }
}

function addSpec(out: Exposition, labels: string, { config, health }: ContainerState): void {
  const { resources } = config;
  const gauge = (name: string, value: number): void => out.add('gauge', `container_${name}`, labels, value);
  gauge('spec_memory_limit_bytes', resources.memoryBytes ?? 0);
  gauge('spec_cpu_shares', resources.cpuShares ?? 1024);
  if (resources.nanoCpus) {
    gauge('spec_cpu_quota', Math.round((resources.nanoCpus / 1e9) * quotaPeriod));
    gauge('spec_cpu_period', quotaPeriod);
  }
  if (health.status !== 'none') gauge('health_state', health.status === 'healthy' ? 1 : 0);
}
