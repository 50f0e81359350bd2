/** Finds a job whose work a failover may have taken back. Pure. */
import { stackLabel, type ClusterView, type Service } from '#libs/model';
import { promotions, servicesMounting } from '#libs/orchestrator';
import type { Step } from './deployment-table.js';

/**
 * Returns the volumes that were set back to a copy from before the job's end. Any volume of its stack counts, because a
 * migration usually reaches its database over the network.
 */
export function volumesWithoutWorkOf(view: ClusterView, job: Readonly<Service>): string[] {
  const ends = view
    .tasksOfService(job.id)
    .flatMap(({ revisionId, status }) =>
      revisionId === job.revisionId && status.state === 'complete' ? status.atMs : [],
    );
  const endMs = Math.max(...ends);
  const isOfStack = (volume: string): boolean =>
    servicesMounting(view, volume).some(
      ({ spec }) => spec.Labels?.[stackLabel] === job.spec.Labels?.[stackLabel],
    );
  return [...promotions.rows(view).all()].flatMap(({ loss, volumes }) =>
    loss !== undefined && loss.sinceMs < endMs && endMs <= loss.untilMs ? volumes.filter(isOfStack) : [],
  );
}

/** Fails a job's step that was done, if its work may be lost. */
export function withLostWork(view: ClusterView, step: Step): Step {
  const job = step.isJob && step.state === 'done' ? view.services.get(step.objectId ?? '') : undefined;
  const [volume] = job ? volumesWithoutWorkOf(view, job) : [];
  if (volume === undefined) return step;
  const text = `a failover set volume ${volume} back to a copy from before the job's end, so some or all of its work may be lost. Check the data, and deploy again to run the job again`;
  return { ...step, state: 'failed', text };
}
