import type { HistogramState } from './histogram.js';

/** Counts of the cluster's objects for the agent's metrics: `GET /_enxame/counts` of the manager beside it. */
export const swarmCountNouns = ['services', 'networks', 'secrets', 'configs'] as const;

export interface SwarmCounts extends Record<(typeof swarmCountNouns)[number], number> {
  clusterId: string;
  isLeader: boolean;
  nodes: Record<string, number>;
  tasks: Record<string, number>;
  /** How long the manager's work took, by Swarm's name of it. Absent: from a manager of an earlier version. */
  latencies?: Record<string, HistogramState>;
  /** Facts about the whole cluster, which only the leader sends, and only for `?gauges=1`. */
  gauges?: Gauge[];
}

export type Gauge = [name: string, labels: Record<string, string>, value: number];
