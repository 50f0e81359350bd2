/** Describes what an update or a rollback would do, from the same write that the real request proposes. Pure. */
import { hostPortLines, labelConsequences, secondWriterLines } from '#libs/compose/changes';
import {
  isExclusive,
  isJob,
  isWanted,
  plainVolumeLabel,
  settingsOf,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { isScheduled, isWriter, rolloutRules, rolloutSettings, TemplateComparison } from '#libs/orchestrator';
import { previewChanges } from '#libs/store';
import { routesIn } from '../../../traffic/gateway/cluster-routes.js';
import { gatewaySettings } from '../../../traffic/gateway/gateway-settings.js';
import { routeWarnings } from '../../../traffic/gateway/route-warnings.js';
import { specDifferences } from '../../../releases/rollouts/spec-differences.js';
import type { ServiceWrite, WriteContext } from '../service-changes.js';
import { fitOf } from './dry-run.js';
import type { UpdatePlanDto } from './update-plan.dto.js';

export function describeUpdate(
  context: WriteContext,
  service: Readonly<Service>,
  write: ServiceWrite,
): UpdatePlanDto {
  if (write.refusals.length > 0) throw write.refusals[0];
  const { view, access, nowMs } = context;
  const after = previewChanges(view, write.changes, { index: view.index + 1, atMs: nowMs }).state;
  const next = after.services.get(service.id)!;
  // Docker restarts a service by raising this counter, which is no setting.
  const differences = specDifferences(access, withoutMarks(service.spec), withoutMarks(next.spec)).filter(
    ({ field }) => field !== 'ForceUpdate',
  );
  const runsAlways = !isJob(next.spec) && !isScheduled(after, next);
  const replacesTasks = next.revisionId !== service.revisionId;
  const scaling = runsAlways ? scalingOf(view, service, write) : undefined;
  const effects = [scaling, replacesTasks ? replacementOf(after, next) : undefined].filter(
    (each) => each !== undefined,
  );
  const stack = service.spec.Labels?.[stackLabel];
  const unplaced = fitOf(context, [write.spec], [])?.services.find(({ fits }) => !fits);
  const warnings = [
    stack !== undefined &&
      (differences.length > 0 || scaling !== undefined) &&
      `the next deployment of stack ${stack} overwrites this change. To keep it, also make it in the Compose file`,
    runsAlways && replacesTasks && downtimeOf(after, next),
    unplaced && `the tasks would not fit on the nodes: ${unplaced.reason}`,
    ...[
      ...secondWriterLines(service.spec, next.spec),
      ...hostPortLines(service.spec, next.spec, runsAlways && replacesTasks),
      ...labelConsequences(service.spec, next.spec),
    ].map((text) => (text.startsWith('its ') ? text : `the service ${text}`)),
    ...write.warnings,
    ...routeWarnings(next.spec, after),
  ];
  return {
    effects: effects.length > 0 ? effects : ['No task is started or stopped.'],
    differences,
    warnings: warnings.filter((each) => typeof each === 'string'),
  };
}

/** Leaves out the label that admission adds to a deployer's volumes, because the user did not ask for that change. */
function withoutMarks(spec: ServiceSpec): ServiceSpec {
  const copy = structuredClone(spec);
  for (const mount of copy.TaskTemplate.ContainerSpec?.Mounts ?? []) {
    const options = mount.VolumeOptions ?? {};
    delete options.Labels?.[plainVolumeLabel];
    if (Object.keys(options.Labels ?? {}).length === 0) delete options.Labels;
    if (Object.keys(options).length === 0) delete mount.VolumeOptions;
  }
  return copy;
}

function scalingOf(
  view: ClusterView,
  { id, spec }: Readonly<Service>,
  write: ServiceWrite,
): string | undefined {
  const to = write.spec.Mode?.Replicated?.Replicas;
  // An autoscaled service's count is not in its spec.
  const from =
    settingsOf(spec).scale.range === undefined
      ? spec.Mode?.Replicated?.Replicas
      : new Set(view.tasksOfService(id).flatMap((task) => (isWanted(task) ? task.slot : []))).size;
  if (to === undefined || to === from) return undefined;
  return to === 0
    ? 'The service stops, because it has 0 replicas.'
    : `The number of replicas goes from ${from} to ${to}.`;
}

function replacementOf(after: ClusterView, next: Readonly<Service>): string {
  if (isScheduled(after, next)) return 'The change applies from the next run on.';
  if (isJob(next.spec)) return 'The job runs again from the start.';
  const strategy = strategyOf(next);
  if (strategy !== undefined) return `The new version starts beside the old one, in a ${strategy} rollout.`;
  const { parallelism } = rolloutRules(next);
  const which = runsAlready(after, next) ? 'Tasks that already run this version stay. Every other' : 'Every';
  return `${which} task is replaced, ${Number.isFinite(parallelism) ? `${parallelism} at a time` : 'all at once'}.`;
}

const strategyOf = ({ spec, rollouts }: Readonly<Service>): string | undefined =>
  rollouts?.at(-1)?.kind === 'rollback' ? undefined : rolloutSettings(spec).strategy;

const runningTasks = (view: ClusterView, { id }: Readonly<Service>): Readonly<Task>[] =>
  view.tasksOfService(id).filter((task) => isWanted(task) && task.status.state === 'running');

/** True if the service returns to a version whose tasks an unfinished update has not all replaced. */
function runsAlready(after: ClusterView, next: Readonly<Service>): boolean {
  const templates = new TemplateComparison(after);
  return runningTasks(after, next).some((task) => templates.runs(task, next.revisionId));
}

/** `view` already has the service's new version. */
export function downtimeOf(view: ClusterView, next: Readonly<Service>): string | undefined {
  if (runsAlready(view, next)) return undefined;
  const running = runningTasks(view, next);
  const { order, parallelism } = rolloutRules(next);
  // A rollback that only inherits start-first from the updates does not let two tasks write to a mount.
  const isInherited = next.rollouts?.at(-1)?.order === 'start-first';
  const isSingleWriter =
    (isInherited || isExclusive(next.spec)) && running.some((task) => isWriter(view, task));
  if (running.length === 0 || parallelism < running.length || strategyOf(next) !== undefined)
    return undefined;
  if (order === 'start-first' && !isSingleWriter)
    return next.spec.EndpointSpec?.Ports?.some(
      ({ PublishMode, PublishedPort }) => PublishMode === 'host' && PublishedPort,
    )
      ? 'the service is down until its new tasks have started, unless another node has its host port free'
      : undefined;
  const isHeld = gatewaySettings(view).isEnabled && (routesIn(view).get(next.id)?.routes.length ?? 0) > 0;
  const gap =
    running.length === 1
      ? 'the only task stops first, so the service is down until the new one has started'
      : 'all tasks stop at once, so the service is down until the new ones have started';
  return isHeld ? `${gap}. Meanwhile the gateway holds its requests` : gap;
}
