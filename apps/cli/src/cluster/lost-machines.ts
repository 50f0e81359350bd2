/** Removes lost machines from a restored state, and holds back everything that needs their data. Pure. */
import {
  isJob,
  isTerminal,
  satisfiesConstraints,
  withWarning,
  type Change,
  type ClusterView,
  type Node,
  type NodeId,
  type Service,
  type Task,
} from '#libs/model';
import {
  completeStandbysOf,
  fixedVolumesOf,
  hostPaths,
  isLive,
  isLostVolume,
  leases,
  locationsOfVolume,
  lostVolumes,
  referenceTo,
  replacementWarning,
  resolveNode,
  servicesMounting,
  standbys,
  usesAnonymousVolumes,
  volumeHomes,
  volumeLocations,
  volumeMoves,
  type NodeReference,
} from '#libs/orchestrator';
import type { Adjustment } from './older-state.js';

export interface Machines {
  /** The new machine, which takes the place of the manager that made the backup. */
  own: { id: NodeId; hostname: string; address: string };
  /** Workers that still run. They keep their tasks and their volumes, which are newer than any backup. */
  survivors: ReadonlySet<string>;
}

export interface Loss extends Adjustment {
  /** The lost volumes that services mount, except those that have a complete standby on a survivor. */
  volumes: string[];
  /** Messages that explain why some services will not start without the user's help. */
  obstacles: string[];
}

/** `original` is the state from before a rehearsal left out some services. */
export function planLoss(view: ClusterView, { own, survivors }: Machines, original = view): Loss {
  const loss: Loss = { changes: [], notes: [], volumes: [], obstacles: [] };
  const before = view.nodes.get(own.id)!;
  const fields: Pick<Node, 'spec' | 'description' | 'status'> = {
    // Pause the node until the images are restored. Otherwise a task would pull an image of the same name from a
    // registry.
    spec: { ...before.spec, Availability: 'pause' },
    description: { ...before.description, hostname: own.hostname },
    status: { state: 'unknown', message: 'restored from a backup', address: own.address },
  };
  loss.changes.push({ op: 'patch', table: 'nodes', id: own.id, fields });
  const kept = [...view.nodes.all()].filter(({ id }) => survivors.has(id));
  const gone = [...view.nodes.all()].filter(({ id }) => !survivors.has(id));
  for (const { id } of gone) if (id !== own.id) loss.changes.push({ op: 'delete', table: 'nodes', id });
  for (const { id, nodeId } of view.attachments.all())
    if (!survivors.has(nodeId)) loss.changes.push({ op: 'delete', table: 'attachments', id });
  loss.notes.push(
    `This machine is the only manager, and replaces ${namesOf(gone)}. To add machines, run: docker swarm join-token manager`,
  );
  if (kept.length > 0)
    loss.notes.push(`These workers still run, and keep their tasks and volumes: ${namesOf(kept)}.`);
  const node = { ...before, ...fields };
  planServices(view, loss, survivors, [node, ...kept]);
  planData(view, loss, { survivors, node: referenceTo(node), original });
  return loss;
}

const namesOf = (nodes: readonly Readonly<Node>[]): string =>
  nodes
    .map(({ description }) => description.hostname)
    .sort()
    .join(', ');

function planServices(
  view: ClusterView,
  loss: Loss,
  survivors: Machines['survivors'],
  nodes: readonly Node[],
): void {
  for (const service of view.services.all()) {
    const { Name: name, TaskTemplate: template, Mode: mode } = service.spec;
    const tasks = view.tasksOfService(service.id).filter(({ nodeId = '' }) => !survivors.has(nodeId));
    loss.changes.push(...planTasks(tasks));
    if (isJob(service.spec) && tasks.some((task) => isLive(task) && task.run === undefined))
      loss.notes.push(`Job ${name} had not finished when the backup was made, so it runs again.`);
    if (tasks.length > 0 && usesAnonymousVolumes(view, service.id))
      loss.notes.push(`The anonymous volumes of ${name} start empty: they are never backed up.`);
    const constraints = template.Placement?.Constraints ?? [];
    if (mode?.Global === undefined && !nodes.some((node) => satisfiesConstraints(node, constraints)))
      loss.obstacles.push(
        `Service ${name} waits for a node with ${constraints.join(' and ')}. ${howToPlace(service, nodes[0]!)}`,
      );
  }
}

/**
 * Explains how to make the service fit this node. Adding another node that matches would not help, because the
 * service's volumes are restored on this one.
 */
function howToPlace({ spec }: Readonly<Service>, node: Readonly<Node>): string {
  const unmet = (spec.TaskTemplate.Placement?.Constraints ?? []).filter(
    (each) => !satisfiesConstraints(node, [each]),
  );
  const commands = unmet.map((constraint) => {
    const [, label, value] = /^\s*node\.labels\.([\w.-]+)\s*==\s*([\w.-]+)\s*$/.exec(constraint) ?? [];
    return label === undefined
      ? `docker service update --constraint-rm '${constraint}' ${spec.Name}`
      : `docker node update --label-add ${label}=${value} ${node.description.hostname}`;
  });
  const volumes = [...fixedVolumesOf(spec.TaskTemplate).keys()].join(' ');
  return `Add such a node${volumes && ` and run "enxame volume move ${volumes} --to NODE"`}, or run it on this machine: ${commands.join(' && ')}`;
}

/**
 * Deletes unfinished tasks, and all tasks of each slot that was running, so that the slot starts over whatever its
 * restart policy. Finished tasks of other slots stay, so that no job is repeated.
 */
function planTasks(tasks: readonly Readonly<Task>[]): Change[] {
  const slotOf = ({ slot, nodeId, run }: Readonly<Task>): string => `${run} ${slot || nodeId}`;
  const running = new Set(tasks.filter(isLive).map(slotOf));
  return tasks
    .filter((task) => running.has(slotOf(task)) || !isTerminal(task.status.state))
    .map(({ id }) => ({ op: 'delete', table: 'tasks', id }));
}

export function knownVolumes(view: ClusterView): string[] {
  const volumes = new Set([
    ...Array.from(volumeHomes.rows(view).all(), ({ id }) => id),
    ...Array.from(volumeLocations.rows(view).all(), ({ volume }) => volume),
    // Include the volumes in service specs, because the backup may be older than a service's first task.
    ...[...view.services.all()].flatMap(({ spec }) => [...fixedVolumesOf(spec.TaskTemplate).keys()]),
  ]);
  return [...volumes].sort();
}

function planData(
  view: ClusterView,
  loss: Loss,
  { survivors, node, original }: Pick<Machines, 'survivors'> & { node: NodeReference; original: ClusterView },
): void {
  const survives = (reference: NodeReference): boolean =>
    survivors.has(resolveNode(view, reference)?.id ?? '');
  for (const volume of knownVolumes(view)) {
    const home = volumeHomes.rows(view).get(volume);
    const locations = locationsOfVolume(view, volume);
    if (home?.node ? survives(home.node) : locations.some((location) => survives(location.node))) continue;
    if (!isLostVolume(view, volume)) loss.changes.push(lostVolumes.put({ id: volume }));
    if (home !== undefined) loss.changes.push(volumeHomes.patch(home, { node }));
    for (const location of locations)
      loss.changes.push(
        volumeLocations.patch(location, { node, standIn: undefined, standInTask: undefined }),
      );
    if (volumeMoves.rows(view).get(volume) !== undefined) loss.changes.push(volumeMoves.delete(volume));
    // Do not restore a volume that has a complete standby on a survivor. The backup would overwrite the standby, which
    // is probably newer.
    const standby = completeStandbysOf(view, volume).find((row) => survives(row.node));
    if (standby !== undefined)
      loss.obstacles.push(
        withWarning(
          `Volume ${volume} was left out, because it has a standby on ${standby.node.hostname}. To use that, run: enxame volume promote ${volume}`,
          { warning: replacementWarning(view, standby.copy) },
        ),
      );
    else if (servicesMounting(view, volume).length > 0) loss.volumes.push(volume);
    else if (servicesMounting(original, volume).length === 0)
      loss.notes.push(
        `No service mounts volume ${volume}, so it was left out. If it has a backup, you can run: enxame volume restore ${volume}`,
      );
  }
  for (const row of standbys.rows(view).all())
    if (row.node === undefined || !survives(row.node)) loss.changes.push(standbys.delete(row.id));
  for (const { id } of leases.rows(view).all()) loss.changes.push(leases.delete(id));
  for (const row of hostPaths.rows(view).all()) {
    if (survives(row.node)) continue;
    // Assign the path to a placeholder node. The new machine may have the old one's ID or name, but not its files.
    loss.changes.push(hostPaths.patch(row, { node: { id: 'lost' as NodeId, hostname: 'a lost node' } }));
    const [, path, service = ''] = /^[^:]*:(.*):([^:]*)$/.exec(row.id) ?? [];
    if (view.serviceByName(service) !== undefined)
      loss.obstacles.push(
        `Host path ${path} is in no backup. Put its files back, then run: docker service update --constraint-add node.hostname==${node.hostname} ${service}`,
      );
  }
}
