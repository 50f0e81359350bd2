/**
 * Finds the jobs whose work a failover may have taken back, because the standby's copy was from before their end. A job
 * usually reaches its database over the network, so every volume of its stack counts. Pure.
 */
import { isJob, memoized, stackLabel, type ClusterView, type Service, type Task } from '#libs/model';
import {
  dependenciesOf,
  findDependency,
  fixedVolumesOf,
  isNode,
  isScheduled,
  latestRollout,
  promotions,
  rolloutsAround,
  servicesMounting,
  type Promotion,
  type StandbyCopy,
} from '#libs/orchestrator';

/** Allows for the difference between two leaders' clocks. */
const marginMs = 1_000;

const stackOf = ({ spec }: Readonly<Service>): string | undefined => spec.Labels?.[stackLabel];

const stackJobsIn = memoized((services: ClusterView['services']) =>
  [...services.all()].filter((service) => isJob(service.spec) && stackOf(service) !== undefined),
);

function mayWriteTo(view: ClusterView, job: Readonly<Service>, volume: string): boolean {
  const needed = dependenciesOf(job.spec).map(({ name }) => findDependency(view, job.spec, name)?.id);
  return servicesMounting(view, volume).some(
    (user) => stackOf(user) === stackOf(job) || needed.includes(user.id),
  );
}

/** The completed tasks of the job's last run. A copy from `safeFromMs` or later has all that the task wrote. */
function completedOf(
  view: ClusterView,
  job: Readonly<Service>,
): { task: Readonly<Task>; safeFromMs: number }[] {
  if (stackOf(job) === undefined || !isJob(job.spec) || isScheduled(view, job)) return [];
  // Use the rollout's end too, because a task's own times are by its node's clock, and its record may change long afterwards.
  const { endedAtMs = Infinity } =
    rolloutsAround(view, latestRollout(job).id)?.rollouts.find(
      ({ state, to }) => state === 'succeeded' && to.revisionId === job.revisionId,
    ) ?? {};
  return view
    .tasksOfService(job.id)
    .filter(({ revisionId, status }) => revisionId === job.revisionId && status.state === 'complete')
    .map((task) => ({ task, safeFromMs: Math.min(task.updatedAtMs, endedAtMs) + marginMs }));
}

function volumesTakenBack(
  view: ClusterView,
  job: Readonly<Service>,
  { loss, volumes, to, copyIndex = -1 }: Readonly<Promotion>,
): string[] {
  if (loss === undefined) return [];
  const mountsOne = volumes.some((name) => fixedVolumesOf(job.spec.TaskTemplate).has(name));
  const isInGap = completedOf(view, job).some(
    ({ task, safeFromMs }) =>
      task.version > copyIndex &&
      loss.sinceMs < safeFromMs &&
      task.createdAtMs < loss.untilMs &&
      // Such a task has waited for the failover.
      !(mountsOne && isNode(view, to, task.nodeId)),
  );
  return isInGap ? volumes.filter((name) => mayWriteTo(view, job, name)) : [];
}

/** Why the work of the job's last run may be missing, if it may. Only another run ends that. */
export function whyWorkIsLost(view: ClusterView, job: Readonly<Service>): string | undefined {
  const volumes = [...promotions.rows(view).all()].flatMap((each) => volumesTakenBack(view, job, each));
  return volumes.length === 0
    ? undefined
    : `a failover set volume ${[...new Set(volumes)].join(', ')} back to a copy from before the job's end`;
}

/** True if this failover lost the work of a job. Its record must then stay, because nothing else shows the loss. */
export const hasTakenBackJob = (view: ClusterView, promotion: Readonly<Promotion>): boolean =>
  stackJobsIn(view.services).some((job) => volumesTakenBack(view, job, promotion).length > 0);

/** True if the copy may lack a job's work, and one that is made now would have it. */
export const lacksJob = (view: ClusterView, { atMs, volumes }: StandbyCopy, nowMs: number): boolean =>
  stackJobsIn(view.services).some(
    (job) =>
      completedOf(view, job).some(({ safeFromMs }) => atMs < safeFromMs && safeFromMs <= nowMs) &&
      Object.keys(volumes).some((name) => mayWriteTo(view, job, name)),
  );
