/** The replica count of a service. The autoscaler controls it while the service has the label `enxame.scale`. Pure. */
import type { FeatureItem } from './assignment.js';
import type { ServiceSpec } from './docker-spec.js';
import type { ServiceId, TaskId } from './ids.js';
import { settingsOf, type ScaleRange } from './labels/index.js';
import type { Service } from './objects.js';

/** Undefined for a service that is not autoscaled. */
export function scaleRangeOf(spec: ServiceSpec): ScaleRange | undefined {
  return spec.Mode?.Replicated && settingsOf(spec).scale.range;
}

/** True if gateways must hold the service's requests while it has no task. */
export function canScaleToZero(spec: ServiceSpec): boolean {
  return scaleRangeOf(spec)?.min === 0;
}

export function withinRange({ min, max }: ScaleRange, replicas: number): number {
  return Math.min(max, Math.max(min, replicas));
}

/** How many replicas the service should have now. Undefined unless its mode is replicated. */
export function wantedReplicas(service: Pick<Service, 'spec' | 'scaleDecisions'>): number | undefined {
  const declared = service.spec.Mode?.Replicated?.Replicas;
  const range = scaleRangeOf(service.spec);
  if (range === undefined) return declared;
  return withinRange(range, service.scaleDecisions?.at(-1)?.to ?? declared ?? 1);
}

/** Asks the nodes to measure each task of an autoscaled service. */
export interface LoadRequestItem extends FeatureItem {
  kind: 'autoscaling/request';
  id: ServiceId;
  /** Where each task reports a metric. There is no host, because a node only queries the task itself. */
  url?: { port: number; path: string };
}

export const loadReportKind = 'autoscaling/load';
export const loadPeriodMs = 5_000;

export interface TaskLoad {
  /** Absent until the task has been healthy for a whole period. */
  cpuMillicores?: number;
  /** Without the file cache that the kernel can drop. */
  memoryBytes?: number;
  /** The number that the task returned at `url`. */
  value?: number;
  /** Why there is no `value`. */
  problem?: string;
}

export type LoadReport = Record<TaskId, TaskLoad>;

export const callReportKind = 'waking/calls';

/**
 * The services that may scale to zero and that containers are calling. `waiting` means that the service has no
 * endpoint, so the node is holding a caller's connection or DNS lookup.
 */
export type CallReport = Record<ServiceId, 'used' | 'waiting'>;
