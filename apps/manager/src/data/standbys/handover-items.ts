/** Tells a home which handovers its shutdown must wait for. With an automatic failover, its leases say that too. */
import { isWanted, type ClusterView, type HandoverItem, type Node } from '#libs/model';
import {
  dataNodesOf,
  mainObstacleOf,
  promotions,
  resolveNode,
  standbyFaultsOf,
  standbys,
  worstFaultOf,
  type Promotion,
  type Standby,
} from '#libs/orchestrator';
import type { ItemKind } from '../../cluster/sessions/item-kinds.js';
import { ageOf } from './copy-ages.js';
import { confirmedLeaseOf, failoverMs } from './failover-rules.js';
import { isSwitchedOffWithFailover, stretchedIntervalMs } from './plan-standbys.js';
import { groupsIn, mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { overlap } from './volume-sets.js';

/**
 * True while a manager's shutdown must wait for its services to run on their new home. Without it, the quorum to route
 * to them may be gone.
 */
function isArriving(view: ClusterView, promotion: Readonly<Promotion>): boolean {
  const { state, from, arrivals = {} } = promotion;
  const former = view.nodes.get(from.id);
  if (state !== 'done' || !former?.manager || former.status.stopping === undefined) return false;
  return groupsIn(view)
    .filter((group) => overlap(group, promotion))
    .flatMap((group) => mainServicesOf(view, group))
    .some(({ id }) => id in arrivals && view.tasksOfService(id).some(isWanted));
}

/**
 * Also true for a node that is reconnecting. Otherwise a change of leader would let the home shut down in the middle
 * of its handover.
 */
const mayTakeTasks = (node: Readonly<Node> | undefined): boolean =>
  node?.spec.Availability === 'active' && node.status.state !== 'down' && node.status.stopping === undefined;

function patienceFor(
  view: ClusterView,
  first: Readonly<Standby>,
  home: Readonly<Node>,
): Pick<HandoverItem, 'patienceMs'> {
  const managers = view.managers();
  const staying = managers.filter(
    ({ id, manager }) => id !== home.id && manager?.reachability !== 'unreachable',
  );
  // A full disk can stop its manager too. Without a quorum, there is no failover to leave time for.
  if (2 * staying.length <= managers.length) return {};
  const old = standbys.rows(view).get(confirmedLeaseOf(view, first.volumes, home)?.standbyId ?? '');
  if (!old?.copy || standbyFaultsOf(old).disk?.startsNothing) return {};
  const nowMs = Math.max(...[first, old, home, ...staying].map(({ updatedAtMs }) => updatedAtMs));
  const { maxLossMs = 0 } = groupsIn(view).find((group) => overlap(group, first)) ?? {};
  const leftMs = maxLossMs - ageOf(old.copy, nowMs) - failoverMs;
  return leftMs > 0 ? { patienceMs: leftMs } : {};
}

export const dueHandovers: ItemKind = {
  kind: 'volume-standbys/handover',
  ids: (view) => [
    ...new Set([...standbys.rows(view).all(), ...promotions.rows(view).all()].map(({ id }) => id)),
  ],
  build(view, id): HandoverItem | undefined {
    const promotion = promotions.rows(view).get(id);
    if (promotion !== undefined && isArriving(view, promotion))
      return { kind: 'volume-standbys/handover', id, nodeId: promotion.from.id, volumes: promotion.volumes };
    const row = standbys.rows(view).get(id);
    if (!row?.node || row.isDiscarded || mainObstacleOf(row)) return undefined;
    const home = view.nodes.get(dataNodesOf(view, row.volumes[0]!)[0]?.id ?? '');
    if (home === undefined || !mayTakeTasks(resolveNode(view, row.node))) return undefined;
    const item = { kind: 'volume-standbys/handover', id, nodeId: home.id, volumes: row.volumes } as const;
    const isDue =
      home.spec.Availability === 'drain' ||
      promotion?.state === 'running' ||
      isSwitchedOffWithFailover(view, home, row.volumes);
    // A shutdown goes on with a first copy only if no standby can take the last changes.
    if (row.copy === undefined)
      return isDue && home.status.stopping === 'poweroff' && !standbyFaultsOf(row).disk && !row.handedOver
        ? { ...item, isOnlyWay: true, ...patienceFor(view, row, home) }
        : undefined;
    const ageMs = ageOf(row.copy, promotion?.updatedAtMs ?? 0);
    const hasTimeToFailOver = (group: VolumeGroup): boolean =>
      confirmedLeaseOf(view, row.volumes, home) !== undefined &&
      (group.maxLossMs ?? 0) >= Math.max(ageMs, stretchedIntervalMs(row, group)) + 2 * failoverMs;
    const isOnlyWay =
      promotion?.state === 'running' &&
      groupsIn(view).some((group) => overlap(group, row) && !hasTimeToFailOver(group));
    return isDue ? { ...item, ...(isOnlyWay && { isOnlyWay }) } : undefined;
  },
  onChange({ table, id }, view, rebuild) {
    if (table === standbys.name || table === promotions.name) rebuild(id);
    if (table === 'nodes') for (const each of dueHandovers.ids(view)) rebuild(each);
    // The time for a first copy depends on the standby that it replaces.
    const changed = table === standbys.name ? standbys.rows(view).get(id) : undefined;
    if (changed && worstFaultOf(changed))
      for (const other of standbys.rows(view).all())
        if (!other.copy && overlap(other, changed)) rebuild(other.id);
  },
  audience: () => true,
};
