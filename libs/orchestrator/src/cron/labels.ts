/** Reads a service's schedule from its `enxame.cron` labels, or from swarm-cronjob's. */
import {
  describeError,
  invalidArgument,
  invalidLabel,
  isEnxameError,
  remembered,
  type ClusterView,
  type LabelGroup,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { parseSchedule, type CronSchedule } from './expression.js';
import { cronFeature, swarmCronjobSetting, type CronRun, type SwarmCronjobSetting } from './tables.js';
import { TimeZone } from './time-zone.js';

export const overlapPolicies = ['skip', 'allow', 'replace'] as const;

export interface CronJob {
  expression: string;
  schedule: CronSchedule;
  overlap: (typeof overlapPolicies)[number];
  size: CronRun['size'];
}

/** Neither is set for a service without a schedule. */
interface Reading {
  job?: CronJob;
  error?: string;
}

const cronLabel = 'enxame.cron';
const timezoneLabel = 'enxame.cron.timezone';
const overlapLabel = 'enxame.cron.overlap';
const theirs = 'swarm.cronjob.';
const none: Reading = {};

/** A label that an earlier version stored without checking may be invalid. Such a service is not scheduled, and `error` says why. */
export function readCron(view: ClusterView, spec: ServiceSpec): Reading {
  if (spec.Labels?.[cronLabel] !== undefined) return ownReading(spec);
  const setting = spec.Labels?.[`${theirs}enable`] === undefined ? undefined : swarmCronjobSetting(view);
  return setting === undefined ? none : theirReadings(setting)(spec);
}

/** A scheduled service has tasks only during its runs, whatever its mode. */
export function isScheduled(view: ClusterView, { spec }: Pick<Service, 'spec'>): boolean {
  return readCron(view, spec).job !== undefined;
}

const ownReading = remembered((spec: ServiceSpec) => attempt(() => ownJob(spec)));
const theirReadings = remembered((setting: Readonly<SwarmCronjobSetting>) =>
  remembered((spec: ServiceSpec) => attempt(() => theirJob(spec, setting))),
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
  const zone = readLabel(spec, timezoneLabel, (text) => TimeZone.named(text).name);
  return {
    expression: spec.Labels![cronLabel]!,
    schedule: readLabel(spec, cronLabel, (text) => parseSchedule(text, zone))!,
    overlap: readLabel(spec, overlapLabel, parseOverlap) ?? 'skip',
    size: sizeOf(spec, Math.max(1, spec.Mode?.Replicated?.Replicas ?? 1)),
  };
}

function theirJob(spec: ServiceSpec, { timezone }: Readonly<SwarmCronjobSetting>): CronJob | undefined {
  if (readLabel(spec, `${theirs}enable`, parseBoolean) !== true) return undefined;
  const schedule = readLabel(spec, `${theirs}schedule`, (text) => parseSchedule(text, timezone));
  if (schedule === undefined) throw invalidLabel(`${theirs}enable`, 'true', `${theirs}schedule is missing`);
  return {
    expression: spec.Labels![`${theirs}schedule`]!,
    schedule,
    // swarm-cronjob starts a run with a forced update, which replaces the tasks that still run.
    overlap: readLabel(spec, `${theirs}skip-running`, parseBoolean) ? 'skip' : 'replace',
    size: sizeOf(spec, readLabel(spec, `${theirs}replicas`, parseReplicas) ?? 1),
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

function parseOverlap(text: string): CronJob['overlap'] {
  const policy = overlapPolicies.find((each) => each === text);
  if (policy === undefined) throw new Error('it must be "skip", "allow" or "replace"');
  return policy;
}

/** As Go's `strconv.ParseBool`. */
function parseBoolean(text: string): boolean {
  if (!/^(1|t|true|0|f|false)$/i.test(text)) throw new Error('it must be true or false');
  return /^[1t]/i.test(text);
}

function parseReplicas(text: string): number {
  if (!/^[1-9]\d{0,3}$/.test(text)) throw new Error('it must be a whole number from 1 to 9999');
  return Number(text);
}

export const cronLabels: LabelGroup = {
  title: 'Cron',
  page: 'cron.md',
  feature: cronFeature,
  labels: [
    {
      name: cronLabel,
      summary:
        'Run the service on this schedule instead of continuously. Accepts five cron fields, six fields (seconds first), or a shorthand such as `@daily` or `@every 90s`.',
      example: '30 3 * * *',
    },
    {
      name: timezoneLabel,
      summary: 'The time zone of the schedule.',
      example: 'Europe/Lisbon',
      default: 'UTC',
    },
    {
      name: overlapLabel,
      summary:
        'What to do if the previous run is still in progress: `skip` the new run, `allow` both, or `replace` the previous run.',
      example: 'replace',
      default: 'skip',
    },
  ],
  check(spec, view) {
    const { Labels: labels = {} } = spec;
    readLabel(spec, timezoneLabel, TimeZone.named);
    readLabel(spec, overlapLabel, parseOverlap);
    const { job, error } = readCron(view, spec);
    if (error !== undefined) throw invalidArgument(error);
    const other = ['enxame.scale', 'enxame.rollout'].find((name) => labels[name] !== undefined);
    if (job !== undefined && other !== undefined)
      throw invalidLabel(
        other,
        labels[other]!,
        'this label cannot be used on a service that runs on a schedule',
      );
  },
  warnings({ Labels: labels = {} }) {
    if (labels[cronLabel] !== undefined) return [];
    const unused = [timezoneLabel, overlapLabel].filter((name) => labels[name] !== undefined);
    return unused.map((name) => `label ${name} has no effect without ${cronLabel}`);
  },
};
