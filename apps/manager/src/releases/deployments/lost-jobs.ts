/** What a deployment does about a job whose work may be missing, after a failover or on a new volume. Pure. */
import type { ClusterView } from '#libs/model';
import { whyWorkIsLost } from '../../data/standbys/lost-work.js';
import { writtenOnlyBy } from '../../objects/services/exclusive-volumes.js';
import type { DeployedService, Step } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';
import { needsAnotherTry } from './judge-service.js';

/** Fails the step of a job that is done, so that its deployment does not succeed and starts none of its dependents. */
export function withLostWork(view: ClusterView, step: Step): Step {
  const job = step.isJob && step.state === 'done' ? view.services.get(step.objectId ?? '') : undefined;
  const cause = job && whyWorkIsLost(view, job);
  if (cause === undefined) return step;
  return {
    ...step,
    state: 'failed',
    text: `its work may be missing: ${cause}. Deploy again to run it again`,
  };
}

export const rerunNotes = (view: ClusterView, steps: readonly Step[]): string[] =>
  steps.flatMap(({ action, name }) => {
    const cause = action === 'keep' && whyWorkIsLost(view, view.serviceByName(name)!);
    return cause ? `Job ${name} runs again, because ${cause}.` : [];
  });

/** Names a job that does not run again although its service gets a new volume. It may not be safe to repeat. */
export function newVolumeNotes(
  view: ClusterView,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
): string[] {
  const after = new Map(wanted.map(({ spec, after: names }) => [spec.Name, names]));
  return steps.flatMap(({ action, isJob, name }) => {
    if (!isJob || action !== 'keep' || needsAnotherTry(view, view.serviceByName(name)!)) return [];
    const needed = reachedFrom(name, after);
    return wanted.flatMap(({ spec }) => {
      const live = needed.has(spec.Name) ? view.serviceByName(spec.Name)?.spec : undefined;
      const [volume] = live && writtenOnlyBy(live, spec).length > 0 ? writtenOnlyBy(spec, live) : [];
      return volume === undefined
        ? []
        : `Job ${name} does not run again, although ${spec.Name} gets another volume, ${volume}. If that lacks the job's work, run: docker service update --force ${name}`;
    });
  });
}
