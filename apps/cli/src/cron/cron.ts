/** `enxame cron`. */
import type { ApiClient, Operations } from '#libs/api-client';
import { readZoneFile } from '#libs/files';
import { listTimes, TimeZone } from '#libs/orchestrator';
import { formatDuration } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { aligned } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';

type Run = Operations['runCronJob']['response'];

const pollMs = 250;

export async function listJobs({ json }: { json: boolean }): Promise<void> {
  const list = await apiClient().call('listCronJobs');
  if (json) return printJson(list);
  const rows = list.items.map(
    ({ service, schedule = '-', timezone = '-', overlap = '-', nextAt = '-', pausedAt, lastRun }) => [
      service,
      schedule,
      timezone,
      overlap,
      lastRun === undefined ? '-' : `${toSecond(lastRun.scheduledAt)} ${lastRun.state}`,
      pausedAt === undefined ? nextAt : 'paused',
    ],
  );
  console.log(
    aligned([['SERVICE', 'SCHEDULE', 'TIME ZONE', 'OVERLAP', 'LAST RUN', 'NEXT RUN'], ...rows]).join('\n'),
  );
  for (const { service, error } of list.items)
    if (error) console.error(`Cannot schedule service ${service}: ${error}`);
}

export async function listRuns(service: string, { json }: { json: boolean }): Promise<void> {
  const list = await apiClient().call('listCronRuns', { params: { service } });
  if (json) return printJson(list);
  const rows = list.items.map((run) => [
    String(run.number),
    toSecond(run.scheduledAt),
    run.trigger,
    run.state,
    durationOf(run),
    run.reason ?? '',
  ]);
  console.log(aligned([['RUN', 'SCHEDULED', 'TRIGGER', 'STATE', 'DURATION', 'REASON'], ...rows]).join('\n'));
}

export async function runJob(
  service: string,
  { wait, json }: { wait: boolean; json: boolean },
): Promise<void> {
  const client = apiClient();
  let run = await client.call('runCronJob', { params: { service } });
  if (!json)
    console.log(`Started run ${run.number} of ${service}. To see its output: enxame logs ${service}`);
  if (wait) {
    run = await untilEnded(client, service, run);
    if (run.state !== 'succeeded') process.exitCode = 1;
    const outcome = run.state === 'replaced' ? 'was replaced' : run.state;
    if (!json)
      console.log(
        `Run ${run.number} ${outcome} after ${durationOf(run)}${run.reason ? `: ${run.reason}` : '.'}`,
      );
  }
  if (json) printJson(run);
}

async function untilEnded(client: ApiClient, service: string, { number }: Run): Promise<Run> {
  for (;;) {
    await sleep(pollMs);
    const { items } = await retryDuringOutage(() => client.call('listCronRuns', { params: { service } }));
    const run = items.find((each) => each.number === number);
    if (run === undefined)
      throw new UserError(
        `cannot get the result of run ${number} of ${service}: the run has ended and is no longer in the history`,
      );
    if (run.state !== 'running') return run;
  }
}

export async function pauseJob(service: string, { json }: { json: boolean }): Promise<void> {
  const job = await apiClient().call('pauseCronJob', { params: { service } });
  if (json) return printJson(job);
  console.log(`Paused the schedule of ${service}. To resume it: enxame cron resume ${service}`);
  if (job.running > 0) console.log(`A run is still in progress. To stop it: enxame cron cancel ${service}`);
}

export async function resumeJob(service: string, { json }: { json: boolean }): Promise<void> {
  const job = await apiClient().call('resumeCronJob', { params: { service } });
  if (json) printJson(job);
  else console.log(`The next run of ${service} is at ${job.nextAt}.`);
}

export async function cancelRuns(service: string, { json }: { json: boolean }): Promise<void> {
  const list = await apiClient().call('cancelCronRuns', { params: { service } });
  if (json) return printJson(list);
  if (list.items.length === 0) console.log(`No run of ${service} is in progress.`);
  for (const { number } of list.items)
    console.log(`Cancelled run ${number} of ${service}. Its tasks are being stopped.`);
}

export function printTimes(
  expression: string,
  { json, ...options }: { from?: string; count: number; timezone?: string; json: boolean },
): void {
  TimeZone.useDatabase(readZoneFile);
  const times = listTimes({ expression, ...options }, Date.now());
  if (json) printJson({ times });
  else console.log(times.join('\n'));
}

export async function setSwarmCronjob(
  setting: string,
  { timezone, json }: { timezone?: string; json: boolean },
): Promise<void> {
  const answer = await apiClient().call('setSwarmCronjob', { body: { enabled: setting === 'on', timezone } });
  if (json) printJson(answer);
  else if (!answer.enabled) console.log('Support for swarm-cronjob labels is off.');
  else
    console.log(
      `Support for swarm-cronjob labels is on (time zone ${answer.timezone}). To see the jobs: enxame cron ls`,
    );
}

function toSecond(instant: string): string {
  return instant.replace(/\.\d+Z$/, 'Z');
}

function durationOf({ startedAt, finishedAt }: Run): string {
  if (startedAt === undefined || finishedAt === undefined) return '-';
  return formatDuration(Math.round(Math.max(0, Date.parse(finishedAt) - Date.parse(startedAt)) / 100) * 100);
}
