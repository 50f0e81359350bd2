/** A job whose schedule is removed stays stopped until its task template or its count changes. Otherwise it would run over and over. */
import type { ClusterView, Service } from '#libs/model';
import { readCron } from './labels.js';
import { cronStarts } from './tables.js';

const prefix = 'removed ';

export function removalMark({ revisionId, spec }: Readonly<Service>): string {
  return `${prefix}${revisionId} ${spec.Mode?.Replicated?.Replicas ?? 0}`;
}

export function hasLostSchedule(view: ClusterView, service: Readonly<Service>): boolean {
  const start = cronStarts.rows(view).get(service.id);
  if (start === undefined || readCron(view, service.spec).job !== undefined) return false;
  if (start.schedule.startsWith(prefix)) return start.schedule === removalMark(service);
  // A rollback of the update that added the schedule does not count as a removal: the service should run as it did
  // before.
  return service.updateStatus?.state !== 'rollback_started';
}

/** Whether the service has tasks only during runs, so that callers should not wait for its replicas. */
export function restsBetweenRuns(view: ClusterView, service: Readonly<Service>): boolean {
  return readCron(view, service.spec).job !== undefined || hasLostSchedule(view, service);
}
