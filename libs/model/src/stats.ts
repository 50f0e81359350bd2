/** CPU, memory and network use: what the leader asks the nodes for, and what they report. Never stored in the Raft log. */
import type { FeatureItem } from './assignment.js';
import type { ServiceId, TaskId } from './ids.js';

/** Whole numbers, so that sums stay exact. It is a tuple to keep the many reports of a large cluster small. */
export type Usage = [
  cpuMillicores: number,
  memoryBytes: number,
  receivedBytesPerSecond: number,
  sentBytesPerSecond: number,
];

export function noUsage(): Usage {
  return [0, 0, 0, 0];
}

export function addUsage(sum: Usage, usage: Readonly<Usage>, factor = 1): void {
  for (let at = 0; at < sum.length; at++) sum[at]! += usage[at]! * factor;
}

/** How often nodes report, except in very large clusters. */
export const statsPeriodMs = 10_000;

export interface StatsRequestItem extends FeatureItem {
  kind: 'stats/request';
  id: 'request';
  periodMs: number;
  /** Services whose individual tasks a client is watching. */
  watched: ServiceId[];
}

export interface StatsReport {
  /** CPU and memory of the whole machine; network traffic of its containers. */
  node: Usage;
  /** The sum of each service's tasks on this node. */
  services: Record<ServiceId, Usage>;
  /** Only those of watched services. */
  tasks: Record<TaskId, Usage>;
}
