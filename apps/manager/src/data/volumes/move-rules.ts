/** Decides whether a volume can move, before any task is stopped for it. Pure. */
import {
  EnxameError,
  formatBytes,
  isCommandRun,
  isWanted,
  satisfiesConstraints,
  stackLabel,
  type Change,
  type ClusterView,
  type Draft,
  type Node,
  type Service,
  type TransferFacts,
  type VolumeUser,
} from '#libs/model';
import {
  distinctNodes,
  fixedVolumesOf,
  homeOf,
  hostPathClaimsOf,
  isHeldBy,
  isMovedBy,
  isNode,
  isPerNode,
  locationId,
  locationsOfVolume,
  servicesMounting,
  urgentPromotionOf,
  volumeLocations,
  volumeMoves,
  type NodeReference,
  type VolumeMove,
} from '#libs/orchestrator';
import { jobsCutShortBy } from '../../releases/deployments/deployment-table.js';

export type MoveRequest = Pick<VolumeMove, 'id' | 'moveId' | 'from' | 'to' | 'replace'>;

export const refuse = (message: string): EnxameError => new EnxameError('conflict', message);

/** Why a node cannot list or copy volumes now; undefined if it can. */
export function whyUnreachable(node: Readonly<Node> | undefined): string | undefined {
  if (node === undefined) return 'the node has left the cluster';
  return node.status.state === 'down' ? 'the node is down' : undefined;
}

/**
 * The other volumes on this node that must stay with this one: those that its replicas mount beside it, those that other
 * replicas mount beside these, and so on.
 */
export function volumesBeside(view: ClusterView, volume: string, { id }: NodeReference): string[] {
  const here = [...volumeLocations.rows(view).all()].filter(({ node }) => isNode(view, node, id));
  const volumes = new Set([volume]);
  // The loop also visits the volumes that it adds.
  for (const name of volumes)
    for (const service of servicesMounting(view, name)) {
      const { spec } = service;
      const own = here.filter((location) => location.service === spec.Name);
      const slots = own.flatMap((location) => (location.volume === name ? location.slot : []));
      for (const { volume: other, slot } of own)
        if (slots.includes(slot) && servicesMounting(view, other).includes(service)) volumes.add(other);
      // A global service, or one that has not run yet, has no records and follows the homes.
      const followsHome = (each: string): boolean => {
        const home = homeOf(view, each);
        const isRecorded = locationsOfVolume(view, each).some((location) => location.service === spec.Name);
        return !isRecorded && home?.hasData === true && isNode(view, home.node, id);
      };
      if (isPerNode(spec) || isCommandRun(spec) || (slots.length === 0 && !followsHome(name))) continue;
      for (const other of fixedVolumesOf(spec.TaskTemplate).keys())
        if (followsHome(other) || own.some((location) => location.volume === other)) volumes.add(other);
    }
  return [...volumes].slice(1).sort();
}

/** Throws if the store shows that either node cannot take part in the move. */
export function checkNodes(view: ClusterView, move: MoveRequest): void {
  for (const { id, hostname } of [move.from, move.to]) {
    const reason = whyUnreachable(view.nodes.get(id));
    if (reason !== undefined)
      throw refuse(
        `cannot move volume ${move.id} ${id === move.from.id ? 'from' : 'to'} node ${hostname}: ${reason}`,
      );
  }
  // Refuse during an urgent promotion, because the machine would be off before a move had copied everything.
  const urgent = urgentPromotionOf(view, [move.id]);
  if (urgent !== undefined)
    throw refuse(
      `cannot move volume ${move.id} now: its standby on ${urgent.to.hostname} must first take over from ${urgent.from.hostname}`,
    );
}

/** Throws unless the volume's tasks can follow it to the target node. */
export function checkTarget(view: ClusterView, move: MoveRequest, target: Readonly<Node>): void {
  const { hostname } = move.to;
  if (target.spec.Availability !== 'active') {
    throw refuse(
      `node ${hostname} is not accepting tasks. Run "docker node update --availability active ${hostname}" first`,
    );
  }
  for (const location of locationsOfVolume(view, move.id)) {
    const constraints = view.serviceByName(location.service)?.spec.TaskTemplate.Placement?.Constraints;
    if (!isMovedBy(view, location, move) || satisfiesConstraints(target, constraints)) continue;
    throw refuse(
      `service ${location.service} cannot run on node ${hostname} because of its constraints (${constraints?.join(', ')}). Change the constraints first, because the task must move with its volume`,
    );
  }
  for (const { id, spec } of servicesMounting(view, move.id)) {
    const claim = view
      .tasksOfService(id)
      .filter(
        (task) =>
          isWanted(task) &&
          task.revisionId === view.services.get(id)?.revisionId &&
          isHeldBy(view, task, move),
      )
      .flatMap((task) => hostPathClaimsOf(view, task))
      .find(({ isOwn, node }) => isOwn && !isNode(view, node, target.id));
    if (claim === undefined) continue;
    throw refuse(
      `service ${spec.Name} also writes to ${claim.path} on node ${claim.node?.hostname}, and Enxame cannot move a host path. First copy it yourself and add the constraint node.hostname==${hostname}`,
    );
  }
}

/** Throws while a deployment's job runs on the volume or on a service that mounts it, because a move stops them. */
export function checkNoJobRuns(view: ClusterView, volume: string): void {
  const [job] = jobsCutShortBy(view, servicesMounting(view, volume));
  if (job !== undefined)
    throw refuse(
      `moving volume ${volume} would cut job ${job.spec.Name} short. Try again when it has ended: enxame stack status ${job.spec.Labels![stackLabel]} --watch`,
    );
}

/** Checks what the two nodes report. Returns the source volume. */
export function checkVolumes(
  view: ClusterView,
  move: MoveRequest,
  { source, target }: Record<'source' | 'target', TransferFacts>,
): NonNullable<TransferFacts['volume']> {
  const { id: name, from, to } = move;
  if (source.volume === undefined)
    throw new EnxameError('not-found', `node ${from.hostname} has no volume named ${name}`);
  if (source.volume.hasNoDirectory) throw refuse(`the data of volume ${name} is missing on ${from.hostname}`);
  const { movedTo } = source.volume;
  if (movedTo !== undefined)
    throw refuse(
      `node ${from.hostname} has only an old copy of volume ${name}, which was moved to ${movedTo}. Choose a copy first: enxame volume use ${name} --on NODE`,
    );
  for (const [{ hostname }, { volume }] of [
    [from, source],
    [to, target],
  ] as const) {
    if (volume?.isLocal === false)
      throw refuse(
        `cannot move volume ${name}: on node ${hostname}, it uses a volume driver or the "device" option`,
      );
    const user = volume?.users.find(({ isRunning, taskId }) => {
      const task = view.tasks.get(taskId ?? '');
      return isRunning && (task === undefined || !isHeldBy(view, task, move));
    });
    if (user !== undefined) throw inUse(name, hostname, user);
  }
  if (target.volume?.isEmpty === false && !move.replace && target.volume.moveId !== move.moveId) {
    throw refuse(
      `node ${to.hostname} already has a non-empty volume named ${name}. Use --replace to rename the existing volume and continue`,
    );
  }
  if (source.volume.diskBytes > target.freeBytes) {
    throw refuse(
      `not enough space on node ${to.hostname}: volume ${name} needs ${formatBytes(source.volume.diskBytes)}, and ${formatBytes(target.freeBytes)} are free`,
    );
  }
  return source.volume;
}

/** Throws if a standalone container uses the volume. A restore or an import stops only the volume's tasks. */
export function checkOnlyTasksUse(
  { hostname }: NodeReference,
  volume: TransferFacts['volume'],
  stopping: readonly Readonly<Service>[] = [],
): void {
  const stops = ({ taskId, isByPath, service }: VolumeUser): boolean =>
    taskId !== undefined && (!isByPath || stopping.some(({ spec }) => spec.Name === service));
  const user = volume?.users.find((each) => each.isRunning && !stops(each));
  if (user !== undefined) throw inUse(volume!.name, hostname, user);
}

function inUse(volume: string, hostname: string, { name, service, isByPath }: VolumeUser): EnxameError {
  const user =
    isByPath && service
      ? `service ${service}, through a host path. Mount the volume by its name there, or stop that service first`
      : `container ${name}. Stop the container first`;
  return refuse(`volume ${volume} on node ${hostname} is in use by ${user}`);
}

/** Records the node of a volume that no service has used, so that the first one to mount it runs there. */
export function firstLocation(volume: string, node: NodeReference): Change {
  const key = { volume, slot: 1, service: '' };
  return volumeLocations.put({ id: locationId(key), ...key, node });
}

/** Returns the nodes on which the volume is recorded, its home first. */
export function recordedNodesOf(view: ClusterView, volume: string): NodeReference[] {
  const rows = [homeOf(view, volume), ...locationsOfVolume(view, volume)];
  return distinctNodes(
    view,
    rows.flatMap((row) => row?.node ?? []),
  );
}

/** `flag` is the option with which the user chooses a node. */
export function ambiguous(volume: string, nodes: readonly NodeReference[], flag = '--node'): EnxameError {
  const names = nodes.map(({ hostname }) => hostname).sort();
  return refuse(`several nodes (${names.join(', ')}) have a volume named ${volume}. Choose one with ${flag}`);
}

/** Replaces the volume's last move. Fails if that move has changed since `view`. */
export function storeMove(view: ClusterView, row: Draft<VolumeMove>): Change {
  const last = volumeMoves.rows(view).get(row.id);
  if (last === undefined) return volumeMoves.put(row);
  const { error, replacedVolume, isLive, together, sourceCreatedByMs } = row;
  return volumeMoves.patch(last, { ...row, error, replacedVolume, isLive, together, sourceCreatedByMs });
}

/** Starts moves that were requested together. */
export function planStart(view: ClusterView, planned: readonly Draft<VolumeMove>[]): Change[] {
  return planned.map((row) => {
    const together = planned.flatMap(({ id }) => (id === row.id ? [] : id));
    return storeMove(view, { ...row, state: 'copying', isLive: true, together });
  });
}

/** Ends moves that never started. */
export function planFailure(
  view: ClusterView,
  planned: readonly Draft<VolumeMove>[],
  error: string,
): Change[] {
  return planned.map((row) => storeMove(view, { ...row, state: 'failed', error }));
}
