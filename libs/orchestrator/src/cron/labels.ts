/** Reads a service's schedule from its `enxame.cron` labels, or from swarm-cronjob's. */
import {
  describeError,
  invalidArgument,
  invalidLabel,
  isEnxameError,
  labelValues,
  memoized,
  serviceLabels,
  settingsOf,
  type ClusterView,
  type Objections,
  type overlapPolicies,
  type RuleInput,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { parseSchedule, type CronSchedule } from './expression.js';
import { swarmCronjobSetting, type CronRun, type SwarmCronjobSetting } from './tables.js';
import { TimeZone } from './time-zone.js';

export interface CronJob {
  expression: string;
  schedule: CronSchedule;
  overlap: (typeof overlapPolicies)[number];
  timeoutMs?: number;
  size: CronRun['size'];
}

/** Neither field is set for a service without a schedule. */
interface Reading {
  job?: CronJob;
  error?: string;
}

const labels = serviceLabels.cron;
const theirs = 'swarm.cronjob.';
const none: Reading = {};

/** A stored label may be invalid. Such a service is not scheduled, and `error` says why. */
export function readCron(view: ClusterView, spec: ServiceSpec): Reading {
  if (labels.schedule.isSetOn(spec)) return ownReading(spec);
  const setting = spec.Labels?.[`${theirs}enable`] === undefined ? undefined : swarmCronjobSetting(view);
  return setting === undefined ? none : theirReadings(setting)(spec);
}

/** A scheduled service has tasks only during its runs, whatever its mode. */
export function isScheduled(view: ClusterView, { spec }: Pick<Service, 'spec'>): boolean {
  return readCron(view, spec).job !== undefined;
}

const ownReading = memoized((spec: ServiceSpec) => attempt(() => ownJob(spec)));
const theirReadings = memoized((setting: Readonly<SwarmCronjobSetting>) =>
  memoized((spec: ServiceSpec) => attempt(() => theirJob(spec, setting))),
);

function attempt(read: () => CronJob | undefined): Reading {
  try {
    return { job: read() };
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    return { error: error.message };
  }
}

function ownJob(spec: ServiceSpec): CronJob {
  const { schedule: expression = '', overlap, timeoutMs, error } = settingsOf(spec).cron;
  if (error !== undefined) throw invalidArgument(error);
  const zone = readLabel(spec, labels.timezone.name, (text) => TimeZone.named(text).name);
  return {
    expression,
    schedule: readLabel(spec, labels.schedule.name, (text) =>
      text.trim() === '@manual'
        ? { zone: TimeZone.named('UTC'), everyMs: Infinity }
        : parseSchedule(text, zone),
    )!,
    overlap,
    timeoutMs,
    size: sizeOf(spec, Math.max(1, spec.Mode?.Replicated?.Replicas ?? 1)),
  };
}

function theirJob(spec: ServiceSpec, { timezone }: Readonly<SwarmCronjobSetting>): CronJob | undefined {
  if (readLabel(spec, `${theirs}enable`, labelValues.flag) !== true) return undefined;
  const schedule = readLabel(spec, `${theirs}schedule`, (text) => parseSchedule(text, timezone));
  if (schedule === undefined) throw invalidLabel(`${theirs}enable`, 'true', `${theirs}schedule is missing`);
  return {
    expression: spec.Labels![`${theirs}schedule`]!,
    schedule,
    // swarm-cronjob starts a run with a forced update, which replaces the tasks that still run.
    overlap: readLabel(spec, `${theirs}skip-running`, labelValues.flag) ? 'skip' : 'replace',
    size: sizeOf(spec, readLabel(spec, `${theirs}replicas`, labelValues.integer(1, 9999)) ?? 1),
  };
}

function sizeOf({ Mode: mode }: ServiceSpec, replicas: number): CronRun['size'] {
  if (mode?.ReplicatedJob === undefined) return { MaxConcurrent: replicas, TotalCompletions: replicas };
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = mode.ReplicatedJob;
  return { MaxConcurrent: Math.max(1, MaxConcurrent), TotalCompletions: Math.max(1, TotalCompletions) };
}

function readLabel<T>(spec: ServiceSpec, name: string, parse: (text: string) => T): T | undefined {
  const value = spec.Labels?.[name];
  try {
    return value === undefined ? undefined : parse(value.trim());
  } catch (error) {
    throw invalidLabel(name, value ?? '', describeError(error));
  }
}

export function* cronRule({ view, spec }: RuleInput): Objections {
  const { job, error } = readCron(view, spec);
  if (error !== undefined) yield invalidArgument(error);
  // Only warn. Switching to crontab's rule would make existing schedules, and those of swarm-cronjob, skip most of
  // their runs.
  if (job !== undefined && 'calendar' in job.schedule && job.schedule.calendar.differsFromCrontab)
    yield `the schedule "${job.expression}" runs on days that match either the day of month or the day of week, while crontab would require both. To require both, set one field to * and check the date in the job. If either is what you want, write the step with a range, such as 1-31/2`;
  for (const other of [serviceLabels.scale.range, serviceLabels.rollout.strategy])
    if (job !== undefined && other.isSetOn(spec))
      yield other.invalid(spec, 'this label cannot be used on a service that runs on a schedule');
}
