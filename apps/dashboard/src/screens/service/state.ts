import type { Finding, ServiceSummary } from '#libs/api-client';
import type { CronJob } from '../../api/cluster.js';
import type { State } from '../../components/parts.js';

/** A job such as a migration. It succeeds or fails, and has no earlier version to go back to. */
export const runsOnce = ({ mode, isScheduled }: ServiceSummary): boolean =>
  mode.endsWith('job') && !isScheduled;

/** Summarizes a service's state for its badge. `problems` are those that `enxame status` reports for the service. */
export function serviceState(
  service: ServiceSummary,
  problems: readonly Finding[],
  job: CronJob | undefined,
): State {
  const { rollout, mode, runningTasks, desiredTasks } = service;
  const isPaused = rollout === 'paused' || rollout === 'rollback_paused';
  if (isPaused && !runsOnce(service)) return { tone: 'bad', text: 'Paused' };
  const hasProblem = problems.length > 0;
  const has = (wanted: string): boolean => problems.some(({ check }) => check === wanted);
  if (runningTasks > 0 && has('requests')) return { tone: 'bad', text: 'Failing' };
  if (rollout === 'updating')
    return { tone: hasProblem ? 'warn' : 'busy', text: has('rollout') ? 'Waiting' : 'Updating' };
  if (rollout === 'rollback_started') return { tone: 'warn', text: 'Rolling back' };
  if (job || mode.endsWith('job')) {
    if (runningTasks > 0) return runningJobState(problems, job);
    return hasProblem ? { tone: 'bad', text: 'Failed' } : { tone: 'idle', text: job ? 'Scheduled' : 'Job' };
  }
  if (desiredTasks === 0 && !hasProblem)
    return { tone: 'idle', text: service.isAutoscaled ? 'Asleep' : 'Stopped' };
  if (runningTasks === 0) return { tone: 'bad', text: 'Down' };
  if (runningTasks < desiredTasks || hasProblem) return { tone: 'warn', text: 'Degraded' };
  return rollout === 'rollback_completed' && !service.isUndone
    ? { tone: 'warn', text: 'Rolled back' }
    : { tone: 'good', text: 'Running' };
}

export function runningJobState(problems: readonly Finding[], job: CronJob | undefined): State {
  if (problems.length > 0 && job?.skipped) return { tone: 'bad', text: 'Overdue' };
  return { tone: problems.length > 0 ? 'warn' : 'busy', text: 'Running' };
}
