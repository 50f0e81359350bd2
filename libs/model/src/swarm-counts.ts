import type { HistogramState } from './histogram.js';

/** Counts of the cluster's objects for the agent's metrics, from `GET /_enxame/counts` on the local manager. */
export const swarmCountNouns = ['services', 'networks', 'secrets', 'configs'] as const;

export interface SwarmCounts extends Record<(typeof swarmCountNouns)[number], number> {
  clusterId: string;
  isLeader: boolean;
  nodes: Record<string, number>;
  tasks: Record<string, number>;
  /** The durations of the manager's operations, by Swarm's metric name. */
  latencies: Record<string, HistogramState>;
  /** Facts about the whole cluster, which only the leader sends, and only for `?gauges=1`. */
  gauges?: Gauge[];
}

export type Gauge = [name: string, labels: Record<string, string>, value: number];
