/**
 * Describes the effects of a change that users will notice, such as downtime, which the list of changed fields does not
 * show.
 */
import { isJob, serviceLabels, settingsOf, type ServiceSpec } from '#libs/model';
import type { LiveService } from './cluster.js';
import type { ServicePlan } from './service-plan.js';

export function consequencesOf(plan: ServicePlan): string[] {
  const { live, spec } = plan;
  if (live === undefined) return [];
  const [from, to] = [live.Spec, spec].map(({ Mode }) => Mode?.Replicated?.Replicas);
  const isFewer = from !== undefined && to !== undefined && to < from;
  const downtime = to === 0 ? undefined : downtimeOf(plan, live);
  return [
    ...(isFewer
      ? [to === 0 ? 'stops, because it has 0 replicas' : `goes from ${from} replicas to ${to}`]
      : []),
    ...(downtime === undefined ? [] : [downtime]),
    ...(isBackedUp(live.Spec) && !isBackedUp(spec) ? ['its volumes are no longer backed up'] : []),
  ];
}

export function isBackedUp(spec: ServiceSpec): boolean {
  return settingsOf(spec).backup.schedule !== undefined;
}

function downtimeOf({ action, spec, differences }: ServicePlan, live: LiveService): string | undefined {
  const tasks = live.ServiceStatus?.DesiredTasks ?? live.Spec.Mode?.Replicated?.Replicas ?? 0;
  if (tasks === 0 || isJob(live.Spec) || live.isScheduled) return undefined;
  if (action === 'recreate') return 'is down until its new tasks have started';
  // The plan keeps the live template unless it changes, and a new placement replaces only the tasks that no longer fit.
  const replacesTasks =
    spec.TaskTemplate !== live.Spec.TaskTemplate &&
    differences.some(
      ({ field }) => !/^(placement\.|label |replicas$|(update|rollback)_config\.)/.test(field),
    );
  const { Order: order, Parallelism: atOnce = 0 } = spec.UpdateConfig ?? { Parallelism: 1 };
  if (!replacesTasks || order === 'start-first' || serviceLabels.rollout.strategy.isSetOn(spec))
    return undefined;
  const count = serviceLabels.scale.range.isSetOn(spec) ? tasks : (spec.Mode?.Replicated?.Replicas ?? tasks);
  if (count === 1) return 'is down while its only task is replaced (stop-first)';
  return atOnce === 0 || atOnce >= count
    ? 'is down while all its tasks are replaced at once (stop-first)'
    : undefined;
}
