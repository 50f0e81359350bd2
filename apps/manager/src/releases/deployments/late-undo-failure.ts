/**
 * Decides whether the whole stack returns from an undo that has failed. A service that fails in its rollout returns by
 * itself, while all that it needs is still in place. Later, its dependencies may be undone or pruned. Pure.
 */
import type { ClusterView } from '#libs/model';
import { hasMadeWay, historyOf, type Deployment, type Step } from './deployment-table.js';
import { isDataRestored } from './service-steps.js';
import { originOf } from './undo-order.js';

export function takesUndoBack(
  view: ClusterView,
  { stack, restores, causedBy }: Readonly<Deployment>,
  steps: readonly Step[],
): boolean {
  const history = historyOf(view, stack);
  const served = history.findLast(({ state }) => state === 'succeeded');
  if (restores === undefined || causedBy !== undefined || served === undefined) return false;
  // An undo that returns to what worked last has nothing better behind it.
  if (originOf(history, served.number) === originOf(history, restores)) return false;
  // Around a restore, the two versions have had different data.
  if (isDataRestored(view, stack) || served.data?.action === 'restore') return false;
  const services = steps.filter(({ stage }) => stage === 'services');
  const hasReturned = (name: string): boolean =>
    services.some((step) => step.name === name && step.state === 'rolled-back');
  const followedTooEarly = ({ state, hasWritten, after = [] }: Step): boolean =>
    state === 'done' &&
    hasWritten === true &&
    after.some(({ name, isRequired }) => isRequired && hasReturned(name));
  // A service that was removed to free its volume or port has no rollout that could bring it back.
  if (hasMadeWay(steps)) return true;
  // If all services are done, their routes or requests have failed the undo.
  return services.every(({ state }) => state === 'done') || services.some(followedTooEarly);
}
