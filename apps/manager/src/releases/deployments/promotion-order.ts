/**
 * Holds back what depends on a version that awaits its promotion. The old version still takes the requests then, and the
 * new one may never go live. Pure.
 */
import { memoized, type ClusterView } from '#libs/model';
import { latestRollout, rolloutSettings } from '#libs/orchestrator';
import { type StackContent, historyOf, type Deployment, type Step } from './deployment-table.js';
import { reachedFrom } from './handover-order.js';

const manualServices = memoized(
  ({ services }: Readonly<StackContent>) =>
    new Set(
      services.flatMap(({ spec }) => {
        const { strategy, isManual } = rolloutSettings(spec);
        return strategy !== undefined && isManual ? spec.Name : [];
      }),
    ),
);

/**
 * A step that must be promoted and finish before `step` starts. An update that awaits a promotion itself starts at once,
 * so that both new versions can be tested together.
 */
export function awaitedPromotion(
  { kind, content }: Readonly<Deployment>,
  step: Step,
  steps: readonly Step[],
): Step | undefined {
  const manual = manualServices(content);
  if (kind !== 'deploy' || manual.size === 0 || step.action === 'keep') return undefined;
  if (step.action === 'update' && manual.has(step.name)) return undefined;
  // An unchanged service in between is done at once, so follow its dependencies too.
  const required = new Map(
    steps.map(({ name, after = [] }) => [name, after.filter((each) => each.isRequired)]),
  );
  const needed = reachedFrom(step.name, required);
  return steps.find(
    ({ name, state }) =>
      name !== step.name && needed.has(name) && manual.has(name) && state !== 'done' && state !== 'ready',
  );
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
