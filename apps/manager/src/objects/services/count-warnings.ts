/** Says why an update will not give a service the number of running replicas that it asks for. Pure. */
import {
  isJob,
  scaleRangeOf,
  serviceLabels,
  shownTaskSpec,
  withinRange,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { hasLostSchedule, isScheduled, readCron } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { isOnlyScaled } from './admission/scaled-spec.js';

/**
 * True if the update looks like `docker service scale`. That command sends back the spec that it read, with `Runtime`
 * filled in by the API, while a spec built from a Compose file has no `Runtime`. Nothing else tells the two apart when
 * both send the file's replica count.
 */
export function isScaleCommand({ spec }: Readonly<Service>, sent: ServiceSpec): boolean {
  const { Runtime, ForceUpdate = 0 } = sent.TaskTemplate;
  return Boolean(Runtime) && ForceUpdate === (spec.TaskTemplate.ForceUpdate ?? 0) && isOnlyScaled(spec, sent);
}

export function* countWarnings(
  view: ClusterView,
  service: Readonly<Service>,
  spec: ServiceSpec,
  isScaling: boolean,
): Iterable<string> {
  const { Name: name } = spec;
  const { job } = readCron(view, spec);
  if (job === undefined && staysStopped(view, service, spec))
    yield `service ${name} stays stopped, because its schedule was removed. To start it: docker service update --force ${name}`;
  if (!isScaling) return;
  if (job !== undefined && (spec.Mode?.Replicated ?? spec.Mode?.ReplicatedJob) !== undefined) {
    const tasks = job.size.TotalCompletions;
    yield `service ${name} runs on a schedule, so scaling neither starts nor stops it: each run will have ${tasks} ${tasks === 1 ? 'task' : 'tasks'}. Use "enxame cron run ${name}" or "enxame cron pause ${name}"`;
  }
  const [range, count] = [scaleRangeOf(spec), spec.Mode?.Replicated?.Replicas];
  if (range === undefined || count === undefined) return;
  const label = serviceLabels.scale.range.name;
  if (withinRange(range, count) !== count)
    yield `service ${name} was scaled to ${withinRange(range, count)} instead of ${count}, because of its label ${label}=${range.min}..${range.max}`;
  else if (count === 0)
    yield `the next request starts service ${name} again. To keep it stopped, remove its label ${label}`;
}

function staysStopped(view: ClusterView, service: Readonly<Service>, spec: ServiceSpec): boolean {
  if (isScheduled(view, service)) return true;
  const tasksOf = ({ Mode, TaskTemplate }: ServiceSpec) => [
    Mode?.Replicated?.Replicas,
    shownTaskSpec(TaskTemplate),
  ];
  return (
    hasLostSchedule(view, service) && !isJob(spec) && isDeepStrictEqual(tasksOf(spec), tasksOf(service.spec))
  );
}
