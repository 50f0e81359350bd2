/** Which nodes can hold a standby: those on which all services of its volumes could run. Pure. */
import type { ClusterView, DiskProblem, Node } from '#libs/model';
import {
  dataNodesOf,
  isNode,
  movesWithVolumes,
  reservationOfGroup,
  resolveNode,
  standbyFaultsOf,
  standbys,
  type Standby,
} from '#libs/orchestrator';
import { NodeLoads } from '#libs/scheduler';
import { whyOneCannotRun } from './node-fit.js';
import { groupsIn, mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { overlap } from './volume-sets.js';
import { isUp } from './volume-sources.js';

/** How long a standby waits for its node. One that reboots is back by then, and needs only the changes. */
export const absenceMsMax = 300_000;

const unreachedMsMax = 30_000;

export const takesTasks = (node: Readonly<Node> | undefined): node is Readonly<Node> =>
  isUp(node) && node.spec.Availability === 'active' && node.status.stopping === undefined;

export const diskProblems: Readonly<Record<DiskProblem, string>> = {
  full: 'is full',
  'read-only': 'has failed',
  failed: 'has failed',
  corrupt: 'has failed',
  unmounted: 'is not mounted',
  unusable: 'does not take the changes',
};

/** Why the services could not run on the node even if it were up and active. */
export const whyUnsuitable = (
  view: ClusterView,
  services: VolumeGroup['services'],
  node: Readonly<Node>,
): string | undefined => whyOneCannotRun(view, services, node) ?? whyNotTogether(view, services, node);

/** Checks the sum of the services' reservations, because the scheduler judges one task at a time. */
function whyNotTogether(
  view: ClusterView,
  services: VolumeGroup['services'],
  node: Readonly<Node>,
): string | undefined {
  const { nanoCpus, memoryBytes } = reservationOfGroup(view, services);
  if (nanoCpus + memoryBytes === 0) return undefined;
  const load = NodeLoads.measureWithout(view, node, ({ serviceId }) =>
    services.some((each) => each.id === serviceId && movesWithVolumes(view, each)),
  );
  const lacksCpu = nanoCpus > Math.max(0, load.freeNanoCpus);
  return lacksCpu || memoryBytes > Math.max(0, load.freeMemoryBytes)
    ? `together, the services reserve more ${lacksCpu ? 'CPU' : 'memory'} than is free`
    : undefined;
}

/**
 * The groups of one home need their standbys at the same time. Where a node lacks room for all of them, those with an
 * automatic failover come first, and then the older standbys.
 */
export function whyCrowded(view: ClusterView, group: VolumeGroup, node: Readonly<Node>): string | undefined {
  if (!Object.values(reservationOfGroup(view, group.services)).some(Boolean)) return undefined;
  const rows = [...standbys.rows(view).all()]
    .filter((row) => !row.isDiscarded && isNode(view, row.node, node.id))
    .sort((a, b) => a.createdAtMs - b.createdAtMs || a.id.localeCompare(b.id));
  const homeOf = ({ volumes }: VolumeGroup) => dataNodesOf(view, volumes[0]!)[0]?.id;
  const queue = [...rows.flatMap((row) => groupsIn(view).find((each) => overlap(each, row)) ?? []), group]
    .filter((each) => homeOf(each) === homeOf(group))
    .sort((a, b) => Number(a.maxLossMs === undefined) - Number(b.maxLossMs === undefined));
  const ahead: VolumeGroup['services'] = [];
  for (const { services } of new Set(
    queue.slice(
      0,
      queue.findIndex((each) => overlap(each, group)),
    ),
  ))
    if (whyNotTogether(view, [...ahead, ...services], node) === undefined) ahead.push(...services);
  const reason = whyNotTogether(view, [...ahead, ...group.services], node);
  return reason && ahead.length > 0 ? `${reason} beside the other standbys of their home` : reason;
}

/**
 * Returns why the standby's node is no longer suitable, if so. The standby is kept until its replacement on another
 * node has a complete copy.
 */
export function whyUnfit(
  view: ClusterView,
  row: Readonly<Standby>,
  { group, home, nowMs }: { group: VolumeGroup; home: Readonly<Node>; nowMs: number },
): string | undefined {
  const [{ node: reference, copy, handedOver }, { disk, obstacle }] = [row, standbyFaultsOf(row)];
  const node = reference && resolveNode(view, reference);
  if (node === undefined) return 'it has left the cluster';
  if (node.id === home.id) return 'it is now the home of the volume';
  // If the node is back before the new copy is whole, it keeps the standby.
  const isGone =
    node.status.stopping === 'poweroff' ||
    (node.status.state === 'down' && node.status.stopping === undefined);
  if (isGone && hasSpareNode(view, mainServicesOf(view, group), home)) return 'it is down';
  // A former home has no copy that could be promoted yet, so it is awaited only if it reboots.
  const atMs = (copy ?? (node.status.stopping === 'reboot' ? handedOver : undefined))?.atMs ?? -Infinity;
  if (node.status.state === 'down' && nowMs > atMs + group.intervalMs + absenceMsMax) return 'it is down';
  // A node that only reconnects, as after a change of the leader, keeps the copy that the drain waits for.
  const isAway = node.status.state === 'down' || node.status.stopping !== undefined || isInactive(node);
  if (home.spec.Availability === 'drain' && isAway) return 'it takes no tasks, and the home is drained';
  if (isCutOff(view, row, { group, home })) return 'its rounds cannot connect';
  return disk
    ? `its disk ${diskProblems[disk.problem]}`
    : (obstacle?.error ??
        whyUnsuitable(view, (copy ?? handedOver) ? group.services : mainServicesOf(view, group), node) ??
        (copy && whyCrowded(view, group, node)));
}

/** True if the standby's rounds cannot connect, and another node is worth a try. A shutdown leaves no time to wait. */
export function isCutOff(
  view: ClusterView,
  row: Readonly<Standby>,
  { group, home }: { group: VolumeGroup; home: Readonly<Node> },
): boolean {
  const [{ node: reference, copy }, { link }] = [row, standbyFaultsOf(row)];
  if (!reference || !copy || !link) return false;
  const node = resolveNode(view, reference);
  const isDue =
    home.status.stopping !== undefined || link.atMs > copy.atMs + group.intervalMs + unreachedMsMax;
  return isDue && takesTasks(node) && hasSpareNode(view, group.services, home, node);
}

/** True for a copy that will do for a failover, until a node fits the other services too. */
export function fitsMainServices(
  view: ClusterView,
  row: Readonly<Standby>,
  context: Parameters<typeof whyUnfit>[2],
): boolean {
  const group = { ...context.group, services: mainServicesOf(view, context.group) };
  const { obstacle, ...others } = standbyFaultsOf(row);
  const faults = { ...others, ...(!obstacle?.sparesMainServices && { obstacle }) };
  return (
    (row.copy ?? row.handedOver) !== undefined &&
    whyUnfit(view, { ...row, faults, failure: undefined }, { ...context, group }) === undefined &&
    !isInactive(resolveNode(view, row.node!))
  );
}

/** True for a node that is drained or paused. Unlike a reboot, that does not end by itself. */
export const isInactive = (node: Readonly<Node> | undefined): boolean =>
  node !== undefined && node.spec.Availability !== 'active';

/** True if the services could run on another node. One that only reconnects counts, so that a copy to it is not given up. */
export const hasSpareNode = (
  view: ClusterView,
  services: VolumeGroup['services'],
  ...except: Pick<Node, 'id'>[]
): boolean =>
  [...view.nodes.all()].some(
    (node) =>
      except.every(({ id }) => id !== node.id) &&
      node.status.state !== 'down' &&
      !isInactive(node) &&
      whyUnsuitable(view, services, node) === undefined,
  );

/** Every node other than the home, with the reason if it cannot get a new standby. */
export function candidatesOf(
  view: ClusterView,
  { group, home, others }: { group: VolumeGroup; home: Readonly<Node>; others: readonly Readonly<Standby>[] },
): { node: Readonly<Node>; refusal: string | undefined }[] {
  const refusalOf = (node: Readonly<Node>): string | undefined => {
    if (node.status.state !== 'ready') return `its state is ${node.status.state}`;
    if (!takesTasks(node)) return 'it takes no tasks';
    const unsuitable = whyUnsuitable(view, group.services, node);
    const own = others.find((row) => isNode(view, row.node, node.id));
    if (unsuitable !== undefined || own === undefined) return unsuitable;
    const { obstacle, link, disk } = standbyFaultsOf(own);
    return (
      obstacle?.error ??
      whyCrowded(view, group, node) ??
      link?.error ??
      `its disk ${diskProblems[disk?.problem ?? 'unusable']}`
    );
  };
  const candidates = [...view.nodes.all()]
    .filter(({ id }) => id !== home.id)
    .map((node) => ({ node, refusal: refusalOf(node) }));
  const roomy = candidates.map(({ node, refusal }) => ({
    node,
    refusal: refusal ?? whyCrowded(view, group, node),
  }));
  // Accept a crowded node if there is no copy and no other node.
  return others.some(({ copy }) => copy) || roomy.some(({ refusal }) => !refusal) ? roomy : candidates;
}
