/** The changes that `enxame cron pause` and `resume` write. Both are idempotent. */
import type { Change, ClusterView, Service, ServiceId } from '#libs/model';
import { cronPauses, cronStarts } from './tables.js';

export function pauseSchedule(view: ClusterView, { id, spec }: Readonly<Service>, author: string): Change[] {
  return cronPauses.rows(view).get(id) === undefined
    ? [cronPauses.put({ id, service: spec.Name, author })]
    : [];
}

/** The schedule restarts from now, so that runs missed during the pause are not caught up. */
export function resumeSchedule(view: ClusterView, id: ServiceId, nowMs: number): Change[] {
  if (cronPauses.rows(view).get(id) === undefined) return [];
  const start = cronStarts.rows(view).get(id);
  return [
    cronPauses.delete(id),
    ...(start === undefined ? [] : [cronStarts.patch(start, { sinceMs: nowMs })]),
  ];
}
