/** Scheduled services and their runs as the API shows them. */
import type { ClusterView, Service } from '#libs/model';
import {
  formatInstant,
  cronPauses,
  lastRunOf,
  nextRunAtMs,
  readCron,
  runsOf,
  type CronRun,
} from '#libs/orchestrator';
import { stackLabel } from '../../api/routing/index.js';
import type { CronJobDto, CronRunDto } from './cron.dto.js';

/** Undefined for a service without cron labels. */
export function presentJob(view: ClusterView, service: Readonly<Service>): CronJobDto | undefined {
  const { id, spec } = service;
  const { job, error } = readCron(view, spec);
  const names = { service: spec.Name, serviceId: id, stack: spec.Labels?.[stackLabel] };
  if (job === undefined) return error === undefined ? undefined : { ...names, running: 0, error };
  const pause = cronPauses.rows(view).get(id);
  const nextMs = pause ? Infinity : nextRunAtMs(view, service, job);
  const last = lastRunOf(view, id);
  const runs = runsOf(view, id);
  const success = runs.findLast(({ state }) => state === 'succeeded');
  return {
    ...names,
    schedule: job.expression,
    timezone: job.schedule.zone.name,
    overlap: job.overlap,
    pausedAt: pause && formatInstant(pause.createdAtMs),
    nextAt: nextMs === Infinity ? undefined : formatInstant(nextMs),
    running: runs.filter(({ state }) => state === 'running').length,
    lastRun: last && presentRun(last),
    lastSuccessAt: success && formatInstant(success.updatedAtMs),
    skipped: (last ? runs.at(-1)!.number - last.number : runs.length) || undefined,
  };
}

export function presentRun(run: Readonly<CronRun>): CronRunDto {
  const { number, trigger, state, reason } = run;
  return {
    number,
    scheduledAt: formatInstant(run.scheduledAtMs),
    trigger,
    state,
    reason,
    startedAt: state === 'skipped' ? undefined : formatInstant(run.createdAtMs),
    finishedAt: state === 'skipped' || state === 'running' ? undefined : formatInstant(run.updatedAtMs),
  };
}
