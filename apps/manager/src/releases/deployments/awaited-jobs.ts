/** Keeps a deployment from running a job beside an earlier run, or beside a promotion. Pure. */
import { stackLabel, type ClusterView, type Service, type Task } from '#libs/model';
import { mayRunUnseen, promotions, usersOf } from '#libs/orchestrator';
import type { Deployment, Step } from './deployment-table.js';
import { isRunningJob, needsAnotherTry } from './judge-service.js';
import { runsOnce } from './stack-content.js';
import { refusal } from '../refusal.js';

/** True while the step must wait for an earlier run of its job, which includes one that is being stopped. */
export function awaitsEarlierRun(view: ClusterView, step: Step): boolean {
  const job = jobWrittenBy(view, step);
  if (job === undefined) return false;
  const isStopping = (task: Readonly<Task>): boolean =>
    task.status.state === 'running' && view.nodes.get(task.nodeId ?? '')?.status.state === 'ready';
  return (
    (isRunningJob(view, job) && !unseenTaskOf(view, job)) || view.tasksOfService(job.id).some(isStopping)
  );
}

/** Throws if the step would run a job beside an earlier run on a node that does not answer. */
export function requireNoUnseenRun(view: ClusterView, step: Step): void {
  const job = step.isJob ? jobWrittenBy(view, step) : undefined;
  const task = job && unseenTaskOf(view, job);
  if (task === undefined) return;
  const { hostname } = view.nodes.get(task.nodeId!)!.description;
  throw refusal(
    `job ${step.name} may still be running on ${hostname}, which is down, and must not run twice at once. Wait for the node, or if its machine is off, run: docker node rm --force ${hostname}`,
  );
}

function jobWrittenBy(view: ClusterView, { kind, name, action }: Step): Readonly<Service> | undefined {
  const job = kind === 'service' ? view.serviceByName(name) : undefined;
  return job && runsOnce(view, job.spec) && (action !== 'keep' || needsAnotherTry(view, job))
    ? job
    : undefined;
}

/** Finds a task that may still run on a node that is down. Skips global jobs, which run on several nodes by design. */
function unseenTaskOf(view: ClusterView, { id, spec }: Readonly<Service>): Readonly<Task> | undefined {
  return spec.Mode?.GlobalJob ? undefined : view.tasksOfService(id).find((task) => mayRunUnseen(view, task));
}

/** True for a job that must not start yet, because a promotion is about to stop one of the stack's services. */
export function awaitsStandby(
  view: ClusterView,
  { stack }: Readonly<Deployment>,
  { isJob, action }: Step,
): boolean {
  if (!isJob || action === 'keep' || action === 'remove') return false;
  return [...promotions.rows(view).all()].some(
    ({ state, volumes }) =>
      state === 'running' && usersOf(view, volumes).some(({ spec }) => spec.Labels?.[stackLabel] === stack),
  );
}
