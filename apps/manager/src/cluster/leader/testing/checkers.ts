/** Invariants of the store that must always hold. Each checker throws an error that states the violated invariant. */
import {
  isExclusive,
  isTerminal,
  isWanted,
  satisfiesConstraints,
  taskStateOrder,
  wantedReplicas,
  type Change,
  type ClusterView,
  type Task,
} from '#libs/model';
import { dependenciesOf, isOnTrial, localVolumesOf } from '#libs/orchestrator';
import { pinnedVolumesHaveOneHome } from './volume-checkers.js';

export type Checker = (before: ClusterView, after: ClusterView, changes: readonly Change[]) => void;

function broken(sentence: string, what: unknown): never {
  throw new Error(`${sentence}: ${JSON.stringify(what)}`);
}

/** A task never moves to another node, and neither its status nor its desired state goes backwards. */
export const tasksGoForward: Checker = (before, _after, changes) => {
  for (const change of changes) {
    if (change.table !== 'tasks' || change.op !== 'patch') continue;
    const task = before.tasks.get(change.id);
    if (task === undefined) continue;
    const { nodeId, desiredState, status } = change.fields;
    if (nodeId !== undefined && task.nodeId !== undefined && nodeId !== task.nodeId) {
      broken('a task never moves to another node', { task, change });
    }
    if (desiredState !== undefined && taskStateOrder[desiredState] <= taskStateOrder[task.desiredState]) {
      broken('desired states only go forward', { task, change });
    }
    if (status !== undefined && taskStateOrder[status.state] < taskStateOrder[task.status.state]) {
      broken('statuses only go forward', { task, change });
    }
  }
};

/** A task that may still be running is not deleted while its node is available to stop it. */
export const nothingRunningIsForgotten: Checker = (before, after, changes) => {
  for (const change of changes) {
    if (change.table !== 'tasks' || change.op !== 'delete') continue;
    const task = before.tasks.get(change.id);
    if (task?.nodeId === undefined || isTerminal(task.status.state)) continue;
    if (task.status.state === 'new' || task.status.state === 'pending') continue;
    const node = after.nodes.get(task.nodeId);
    if (node !== undefined && node.status.state !== 'down') broken('a running task was forgotten', task);
  }
};

/** The memory reservations of a node's tasks never exceed the node's memory. */
export const nodesAreNotOverbooked: Checker = (_before, after) => {
  for (const node of after.nodes.all()) {
    let reserved = 0;
    for (const task of after.tasksOfNode(node.id)) {
      if (!holdsPlace(task)) continue;
      const template = after.revisions.get(task.revisionId)?.taskTemplate;
      reserved += template?.Resources?.Reservations?.MemoryBytes ?? 0;
    }
    const { memoryBytes } = node.description.resources;
    if (reserved > memoryBytes) broken('a node is overbooked', { node: node.id, reserved, memoryBytes });
  }
};

export const addressesAreUnique: Checker = (_before, after) => {
  const holders = new Map<string, string>();
  for (const task of after.tasks.all()) {
    if (!holdsPlace(task)) continue;
    for (const { networkId, address } of task.networks) {
      const key = `${networkId} ${address}`;
      const other = holders.get(key);
      if (other !== undefined) broken('two tasks have one address', { address, tasks: [other, task.id] });
      holders.set(key, task.id);
    }
  }
};

/** Every task's revision exists, so that the task can be run. */
export const templatesAreThere: Checker = (_before, after) => {
  for (const task of after.tasks.all()) {
    if (after.revisions.get(task.revisionId) === undefined) broken('a task has lost its template', task);
  }
};

/** No slot accumulates more than a few wanted tasks. */
export const slotsStaySmall: Checker = (_before, after) => {
  for (const service of after.services.all()) {
    const wanted = new Map<string, Readonly<Task>[]>();
    for (const task of after.tasksOfService(service.id)) {
      if (task.desiredState !== 'ready' && task.desiredState !== 'running') continue;
      const { Global, GlobalJob } = service.spec.Mode ?? {};
      const key = String((Global ?? GlobalJob) === undefined ? task.slot : task.nodeId);
      wanted.set(key, [...(wanted.get(key) ?? []), task]);
    }
    // During a trial, both versions of a slot may be moving to other nodes.
    const most = isOnTrial(service) ? 4 : 3;
    for (const tasks of wanted.values()) if (tasks.length > most) broken('a slot piles up tasks', tasks);
  }
};

/**
 * When a task with a writable mount is allowed to start, no earlier task on that data may still run, unless its node is down or both belong to a
 * service that asks for start-first. Earlier tasks are those of its slot, and stopping ones that nothing in their own slot replaces.
 */
export const neverTwoWriters: Checker = (before, after) => {
  const mountsOf = (task: Readonly<Task>): (string | undefined)[] =>
    (after.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Mounts ?? [])
      .filter(({ ReadOnly }) => ReadOnly !== true)
      .map(({ Source }) => Source?.replace('{{.Task.Slot}}', String(task.slot || task.nodeId)));
  const share = (a: Readonly<Task>, b: Readonly<Task>): boolean =>
    mountsOf(a).some((source) => mountsOf(b).includes(source));
  const slotOf = ({ serviceId, slot, nodeId }: Readonly<Task>): string => {
    const mode = after.services.get(serviceId)?.spec.Mode;
    return `${serviceId} ${(mode?.Global ?? mode?.GlobalJob) ? nodeId : slot}`;
  };
  const isReleased = (task: Readonly<Task> | undefined): boolean =>
    task?.desiredState === 'running' || task?.desiredState === 'complete';
  const isStopping = (task: Readonly<Task>): boolean =>
    !isWanted(task) || after.services.get(task.serviceId) === undefined;
  const tasks = [...after.tasks.all()];
  for (const task of tasks) {
    if (!isReleased(task) || isReleased(before.tasks.get(task.id))) continue;
    const service = after.services.get(task.serviceId);
    const isRollback = service?.updateStatus?.state === 'rollback_started';
    const mayOverlap =
      service?.spec[isRollback ? 'RollbackConfig' : 'UpdateConfig']?.Order === 'start-first' &&
      !isExclusive(service.spec);
    for (const other of tasks) {
      if (mayOverlap && other.serviceId === task.serviceId) continue;
      if (other === task || !holdsPlace(other) || other.desiredState === 'ready' || !share(task, other))
        continue;
      // Two runs of a schedule are both wanted only if its overlap policy allows that.
      if (other.serviceId === task.serviceId && other.run !== task.run && isWanted(other)) continue;
      const state = after.nodes.get(other.nodeId ?? '')?.status.state;
      if (state === undefined || (state === 'down' && holdsPlace(task))) continue;
      // Replicas of one service may write at the same time. A slot within the replica count counts as refilled even
      // without a new task, because that task may be in the part of the plan that a lost leader did not commit.
      const isRefilled =
        other.serviceId === task.serviceId &&
        other.slot > 0 &&
        other.slot <= ((service && wantedReplicas(service)) ?? 0);
      const isReplaced =
        isRefilled ||
        tasks.some((next) => !isStopping(next) && slotOf(next) === slotOf(other) && share(next, other));
      if (slotOf(other) === slotOf(task) || (isStopping(other) && !isReplaced))
        broken('two tasks write to the same data', { task, other });
    }
  }
};

/** A replica whose volumes are exclusive, named or anonymous, never has two started containers on one node. */
export const exclusiveVolumesHaveOneWriter: Checker = (_before, after) => {
  for (const { id, spec } of after.services.all()) {
    if (!isExclusive(spec)) continue;
    const writers = after
      .tasksOfService(id)
      .filter(({ status }) => ['starting', 'running'].includes(status.state));
    if (new Set(writers.map(({ nodeId, slot }) => `${nodeId} ${slot}`)).size < writers.length)
      broken('two tasks write to an exclusive volume', writers);
  }
};

/** A task is placed away from its slot's volume only if that node cannot take it. */
export const tasksStayWithVolumes: Checker = (before, after) => {
  for (const task of after.tasks.all()) {
    const earlier = before.tasks.get(task.id);
    if (!holdsPlace(task) || (earlier !== undefined && holdsPlace(earlier))) continue;
    const location = localVolumesOf(after, task)[0]?.own;
    const home = after.nodes.get(location?.node.id ?? '');
    if (home === undefined || home.id === task.nodeId) continue;
    // If one of the task's volumes is pinned, that volume chooses the node, and the others may be left behind.
    if (localVolumesOf(after, task).some((volume) => volume.home !== undefined)) continue;
    const { Placement, Resources } = after.revisions.get(task.revisionId)?.taskTemplate ?? {};
    const isAvailable =
      home.status.state === 'ready' &&
      home.status.stopping === undefined &&
      home.spec.Availability === 'active';
    if (isAvailable && Resources === undefined && satisfiesConstraints(home, Placement?.Constraints))
      broken('a task left its volume behind', { task, location });
  }
};

/** While a new version is on trial, it gets no more traffic than its step allows, and no old task is stopped for it. */
export const trialsKeepOldTasks: Checker = (before, after) => {
  for (const service of after.services.all()) {
    const { id, rollout, traffic, revisionId } = service;
    if (!isOnTrial(service) || rollout?.revisionId !== revisionId) continue;
    if (traffic?.revisionId !== revisionId || traffic.percent > rollout.steps[rollout.step]!)
      broken('a version gets more traffic than its step allows', service);
    const oldSlots = (view: ClusterView): number =>
      new Set(
        view
          .tasksOfService(id)
          .filter(
            (task) => task.revisionId !== revisionId && isWanted(task) && !isTerminal(task.status.state),
          )
          // A drain ends a task that must not be repeated, with or without a trial.
          .filter((task) => !after.tasks.get(task.id)?.isFinal)
          .map(({ slot }) => slot),
      ).size;
    const isPlanned = before.services.get(id)?.rollout?.revisionId === revisionId;
    const hasEndedOne = hasNewEnd(before, after, id);
    const least = Math.min(oldSlots(before), wantedReplicas(service) ?? 0);
    if (isPlanned && !hasEndedOne && oldSlots(after) < least) broken('a trial stopped an old task', service);
  }
};

function hasNewEnd(before: ClusterView, after: ClusterView, id: Task['serviceId']): boolean {
  return after
    .tasksOfService(id)
    .some(
      ({ id, status }) => isTerminal(status.state) && before.tasks.get(id)?.status.state !== status.state,
    );
}

/** A service without a running task starts one only while each service that it needs healthy has one. */
export const dependenciesComeFirst: Checker = (before, after) => {
  for (const task of after.tasks.all()) {
    const service = after.services.get(task.serviceId);
    const isReleased =
      task.desiredState === 'running' && before.tasks.get(task.id)?.desiredState !== 'running';
    if (service === undefined || !isReleased || serving(before, service.id) > 0) continue;
    for (const { name, condition } of dependenciesOf(service.spec)) {
      const needed = before.serviceByName(name);
      if (condition === 'healthy' && (needed === undefined || serving(before, needed.id) === 0))
        broken(`a task started before ${name}`, task);
    }
  }
};

export const allCheckers: readonly Checker[] = [
  tasksGoForward,
  nothingRunningIsForgotten,
  nodesAreNotOverbooked,
  addressesAreUnique,
  templatesAreThere,
  slotsStaySmall,
  neverTwoWriters,
  tasksStayWithVolumes,
  pinnedVolumesHaveOneHome,
  trialsKeepOldTasks,
];

function holdsPlace(task: Readonly<Task>): boolean {
  const { state } = task.status;
  return task.nodeId !== undefined && state !== 'new' && state !== 'pending' && !isTerminal(state);
}

/** Counts the tasks that accept connections: those whose actual and desired states are both `running`. */
export function serving(view: ClusterView, serviceId: Task['serviceId']): number {
  return view
    .tasksOfService(serviceId)
    .filter((task) => task.status.state === 'running' && task.desiredState === 'running').length;
}
