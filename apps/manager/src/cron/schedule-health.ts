/** What `enxame status` and `enxame why` say about a service's schedule. Pure. */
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
        { purpose: 'See what it is doing', command: `docker service logs --tail 20 ${name}` },
        cron('Stop the run', 'cancel'),
      ],
    });
  // A job that always times out may always have a run in progress, so the last one that ended counts.
  const last = runs.findLast(({ state }) => state === 'failed' || state === 'succeeded');
  if (last?.state === 'failed')
    notes.push({
      kind: 'failed',
      text: `Run ${last.number} failed: ${last.reason}${failureStreak(runs, nowMs)}`,
      fixes: [cron('See the earlier runs', 'history'), cron('Run the service again now', 'run --wait')],
    });
  const pause = cronPauses.rows(view).get(service.id);
  if (pause !== undefined)
    notes.push({
      kind: 'stopped',
      text: `Its schedule was paused by ${pause.author}`,
      fixes: [cron('Resume the schedule', 'resume')],
    });
  return notes;
}

function failureStreak(runs: readonly Readonly<CronRun>[], nowMs: number): string {
  const success = runs.findLast(({ state }) => state === 'succeeded');
  const { length } = runs.filter(
    ({ state, number }) => state === 'failed' && number > (success?.number ?? 0),
  );
  if (length < 2) return '';
  const since = success
    ? `, and the last success was ${formatSpan(Math.max(nowMs - success.updatedAtMs, 0))} ago`
    : '';
  return `. ${length} runs in a row have failed${since}`;
}
