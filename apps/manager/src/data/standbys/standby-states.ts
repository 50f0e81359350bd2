/** How well each group of volumes is protected, for `enxame volume ls`, the status and the alerts. Pure. */
import { formatDuration, serviceLabels, type ClusterView } from '#libs/model';
import {
  isCopyDamaged,
  isSameNode,
  leases,
  missingImagesOf,
  promotions,
  recordedLossOf,
  replacedVolumesOf,
  resolveNode,
  standbyFaultsOf,
  standbys,
  volumeDataOf,
  worstFaultOf,
  type Standby,
} from '#libs/orchestrator';
import { ageOf } from './copy-ages.js';
import { taskWithoutData } from './failed-disks.js';
import { chooseSuccessor, confirmedLeaseOf, failoverMs, isTooLong, judgeFailover } from './failover-rules.js';
import { newestFirst, stretchedIntervalMs } from './plan-standbys.js';
import { strandedOutcome, whyStranded } from './stranded-standbys.js';
import { groupsIn, mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { overlap } from './volume-sets.js';
import { sourceOf, type Source } from './volume-sources.js';

/** `needed`: the home is down or has lost the data. */
export const standbyConditions = ['ready', 'copying', 'late', 'failing', 'no-node', 'needed'] as const;

export interface StandbyState {
  volumes: string[];
  /** Absent for a standby that is kept without a label, because its home is down or has lost the data. */
  group?: VolumeGroup;
  source: Source;
  /** The one with the newest copy, or else the one that is being filled. */
  standby?: Readonly<Standby> | undefined;
  condition: (typeof standbyConditions)[number];
  reason?: string | undefined;
  /** The copy is good, but the services could not run on its node. */
  isStranded?: true;
  /** Set if a service asks for an automatic failover. `reason` is absent while the home has yet to confirm its lease. */
  failover?: { isReady: boolean; reason?: string | undefined };
}

/** A round may take this much longer than the interval before the copy is late. */
const graceMsMin = 30_000;
/** A home needs three renewals to confirm a new lease. */
const confirmationMsMax = 30_000;
export const maxLossLabel = serviceLabels.standby.maxLossMs.name;

export function standbyStates(view: ClusterView, nowMs: number): StandbyState[] {
  const rows = newestFirst([...standbys.rows(view).all()].filter(({ isDiscarded }) => !isDiscarded));
  const groups = groupsIn(view);
  const ofGroups = groups.map((group): StandbyState => {
    const source = sourceOf(view, group.volumes);
    const own = rows.filter(
      (row) => overlap(row, group) && !(row.node && source.home && isSameNode(view, row.node, source.home)),
    );
    const standby = own.find(({ node }) => node && resolveNode(view, node));
    // Its row stays until another copy is complete, because the machine may join again.
    const removed = own.find(({ node }) => node && !resolveNode(view, node));
    const unplaced = own.find(({ node }) => node === undefined);
    const state = { volumes: group.volumes, group, source, standby };
    const isAskedFor = group.maxLossMs !== undefined || group.keptManualBy !== undefined;
    const failover = isAskedFor ? failoverOf(view, state, nowMs) : undefined;
    return {
      ...state,
      ...judge(view, { ...state, unplaced, removed }, nowMs),
      ...(failover && { failover }),
    };
  });
  const unlabelled = rows
    .filter((row) => row.copy !== undefined && !groups.some((group) => overlap(row, group)))
    .flatMap((standby): StandbyState[] => {
      const source = sourceOf(view, standby.volumes);
      if (source.state !== 'down' && source.state !== 'missing') return [];
      return [{ volumes: standby.volumes, source, standby, ...judgeLoss(view, standby, source.reason) }];
    });
  return [...ofGroups, ...unlabelled];
}

/** True while only a round, or the lease that follows it, is missing before the standby protects the present data. */
export function isCatchingUp(
  view: ClusterView,
  { source, standby, condition, failover }: StandbyState,
  nowMs: number,
): boolean {
  if (source.state !== 'usable' && source.state !== 'busy') return false;
  if (condition !== 'ready' && condition !== 'late') return condition === 'copying';
  return (
    standby?.copy === undefined ||
    replacedVolumesOf(view, standby.copy, nowMs).length > 0 ||
    (failover?.isReady === false && failover.reason === undefined)
  );
}

/** Gives the volumes that the copy lacks a state of their own, because the copy's age says nothing about them. */
export function splitByCopy(state: StandbyState): StandbyState[] {
  const { volumes, standby, condition } = state;
  const copied = volumes.filter((name) => Object.hasOwn(standby?.copy?.volumes ?? {}, name));
  if (standby === undefined || copied.length === 0 || copied.length === volumes.length) return [state];
  return [
    { ...state, volumes: copied },
    {
      ...state,
      volumes: volumes.filter((name) => !copied.includes(name)),
      standby: { ...standby, copy: undefined },
      condition: condition === 'ready' ? 'copying' : condition === 'needed' ? 'failing' : condition,
    },
  ];
}

function failoverOf(
  view: ClusterView,
  { group, source, standby }: Pick<StandbyState, 'source' | 'standby'> & { group: VolumeGroup },
  nowMs: number,
): NonNullable<StandbyState['failover']> {
  const not = (reason?: string) => ({ isReady: false, reason });
  if (group.keptManualBy !== undefined)
    return not(
      `service ${group.keptManualBy} shares the volumes and has ${serviceLabels.standby.failover.name}=manual`,
    );
  if (source.state === 'unclear') return not();
  if (source.state === 'missing') {
    const lost = recordedLossOf(view, group.volumes, source.home);
    const promotion = promotions.rows(view).get(standby?.id ?? '');
    const isUnderWay = promotion?.state === 'running' && promotion.diskFault !== undefined;
    if (lost?.loss.how !== 'disk-failed' && !taskWithoutData(view, group) && !isUnderWay)
      return not(`node ${source.home.hostname} is up`);
    const { reason } = chooseSuccessor(view, group, view.nodes.get(source.home.id)!, nowMs);
    return reason === undefined ? { isReady: true } : not(reason);
  }
  const lease = confirmedLeaseOf(view, group.volumes, source.home);
  if (source.state !== 'down' && lease !== undefined && isTooLong(view, lease, nowMs)) return not();
  if (source.state !== 'usable') {
    if (source.state === 'busy') return { isReady: lease !== undefined };
    const { reason } = judgeFailover(view, group, { home: source.home, nowMs });
    return reason === undefined ? { isReady: true } : not(reason);
  }
  const { reason } = chooseSuccessor(view, group, source.node, nowMs);
  if (reason !== undefined || standby?.copy === undefined) return not(reason);
  const tooRare = whyTooRare(standby, group);
  if (tooRare !== undefined) return not(tooRare);
  if (lease !== undefined) return { isReady: true };
  const offered = [...leases.rows(view).all()].find((each) => overlap(each, group));
  const isOverdue = offered !== undefined && nowMs > offered.createdAtMs + confirmationMsMax;
  return not(isOverdue ? `node ${source.home.hostname} has not confirmed its lease` : undefined);
}

/** Undefined unless the copy gets too old for an automatic failover between two rounds. */
export function whyTooRare(standby: Readonly<Standby>, group: VolumeGroup): string | undefined {
  const { maxLossMs = Infinity } = group;
  const intervalMs = stretchedIntervalMs(standby, group);
  if (intervalMs + failoverMs <= maxLossMs) return undefined;
  const cause =
    intervalMs > group.intervalMs
      ? ` (each round pauses the services for ${Math.round(standby.copy!.pauseMs)} ms)`
      : '';
  return `its copy is updated only every ${formatDuration(Math.ceil(intervalMs / 1_000) * 1_000)}${cause}, a takeover needs a minute more, and ${maxLossLabel} allows ${formatDuration(maxLossMs)}`;
}

/** Returns `needed` only if a promotion of the standby would be accepted. */
function judgeLoss(
  view: ClusterView,
  standby: Readonly<Standby> | undefined,
  reason: string,
): Pick<StandbyState, 'condition' | 'reason'> {
  if (standby?.copy === undefined) return { condition: 'failing', reason };
  if (isCopyDamaged(standby))
    return { condition: 'failing', reason: `${reason}, and ${standbyFaultsOf(standby).damage!.error}` };
  return standby.volumes.some((name) => volumeDataOf(view, name).standby)
    ? { condition: 'needed', reason }
    : {
        condition: 'failing',
        reason: `${reason}, and the standby's node ${standby.node?.hostname} ${standby.node && resolveNode(view, standby.node) ? 'cannot be reached' : 'has left the cluster'}`,
      };
}

function judge(
  view: ClusterView,
  facts: Pick<StandbyState, 'source' | 'standby'> & {
    group: VolumeGroup;
    unplaced: Readonly<Standby> | undefined;
    removed: Readonly<Standby> | undefined;
  },
  nowMs: number,
): Pick<StandbyState, 'condition' | 'reason' | 'isStranded'> {
  const { group, source, standby, unplaced, removed } = facts;
  const node = standby?.node && resolveNode(view, standby.node);
  const services = mainServicesOf(view, group);
  if (source.state === 'down' || source.state === 'missing') {
    const state = judgeLoss(view, standby?.copy ? standby : removed, source.reason);
    const waits = node && strandedOutcome(view, { group, services }, node);
    return state.condition === 'needed' && waits ? { ...state, isStranded: true } : state;
  }
  if (source.state === 'unclear') return { condition: 'failing', reason: source.reason };
  const [fault, noNode] = [worstFaultOf(standby), worstFaultOf(unplaced)];
  if (noNode) return { condition: 'no-node', reason: noNode.error };
  if (removed && !standby?.copy && !fault) {
    const next = standby ? `, and the new copy on ${standby.node?.hostname} is not complete yet` : '';
    return { condition: 'failing', reason: `node ${removed.node?.hostname} has left the cluster${next}` };
  }
  if (standby?.node === undefined) return { condition: 'copying' };
  const { hostname } = standby.node;
  if (node?.status.state === 'down') return { condition: 'failing', reason: `node ${hostname} is down` };
  if (fault) return { condition: 'failing', reason: fault.error };
  if (standby.copy === undefined) return { condition: 'copying' };
  const intervalMs = stretchedIntervalMs(standby, group);
  if (ageOf(standby.copy, nowMs) > intervalMs + Math.max(intervalMs, graceMsMin))
    return { condition: 'late', reason: source.state === 'busy' ? source.reason : undefined };
  const [missing] = missingImagesOf(standby, group.services);
  if (missing) return { condition: 'failing', reason: `${missing.what} is missing: ${missing.error}` };
  const stranded = whyStranded(view, services, node!);
  if (stranded !== undefined)
    return {
      condition: 'failing',
      reason: `the services cannot run on ${hostname}: ${stranded}`,
      isStranded: true,
    };
  return { condition: 'ready' };
}
