import {
  compareTaskStates,
  isJob,
  isWanted,
  taskNameOf,
  type ClusterView,
  type Draft,
  type Node,
  type NodeVolume,
  type Service,
  type Task,
} from '#libs/model';
import {
  dataPlacementOf,
  describeBackup,
  isHalted,
  isNode,
  isScheduled,
  localVolumesOf,
  locationsOfVolume,
  servicesMounting,
  taskErrorOf,
  volumeLocations,
  type VolumeData,
  type VolumeLocation,
  type VolumeMove,
} from '#libs/orchestrator';
import { dataWaitOf } from '#libs/scheduler';
import type {
  MoveDto,
  PromotableDto,
  RestorableDto,
  VolumeDto,
  VolumeLocationDto,
  WaitingTaskDto,
} from './volumes.dto.js';

function wantedTasksOf(view: ClusterView, location: Readonly<VolumeLocation>): Readonly<Task>[] {
  const service = view.serviceByName(location.service);
  if (service === undefined) return [];
  return view
    .tasksOfService(service.id)
    .filter((task) => task.slot === location.slot || task.slot === location.slot - 1)
    .filter((task) => isWanted(task) && localVolumesOf(view, task).some(({ own }) => own === location));
}

const slotName = ({ service, slot }: Readonly<VolumeLocation>): string => `${service}.${slot}`;

/** `reported` is undefined if the node did not respond. */
export function presentVolumes(
  view: ClusterView,
  node: Readonly<Node>,
  reported: readonly NodeVolume[] | undefined,
): VolumeDto[] {
  const { hostname } = node.description;
  const remembered = (): NodeVolume[] => {
    const here = [...volumeLocations.rows(view).all()].filter((location) =>
      isNode(view, location.node, node.id),
    );
    return [...new Set(here.map(({ volume }) => volume))].map((name) => ({
      name,
      driver: 'local',
      isLocal: true,
      users: [],
    }));
  };
  return (reported ?? remembered()).map(({ name, driver, sizeBytes, users }) => {
    const slots = locationsOfVolume(view, name)
      .filter((location) => isNode(view, location.node, node.id) && wantedTasksOf(view, location).length > 0)
      .map(slotName);
    // Exited task containers do not count as users.
    const containers = users.flatMap(({ name: container, service, taskId, isRunning }) => {
      if (service === undefined) return [container];
      const slot = view.tasks.get(taskId ?? '')?.slot;
      return isRunning ? [slot ? `${service}.${slot}` : service] : [];
    });
    const usedBy = [...new Set([...slots, ...containers])].sort();
    return { name, node: hostname, driver, ...(sizeBytes === undefined ? {} : { sizeBytes }), usedBy };
  });
}

export function presentLocation(view: ClusterView, location: Readonly<VolumeLocation>): VolumeLocationDto {
  const { volume, service, slot, node, standIn } = location;
  const isDisplaced =
    standIn !== undefined &&
    wantedTasksOf(view, location).some(({ nodeId }) => isNode(view, standIn, nodeId));
  return {
    volume,
    service,
    slot,
    node: node.hostname,
    ...(standIn && { standIn: standIn.hostname }),
    isDisplaced,
  };
}

export function presentMove(view: ClusterView, move: Readonly<Draft<VolumeMove>>): MoveDto {
  const { id, from, to, state, copiedBytes, totalBytes, error, replacedVolume, together = [] } = move;
  const waitingTasks = locationsOfVolume(view, id)
    .filter(({ node }) => node.id === from.id || node.id === to.id)
    .flatMap((location) =>
      wantedTasksOf(view, location)
        .filter(
          ({ status }) => status.state !== 'complete' && compareTaskStates(status.state, 'running') !== 0,
        )
        .map((task) => ({ name: slotName(location), state: task.status.state, ...obstacleOf(view, task) })),
    );
  return {
    volume: id,
    from: from.hostname,
    to: to.hostname,
    state,
    ...(move.isLive && state === 'copying' && { isLive: true }),
    copiedBytes,
    totalBytes,
    ...(error && { error }),
    ...(replacedVolume && { replacedVolume }),
    ...(together.length > 0 && { together }),
    waitingTasks: [
      ...waitingTasks,
      ...(state === 'done' ? abandonedTasks(view, servicesMounting(view, id)) : []),
    ],
  };
}

/** The replicas whose restart policy has given up. They have no wanted task, and must not pass for started. */
export function abandonedTasks(
  view: ClusterView,
  services: readonly Readonly<Service>[],
): MoveDto['waitingTasks'] {
  return services.flatMap((service) => {
    if (isJob(service.spec) || isScheduled(view, service) || isHalted(service)) return [];
    const tasks = view
      .tasksOfService(service.id)
      .filter(({ slot, desiredState }) => slot && desiredState !== 'remove');
    const filled = new Set(tasks.filter(isWanted).map(({ slot }) => slot));
    const newest = new Map(tasks.sort((a, b) => a.version - b.version).map((task) => [task.slot, task]));
    return [...newest.values()].flatMap((last) => {
      const { state, error } = last.status;
      if (filled.has(last.slot) || (state !== 'failed' && state !== 'rejected')) return [];
      return { name: taskNameOf(service.spec.Name, last), state, error, needsUser: !last.isHalted };
    });
  });
}

export function obstacleOf(
  view: ClusterView,
  task: Readonly<Task>,
): Pick<WaitingTaskDto, 'error' | 'needsUser'> {
  const wait = dataWaitOf(view, task, dataPlacementOf(view, task));
  // Prefer the current explanation, because the task's own error may still be about the move that has just ended.
  if (wait?.needsUser) return { error: wait.explanation, needsUser: true };
  const [error, { volumeFault }] = [taskErrorOf(view, task), task.status];
  return { ...(error && { error }), ...(volumeFault && { needsUser: true }) };
}

export function presentPromotable({ standby }: VolumeData): PromotableDto | undefined {
  return (
    standby && {
      node: standby.node.hostname,
      at: new Date(standby.atMs).toISOString(),
      command: standby.command,
      ...(standby.warning && { warning: standby.warning }),
    }
  );
}

export function presentRestorable({ backup }: VolumeData): RestorableDto | undefined {
  if (backup === undefined) return undefined;
  const { id, atMs, kind, sizeBytes, image, command, laterDumper } = backup;
  return {
    id,
    at: new Date(atMs).toISOString(),
    kind,
    sizeBytes,
    image,
    description: describeBackup(backup),
    command,
    laterDumper,
  };
}
