/** Decides which homes hold a lease, and when a standby takes over by itself. Pure. */
import { leaseMs, longLeaseMs } from '#libs/leases';
import {
  formatDuration,
  formatSpan,
  isBroken,
  serviceLabels,
  type Change,
  type ClusterView,
  type IdSource,
  type Node,
} from '#libs/model';
import {
  beforeReplacement,
  completeStandbysOf,
  isAbandoned,
  isCopyDamaged,
  isNode,
  isNodeGone,
  isReplacedInPlace,
  leases,
  mainObstacleOf,
  missingImagesOf,
  promotions,
  referenceTo,
  replacedVolumesOf,
  resolveNode,
  standbyFaultsOf,
  standbys,
  usersOf,
  worstFaultOf,
  type Lease,
  type NodeReference,
  type Promotion,
  type Standby,
} from '#libs/orchestrator';
import { ageOf } from './copy-ages.js';
import { planAbandoned } from './lease-endings.js';
import { whyOneCannotRun } from './node-fit.js';
import { fallbackOf } from './stalled-updates.js';
import { diskProblems, isCutOff, takesTasks, whyCrowded } from './standby-nodes.js';
import { forbidsFailover, groupsIn, mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { localVolumeNames, nodeIdsOf, overlap } from './volume-sets.js';
import { isRebooting, isUp, sourceOf } from './volume-sources.js';

export const managersMin = 3;
/** An existing lease needs one manager less, because the lost home may have been a manager that was since removed or demoted. */
const managersLeftMin = managersMin - 1;
/** A copy ages by about this much between the loss of its home and the failover. */
export const failoverMs = 60_000;
/** The same, while the home has the long lease for a restart of its daemon. */
export const slowFailoverMs = failoverMs + longLeaseMs - leaseMs;
/** A usual failover ends this long after the home's last renewal, if it needs an election too. */
const usualFailoverMs = 45_000;

function whyClusterCannot(view: ClusterView, managersNeeded = managersMin): string | undefined {
  return view.managers().length < managersNeeded ? 'the cluster has fewer than three managers' : undefined;
}

const servicesToStart = (
  view: ClusterView,
  group: VolumeGroup,
  row: Readonly<Standby>,
): VolumeGroup['services'] => mainServicesOf(view, group).map((each) => fallbackOf(view, each, row) ?? each);

function whyStandbyCannot(view: ClusterView, group: VolumeGroup, row: Readonly<Standby>): string | undefined {
  const node = row.node && resolveNode(view, row.node);
  const isComplete = group.volumes.every((name) => Object.hasOwn(row.copy?.volumes ?? {}, name));
  if (node === undefined || row.isDiscarded || !isComplete) return 'there is no complete copy';
  if (isCopyDamaged(row)) return 'its copy is damaged';
  const { hostname } = node.description;
  // A node that only reconnects still counts, so that a new leader or a restart does not end the lease.
  if (node.status.state === 'down') return `node ${hostname} is down`;
  if (node.spec.Availability !== 'active' || node.status.stopping !== undefined)
    return `node ${hostname} takes no tasks`;
  if (standbyFaultsOf(row).disk?.startsNothing)
    return `${diskFaultOf(row)}, and that node cannot start containers`;
  const services = servicesToStart(view, group, row);
  const [missing] = missingImagesOf(row, services);
  if (missing !== undefined) return `node ${hostname} lacks ${missing.what}`;
  const unsuitable = whyOneCannotRun(view, services, node);
  return unsuitable && `the services cannot run on ${hostname}: ${unsuitable}`;
}

const diskFaultOf = (row: Readonly<Standby>): string =>
  `the disk of node ${row.node!.hostname} ${diskProblems[standbyFaultsOf(row).disk!.problem]}`;

/**
 * Why the tasks might not fit on the standby's node. That ends a lease, but does not stop a failover, because the home
 * stops its tasks anyway.
 */
function whyNoRoom(view: ClusterView, group: VolumeGroup, row: Readonly<Standby>): string | undefined {
  const { node } = row;
  if (standbyFaultsOf(row).disk) return diskFaultOf(row);
  const crowded = whyCrowded(
    view,
    { ...group, services: servicesToStart(view, group, row) },
    resolveNode(view, node!)!,
  );
  return (
    mainObstacleOf(row)?.error ?? (crowded && `the services cannot run on ${node!.hostname}: ${crowded}`)
  );
}

/** `waitMs` is how long it will be until the standby can take over. */
function whyTooStale(
  view: ClusterView,
  { maxLossMs = 0 }: VolumeGroup,
  { copy }: Readonly<Standby>,
  { nowMs, waitMs }: { nowMs: number; waitMs: number },
): string | undefined {
  const [replaced] = replacedVolumesOf(view, copy!, nowMs);
  if (replaced !== undefined) return `the copy ${beforeReplacement} ${replaced}`;
  const ageMs = ageOf(copy!, nowMs);
  if (ageMs + waitMs <= maxLossMs) return undefined;
  const wait = ageMs > maxLossMs ? '' : ` a takeover needs ${formatSpan(waitMs)} more,`;
  return `the copy is ${formatSpan(ageMs)} old,${wait} and ${serviceLabels.standby.maxLossMs.name} allows ${formatDuration(maxLossMs)}`;
}

/** Returns the standby that could take over from a home that is up, or why there is none. */
export function chooseSuccessor(
  view: ClusterView,
  group: VolumeGroup,
  home: Readonly<Node>,
  nowMs: number,
): { standbyId: string; reason?: undefined } | { standbyId?: undefined; reason: string } {
  const row = completeStandbysOf(view, group.volumes[0]!).find(({ node }) => !isNode(view, node, home.id));
  if (row === undefined) return { reason: 'there is no complete copy' };
  const reason =
    whyClusterCannot(view) ??
    whyStandbyCannot(view, group, row) ??
    whyNoRoom(view, group, row) ??
    whyTooStale(view, group, row, { nowMs, waitMs: usualFailoverMs });
  return reason === undefined ? { standbyId: row.id } : { reason };
}

/** The lease whose end is certain to stop the writers of all these volumes on that node. */
export function confirmedLeaseOf(
  view: ClusterView,
  volumes: readonly string[],
  home: Pick<NodeReference, 'id'>,
): Readonly<Lease> | undefined {
  return [...leases.rows(view).all()].find(
    (lease) =>
      lease.isConfirmed &&
      lease.holderId === home.id &&
      volumes.every((name) => lease.volumes.includes(name)),
  );
}

/** The lease that must end before this promotion may. A home that has only lost its data stops its tasks when it is told to. */
export function leaseToOutlast(
  view: ClusterView,
  promotion: Readonly<Promotion>,
): Readonly<Lease> | undefined {
  if (promotion.cause !== 'failover' || promotion.isDataMissing) return undefined;
  const lease = confirmedLeaseOf(view, promotion.volumes, promotion.from);
  return lease?.standbyId === promotion.id ? lease : undefined;
}

/** True while a failover waits for the lease to end. The leader then neither renews nor releases it. */
export const isRevoked = (view: ClusterView, lease: Readonly<Lease>): boolean =>
  [...promotions.rows(view).all()].some(
    (promotion) => promotion.state === 'running' && leaseToOutlast(view, promotion)?.id === lease.id,
  );

/** The node of the lease's standby. Undefined if either is gone. */
export function witnessOf(view: ClusterView, { standbyId }: Readonly<Lease>): Readonly<Node> | undefined {
  const reference = standbys.rows(view).get(standbyId)?.node;
  return reference && resolveNode(view, reference);
}

/** A lease is needed only while a failover is possible. Otherwise its end would stop a database for nothing. */
export function isNeeded(view: ClusterView, lease: Readonly<Lease>, nowMs: number): boolean {
  const group = groupsIn(view).find((each) => each.maxLossMs !== undefined && overlap(each, lease));
  if (group === undefined || whyClusterCannot(view) !== undefined) return false;
  const source = sourceOf(view, group.volumes);
  if (source.home?.id !== lease.holderId) return false;
  // If the data goes to another node instead, only the lease keeps a silent home from writing beside that one.
  if (group.volumes.some((name) => isReplacedInPlace(view, name, lease.holderId))) return false;
  // Nobody renews a lease without a witness, so keeping it would stop the tasks that can still run.
  if (source.state !== 'usable') return witnessOf(view, lease) !== undefined;
  const row = standbys.rows(view).get(lease.standbyId);
  // A machine that shuts down waits for its handover to another standby only while it has a lease.
  if (source.node.status.stopping && row && isCutOff(view, row, { group, home: source.node })) return true;
  // The last changes may not fit beside a copy that could still take over.
  const disk = row && standbyFaultsOf(row).disk;
  if (source.node.status.stopping && disk && !isBroken(disk.problem))
    return takesTasks(witnessOf(view, lease));
  // The former home is turning its volumes into the copy.
  if (row?.handedOver && !row.isDiscarded && !worstFaultOf(row)) return takesTasks(witnessOf(view, lease));
  // Ignore the copy's age during a shutdown. Its handover loses nothing, and needs the lease to go on.
  const limits = source.node.status.stopping ? { ...group, maxLossMs: Infinity } : group;
  return (
    lease.volumes.join() === group.volumes.join() &&
    chooseSuccessor(view, limits, source.node, nowMs).standbyId === lease.standbyId
  );
}

/** True if the copy would be too old by the end of this lease, because it was extended for a restart. */
export function isTooLong(view: ClusterView, lease: Readonly<Lease>, nowMs: number): boolean {
  const copy = lease.isExtended && standbys.rows(view).get(lease.standbyId)?.copy;
  const maxLossMs = copy && groupsIn(view).find((each) => overlap(each, lease))?.maxLossMs;
  return maxLossMs !== undefined && ageOf(copy!, nowMs) + slowFailoverMs > maxLossMs;
}

/** Offers leases. One that is no longer needed, or must be replaced, stays until its holder next renews it. */
export function planLeases(
  { view, nowMs, newId }: { view: ClusterView; nowMs: number; newId: IdSource },
  groups: readonly VolumeGroup[],
): Change[] {
  const all = [...leases.rows(view).all()];
  const ending = all.filter((lease) => isRevoked(view, lease) || isAbandoned(view, lease));
  const ended = new Set<Readonly<Lease>>();
  const offers: Change[] = [];
  for (const group of groups) {
    if (group.maxLossMs === undefined || ending.some((lease) => overlap(lease, group))) continue;
    const { volumes } = group;
    const source = sourceOf(view, volumes);
    if (source.state !== 'usable') continue;
    const { standbyId } = chooseSuccessor(view, group, source.node, nowMs);
    if (standbyId === undefined) continue;
    const [holderId, own] = [source.home.id, all.filter((lease) => overlap(lease, group))];
    // A node that has joined again has another ID, and never renews its earlier lease.
    for (const lease of own) if (lease.holderId !== holderId) ended.add(lease);
    if (own.every((lease) => ended.has(lease)))
      offers.push(leases.put({ id: newId(), volumes, holderId, standbyId }));
  }
  const updates = all.flatMap((lease) => {
    if (ended.has(lease)) return leases.delete(lease.id);
    if (isRevoked(view, lease)) return [];
    // A cluster that was forced or restored from an older state has one manager, and its leases may be out of date.
    if (lease.isConfirmed && view.managers().length < managersLeftMin)
      return leases.patch(lease, { isConfirmed: undefined });
    return ending.includes(lease) ? planAbandoned(view, lease) : [];
  });
  return [...updates, ...offers];
}

/** Explains a missing lease by whatever ended it, if that is known, because the user can fix that. */
function whyNoLease(view: ClusterView, group: VolumeGroup, home: NodeReference, nowMs: number): string {
  const [newest] = completeStandbysOf(view, group.volumes[0]!);
  if (newest === undefined) return 'there is no complete copy';
  const isOffered = [...leases.rows(view).all()].some(
    (each) => each.holderId === home.id && overlap(each, group),
  );
  const cause = whyStandbyCannot(view, group, newest) ?? whyNoRoom(view, group, newest);
  if (!isOffered && cause !== undefined)
    return `${cause}. Even once that is fixed it needs your promotion, because ${home.hostname} has no lease`;
  return (
    cause ??
    whyTooStale(view, group, newest, { nowMs, waitMs: isOffered ? 0 : usualFailoverMs }) ??
    (isOffered
      ? `node ${home.hostname} has not confirmed its lease since the failover last became possible`
      : `node ${home.hostname} has no lease, so it may still be writing`)
  );
}

/** Stores how long a failover must still wait, so that it is given up at once if the copy would be too old by then. */
export function planForecast(
  view: ClusterView,
  leaseId: string,
  { nowMs, waitMs }: { nowMs: number; waitMs: number },
): Change[] {
  const lease = leases.rows(view).get(leaseId);
  if (lease === undefined || waitMs > slowFailoverMs) return [];
  const outlastedAtMs = Math.floor(nowMs + waitMs);
  return Math.abs(outlastedAtMs - (lease.outlastedAtMs ?? 0)) < 2_000
    ? []
    : [leases.patch(lease, { outlastedAtMs })];
}

/** Ignores a forecast beyond the longest possible wait, because the clock must have been set back since. */
function forecastWaitMs({ outlastedAtMs = 0 }: Readonly<Lease>, nowMs: number): number {
  return outlastedAtMs - nowMs > slowFailoverMs ? 0 : Math.max(0, outlastedAtMs - nowMs);
}

type Verdict =
  | { standbyId: string; to: NodeReference; volumes: string[]; reason?: undefined }
  | { reason: string };
type Loss = { home: NodeReference; nowMs: number };

/** Says whether the standby may take over by itself from `home`, which is down. The promotion then waits for the lease to end. */
export function judgeFailover(
  view: ClusterView,
  group: VolumeGroup | undefined,
  { home, nowMs }: Loss,
): Verdict {
  if (group?.maxLossMs === undefined) return { reason: 'no service asks for an automatic failover' };
  const lease = confirmedLeaseOf(view, group.volumes, home);
  const cluster = whyClusterCannot(view, lease ? managersLeftMin : managersMin);
  if (cluster !== undefined) return { reason: cluster };
  if (isRebooting(view, home)) return { reason: `node ${home.hostname} is rebooting, and has newer data` };
  const row = lease && standbys.rows(view).get(lease.standbyId);
  if (row === undefined) return { reason: whyNoLease(view, group, home, nowMs) };
  const reason = whyStandbyCannot(view, group, row);
  if (reason !== undefined) return { reason };
  const node = resolveNode(view, row.node!);
  if (!isUp(node)) return { reason: `node ${row.node!.hostname} is reconnecting` };
  const volumes = volumesToTakeOver(view, group, lease!);
  const manual = usersOf(view, volumes).find(({ spec }) => forbidsFailover(spec))?.spec.Name;
  if (manual !== undefined)
    return {
      reason: `service ${manual} shares the copy and has ${serviceLabels.standby.failover.name}=manual`,
    };
  const left = servicesToStart(view, group, row)
    .flatMap((service) => localVolumeNames(view, service))
    .find((name) => nodeIdsOf(view, [name]).includes(home.id) && !confirmedLeaseOf(view, [name], home));
  if (left !== undefined) return { reason: `there is no complete copy of volume ${left}` };
  const stale = whyTooStale(view, group, row, { nowMs, waitMs: forecastWaitMs(lease!, nowMs) });
  return stale === undefined ? { standbyId: row.id, to: referenceTo(node), volumes } : { reason: stale };
}

/** Includes the copied volumes that left the group just before the loss, because they have no other standby. */
function volumesToTakeOver(view: ClusterView, group: VolumeGroup, lease: Readonly<Lease>): string[] {
  const { copy } = standbys.rows(view).get(lease.standbyId)!;
  return lease.volumes.filter(
    (name) =>
      group.volumes.includes(name) ||
      (Object.hasOwn(copy!.volumes, name) && sourceOf(view, [name]).home?.id === lease.holderId),
  );
}

/** Why an automatic promotion that has begun may not go on. */
export function whyNotAutomatic(
  view: ClusterView,
  promotion: Readonly<Promotion>,
  context: Loss,
): string | undefined {
  const group = groupsIn(view).find((each) => each.maxLossMs !== undefined && overlap(each, promotion));
  return judgeFailover(view, group && { ...group, volumes: promotion.volumes }, context).reason;
}

/**
 * A promotion from a home that has lost data waits for no lease, and relies on that home to stop the tasks. If the
 * leader began it, the labels must still allow its loss.
 */
export function whyNotWithoutData(
  view: ClusterView,
  promotion: Readonly<Promotion>,
  nowMs: number,
): string | undefined {
  const { id, from, isDataMissing, diskFault } = promotion;
  if (!isDataMissing) return undefined;
  if (isNodeGone(view, from)) return `node ${from.hostname} is down now, and may still be writing`;
  if (diskFault === undefined) return undefined;
  const group = groupsIn(view).find((each) => overlap(each, promotion));
  if (group?.maxLossMs === undefined) return 'no service asks for an automatic failover';
  return whyTooStale(view, group, standbys.rows(view).get(id)!, { nowMs, waitMs: 0 });
}
