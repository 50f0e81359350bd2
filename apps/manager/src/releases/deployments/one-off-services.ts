/**
 * Compose files often run a migration or a seed as an ordinary service with `restart: "no"`. Going back to its earlier
 * version would run that again, so a service that was seen to complete counts as a job there. Pure.
 */
import { isJob, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import {
  dependenciesOf,
  findDependency,
  isScheduled,
  restartConditionOf,
  stableVersion,
  takesRequests,
} from '#libs/orchestrator';
import {
  hasCompletedBefore,
  lastRelease,
  programOf,
  type DeployedService,
  type Deployment,
  type StackContent,
  type Step,
} from './deployment-table.js';
import { replicasOf } from './replicas.js';

/** True if even exit code 0 is an outage. A migration may share a health check with its site, but nobody waits for that. */
function isServer(view: ClusterView, spec: ServiceSpec): boolean {
  const awaitsHealth = ({ spec: other }: Readonly<Service>): boolean =>
    dependenciesOf(other).some(
      ({ name, condition }) =>
        condition === 'healthy' && findDependency(view, other, name)?.spec.Name === spec.Name,
    );
  return (
    takesRequests(view, { spec }) ||
    (!isJob(spec) && !isScheduled(view, { spec }) && [...view.services.all()].some(awaitsHealth))
  );
}

const mayRunOnce = (view: ClusterView, spec: ServiceSpec): boolean =>
  !isJob(spec) && restartConditionOf(spec) !== 'any' && !isScheduled(view, { spec }) && !isServer(view, spec);

const neverRestarts = (view: ClusterView, spec: ServiceSpec): boolean =>
  !isJob(spec) && restartConditionOf(spec) === 'none' && !isScheduled(view, { spec });

/** Records whether the live version has completed. It must be proven, because a broken server may exit with 0 too. */
export function completionOf(
  view: ClusterView,
  name: string,
): Pick<Step, 'completedProgram' | 'runningProgram'> {
  const live = view.serviceByName(name);
  if (live === undefined || !mayRunOnce(view, live.spec)) return {};
  if (stableVersion(live)?.revisionId !== live.revisionId) return {};
  const { resting, running } = replicasOf(view, live);
  if (running > 0) return { runningProgram: programOf(live.spec) };
  return resting > 0 ? { completedProgram: programOf(live.spec) } : {};
}

function marked(content: StackContent, isDone: (spec: ServiceSpec) => boolean | undefined): StackContent {
  const services = content.services.map(
    (each): DeployedService => (isDone(each.spec) ? { ...each, hasCompleted: true } : each),
  );
  return { ...content, services };
}

const hasExited = (view: ClusterView, spec: ServiceSpec): boolean =>
  completionOf(view, spec.Name).completedProgram === programOf(spec);

/** For a deployment that succeeds. Marks the programs that had exited by the end of the deployment that started them. */
export function withCompletions(
  view: ClusterView,
  { stack, content, steps }: Readonly<Deployment>,
): StackContent {
  const earlier = lastRelease(view, stack)?.content.services;
  return marked(
    content,
    (spec) =>
      hasExited(view, spec) &&
      (steps.some(({ name, hasWritten }) => name === spec.Name && hasWritten) ||
        earlier?.some((each) => each.hasCompleted && programOf(each.spec) === programOf(spec))),
  );
}

/**
 * For an undo: also marks programs that exited after their deployment, unless they run again now, like a server that
 * once shut down cleanly.
 */
export function withLateCompletions(view: ClusterView, content: StackContent): StackContent {
  return marked(content, (spec) => {
    const live = view.serviceByName(spec.Name);
    if (!mayRunOnce(view, spec) && !neverRestarts(view, spec)) return false;
    if (
      live &&
      !isJob(live.spec) &&
      !neverRestarts(view, spec) &&
      stableVersion(live)?.revisionId === live.revisionId &&
      replicasOf(view, live).running > 0
    )
      return false;
    return hasCompletedBefore(view, spec) || hasExited(view, spec);
  });
}

/** Warns of programs that may exit and that an undo runs again. Without a recorded exit, they look like servers. */
export function rerunWarnings(
  view: ClusterView,
  steps: readonly Step[],
  services: readonly DeployedService[],
): string[] {
  return services.flatMap(({ spec }) =>
    ((spec.TaskTemplate.RestartPolicy && mayRunOnce(view, spec)) ||
      neverRestarts(view, spec) ||
      hasCompletedBefore(view, spec)) &&
    steps.some(({ name, action }) => name === spec.Name && action !== 'keep')
      ? `Service ${spec.Name} is not a job, so its earlier command runs again. If that is a migration or a seed, it may change the data.`
      : [],
  );
}

/** For a program that has completed in the undo's target, whose service runs another one now. */
export function keptVersionNote(view: ClusterView, spec: ServiceSpec): string[] {
  const { runningProgram = programOf(spec) } = completionOf(view, spec.Name);
  return runningProgram === programOf(spec)
    ? []
    : [
        `Service ${spec.Name} does not go back, because its earlier command has completed and would run again.`,
      ];
}
