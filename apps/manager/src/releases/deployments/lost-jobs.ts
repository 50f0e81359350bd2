/** What a deployment does about a job whose work a failover may have taken back. Pure. */
import type { ClusterView } from '#libs/model';
import { whyWorkIsLost } from '../../data/standbys/lost-work.js';
import type { Step } from './deployment-table.js';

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
