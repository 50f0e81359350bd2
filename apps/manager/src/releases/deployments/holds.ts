/** Which services a deployment keeps stopped: for the restore of a snapshot, or for a job. Pure. */
import { isWanted, type Change, type ClusterView } from '#libs/model';
import { heldServices, holdOn, type HeldService } from '#libs/orchestrator';
import type { DataStep, Deployment, Step } from './deployment-table.js';
import { jobHolds } from './job-holds.js';
import { runsOnce } from './stack-content.js';
import { progressOf, waitOf } from './step-waits.js';
import { halt } from './go-back.js';
import { hasFailed } from './step-outcome.js';

/** Returns the changes that make the stack's holds match the deployment. An ended deployment holds nothing. */
export function planHolds(view: ClusterView, deployment: Readonly<Deployment>): Change[] {
  const { stack, state, data, steps } = deployment;
  const isRestore = data?.action === 'restore';
  const wanted =
    state !== 'running'
      ? new Map<string, boolean>()
      : isRestore
        ? restoreHolds(view, data, steps)
        : jobHolds(view, deployment, (job) => isDue(view, deployment, job));
  const held = heldServices.where(view, 'stack', stack);
  const isCutShort = isRestore && data.state === 'done' && (state === 'failed' || state === 'cancelled');
  return [
    ...(isCutShort ? held.flatMap((row) => keepNewerStopped(view, row, steps)) : []),
    ...held.flatMap((row) => {
      const allowsCurrent = wanted.get(row.id);
      if (allowsCurrent === undefined) return heldServices.delete(row.id, row.version);
      return allowsCurrent === row.allowsCurrent ? [] : heldServices.patch(row, { allowsCurrent });
    }),
    ...[...wanted].flatMap(([id, allowsCurrent]) =>
      heldServices.rows(view).get(id) ? [] : heldServices.put({ id, stack, allowsCurrent }),
    ),
  ];
}

function restoreHolds(view: ClusterView, data: DataStep, steps: readonly Step[]): Map<string, boolean> {
  const holds = new Map<string, boolean>();
  for (const name of data.isStopping ? data.stops : []) {
    const step = steps.find((each) => each.kind === 'service' && each.name === name);
    const isBack = step === undefined || step.action === 'keep' || step.hasWritten === true;
    const service = view.serviceByName(name);
    if (service !== undefined) holds.set(service.id, data.state === 'done' && isBack);
  }
  return holds;
}

/** True for a queued job that waits for nothing but its volume's writer. */
function isDue(view: ClusterView, deployment: Readonly<Deployment>, job: Step): boolean {
  const { cancel, steps } = deployment;
  if (cancel !== undefined || steps.some(hasFailed)) return false;
  return (waitOf(progressOf(view, deployment, steps), job)?.kind ?? 'writer') === 'writer';
}

/**
 * Stops the versions that an undo has not replaced. An undo that ends early releases its holds, and those newer
 * versions must not run on the restored data.
 */
function keepNewerStopped(
  view: ClusterView,
  { id, allowsCurrent }: Readonly<HeldService>,
  steps: readonly Step[],
): Change[] {
  const service = view.services.get(id);
  if (service === undefined || runsOnce(view, service.spec)) return [];
  if (!steps.some(({ kind, name }) => kind === 'service' && name === service.spec.Name)) return [];
  if (!allowsCurrent) return [halt(service)];
  return view
    .tasksOfService(service.id)
    .filter((task) => isWanted(task) && holdOn(view, task) !== undefined)
    .map((task) => ({ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'shutdown' } }));
}
