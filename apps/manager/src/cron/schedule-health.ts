/** What `enxame status` and `enxame why` say about a service's schedule. Pure. */
import type { ClusterView, ScheduleNote, Service } from '#libs/model';
import { cronPauses, hasLostSchedule, readCron, runsOf, whyStuck } from '#libs/orchestrator';

export function scheduleNotes(view: ClusterView, service: Readonly<Service>, nowMs: number): ScheduleNote[] {
  const { Name: name } = service.spec;
  if (hasLostSchedule(view, service)) {
    const fixes = [
      { purpose: 'Start it without a schedule', command: `docker service update --force ${name}` },
    ];
    return [{ kind: 'stopped', text: 'It is stopped because its schedule was removed', fixes }];
  }
  const { job } = readCron(view, service.spec);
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
      text: `Run ${last.number} failed: ${last.reason}`,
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
