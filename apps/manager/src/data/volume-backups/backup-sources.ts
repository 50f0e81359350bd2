/** Which volumes are backed up together, and which node has their data. Pure. */
import {
  EnxameError,
  isCommandRun,
  isWanted,
  serviceLabels,
  settingsOf,
  type ClusterView,
  type Node,
  type Service,
  type Task,
  type TaskId,
} from '#libs/model';
import {
  dataMountsOf,
  dataNodesOf,
  distinctNodes,
  dumpVolumeOf,
  fixedVolumesOf,
  hasTemplatedMounts,
  homeOf,
  isLostVolume,
  isPerNode,
  lostVolumes,
  resolveNode,
  runningVersionOf,
  servicesMounting,
  volumeHomes,
  volumeLocations,
  type NodeReference,
} from '#libs/orchestrator';

export const refusal = (message: string): EnxameError => new EnxameError('conflict', message);

/** The named local volumes of each replica, writable ones first. Replicas with the same volumes share a set. */
export function volumeSetsOf(view: ClusterView, wanted: Readonly<Service>): string[][] {
  const service = runningVersionOf(view, wanted);
  const { spec, revisionId } = service;
  const slots = hasTemplatedMounts(spec.TaskTemplate) ? slotsWithData(view, service) : [];
  const shared = sharedVolumesOf(view, service);
  const sets = (slots.length > 0 ? slots : [1]).map((slot) => {
    const names = dataMountsOf(view, { id: '' as TaskId, revisionId, slot })
      .toSorted((a, b) => Number(b.isWritable) - Number(a.isWritable))
      .flatMap(({ localVolume }) => localVolume ?? [])
      .filter((name) => !shared.includes(name) && !volumeHomes.rows(view).get(name)?.isShared);
    if (settingsOf(spec).backup.command === undefined) return [...new Set(names)];
    return names.length === 0 ? [] : [dumpVolumeOf(view, spec, names)!];
  });
  return [...new Map(sets.map((set) => [set.join(), set])).values()].filter((set) => set.length > 0);
}

/** Volumes that look local in the spec, but that a node has reported as a device, a network share or a plugin's. */
export function sharedVolumesOf(view: ClusterView, { id, spec }: Readonly<Service>): string[] {
  // Earlier tasks may have had another volume of that name.
  const reported = view
    .tasksOfService(id)
    .filter(({ status }) => status.container)
    .sort((a, b) => Number(isWanted(b)) - Number(isWanted(a)) || b.version - a.version)
    .flatMap((task, at) => (at === 0 || isWanted(task) ? (task.status.container!.sharedVolumes ?? []) : []))
    .filter((name) => !homeOf(view, name)?.hasData);
  const recorded = [...fixedVolumesOf(spec.TaskTemplate).keys()].filter(
    (name) => volumeHomes.rows(view).get(name)?.isShared,
  );
  return [...new Set([...reported, ...recorded])];
}

/** Also includes replicas that were scaled away, because their volumes may have writes that no backup has yet. */
function slotsWithData(view: ClusterView, { id, spec, revisionId }: Readonly<Service>): number[] {
  const slots = view.tasksOfService(id).flatMap((task) => (isWanted(task) ? task.slot : []));
  // A backup command needs a running task, so skip the slots that have none.
  const locations = settingsOf(spec).backup.command === undefined ? volumeLocations.rows(view).all() : [];
  for (const location of locations) {
    if (location.service !== spec.Name || fixedVolumesOf(spec.TaskTemplate).has(location.volume)) continue;
    const slot = spec.Mode?.ReplicatedJob === undefined ? location.slot : location.slot - 1;
    const mounts = dataMountsOf(view, { id: '' as TaskId, revisionId, slot });
    if (mounts.some(({ localVolume }) => localVolume === location.volume)) slots.push(slot);
  }
  return [...new Set(slots)].sort((a, b) => a - b);
}

/**
 * Returns the service that a backup or drill of this volume is for, with its volumes. Unless one is `preferred`, a
 * service with a schedule comes first, and then one that writes to the volume.
 */
export function setWith(
  view: ClusterView,
  volume: string,
  preferred?: string,
): { volumes: string[]; service?: string } {
  const rank = ({ spec }: Readonly<Service>): number =>
    4 * Number(spec.Name === preferred) +
    2 * Number(settingsOf(spec).backup.schedule !== undefined) +
    Number(fixedVolumesOf(spec.TaskTemplate).get(volume) ?? true);
  for (const service of servicesMounting(view, volume).sort((a, b) => rank(b) - rank(a))) {
    const volumes = volumeSetsOf(view, service).find((set) => set.includes(volume));
    if (volumes !== undefined && !isCommandRun(service.spec)) return { volumes, service: service.spec.Name };
  }
  return { volumes: [volume] };
}

/** Returns the rest of the sentence "node NAME ...", or undefined if the node can take a job. */
export function whyUnusable(node: Readonly<Node> | undefined): string | undefined {
  if (node === undefined) return 'has left the cluster';
  return node.status.state === 'down' ? 'is down' : undefined;
}

export function runningTasksWith(
  view: ClusterView,
  service: Readonly<Service>,
  volumes: readonly string[],
): Readonly<Task>[] {
  return view.tasksOfService(service.id).filter((task) => {
    if (!isWanted(task) || task.status.state !== 'running') return false;
    const mounted = dataMountsOf(view, task).map(({ localVolume }) => localVolume);
    return volumes.every((name) => mounted.includes(name));
  });
}

/**
 * Returns the node to back up the volumes from. Throws unless its copy is the one in use: backups of an empty stand-in
 * would push out the good ones, and backups of an idle copy would hide that the new data has no backup. `found` lists
 * the nodes that have a volume that the cluster has no record of.
 */
export function sourceNodeOf(
  view: ClusterView,
  volumes: readonly string[],
  found: readonly NodeReference[] = [],
): NodeReference {
  const subject = `volume ${volumes.join(' and ')}`;
  const lost = volumes.find((name) => isLostVolume(view, name));
  if (lost !== undefined)
    throw refusal(
      `volume ${lost} has no data until it is restored: ${lostVolumes.rows(view).get(lost)?.command ?? `enxame volume restore ${lost}`}`,
    );
  const nodes = distinctNodes(view, [...found, ...volumes.flatMap((name) => dataNodesOf(view, name))]);
  const [node] = nodes;
  if (node === undefined) throw new EnxameError('not-found', `no reachable node has ${subject}`);
  if (nodes.length > 1)
    throw refusal(
      `the data of ${subject} is on several nodes (${nodes
        .map(({ hostname }) => hostname)
        .sort()
        .join(
          ', ',
        )}). Add the label ${serviceLabels.volumes.policy.name}=pinned, and choose a copy with "enxame volume use"`,
    );
  const reason = whyUnusable(resolveNode(view, node));
  if (reason !== undefined) throw refusal(`node ${node.hostname}, which has ${subject}, ${reason}`);
  for (const volume of volumes)
    for (const service of servicesMounting(view, volume))
      if (
        !isPerNode(service.spec) &&
        runningTasksWith(view, service, [volume]).some(({ nodeId }) => nodeId !== node.id)
      )
        throw refusal(
          `the data of volume ${volume} is on ${node.hostname}, but service ${service.spec.Name} runs on another node with a separate copy. See "enxame status"`,
        );
  return node;
}
