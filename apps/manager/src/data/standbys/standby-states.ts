/** How well each group of volumes is protected, for `enxame volume ls`, the status and the alerts. Pure. */
import {
  formatDuration,
  formatSpan,
  serviceLabels,
  settingsOf,
  withWarning,
  type ClusterView,
} from '#libs/model';
import {
  isCopyDamaged,
  isSameNode,
  leases,
  missingImagesOf,
  nodeOfKeptCopy,
  promotions,
  recordedLossOf,
  rejoinAdvice,
  replacedVolumesOf,
  replacementWarning,
  resolveNode,
  standbyFaultsOf,
  standbyOwners,
  standbys,
  volumeDataOf,
  worstFaultOf,
  type Standby,
} from '#libs/orchestrator';
import { about, advice, onNode, problem, takingOver, type Found, type Identified } from '#libs/status';
import { ageOf } from './copy-ages.js';
import { taskWithoutData } from './failed-disks.js';
import {
  chooseSuccessor,
  confirmedLeaseOf,
  failoverMs,
  isTooLong,
  judgeFailovers,
  managersMin,
} from './failover-rules.js';
import { newestFirst, stretchedIntervalMs } from './plan-standbys.js';
import { rebootWarning } from './promotion-rules.js';
import { splitOf } from './split-groups.js';
import { isInactive, takesTasks } from './standby-nodes.js';
import { activation, whyStranded } from './stranded-standbys.js';
import { uncopiedDataOf } from './uncopied-data.js';
import {
  groupsIn,
  groupsOf,
  isFinished,
  isUp,
  labelledServices,
  localVolumeNames,
  mainServicesOf,
  overlap,
  sourceOf,
  usersOf,
  type Source,
  type VolumeGroup,
} from './volume-groups.js';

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
  /** Set if a service asks for an automatic failover. `reason` is absent while the home has yet to confirm its lease. */
  failover?: { isReady: boolean; reason?: string | undefined };
}

/** A round may take this much longer than the interval before the copy is late. */
const graceMsMin = 30_000;
/** A home needs three renewals to confirm a new lease. */
const confirmationMsMax = 30_000;
const maxLossLabel = serviceLabels.standby.maxLossMs.name;

export function standbyStates(view: ClusterView, nowMs: number): StandbyState[] {
  const rows = newestFirst([...standbys.rows(view).all()].filter(({ isDiscarded }) => !isDiscarded));
  const groups = groupsOf(view);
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
    const { reason } =
      judgeFailovers(view, group, { home: source.home, nowMs }).find((each) => each.reason) ?? {};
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
function whyTooRare(standby: Readonly<Standby>, group: VolumeGroup): string | undefined {
  const { maxLossMs = Infinity } = group;
  const intervalMs = stretchedIntervalMs(standby, group);
  if (intervalMs + failoverMs <= maxLossMs) return undefined;
  const cause =
    intervalMs > group.intervalMs
      ? ` (each round pauses the services for ${Math.round(standby.copy!.pauseMs)} ms)`
      : '';
  return `its copy is updated only every ${formatDuration(Math.ceil(intervalMs / 1_000) * 1_000)}${cause}, a takeover needs a minute more, and ${maxLossLabel} allows ${formatDuration(maxLossMs)}`;
}

/** The lowest limit of a group counts, so this raises each one that is too low. */
function raiseMaxLoss(standby: Readonly<Standby>, group: VolumeGroup): string[] {
  // Pauses vary from round to round, so the limit leaves room for one that is twice as long.
  const longer = { ...standby, copy: { ...standby.copy!, pauseMs: 2 * standby.copy!.pauseMs } };
  const minutes = Math.ceil((stretchedIntervalMs(longer, group) + failoverMs) / 60_000);
  return group.services.flatMap(({ spec }) => {
    const { failover, maxLossMs } = settingsOf(spec).standby;
    return failover === 'auto' && maxLossMs < minutes * 60_000
      ? `docker service update --label-add ${maxLossLabel}=${minutes}m ${spec.Name}   # if you can afford to lose that much`
      : [];
  });
}

/** A standby is offered only if its promotion would be accepted. */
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
): Pick<StandbyState, 'condition' | 'reason'> {
  const { group, source, standby, unplaced, removed } = facts;
  if (source.state === 'down' || source.state === 'missing')
    return judgeLoss(view, standby?.copy ? standby : removed, source.reason);
  if (source.state === 'unclear') return { condition: 'failing', reason: source.reason };
  const [fault, noNode] = [worstFaultOf(standby), worstFaultOf(unplaced)];
  if (noNode) return { condition: 'no-node', reason: noNode.error };
  if (removed && !standby?.copy && !fault) {
    const next = standby ? `, and the new copy on ${standby.node?.hostname} is not complete yet` : '';
    return { condition: 'failing', reason: `node ${removed.node?.hostname} has left the cluster${next}` };
  }
  if (standby?.node === undefined) return { condition: 'copying' };
  const { hostname } = standby.node;
  if (resolveNode(view, standby.node)?.status.state === 'down')
    return { condition: 'failing', reason: `node ${hostname} is down` };
  if (fault) return { condition: 'failing', reason: fault.error };
  if (standby.copy === undefined) return { condition: 'copying' };
  const intervalMs = stretchedIntervalMs(standby, group);
  if (ageOf(standby.copy, nowMs) > intervalMs + Math.max(intervalMs, graceMsMin))
    return { condition: 'late', reason: source.state === 'busy' ? source.reason : undefined };
  const [missing] = missingImagesOf(standby, group.services);
  if (missing) return { condition: 'failing', reason: `${missing.what} is missing: ${missing.error}` };
  return { condition: 'ready' };
}

export function standbyFindings(view: ClusterView, nowMs: number): Identified[] {
  const ofVolumes = standbyStates(view, nowMs).flatMap((state) => {
    const found = findingOf(view, state, nowMs);
    const service = (state.group?.owner ?? usersOf(view, state.volumes)[0])?.spec.Name;
    return found ? about('standby', { type: 'volume', name: state.volumes[0]! }, { ...found, service }) : [];
  });
  const idle = labelledServices(view.services)
    .filter((service) => localVolumeNames(view, service).length === 0)
    .map(({ spec: { Name: name } }) => {
      const what = `Service ${name} has the label ${serviceLabels.standby.intervalMs.name}, but no named volume on its node's own disk.`;
      return about('standby', { type: 'service', name }, { ...problem(what), service: name });
    });
  // Admission cannot warn a new service, because only its node reads the image.
  const uncopied = groupsIn(view)
    .flatMap(({ services }) => services)
    .flatMap((service) => {
      const [name, data] = [service.spec.Name, uncopiedDataOf(view, service)];
      if (data.length === 0) return [];
      const what = `The standby leaves out ${data.join(' and ')}. If that is data which must outlive its node, copy it into a named volume, and mount that there.`;
      return about('standby', { type: 'service', name }, { ...advice(what), service: name }, 'uncopied');
    });
  return [...ofVolumes, ...idle, ...uncopied, ...divergedFindings(view)];
}

const isInUse = (view: ClusterView, volumes: readonly string[]): boolean =>
  usersOf(view, volumes).some(({ id }) =>
    view.tasksOfService(id).some(({ status }) => status.state === 'running'),
  );

function findingOf(view: ClusterView, state: StandbyState, nowMs: number): Found | undefined {
  const { volumes, group, source, standby, condition, reason, failover } = state;
  const subject = `${volumes.length === 1 ? 'volume' : 'volumes'} ${volumes.join(', ')}`;
  const [hostname, node] = [standby?.node?.hostname, standby?.node && resolveNode(view, standby.node)];
  const age = node && standby?.copy && formatSpan(Math.max(0, ageOf(standby.copy, nowMs)));
  const details = [age ? `The copy on ${hostname} is ${age} old.` : 'There is no complete copy.'];
  const list = 'enxame volume ls';
  const downNode =
    source.state === 'down' ? source.home.hostname : node?.status.state === 'down' ? hostname : undefined;
  const { error, cause, faultKind } = promotions.rows(view).get(standby?.id ?? '') ?? {};
  const attemptError =
    cause === 'failover' && faultKind && faultKind !== 'reboot-awaited' ? error : undefined;
  const loss = source.state === 'missing' ? source.loss : undefined;
  const obstacle = isUp(node)
    ? whyStranded(view, group ? mainServicesOf(view, group) : usersOf(view, volumes), node)
    : undefined;
  const activate = obstacle !== undefined && isInactive(node) ? [activation(node!)] : [];
  const move = source.state === 'usable' && standby ? describeMove(view, standby) : undefined;
  if (move !== undefined) details.push(move);
  if (
    (condition === 'failing' || condition === 'late') &&
    age &&
    failover?.reason &&
    failover.reason !== reason
  )
    details.push(`It would not take over by itself, because ${failover.reason}.`);
  switch (condition) {
    case 'needed': {
      const reboot = source.home && rebootWarning(view, source.home, group);
      if (failover?.isReady && attemptError) details.push(`The last attempt failed: ${attemptError}.`);
      if (failover?.isReady && reboot === undefined)
        return {
          ...problem(`The standby of ${subject} ${takingOver}, because ${reason}.`, list),
          details,
          causeNode: downNode,
        };
      if (loss?.how === 'unmounted')
        details.push('If that disk still works, mount it again, which loses nothing.');
      else if (source.state === 'missing' && isInUse(view, volumes))
        details.push(
          `Its tasks still run there. If a disk was mounted over the node's volumes, unmount it, which loses nothing. If it is busy, first restart Enxame there.`,
        );
      const rejoin = rejoinAdvice(view, volumes[0]!);
      if (rejoin !== undefined) details.push(rejoin);
      if (failover?.reason) details.push(`It does not take over by itself, because ${failover.reason}.`);
      else if (reboot !== undefined) details.push(`Node ${reboot}.`);
      return {
        ...problem(
          obstacle === undefined
            ? `The standby of ${subject} can take over, because ${reason}.`
            : `The standby of ${subject} is needed, because ${reason}, but the services cannot run on ${hostname}: ${obstacle}.`,
          ...activate,
          ...(loss ? jobRemovals(view, loss.volume) : []),
          withWarning(`enxame volume promote ${volumes[0]}   # shows what would be lost, and asks`, {
            warning: replacementWarning(view, standby!.copy!),
          }),
          ...(loss?.how === 'created-again' || loss?.how === 'unmounted'
            ? [
                `enxame volume use ${loss.volume} --on ${loss.hostname}   # goes on with the new volume, and keeps the standby's data`,
              ]
            : []),
        ),
        details,
        causeNode: downNode,
        // Somebody must act now, so an open alert about this standby or its node is sent again.
        ...(reboot === undefined && { severity: 'down' }),
      };
    }
    case 'no-node':
      return {
        ...problem(`No node can hold the standby of ${subject}: ${reason}.`, 'docker node ls'),
        details,
      };
    case 'failing': {
      const { parts = [], commands = [list] } = (group && splitOf(view, group)) ?? {};
      return {
        ...problem([`The standby of ${subject} is not ready: ${reason}.`, ...parts].join(' '), ...commands),
        details,
        causeNode: downNode,
      };
    }
    case 'late':
      return {
        ...problem(`The standby of ${subject} is late${reason ? `: ${reason}` : ''}.`, list),
        details,
      };
    case 'copying':
      return advice(`The first copy for the standby of ${subject} is being made.`, list);
    case 'ready': {
      if (obstacle !== undefined)
        return {
          ...problem(
            `The standby of ${subject} ${move ? 'is leaving' : 'is on'} ${hostname}, where the services cannot run: ${obstacle}.`,
            ...(move
              ? [list]
              : [...activate, 'docker node ls   # with another suitable node, it moves there']),
          ),
          details: failover ? [...details, 'For now, it would not take over by itself.'] : details,
        };
      if (standby?.copy?.readOnlyVolume !== undefined)
        return problem(
          `The disk of volume ${standby.copy.readOnlyVolume} on ${source.home?.hostname} has turned read-only.`,
          `enxame volume promote ${volumes[0]}   # loses nothing`,
        );
      // This follows every restore, and ends with the round that is under way.
      if (failover?.reason && replacedVolumesOf(view, standby!.copy!, nowMs).length > 0)
        return advice(
          `The standby of ${subject} would not take over by itself until it is updated, because ${failover.reason}.`,
          list,
        );
      // Late in the interval, the failover's own reason is only the copy's age.
      const tooRare = failover?.reason && whyTooRare(standby!, group!);
      if (tooRare)
        return problem(
          `The standby of ${subject} might not take over by itself, because ${tooRare}.`,
          ...raiseMaxLoss(standby!, group!),
          list,
        );
      if (failover?.reason)
        return problem(
          `The standby of ${subject} would not take over by itself, because ${failover.reason}.`,
          view.managers().length < managersMin ? 'docker node promote NODE' : list,
        );
      const intervalMs = stretchedIntervalMs(standby!, group!);
      if (!takesTasks(node) || intervalMs < 2 * group!.intervalMs) return undefined;
      return advice(
        `The standby of ${subject} is updated only every ${formatSpan(intervalMs)}, because each round pauses the services for ${Math.round(standby!.copy!.pauseMs)} ms.`,
        list,
      );
    }
  }
}

/** Says how far the standby's replacement is, if it has one with a node. */
function describeMove(view: ClusterView, old: Readonly<Standby>): string | undefined {
  const next = [...standbys.rows(view).all()].find(
    (row) => row.id !== old.id && row.node && !row.copy && !row.isDiscarded && overlap(row, old),
  );
  const [node, failure] = [next?.node, worstFaultOf(next)];
  return (
    node && `A new copy on ${node.hostname} ${failure ? `has failed: ${failure.error}` : 'is being made'}.`
  );
}

/** If only finished jobs mount the volume that is lost, the others need not go back to their copy. */
function jobRemovals(view: ClusterView, lost: string): string[] {
  const users = usersOf(view, [lost]);
  return users.length > 0 && users.every((each) => isFinished(view, each))
    ? [
        `docker service rm ${users.map(({ spec }) => spec.Name).join(' ')}   # enough if you do not need that volume`,
      ]
    : [];
}

function divergedFindings(view: ClusterView): Identified[] {
  return [...promotions.rows(view).all()].flatMap(({ from, diverged, isSetAside }) => {
    const node = resolveNode(view, from);
    if (!isUp(node) || !isSetAside) return [];
    return (diverged?.volumes ?? []).flatMap(({ name, keptAs }) => {
      // It is back in service.
      if (
        usersOf(view, [keptAs]).some((each) => standbyOwners(view).get(keptAs) === each) ||
        !nodeOfKeptCopy(view, keptAs)
      )
        return [];
      const found = advice(
        `Volume ${keptAs} on ${from.hostname} has the data from before the standby of ${name} was promoted, with the writes that were lost.`,
        `enxame volume export ${keptAs} -o ${keptAs}.tar --node ${node.description.hostname}`,
        onNode(node.status, `docker volume rm ${keptAs}   # if you do not need that data`),
      );
      const service = usersOf(view, [name])[0]?.spec.Name;
      return about('diverged', { type: 'volume', name }, { ...found, service }, keptAs);
    });
  });
}
