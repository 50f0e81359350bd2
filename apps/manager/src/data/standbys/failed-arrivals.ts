/**
 * No check foresees every mount or setting that a node refuses. So if a service that worked cannot start on its new
 * home, the volumes leave again, and that node is unfit for their standby until the cause is known to be gone. Pure.
 */
import { hash } from 'node:crypto';
import {
  failedAtStart,
  failureOf,
  isJob,
  isTerminal,
  isWanted,
  lacksHostPath,
  shownTaskSpec,
  type Change,
  type ClusterView,
  type Service,
  type ServiceId,
  type Task,
} from '#libs/model';
import {
  canonical,
  isNode,
  isSameNode,
  isScheduled,
  labelledServices,
  promotions,
  usersOf,
  type NodeReference,
  type Obstacle,
  type Promotion,
} from '#libs/orchestrator';
import { obstacleOn, sparingMainServices } from './start-obstacles.js';
import { groupsIn, mainServicesOf } from './volume-groups.js';
import { overlap } from './volume-sets.js';

const trialMs = 3_600_000;
const failuresMin = 2;

const isRefused = ({ status }: Readonly<Task>): boolean =>
  status.state === 'rejected' || (status.state === 'failed' && status.message === failedAtStart);

/** Hashes the container's spec with its defaults filled in, because the docker CLI adds them when it sends a spec back. */
const programOf = ({ spec }: Readonly<Service>): string =>
  hash(
    'sha256',
    canonical({ ...shownTaskSpec(spec.TaskTemplate).ContainerSpec, StopGracePeriod: undefined }),
  ).slice(0, 16);

const serversOf = (view: ClusterView, volumes: readonly string[]): Readonly<Service>[] =>
  usersOf(view, volumes).filter((service) => !isJob(service.spec) && !isScheduled(view, service));

const tasksOn = (view: ClusterView, { id }: Readonly<Service>, node: NodeReference): Readonly<Task>[] =>
  view.tasksOfService(id).filter(({ nodeId }) => isNode(view, node, nodeId));

/** Lists the services that work on the old home, for a new promotion's `arrivals`. */
export function arrivalsOf(
  view: ClusterView,
  { volumes, from }: Pick<Promotion, 'volumes' | 'from'>,
): Record<string, string> {
  const working = serversOf(view, volumes).filter((service) => {
    const tasks = tasksOn(view, service, from).filter(({ revisionId }) => revisionId === service.revisionId);
    const [last] = tasks
      .filter((task) => isTerminal(task.status.state) && (task.status.upMs !== undefined || isRefused(task)))
      .sort((a, b) => b.version - a.version);
    return (
      tasks.some(({ status }) => status.state === 'running') ||
      (tasks.length > 0 && !(last && isRefused(last)))
    );
  });
  return Object.fromEntries(working.map((service) => [service.id, programOf(service)]));
}

/** The services that have yet to run after this promotion. Those updated since are left out, because they might fail anywhere. */
export function awaitedArrivals(
  view: ClusterView,
  last: Readonly<Promotion> | undefined,
  nowMs: number,
): Readonly<Service>[] {
  if (last?.state !== 'done' || nowMs - last.updatedAtMs > trialMs) return [];
  return serversOf(view, last.volumes).filter((service) => {
    const tasks = view.tasksOfService(service.id).filter(({ desiredState }) => desiredState !== 'remove');
    return (
      last.arrivals?.[service.id] === programOf(service) &&
      tasks.some((task) => isWanted(task) || isRefused(task)) &&
      !tasksOn(view, service, last.to).some(({ status }) => status.state === 'running')
    );
  });
}

/**
 * Removes the services that run on their new home from `arrivals`. They never return, because the user may now switch
 * the old home off.
 */
export function planArrived(view: ClusterView, last: Readonly<Promotion>): Change | undefined {
  const all = Object.entries(last.arrivals ?? {});
  const left = all.filter(
    ([id]) =>
      !view
        .tasksOfService(id as ServiceId)
        .some(({ nodeId, status }) => status.state === 'running' && isNode(view, last.to, nodeId)),
  );
  return left.length < all.length
    ? promotions.patch(last, {
        arrivals: Object.fromEntries(left),
        doneVersion: last.doneVersion ?? last.version,
      })
    : undefined;
}

export function refusalAfter(
  view: ClusterView,
  last: Readonly<Promotion>,
  nowMs: number,
): Promotion['refusal'] {
  for (const service of awaitedArrivals(view, last, nowMs)) {
    const failed = tasksOn(view, service, last.to).filter(
      (task) => isRefused(task) && task.version > (last.startIndex ?? 0),
    );
    if (failed.length >= (view.tasksOfService(service.id).some(isWanted) ? failuresMin : 1))
      return {
        serviceId: service.id,
        error: `service ${service.spec.Name} failed there (${failed[0]!.status.error})`,
        isTestable: isTestable(failed[0]!),
      };
  }
  return undefined;
}

/** Marks the tasks that failed on the old home as halted, so that those failures do not count against the restart policy. */
export function planFreshStarts(
  view: ClusterView,
  volumes: readonly string[],
  from: NodeReference,
): Change[] {
  return serversOf(view, volumes)
    .flatMap((service) => {
      const { Condition, MaxAttempts } = service.spec.TaskTemplate.RestartPolicy ?? {};
      if (Condition !== 'none' && !MaxAttempts) return [];
      // Do not rerun a service that never restarts, because it may be a migration, unless it has the standby label.
      const mayRunAgain = Condition !== 'none' || labelledServices(view.services).includes(service);
      const completed = view.tasksOfService(service.id).filter(({ status }) => status.state === 'complete');
      return tasksOn(view, service, from)
        .filter((task) => isRefused(task) || (task.status.state === 'failed' && mayRunAgain))
        .filter(
          (task) => !completed.some(({ slot, version }) => slot === task.slot && version > task.version),
        );
    })
    .filter((task) => task.desiredState === 'shutdown' && !task.isHalted)
    .map(({ id }) => ({ op: 'patch', table: 'tasks', id, fields: { isHalted: true, cause: 'drain' } }));
}

/** True until the service leaves the standby, fails on its former home too, or a user promotes the volumes to that node again. */
export function isRefusalKept(view: ClusterView, row: Readonly<Promotion>): boolean {
  const { state, refusal, from, to, arrivals, startIndex = 0 } = row;
  const service = view.services.get(refusal?.serviceId ?? '');
  if (state !== 'done' || refusal === undefined || service === undefined) return false;
  const since = tasksOn(view, service, to).filter(({ version }) => version > startIndex);
  const failsAnywhere =
    !arrivals?.[service.id] &&
    since.some(isRefused) &&
    since.every(
      ({ runningAtMs, status }) => (runningAtMs ?? status.upMs) === undefined && status.state !== 'running',
    );
  return (
    !failsAnywhere &&
    groupsIn(view).some(
      (group) => overlap(group, row) && group.services.some(({ id }) => id === refusal.serviceId),
    ) &&
    ![...promotions.rows(view).all()].some(
      (later) =>
        later.state === 'done' &&
        (later.startIndex ?? 0) > startIndex &&
        overlap(later, row) &&
        isSameNode(view, later.to, from),
    )
  );
}

/** True if `findObstacle` tests for the cause, and so notices when it is gone. */
function isTestable({ status }: Readonly<Task>): boolean {
  return failureOf(status)?.kind === 'port' || lacksHostPath(status.error ?? '');
}

/** The obstacle of a standby on a node that has refused one of its services. `isTested`: the caller runs `findObstacle` too. */
export function earlierRefusal(
  view: ClusterView,
  volumes: readonly string[],
  node: NodeReference,
  { isTested = true } = {},
): Obstacle | undefined {
  const row = [...promotions.rows(view).all()].find(
    (each) =>
      isRefusalKept(view, each) &&
      overlap(each, { volumes }) &&
      isSameNode(view, each.from, node) &&
      !(isTested && each.refusal!.isTestable),
  );
  if (row === undefined) return undefined;
  const { serviceId, error, isTestable: endsByItself } = row.refusal!;
  const advice =
    '. Once that is fixed, promote a standby there, or remove the standby and failover labels and add them again';
  const obstacle = obstacleOn(node, endsByItself ? error : error + advice);
  const isMain = groupsIn(view).some((group) =>
    mainServicesOf(view, group).some(({ id }) => id === serviceId),
  );
  return isMain ? obstacle : sparingMainServices(obstacle);
}
