/**
 * Compose files often run a migration or a seed as an ordinary service with `restart: "no"`. Going back to its earlier
 * version would run that again, so a service that was seen to complete counts as a job there. Pure.
 */
import type { ClusterView, ServiceSpec } from '#libs/model';
import { isScheduled, takesRequests } from '#libs/orchestrator';
import type { DeployedService, StackContent, Step } from './deployment-table.js';
import { replicasOf } from './final-verdict.js';

const conditionOf = ({ TaskTemplate }: ServiceSpec): string => TaskTemplate.RestartPolicy?.Condition || 'any';

/** For a deployment that succeeds. */
export function withCompletions(view: ClusterView, content: StackContent): StackContent {
  const services = content.services.map((each): DeployedService => {
    const live = view.serviceByName(each.spec.Name);
    if (!live?.spec.Mode?.Replicated || conditionOf(each.spec) === 'any') return each;
    if (isScheduled(view, live) || takesRequests(view, live)) return each;
    const { resting, running } = replicasOf(view, live);
    return resting > 0 && running === 0 ? { ...each, hasCompleted: true } : each;
  });
  return { ...content, services };
}

/** A program that outlasts its deployment cannot be told from a server, so an undo's plan warns of it. */
export function rerunWarnings(steps: readonly Step[], services: readonly DeployedService[]): string[] {
  return services.flatMap(({ spec }) =>
    conditionOf(spec) === 'none' && steps.some(({ name, action }) => name === spec.Name && action !== 'keep')
      ? `Service ${spec.Name} is not a job, so its earlier command runs again. If that is a migration or a seed, it may change the data.`
      : [],
  );
}
