/**
 * Holds back what depends on a version that awaits its promotion. The old version still takes the requests then, and the
 * new one may never go live. Pure.
 */
import type { ClusterView } from '#libs/model';
import { latestRollout, rolloutSettings } from '#libs/orchestrator';
import { historyOf, type Deployment, type Step } from './deployment-table.js';

/**
 * The steps that must be promoted and finish before `step` starts. An update that awaits a promotion itself starts at
 * once, so that both new versions can be tested together.
 */
export function awaitedPromotions(
  { kind, content }: Readonly<Deployment>,
  step: Step,
  steps: readonly Step[],
): Step[] {
  const isManual = ({ name }: Step): boolean => {
    const { spec } = content.services.find((each) => each.spec.Name === name)!;
    const { strategy, isManual } = rolloutSettings(spec);
    return strategy !== undefined && isManual;
  };
  if (kind !== 'deploy' || step.stage !== 'services' || step.action === 'keep') return [];
  if (!step.after?.length || (step.action === 'update' && isManual(step))) return [];
  // An unchanged service in between is checked at once, so follow its dependencies too.
  const needed = new Set([step]);
  for (const { after = [] } of needed)
    for (const { name, isRequired } of after)
      if (isRequired) needed.add(steps.find((each) => each.stage === 'services' && each.name === name)!);
  needed.delete(step);
  return [...needed].filter((other) => other.state !== 'done' && other.state !== 'ready' && isManual(other));
}

/**
 * True while the version that a failed deployment left waiting has been promoted, but is not proven yet. An update would
 * send the visitors back to the old version, which a migration may have broken.
 */
export function awaitsPromotedVersion(
  view: ClusterView,
  { kind, stack }: Readonly<Deployment>,
  { name, action }: Step,
): boolean {
  const service = kind === 'deploy' && action === 'update' ? view.serviceByName(name) : undefined;
  if (service?.rollout === undefined) return false;
  const { promotedBy, phase } = service.rollout;
  const { id, state } = latestRollout(service);
  return (
    state === 'running' &&
    (promotedBy !== undefined || phase !== 'waiting') &&
    historyOf(view, stack).some(({ steps }) =>
      steps.some((step) => step.rolloutId === id && step.state === 'waiting'),
    )
  );
}
