/**
 * Computes the replicas needed from the measurements of a service's tasks. Source: Kubernetes,
 * `podautoscaler/replica_calculator.go`. Pure.
 */
import type { TaskLoad } from '#libs/model';
import type { ScaleMetric, ScaleSettings } from './settings.js';

/** One metric's value and the replica count that it requires. */
export interface Reading {
  metric: ScaleMetric;
  target: number;
  /** In the unit of the target. Absent if nothing was measured. */
  current?: number;
  replicas: number;
  /** The measurement in words, for events. */
  text: string;
  /** Says which samples are missing. The service does not scale down then. */
  missing?: string;
  /** Tasks are running and have warmed up, but none has a sample. */
  isUnreadable?: boolean;
}

export interface Tasks {
  /** The replica count now. */
  replicas: number;
  /** One for each running task; empty if its node has not reported lately. */
  loads: readonly (TaskLoad & { isWarmingUp?: boolean })[];
}

const tolerance = 0.1;

export function readTaskMetric(
  metric: Exclude<ScaleMetric, 'requests'>,
  target: number,
  { full }: ScaleSettings,
  { replicas, loads }: Tasks,
): Reading {
  const field = ({ cpu: 'cpuMillicores', memory: 'memoryBytes', url: 'value' } as const)[metric];
  const values = loads.flatMap((load) => (metric === 'cpu' && load.isWarmingUp ? [] : (load[field] ?? [])));
  const base = { metric, target, ...missingOf(metric, loads, values.length) };
  const isUnreadable = loads.some(({ isWarmingUp }) => !isWarmingUp);
  if (values.length === 0) return { ...base, replicas, isUnreadable, text: `no ${metric} samples` };
  if (field === 'value') {
    // Each task reports the value for the whole service, so take the highest and not the sum.
    const value = values.reduce((highest, each) => Math.max(highest, each));
    const current = value / replicas;
    const text = `the service reports ${rounded(value)} (target ${target} per task)`;
    return { ...base, current, text, replicas: replicasFor(current / target, replicas, replicas) };
  }
  const current = (100 * values.reduce((sum, each) => sum + each)) / values.length / full[field];
  const text = `${metric} at ${Math.round(current)}% (target ${target}%)`;
  // Extra tasks of a rollout do not count as replicas.
  const measured = Math.min(values.length, replicas);
  return { ...base, current, text, replicas: replicasFor(current / target, measured, replicas) };
}

function replicasFor(ratio: number, measured: number, replicas: number): number {
  if (ratio < 1 - tolerance) return roundedUp(ratio * measured);
  // Replicas that are starting or have no sample count as idle, so that the same load does not add tasks twice.
  return (ratio * measured) / replicas > 1 + tolerance ? roundedUp(ratio * measured) : replicas;
}

function missingOf(metric: ScaleMetric, loads: Tasks['loads'], samples: number): { missing?: string } {
  if (loads.length === 0) return { missing: 'no task is running' };
  if (samples === loads.length) return {};
  const warming = metric === 'cpu' ? loads.filter((load) => load.isWarmingUp).length : 0;
  if (warming > 0) return { missing: `${warming} of ${loads.length} tasks are warming up` };
  const problem = metric === 'url' ? loads.find((load) => load.problem !== undefined)?.problem : undefined;
  const missing = `no ${metric} sample from ${loads.length - samples} of ${loads.length} tasks`;
  return { missing: problem === undefined ? missing : `${missing}: ${problem}` };
}

/** Subtracts a small margin, so that a rounding error such as 3.0000000001 does not add a task. */
export function roundedUp(replicas: number): number {
  return Math.max(0, Math.ceil(replicas - 1e-9));
}

export function rounded(value: number): number {
  return Math.round(value * 10) / 10;
}
