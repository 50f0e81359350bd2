/** While an update has not started, the earlier version goes on writing, so its data needs the protection. Pure. */
import {
  isJob,
  isWanted,
  serviceLabels,
  taskStateOrder,
  wantedReplicas,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { isScheduled } from '../cron/labels.js';
import { specOfRevision } from '../rollouts/history.js';
import { latestRollout } from '../rollouts/record.js';
import { movesPorts } from '../rollouts/moved-ports.js';
import { dataMountsOf, fixedVolumesOf } from '../task-data.js';
import { hasStandbyOrLease } from './standbys.js';
import { homeOf, isNode } from './tables.js';

/** Returns the present spec with the earlier version's target ports, because that version's program listens on those. */
function withTargetsOf(earlier: ServiceSpec, present: ServiceSpec): ServiceSpec {
  if (!movesPorts(earlier, present)) return present;
  const spec = structuredClone(present);
  for (const published of spec.EndpointSpec?.Ports ?? []) {
    const same = earlier.EndpointSpec?.Ports?.find(
      (each) => each.PublishedPort === published.PublishedPort && each.Protocol === published.Protocol,
    );
    if (published.PublishedPort && same?.TargetPort) published.TargetPort = same.TargetPort;
  }
  for (const [name, text] of Object.entries(earlier.Labels ?? {}))
    if (
      spec.Labels?.[name] !== undefined &&
      spec.Labels[name] !== text &&
      movesPorts(present, { ...present, Labels: { ...present.Labels, [name]: text } })
    )
      spec.Labels[name] = text;
  const { sites, port } = serviceLabels.http;
  if (sites.isSetOn(earlier) && !port.isSetOn(earlier)) delete spec.Labels?.[port.name];
  return spec;
}

/** Leaves out tasks on a former home, because a lost node's tasks keep the state that it last reported. */
const tasksAtHome = (view: ClusterView, { id }: Readonly<Service>): Readonly<Task>[] =>
  view.tasksOfService(id).filter((task) =>
    dataMountsOf(view, task).every(({ localVolume = '' }) => {
      const home = homeOf(view, localVolume)?.node;
      return home === undefined || isNode(view, home, task.nodeId);
    }),
  );

const runs = (view: ClusterView, service: Readonly<Service>): boolean =>
  tasksAtHome(view, service).some(
    ({ revisionId, status }) => revisionId === service.revisionId && status.state === 'running',
  );

/** The version that ran last before an open or failed update. It need not be stable, because an older one may not read the data. */
function earlierVersionOf(view: ClusterView, service: Readonly<Service>): Readonly<Service> | undefined {
  const { spec } = service;
  if (
    isJob(spec) ||
    !wantedReplicas(service) ||
    latestRollout(service).state === 'succeeded' ||
    isScheduled(view, service)
  )
    return undefined;
  const started = tasksAtHome(view, service).filter(
    ({ revisionId, runningAtMs, status }) =>
      revisionId !== service.revisionId &&
      (status.state === 'running' || status.state === 'failed' || (runningAtMs ?? status.upMs) !== undefined),
  );
  const running = started.filter(({ status }) => status.state === 'running');
  // Clocks can be wrong and old rows can change, so both orders must agree.
  const [byClock, byLog] = (['createdAtMs', 'version'] as const).map(
    (key) => (running.length > 0 ? running : started).toSorted((a, b) => b[key] - a[key])[0]?.revisionId,
  );
  const revision = byClock === byLog ? view.revisions.get(byLog ?? '') : undefined;
  if (revision === undefined) return undefined;
  const base = withTargetsOf(specOfRevision(view, service, revision.id), spec);
  return { ...service, revisionId: revision.id, spec: { ...base, TaskTemplate: revision.taskTemplate } };
}

/** The tasks of the wanted version. After a rollback, those that ended before another version's turn say nothing about it. */
export function presentTasksOf(view: ClusterView, { id, revisionId }: Readonly<Service>): Readonly<Task>[] {
  const tasks = view.tasksOfService(id);
  const others = tasks.filter((task) => task.revisionId !== revisionId && task.nodeId !== undefined);
  // As in `earlierVersionOf`, both orders must agree. Otherwise a wrong clock would hide a task that has changed the data.
  const isPast = (task: Readonly<Task>): boolean =>
    !isWanted(task) &&
    others.some((other) => other.createdAtMs > task.createdAtMs && other.version > task.version);
  return tasks.filter((task) => task.revisionId === revisionId && !isPast(task));
}

/** The earlier version, if it still runs beside a failed update, or no later task has started and could have changed the data. */
export function servingVersionOf(
  view: ClusterView,
  service: Readonly<Service>,
): Readonly<Service> | undefined {
  const earlier = earlierVersionOf(view, service);
  if (earlier === undefined) return undefined;
  const tasks = presentTasksOf(view, service);
  const isUnstarted = tasks.every(
    ({ nodeId, status }) =>
      nodeId === undefined ||
      status.state === 'rejected' ||
      taskStateOrder[status.state] <= taskStateOrder.preparing,
  );
  const hasOutlasted =
    latestRollout(service).stage === 'paused' && runs(view, earlier) && !runs(view, service);
  return hasOutlasted || (tasks.length > 0 && isUnstarted) ? earlier : undefined;
}

/** The version whose volumes are being written to. */
export function runningVersionOf(view: ClusterView, service: Readonly<Service>): Readonly<Service> {
  const serving = servingVersionOf(view, service);
  return serving && runs(view, serving) ? serving : service;
}

/** A volume that an update drops keeps its standby for as long as the earlier version uses it. */
export function droppedVolumesOf(view: ClusterView, service: Readonly<Service>): string[] {
  const earlier = earlierVersionOf(view, service);
  if (earlier === undefined || !(runs(view, earlier) || servingVersionOf(view, service))) return [];
  const mounted = fixedVolumesOf(service.spec.TaskTemplate);
  return [...fixedVolumesOf(earlier.spec.TaskTemplate).keys()].filter(
    (name) => !mounted.has(name) && hasStandbyOrLease(view, name),
  );
}
