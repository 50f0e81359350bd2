/** Describes a service's schedule for `enxame status` and `enxame why`. Pure. */
import { formatSpan, type ClusterView, type ScheduleNote, type Service } from '#libs/model';
import { cronPauses, hasLostSchedule, readCron, runsOf, whyStuck, type CronRun } from '#libs/orchestrator';

export function scheduleNotes(view: ClusterView, service: Readonly<Service>, nowMs: number): ScheduleNote[] {
  const { Name: name } = service.spec;
  if (hasLostSchedule(view, service)) {
    const fixes = [
      { purpose: 'Start it without a schedule', command: `docker service update --force ${name}` },
    ];
    return [{ kind: 'stopped', text: 'It is stopped because its schedule was removed', fixes }];
  }
  const { job, error } = readCron(view, service.spec);
  if (error !== undefined) {
    const fixes = [{ purpose: 'Look at its labels', command: `docker service inspect --pretty ${name}` }];
    return [{ kind: 'stuck', text: `It does not run on its schedule: ${error}`, fixes }];
  }
  if (job === undefined) return [];
  const notes: ScheduleNote[] = [];
  const cron = (purpose: string, verb: string) => ({ purpose, command: `enxame cron ${verb} ${name}` });
  const runs = runsOf(view, service.id);
  const stuck = whyStuck(runs, job, nowMs);
  if (stuck !== undefined)
    notes.push({
      kind: 'stuck',
      text: stuck,
      fixes: [
        { purpose: 'See what it is doing', command: `enxame logs ${name} --tail 20` },
        cron('Stop the run', 'cancel'),
      ],
    });
  // Use the last finished run, because a job that always times out may always have a run in progress.
  const last = runs.findLast(({ state }) => state === 'failed' || state === 'succeeded');
  const { length: failures } = failuresInRow(runs);
  const pause = cronPauses.rows(view).get(service.id);
  if (last?.state === 'failed')
    notes.push({
      // Do not report a paused job as failing, because the user who paused it already knows.
      kind: failures > 1 && pause === undefined ? 'failing' : 'failed',
      text: `Run ${last.number} failed: ${last.reason}${failures > 1 ? describeStreak(runs, failures, nowMs) : ''}`,
      fixes: [cron('See the earlier runs', 'history'), cron('Run the service again now', 'run --wait')],
    });
  if (pause !== undefined)
    notes.push({
      kind: 'stopped',
      text: `Its schedule was paused by ${pause.author}`,
      fixes: [cron('Resume the schedule', 'resume')],
    });
  return notes;
}

/** Returns the failed runs since the last success, oldest first. Cancelled runs do not count as failures. */
export function failuresInRow(runs: readonly Readonly<CronRun>[]): Readonly<CronRun>[] {
  return runs
    .slice(runs.findLastIndex(({ state }) => state === 'succeeded') + 1)
    .filter((run) => run.state === 'failed' && !run.isCancelled);
}

function describeStreak(runs: readonly Readonly<CronRun>[], failures: number, nowMs: number): string {
  const success = runs.findLast(({ state }) => state === 'succeeded');
  const since = success
    ? `, and the last success was ${formatSpan(Math.max(nowMs - success.updatedAtMs, 0))} ago`
    : '';
  return `. ${failures} runs in a row have failed${since}`;
}
