/**
 * A lost node's other tasks are replaced at once, while its database waits for the lease to end. They must not take the
 * room that it needs on the standby's node.
 */
import { wantedReplicas, type ClusterView, type NodeId, type Service } from '#libs/model';
import { isScheduled } from '../cron/labels.js';
import { volumeLocks } from './locks.js';
import { isPerNode, needsSeveralNodes } from './pins.js';
import { servingVersionOf } from './serving-versions.js';
import { worstFaultOf } from './standby-faults.js';
import { usersOf } from './standby-groups.js';
import { leases, promotions, standbys } from './standbys.js';
import { resolveNode, type NodeReference } from './tables.js';
import { dataNodesOf } from './volume-data.js';

interface Reservation {
  nanoCpus: number;
  memoryBytes: number;
}

export const movesWithVolumes = (view: ClusterView, service: Readonly<Service>): boolean =>
  !needsSeveralNodes(service.spec) && !isPerNode(service.spec) && !isScheduled(view, service);

/** What the replicas that move with the volumes reserve in all. */
export function reservationOfGroup(view: ClusterView, services: readonly Readonly<Service>[]): Reservation {
  const sum = { nanoCpus: 0, memoryBytes: 0 };
  for (const service of services.filter((each) => movesWithVolumes(view, each))) {
    const { NanoCPUs = 0, MemoryBytes = 0 } = service.spec.TaskTemplate.Resources?.Reservations ?? {};
    const replicas = wantedReplicas(service) ?? 0;
    sum.nanoCpus += replicas * NanoCPUs;
    sum.memoryBytes += replicas * MemoryBytes;
  }
  return sum;
}

/** An automatic failover that has not begun this long after its home went down has been refused. */
const failoverBeginsMs = 5_000;

/** `untilMs` is when the answer changes without any change in the store. */
export function roomForPromotions(
  view: ClusterView,
  nowMs: number,
): { rooms: (Reservation & { nodeId: NodeId })[]; untilMs: number } {
  let untilMs = Infinity;
  const targets = new Map<string, NodeId>();
  const expect = (volumes: readonly string[], to: NodeReference | undefined): void => {
    const node = to && resolveNode(view, to);
    if (node !== undefined) for (const name of volumes) targets.set(name, node.id);
  };
  // The tasks wait for the lock a moment longer than the promotion runs.
  for (const { id, operation } of volumeLocks.rows(view).all())
    if (operation === 'promotion') expect([id], dataNodesOf(view, id)[0]);
  for (const { volumes, holderId, standbyId, isConfirmed } of leases.rows(view).all()) {
    const standby = standbys.rows(view).get(standbyId);
    const home = view.nodes.get(holderId);
    if (!isConfirmed || home === undefined || standby?.isDiscarded) continue;
    const isDown = home.status.state === 'down';
    const isJustLost = isDown && Math.abs(nowMs - home.updatedAtMs) < failoverBeginsMs;
    if (isJustLost) untilMs = Math.min(untilMs, home.updatedAtMs + failoverBeginsMs);
    if (isJustLost || (!isDown && home.status.stopping !== undefined)) expect(volumes, standby?.node);
  }
  // A drain evicts the home's other tasks before its handover begins.
  for (const row of standbys.rows(view).all()) {
    const { volumes, node, copy, isDiscarded } = row;
    const [reference] = copy && !worstFaultOf(row) && !isDiscarded ? dataNodesOf(view, volumes[0]!) : [];
    const home = reference && resolveNode(view, reference);
    if (home?.spec.Availability === 'drain' && home.status.state === 'ready') expect(volumes, node);
  }
  for (const { state, volumes, to } of promotions.rows(view).all())
    if (state === 'running') expect(volumes, to);
  const rooms = [...new Set(targets.values())].map((nodeId) => {
    const volumes = [...targets.keys()].filter((name) => targets.get(name) === nodeId);
    const services = usersOf(view, volumes).map((each) => servingVersionOf(view, each) ?? each);
    return { nodeId, ...reservationOfGroup(view, services) };
  });
  return { rooms, untilMs };
}
