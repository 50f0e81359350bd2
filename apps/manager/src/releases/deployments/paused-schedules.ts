/**
 * A cron job's pause is deleted with the service or its schedule, but the job must not start running because an undo
 * brings it back. The step that ends the schedule therefore records the pause. Pure.
 */
import type { ClusterView } from '#libs/model';
import { cronPauses, isScheduled, pauseSchedule } from '#libs/orchestrator';
import { historyOf, type Deployment, type Step } from './deployment-table.js';
import type { Transaction } from './transaction.js';

interface EndedPause {
  author: string;
  row: Readonly<Deployment>;
}

/** Returns the pause that the service had when one of these deployments last took its schedule away. */
export function endedPause(
  view: ClusterView,
  history: readonly Readonly<Deployment>[],
  name: string,
): EndedPause | undefined {
  for (const row of history.toReversed()) {
    const step = row.steps.find((each) => each.kind === 'service' && each.name === name && each.hasWritten);
    if (step === undefined) continue;
    if (step.pausedBy !== undefined) return { author: step.pausedBy, row };
    if (row.content.services.some(({ spec }) => spec.Name === name && isScheduled(view, { spec })))
      return undefined;
  }
  return undefined;
}

/** Returns who paused the service, if it is paused now, or was before it lost the schedule that an undo restores. */
function pausedBy(
  view: ClusterView,
  { stack, restores }: Pick<Deployment, 'stack' | 'restores'>,
  name: string,
): string | undefined {
  const live = view.serviceByName(name);
  if (live !== undefined && isScheduled(view, live)) return cronPauses.rows(view).get(live.id)?.author;
  const since = historyOf(view, stack).filter(({ number }) => number > (restores ?? Infinity));
  return endedPause(view, since, name)?.author;
}

/** Call it after the step's write. `before` is the state before that write. */
export function keepPause(
  transaction: Transaction,
  before: ClusterView,
  deployment: Readonly<Deployment>,
  step: Step,
): Step {
  const author = step.kind === 'service' && step.hasWritten && pausedBy(before, deployment, step.name);
  if (!author) return step;
  const { view } = transaction;
  const service = view.serviceByName(step.name);
  const warning = `an undo brings its schedule back paused. It was paused by ${author}`;
  if (service === undefined || !isScheduled(view, service))
    return { ...step, pausedBy: author, warnings: [...(step.warnings ?? []), warning] };
  transaction.add(pauseSchedule(view, service, author));
  return step;
}

/** For the plan of an undo. */
export function pauseNotes(
  view: ClusterView,
  { stack, number }: Readonly<Deployment>,
  services: Deployment['content']['services'],
): string[] {
  return services.flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    const returns = isScheduled(view, { spec }) && !(live && isScheduled(view, live));
    return returns && pausedBy(view, { stack, restores: number }, spec.Name) !== undefined
      ? `The schedule of ${spec.Name} comes back paused, as it was. To resume it, run: enxame cron resume ${spec.Name}`
      : [];
  });
}
