/**
 * Compose files often run a migration or a seed as an ordinary service with `restart: "no"`. Going back to its earlier
 * version would run that again, so a service that was seen to complete counts as a job there. Pure.
 */
import { isJob, type ClusterView, type ServiceSpec } from '#libs/model';
import { isScheduled, stableVersion, takesRequests } from '#libs/orchestrator';
import {
  hasCompletedBefore,
  programOf,
  type DeployedService,
  type StackContent,
  type Step,
} from './deployment-table.js';
import { replicasOf } from './final-verdict.js';

const conditionOf = ({ TaskTemplate }: ServiceSpec): string => TaskTemplate.RestartPolicy?.Condition || 'any';

const mayRunOnce = (view: ClusterView, spec: ServiceSpec): boolean =>
  !isJob(spec) &&
  conditionOf(spec) !== 'any' &&
  !isScheduled(view, { spec }) &&
  !takesRequests(view, { spec });

/** A server's broken version may exit with code 0 too, but is never proven. */
export function completionOf(view: ClusterView, name: string): Pick<Step, 'completedProgram'> {
  const live = view.serviceByName(name);
  if (!live?.spec.Mode?.Replicated || !mayRunOnce(view, live.spec)) return {};
  if (stableVersion(view, live)?.revisionId !== live.revisionId) return {};
  const { resting, running } = replicasOf(view, live);
  return resting > 0 && running === 0 ? { completedProgram: programOf(live.spec) } : {};
}

/** For a deployment that succeeds, and again for an undo to it, because a program can outlast its deployment. */
export function withCompletions(view: ClusterView, content: StackContent): StackContent {
  const hasCompleted = ({ spec }: DeployedService): boolean =>
    hasCompletedBefore(view, spec) || completionOf(view, spec.Name).completedProgram === programOf(spec);
  const services = content.services.map(
    (each): DeployedService => (hasCompleted(each) ? { ...each, hasCompleted: true } : each),
  );
  return { ...content, services };
}

/** A program that was never seen to exit cannot be told from a server, so an undo's plan warns of it. */
export function rerunWarnings(
  view: ClusterView,
  steps: readonly Step[],
  services: readonly DeployedService[],
): string[] {
  return services.flatMap(({ spec }) =>
    mayRunOnce(view, spec) && steps.some(({ name, action }) => name === spec.Name && action !== 'keep')
      ? `Service ${spec.Name} is not a job, so its earlier command runs again. If that is a migration or a seed, it may change the data.`
      : [],
  );
}
