/** What `enxame status` and the alerts say about standbys. Pure. */
import {
  formatSpan,
  serviceLabels,
  settingsOf,
  withWarning,
  type ClusterView,
  type Service,
} from '#libs/model';
import {
  labelledServices,
  nodeOfKeptCopy,
  promotions,
  rejoinOf,
  replacedVolumesOf,
  replacementWarning,
  resolveNode,
  standbyOwners,
  standbys,
  usersOf,
  worstFaultOf,
  type Standby,
} from '#libs/orchestrator';
import { about, advice, problem, takingOver, type Found, type Identified } from '#libs/status';
import { ageOf } from './copy-ages.js';
import { failoverMs, managersMin } from './failover-rules.js';
import { pathMountsOf } from './group-rules.js';
import { stretchedIntervalMs } from './plan-standbys.js';
import { rebootWarning } from './promotion-rules.js';
import { splitOf } from './split-groups.js';
import { isInactive, takesTasks } from './standby-nodes.js';
import { maxLossLabel, standbyStates, whyTooRare, type StandbyState } from './standby-states.js';
import { activation, whyStranded } from './stranded-standbys.js';
import { uncopiedDataOf } from './uncopied-data.js';
import { groupsIn, isFinished, mainServicesOf, volumesUsedBy, type VolumeGroup } from './volume-groups.js';
import { localVolumeNames, nodeIdsOf, overlap } from './volume-sets.js';
import { isUp } from './volume-sources.js';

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
  // Report anonymous volumes here, because admission cannot see an image's VOLUME.
  const uncopied = groupsIn(view)
    .flatMap(({ services }) => services)
    .flatMap((service) => {
      const [name, data] = [service.spec.Name, uncopiedDataOf(view, service)];
      if (data.length === 0) return [];
      const what = `The standby leaves out ${data.join(' and ')}. If that is data which must outlive its node, copy it into a named volume, and mount that there.`;
      return about('standby', { type: 'service', name }, { ...advice(what), service: name }, 'uncopied');
    });
  return [
    ...ofVolumes,
    ...idle,
    ...uncopied,
    ...groupsIn(view).flatMap((group) => misfitsOf(view, group)),
    ...divergedFindings(view),
  ];
}

/** What admission refuses, but a service of an earlier version, or a rollback, may have. */
function misfitsOf(view: ClusterView, group: VolumeGroup): Identified[] {
  const volume = group.volumes[0]!;
  // A task that waits for its volumes has a finding of its own.
  const services = usersOf(view, group.volumes).filter((each) => isRunning(view, each));
  const volumes = [...new Set([...group.volumes, ...services.flatMap((each) => volumesUsedBy(view, each))])];
  const split = nodeIdsOf(view, group.volumes).length === 1 && splitOf(view, { ...group, services, volumes });
  const found = [...view.services.all()]
    .flatMap(({ spec }) => pathMountsOf(spec, group.volumes))
    .map((what) => problem(`A drain would wait, because ${what}.`));
  if (split)
    found.unshift(
      problem(
        [`The standby of volume ${volume} leaves out volumes on other nodes.`, ...split.parts].join(' '),
        ...split.commands,
      ),
    );
  return found.map((each, at) =>
    about(
      'standby',
      { type: 'volume', name: volume },
      { ...each, service: group.owner.spec.Name },
      `misfit-${at}`,
    ),
  );
}

const isRunning = (view: ClusterView, { id }: Readonly<Service>): boolean =>
  view.tasksOfService(id).some(({ status }) => status.state === 'running');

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
  const obstacle =
    node && (state.isStranded || (isUp(node) && !(group && condition === 'needed')))
      ? whyStranded(view, group ? mainServicesOf(view, group) : usersOf(view, volumes), node)
      : undefined;
  const activate = obstacle !== undefined && isInactive(node) ? [activation(node!)] : [];
  const move = source.state === 'usable' && standby ? describeMove(view, standby) : undefined;
  if (move !== undefined) details.push(move);
  if (
    (condition === 'failing' || condition === 'late') &&
    !state.isStranded &&
    age &&
    failover?.reason &&
    failover.reason !== reason
  )
    details.push(`It would not take over by itself, because ${failover.reason}.`);
  if (state.isStranded && condition !== 'needed')
    return {
      ...problem(
        `The standby of ${subject} ${move ? 'is leaving' : 'is on'} ${hostname}, where the services cannot run: ${obstacle}.`,
        ...(move ? [list] : [...activate, 'docker node ls   # with another suitable node, it moves there']),
      ),
      details: failover ? [...details, 'For now, it would not take over by itself.'] : details,
    };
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
      else if (source.state === 'missing' && usersOf(view, volumes).some((each) => isRunning(view, each)))
        details.push(
          `Its tasks still run there. If a disk was mounted over the node's volumes, unmount it, which loses nothing. If it is busy, first restart Enxame there.`,
        );
      const rejoin = rejoinOf(view, volumes[0]!);
      if (failover?.reason) details.push(`It does not take over by itself, because ${failover.reason}.`);
      else if (reboot !== undefined) details.push(`Node ${reboot}.`);
      return {
        ...problem(
          obstacle === undefined
            ? `The standby of ${subject} can take over, because ${reason}.`
            : `The standby of ${subject} is needed, because ${reason}, but the services cannot run on ${hostname}: ${obstacle}.`,
          ...(rejoin
            ? [`${rejoin.command}   # loses nothing if ${rejoin.hostname} has joined again with its data`]
            : []),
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
      // Check the interval first, because the failover's own reason would name only the copy's age.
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
          group!.keptManualBy
            ? `docker service update --label-rm ${serviceLabels.standby.failover.name} ${group!.keptManualBy}`
            : view.managers().length < managersMin
              ? 'docker node promote NODE'
              : list,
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

/** Suggests removing the jobs if only finished ones mount the lost volume. The other volumes then keep their latest writes. */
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
      // Skip a copy that is in use again.
      if (
        usersOf(view, [keptAs]).some((each) => standbyOwners(view).get(keptAs) === each) ||
        !nodeOfKeptCopy(view, keptAs)
      )
        return [];
      const found = advice(
        `Volume ${keptAs} on ${from.hostname} has the data from before the standby of ${name} was promoted, with the writes that were lost.`,
        `enxame volume export ${keptAs} -o ${keptAs}.tar --node ${node.description.hostname}`,
        `enxame volume rm ${keptAs}   # if you do not need that data`,
      );
      const service = usersOf(view, [name])[0]?.spec.Name;
      return about('diverged', { type: 'volume', name }, { ...found, service }, keptAs);
    });
  });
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
