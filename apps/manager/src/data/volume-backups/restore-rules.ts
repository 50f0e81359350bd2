/** Chooses the backup and the node for a restore, before anything is changed. Pure. */
import {
  formatBytes,
  invalidArgument,
  isCommandRun,
  lineOf,
  satisfiesConstraints,
  withWarning,
  writerOf,
  type ClusterView,
  type Node,
  type Service,
  type VolumeBackup,
} from '#libs/model';
import {
  dataNodesOf,
  describeBackup,
  fixedVolumesOf,
  isLostVolume,
  isStandbyLastCopy,
  isWrittenAfter,
  lossIn,
  lostVolumes,
  referenceTo,
  resolveNode,
  restoreCommand,
  servicesMounting,
  volumeDataOf,
  type Listing,
  type NodeReference,
} from '#libs/orchestrator';
import { refusal, whyUnusable } from './backup-sources.js';
import { recordOf, type RestorePlan } from './tables.js';

/** Leaves out the jobs of `enxame run`: they are bound to the data's old node, and end with the restore. */
function servicesOf(view: ClusterView, volumes: readonly string[]): Readonly<Service>[] {
  return volumes.flatMap((name) => servicesMounting(view, name)).filter(({ spec }) => !isCommandRun(spec));
}

/** The other volumes that the services of these volumes mount. */
function companionsOf(view: ClusterView, volumes: readonly string[]): string[] {
  const mounted = servicesOf(view, volumes).flatMap(({ spec }) => [
    ...fixedVolumesOf(spec.TaskTemplate).keys(),
  ]);
  return [...new Set(mounted)].filter((name) => !volumes.includes(name));
}

function liveNodes(view: ClusterView, references: readonly NodeReference[]): Readonly<Node>[] {
  return references
    .flatMap((reference) => resolveNode(view, reference) ?? [])
    .filter(({ status }) => status.state !== 'down');
}

const holdersOf = (view: ClusterView, volumes: readonly string[]): Readonly<Node>[] =>
  liveNodes(
    view,
    volumes.flatMap((name) => dataNodesOf(view, name)),
  );

/** Returns the reason why the volumes' services could not follow them to this node, if there is one. */
export function obstacleOn(
  view: ClusterView,
  volumes: readonly string[],
  node: Readonly<Node>,
): string | undefined {
  const { hostname } = node.description;
  const away = companionAway(view, volumes, node);
  if (away) return `the service also needs volume ${away}, which is not on node ${hostname}`;
  for (const { spec } of servicesOf(view, volumes)) {
    if (node.spec.Availability !== 'active') return `node ${hostname} is not accepting tasks`;
    const constraints = spec.TaskTemplate.Placement?.Constraints;
    if (!satisfiesConstraints(node, constraints))
      return `service ${spec.Name} cannot run on node ${hostname} because of its constraints (${constraints?.join(', ')})`;
  }
  return undefined;
}

const companionAway = (
  view: ClusterView,
  volumes: readonly string[],
  node: Readonly<Node>,
): string | undefined =>
  companionsOf(view, volumes).find((name) => dataNodesOf(view, name).some(({ id }) => id !== node.id));

export function requireUsable(node: Readonly<Node>): Readonly<Node> {
  const reason = whyUnusable(node);
  if (reason !== undefined) throw refusal(`node ${node.description.hostname} ${reason}`);
  return node;
}

/**
 * Chooses the node that has the volumes. If that is gone, chooses the node with the services' other volumes, or else
 * the suitable node with the fewest tasks.
 */
export function chooseNode(
  view: ClusterView,
  volumes: readonly string[],
  found: readonly NodeReference[] = [],
): Readonly<Node> {
  const [holder] = [
    ...holdersOf(view, volumes),
    ...liveNodes(view, found),
    ...holdersOf(view, companionsOf(view, volumes)),
  ];
  if (holder !== undefined) return requireUsable(holder);
  const constraints = servicesOf(view, volumes).flatMap(
    ({ spec }) => spec.TaskTemplate.Placement?.Constraints ?? [],
  );
  const fit = (node: Readonly<Node>): number =>
    2 * Number(satisfiesConstraints(node, constraints)) + Number(node.spec.Availability === 'active');
  const [best] = [...view.nodes.all()]
    .filter((node) => node.status.state === 'ready')
    .sort((a, b) => fit(b) - fit(a) || view.tasksOfNode(a.id).length - view.tasksOfNode(b.id).length);
  if (best === undefined) throw refusal('no node that supports volume backups is ready');
  return best;
}

/** Throws if the restore would take the volumes from a working node to one where their services cannot run. Returns warnings. */
export function checkRestore(view: ClusterView, volumes: readonly string[], node: Readonly<Node>): string[] {
  const obstacle = obstacleOn(view, volumes, node);
  if (obstacle !== undefined && holdersOf(view, volumes).some(({ id }) => id !== node.id))
    throw refusal(
      companionAway(view, volumes, node)
        ? `${obstacle}. Bring it there first, with "enxame volume move" or "promote"`
        : obstacle,
    );
  // A restore that finishes an interrupted one leaves out the volumes that already have their data.
  const interrupted = volumes.flatMap((name) => lostVolumes.rows(view).get(name)?.restoreId ?? []);
  const companions = companionsOf(view, volumes).filter(
    (name) =>
      isLostVolume(view, name) || !interrupted.includes(recordOf(view, name)?.lastRestore?.moment ?? ''),
  );
  return [
    ...(obstacle === undefined ? [] : [`tasks will wait after the restore: ${obstacle}`]),
    ...(companions.length === 0
      ? []
      : [
          `volume${companions.length > 1 ? 's' : ''} ${companions.join(', ')} will not be restored. If the data must match, name all volumes in one command`,
        ]),
    ...volumes.flatMap((name) =>
      dataNodesOf(view, name)
        .filter(({ id }) => id !== node.id)
        .map(({ id, hostname }) => {
          const unused = `the copy of ${name} on ${hostname} will no longer be used, although it may have newer data`;
          return holdersOf(view, [name]).some((holder) => holder.id === id)
            ? unused
            : `${unused}. If ${hostname} is only cut off, it still accepts writes. Switch it off first`;
        }),
    ),
    ...volumes.flatMap((name) => standbyWarning(view, name, node) ?? []),
  ];
}

/** Warns that the standby may have newer data, unless the restore runs on the home and sets the present data aside there. */
function standbyWarning(view: ClusterView, name: string, node: Readonly<Node>): string | undefined {
  const { standby, downStandby } = volumeDataOf(view, name);
  const hostname = (standby?.node ?? downStandby)?.hostname;
  if (hostname === undefined) return undefined;
  const [holder] = holdersOf(view, [name]);
  const way = withWarning(
    standby?.command ?? `bring ${hostname} back, and run enxame volume promote ${name}`,
    standby,
  );
  if (holder === undefined || isStandbyLastCopy(view, name))
    return `the standby of ${name} on ${hostname} may have newer data, and will be kept as ${name}-standby-TIME. To use that instead: ${way}`;
  // A node counts as up for a while after it is lost.
  return holder.id === node.id
    ? undefined
    : `the standby of ${name} on ${hostname} may have newer data too, and can no longer take over with it. If ${holder.description.hostname} is lost, use that instead: ${way}`;
}

/** The backups that these IDs name. An ID may be shortened, as in the list of backups. */
export function withIds(
  volume: string,
  backups: readonly VolumeBackup[],
  ids: readonly string[],
): VolumeBackup[] {
  const named = ids.flatMap((prefix) => {
    if (!/^[0-9a-f]{4,64}$/.test(prefix))
      throw invalidArgument(`${JSON.stringify(prefix)} is not the ID of a backup`);
    const found = backups.filter(({ id }) => id.startsWith(prefix));
    if (found.length > 1)
      throw invalidArgument(`the IDs of several backups of volume ${volume} begin with ${prefix}`);
    return found;
  });
  if (named.length > 0) return backups.filter((backup) => named.includes(backup));
  throw refusal(
    `volume ${volume} has no backup with the ID ${ids.map((id) => id.slice(0, 8)).join(' or ')}. To list its backups: enxame volume backups ${volume}`,
  );
}

/**
 * Returns a warning if the backup was made after the volume had lost its data. The restore still uses that backup,
 * because the volume may have shrunk on purpose, and an older one would then be the wrong data.
 */
export function lossWarnings(
  view: ClusterView,
  volume: string,
  backup: VolumeBackup,
  listing: Listing,
): string[] {
  const good = lossIn(backup, listing, recordOf(view, volume))?.good;
  if (good === undefined) return [];
  const instead =
    good.id === ''
      ? `The last good one was ${describeBackup(good)}, which this target does not have`
      : `To restore ${describeBackup(good)} instead: ${restoreCommand(volume, good, true)}`;
  return [`this backup of ${volume} (${formatBytes(backup.sizeBytes)}) may lack data. ${instead}`];
}

/** Warns of a backup that a cut-off node has finished after the cluster had given it up and gone on elsewhere. */
export function lateBackupWarnings(view: ClusterView, volume: string, backup: VolumeBackup): string[] {
  const { lastBackup } = recordOf(view, volume) ?? {};
  const [{ writer }, hosts] = [backup, dataNodesOf(view, volume).map(({ hostname }) => hostname)];
  const isUnconfirmed = lastBackup !== undefined && isWrittenAfter(backup, lastBackup);
  if (!isUnconfirmed || writer?.id !== writerOf(view.cluster!).id) return [];
  if (hosts.length === 0 || hosts.includes(writer.host)) return [];
  return [
    `this backup of ${volume} shows the copy on ${writer.host}, which is no longer used. For other backups, see: enxame volume backups ${volume}`,
  ];
}

/** Warns if the chosen backups show different instants, and names the last ones before them that show the same. */
export function instantWarnings(
  chosen: readonly { volume: string; backup: VolumeBackup; all: readonly VolumeBackup[] }[],
): string[] {
  if (new Set(chosen.map(({ backup }) => backup.atMs)).size <= 1) return [];
  const [first, ...others] = chosen.map(({ backup, all }) =>
    all.slice(0, all.indexOf(backup) + 1).filter((each) => lineOf(each) === lineOf(backup)),
  );
  const ids = first!
    .map((own) => [own, ...others.flatMap((list) => list.find(({ atMs }) => atMs === own.atMs) ?? [])])
    .findLast((set) => set.length === chosen.length)
    ?.map(({ id }) => id.slice(0, 8));
  const command = `enxame volume restore ${chosen.map(({ volume }) => volume).join(' ')} --id ${ids?.join()}`;
  return [
    `these backups were not taken at the same instant${ids ? `. To restore the last ones that were: ${command}` : ''}`,
  ];
}

/** A restore may have waited for a move, so its node is chosen and checked again when it starts. */
export function restorePlanAtStart(view: ClusterView, requested: RestorePlan): RestorePlan {
  const volumes = requested.backups.map(({ into }) => into);
  const holders = requested.followsData ? holdersOf(view, volumes) : [];
  const planned = resolveNode(view, requested.node);
  const chosen = holders.find(({ id }) => id === planned?.id) ?? holders[0] ?? planned;
  if (chosen === undefined) throw refusal(`node ${requested.node.hostname} has left the cluster`);
  checkRestore(view, volumes, requireUsable(chosen));
  const formerNode = volumes.flatMap((name) => dataNodesOf(view, name)).find(({ id }) => id !== chosen.id);
  return { ...requested, node: referenceTo(chosen), formerNode };
}
