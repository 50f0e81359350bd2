/**
 * Many programs exit while their database is starting, and a rollback pauses at the first exit. So an undo with no way
 * back gives them three tries, as a new service gets. Pure.
 */
import { isWanted, type ClusterView, type Task } from '#libs/model';
import { latestRollout } from '#libs/orchestrator';
import { attempt } from './attempt.js';
import type { Deployment, Step } from './deployment-table.js';
import { keepsData } from './request-outcome.js';
import { servicesOf } from './route-outcome.js';
import { writeService } from './service-steps.js';
import type { Transaction } from './transaction.js';

const triesMax = 3;
const warning = 'it crashed at first, perhaps because another service was still starting';

/** Returns undefined unless the step has just failed and gets another try. */
export function tryUndoAgain(
  transaction: Transaction,
  { content, data }: Readonly<Deployment>,
  steps: readonly Step[],
  step: Step,
): Step | undefined {
  const { view } = transaction;
  const { state, hasWritten, isJob, isOverridden, warnings = [] } = step;
  const [service] =
    state === 'failed' && hasWritten && !isJob && !isOverridden ? servicesOf(view, [step]) : [];
  if (service === undefined) return undefined;
  const { id, stage, failedTask } = latestRollout(service);
  const restarted = steps.filter(
    (other) => other !== step && (other.hasWritten || data?.stops.includes(other.name)),
  );
  const mayHelp =
    id === step.rolloutId &&
    stage === 'paused' &&
    hasTriesLeft(view, view.tasks.get(failedTask?.id ?? ''), step) &&
    servicesOf(view, restarted).some((other) => keepsData(view, other)) &&
    // Another try would replace more of the tasks that may still serve.
    !view
      .tasksOfService(service.id)
      .some(
        (task) => isWanted(task) && task.status.state === 'running' && task.revisionId !== service.revisionId,
      );
  const wanted = content.services.find(({ spec }) => spec.Name === step.name);
  if (!mayHelp || wanted === undefined) return undefined;
  return attempt<Step | undefined>(
    transaction,
    (draft) => ({
      ...step,
      state: 'running',
      text: 'trying again',
      rolloutId: writeService(draft, 'undo', wanted).rolloutId,
      warnings: [...new Set([...warnings, warning])],
    }),
    () => undefined,
  );
}

/** Each replica has its own tries, because all of them crash at about the same time. */
function hasTriesLeft(
  view: ClusterView,
  failed: Readonly<Task> | undefined,
  { doneAtIndex = 0 }: Step,
): boolean {
  if (failed?.status.state !== 'failed') return false;
  const tasks = view
    .tasksOfService(failed.serviceId)
    .filter(({ slot, nodeId }) => (failed.slot === 0 ? nodeId === failed.nodeId : slot === failed.slot))
    .filter(({ revisionId, version }) => revisionId === failed.revisionId && version > doneAtIndex);
  const crashes = tasks.filter(({ status }) => status.state === 'failed');
  return crashes.length < triesMax && tasks.some((task) => isWanted(task) && !crashes.includes(task));
}
