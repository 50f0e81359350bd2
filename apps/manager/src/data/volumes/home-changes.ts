/** Plans the store changes of `enxame volume forget` and `enxame volume use`. Neither touches any data. Pure. */
import { EnxameError, serviceLabels, type Change, type ClusterView } from '#libs/model';
import {
  homeOf,
  isActiveMove,
  isLostVolume,
  isNode,
  isPerNode,
  locationsOfVolume,
  operationOn,
  pinsVolumes,
  planFound,
  planStandbysKept,
  promotions,
  recordedLossOf,
  resolveNode,
  servicesMounting,
  standbyOwners,
  volumeHomes,
  volumeLocations,
  volumeMoves,
  type NodeReference,
} from '#libs/orchestrator';
import { leaseToOutlast } from '../standbys/failover-rules.js';
import { isCreatedAgain, originalsOf } from '../standbys/lost-originals.js';
import { firstLocation, recordedNodesOf } from './move-rules.js';
import { busy } from './volume-queue.js';

/** Forgets which node has the volume. The volume stays pinned if a service mounts it. */
export function planForgetting(view: ClusterView, volume: string): Change[] {
  const locations = locationsOfVolume(view, volume);
  const home = volumeHomes.rows(view).get(volume);
  if (locations.length === 0 && home === undefined && !isLostVolume(view, volume))
    throw new EnxameError(
      'not-found',
      `nothing to forget: the cluster has no record of which node has volume ${volume}`,
    );
  const changes = [
    ...forgetMove(view, volume),
    ...planFound(view, volume),
    ...planStandbysKept(view, volume),
    ...locations.map(({ id, version }) => volumeLocations.delete(id, version)),
  ];
  if (home === undefined) return changes;
  return [
    ...changes,
    servicesMounting(view, volume).length === 0
      ? volumeHomes.delete(volume, home.version)
      : volumeHomes.patch(home, { node: undefined, hasData: undefined, isShared: undefined }),
  ];
}

/** Makes the copy on this node the home. If the volume is pinned, tasks on other copies are then replaced. */
export function planNewHome(
  view: ClusterView,
  volume: string,
  node: NodeReference,
  copy?: Parameters<typeof isCreatedAgain>[0] & { lacksMount?: true },
): Change[] {
  const home = homeOf(view, volume);
  const locations = locationsOfVolume(view, volume);
  // Replicas on several nodes have separate data, and would lose it.
  if (home === undefined && recordedNodesOf(view, volume).length > 1)
    throw new EnxameError(
      'conflict',
      `volume ${volume} is not pinned. First add the label ${serviceLabels.volumes.policy.name}=pinned to a service that mounts it`,
    );
  // If the old home is given up, end its standbys but keep their data, which may be far newer than the chosen copy.
  const former = home?.node && resolveNode(view, home.node);
  const isAbandoned =
    former?.id !== node.id ||
    copy?.lacksMount ||
    recordedLossOf(view, [volume], node) !== undefined ||
    (copy !== undefined && isCreatedAgain(copy, originalsOf(view, [volume])[volume]));
  // A per-node service has its own directories, but if nobody pins the volume any more, the one on the home follows.
  const isPinned =
    standbyOwners(view).has(volume) || servicesMounting(view, volume).some(({ spec }) => pinsVolumes(spec));
  const follows = (location: (typeof locations)[number]): boolean =>
    home === undefined ||
    !isPerNode(view.serviceByName(location.service)?.spec) ||
    (!isPinned && isNode(view, location.node, former?.id ?? home.node?.id));
  return [
    ...forgetMove(view, volume),
    ...planFound(view, volume),
    ...(isAbandoned ? planStandbysKept(view, volume) : []),
    ...(home === undefined ? [] : [volumeHomes.patch(home, { node, hasData: true })]),
    ...(home === undefined && locations.length === 0 ? [firstLocation(volume, node)] : []),
    ...locations
      .filter(follows)
      // Writing a location again would mark the standby's copy as one of replaced data.
      .filter((each) => isAbandoned || each.node?.id !== node.id || (each.standIn ?? each.standInTask))
      .map((location) =>
        volumeLocations.patch(location, { node, standIn: undefined, standInTask: undefined }),
      ),
  ];
}

function forgetMove(view: ClusterView, volume: string): Change[] {
  const move = volumeMoves.rows(view).get(volume);
  if (isActiveMove(move))
    throw new EnxameError('conflict', `volume ${volume} is being moved. Cancel the move first`);
  // A promotion takes its lock only when the old node's lease has ended. Until then, that node may still be writing.
  const awaitsLease = [...promotions.rows(view).all()].some(
    (each) => each.state === 'running' && each.volumes.includes(volume) && leaseToOutlast(view, each),
  );
  const operation = awaitsLease ? 'promotion' : operationOn(view, volume);
  // A backup or an export does not block this: it only reads, and may be waiting for the node that the user is giving
  // up.
  if (operation === 'restore' || operation === 'import' || operation === 'undo' || operation === 'promotion')
    throw busy({ volume, operation });
  return move === undefined ? [] : [volumeMoves.delete(volume, move.version)];
}
