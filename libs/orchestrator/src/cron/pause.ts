/** What `enxame cron pause` and `resume` write. Repeating either changes nothing. */
import type { Change, ClusterView, Service, ServiceId } from '#libs/model';
import { cronPauses, cronStarts } from './tables.js';

export function pauseSchedule(view: ClusterView, { id, spec }: Readonly<Service>, author: string): Change[] {
  return cronPauses.rows(view).get(id) === undefined
    ? [cronPauses.put({ id, service: spec.Name, author })]
    : [];
}

/** The schedule counts from now, so that the times of the pause are not made up for. */
export function resumeSchedule(view: ClusterView, id: ServiceId, nowMs: number): Change[] {
  if (cronPauses.rows(view).get(id) === undefined) return [];
  const start = cronStarts.rows(view).get(id);
  return [
    cronPauses.delete(id),
    ...(start === undefined ? [] : [cronStarts.patch(start, { sinceMs: nowMs })]),
  ];
}
