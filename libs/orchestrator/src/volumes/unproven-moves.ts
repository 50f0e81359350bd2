/** Decides whether a task that runs on another node takes the record of its replica's data along. */
import { isJob, type ClusterView, type Task } from '#libs/model';
import { stableVersion } from '../rollouts/lookup.js';

/** True while the task's version may still be rolled back. The stable version must then find its data again. */
export function isMoveUnproven(view: ClusterView, { serviceId, revisionId, run }: Readonly<Task>): boolean {
  const service = view.services.get(serviceId);
  // A scheduled service is never proven.
  if (service === undefined || isJob(service.spec) || run !== undefined) return false;
  return (stableVersion(view, service)?.revisionId ?? revisionId) !== revisionId;
}
