/** The tables in which the cluster stores scheduled services' state. */
import { FeatureTable, type ClusterView, type ObjectMeta, type ServiceId } from '#libs/model';
import { formatInstant } from './times.js';

export const runStates = ['running', 'succeeded', 'failed', 'replaced', 'skipped'] as const;
export const runTriggers = ['schedule', 'manual'] as const;

/**
 * One scheduled time, or one `enxame cron run`. The record also marks its time as handled, and its ID contains the next
 * run number, so neither a new leader nor a concurrent request can start a run twice.
 */
export interface CronRun extends ObjectMeta {
  /** `SERVICE ID/NUMBER` */
  id: string;
  serviceId: ServiceId;
  service: string;
  number: number;
  trigger: (typeof runTriggers)[number];
  scheduledAtMs: number;
  /**
   * Writer: the leader, and the API when the run is cancelled or a manual run replaces it. Every state but `running` is
   * final.
   */
  state: (typeof runStates)[number];
  reason?: string;
  /** A user cancelled the run, so it does not count as a failure. */
  isCancelled?: true;
  /** The size of a replicated service's run, fixed when the run began. */
  size: { MaxConcurrent: number; TotalCompletions: number };
}

export const cronRuns = new FeatureTable<CronRun>({
  name: 'cron/run',
  isStatus: true,
  events: {
    type: 'cron',
    isHistory: true,
    attributes: ({ service, number, trigger, scheduledAtMs, state, reason }) => ({
      name: service,
      run: String(number),
      trigger,
      scheduled: formatInstant(scheduledAtMs),
      state,
      ...(reason === undefined ? {} : { reason }),
    }),
  },
});

export function runId(serviceId: ServiceId, number: number): string {
  return `${serviceId}/${String(number).padStart(12, '0')}`;
}

/** Oldest first. */
export function runsOf(view: ClusterView, id: ServiceId): readonly Readonly<CronRun>[] {
  return cronRuns.rows(view).startingWith(`${id}/`);
}

/** Returns the latest run that was not skipped. */
export function lastRunOf(view: ClusterView, id: ServiceId): Readonly<CronRun> | undefined {
  return runsOf(view, id).findLast(({ state }) => state !== 'skipped');
}

/**
 * The time since which a service has had its schedule. Earlier times do not count as missed. Writer: the leader, and
 * the API on resuming.
 */
export interface CronStart extends ObjectMeta {
  id: ServiceId;
  /** The expression with its time zone, or `removalMark` once the schedule has been removed. */
  schedule: string;
  sinceMs: number;
}

export const cronStarts = new FeatureTable<CronStart>({ name: 'cron/start', isStatus: true });

/**
 * Exists while a service's schedule is paused. It is not part of the spec, so a deployment does not end the pause.
 * Writer: user.
 */
export interface CronPause extends ObjectMeta {
  id: ServiceId;
  service: string;
  author: string;
}

export const cronPauses = new FeatureTable<CronPause>({
  name: 'cron-control/pause',
  events: { type: 'cron', attributes: ({ service, author }) => ({ name: service, 'paused.by': author }) },
});

/** Exists while the cluster reads swarm-cronjob's labels. Writer: user. */
export interface SwarmCronjobSetting extends ObjectMeta {
  id: 'swarm-cronjob';
  /** Stands for the `TZ` variable of swarm-cronjob's container. */
  timezone: string;
}

export const cronSettings = new FeatureTable<SwarmCronjobSetting>({ name: 'cron/setting' });

export function swarmCronjobSetting(view: ClusterView): Readonly<SwarmCronjobSetting> | undefined {
  return cronSettings.rows(view).get('swarm-cronjob');
}
