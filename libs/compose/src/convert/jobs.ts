/** The top-level `jobs`. Each becomes a scheduled service. */
import { serviceLabels } from '#libs/model';
import type { Field } from './field.js';

export function scheduleLabelsOf(job: Field): Record<string, string> {
  if (!job.isJob) return {};
  const { schedule: label, timezone } = serviceLabels.cron;
  const triggers = job.get('triggers');
  if (triggers.get('manual').flag() === false)
    triggers.get('manual').fail('false is not supported: "enxame cron run" can run every job');
  const [schedule, another] = triggers.get('schedule').children();
  another?.fail('several schedules are not supported. Define one job for each');
  if (schedule === undefined) return { [label.name]: '@manual' };
  if (schedule.get('concurrency').oneOf('forbid', 'queue') === 'queue')
    schedule
      .get('concurrency')
      .fail('queue is not supported: a run is skipped while the last one is in progress');
  if (schedule.get('missed_fires').oneOf('one', 'skip') === 'skip')
    schedule.get('missed_fires').fail('skip is not supported: after an outage, the latest missed run starts');
  const zone = schedule.get('timezone').text();
  return { [label.name]: schedule.get('cron').required(), ...(zone && { [timezone.name]: zone }) };
}
