import type { ServiceSummary } from '#libs/api-client';
import type { State } from '../../components/parts.js';

/** One word for a service. `hasProblem`: `enxame status` reports one. */
export function serviceState(service: ServiceSummary, hasProblem: boolean, isScheduled: boolean): State {
  const { rollout, mode, runningTasks, desiredTasks } = service;
  if (rollout === 'paused' || rollout === 'rollback_paused') return { tone: 'bad', text: 'Paused' };
  if (rollout === 'updating') return { tone: 'busy', text: 'Updating' };
  if (rollout === 'rollback_started') return { tone: 'warn', text: 'Rolling back' };
  if (isScheduled || mode.endsWith('job')) {
    if (runningTasks > 0) return { tone: 'busy', text: 'Running' };
    return hasProblem
      ? { tone: 'bad', text: 'Failed' }
      : { tone: 'idle', text: isScheduled ? 'Scheduled' : 'Job' };
  }
  if (desiredTasks === 0 && !hasProblem)
    return { tone: 'idle', text: service.isAutoscaled ? 'Asleep' : 'Stopped' };
  if (runningTasks === 0) return { tone: 'bad', text: 'Down' };
  if (runningTasks < desiredTasks || hasProblem) return { tone: 'warn', text: 'Degraded' };
  return rollout === 'rollback_completed'
    ? { tone: 'warn', text: 'Rolled back' }
    : { tone: 'good', text: 'Running' };
}
