/**
 * A slot with more than one wanted task is in a handover, during a rollout or because its node is drained. The old task
 * is stopped as late as possible. With start-first, that is once the successor runs. With stop-first, it is once the
 * successor is prepared (image pulled and container created), so that a version that cannot even be prepared causes no
 * downtime. The old task is also stopped if the successor cannot be placed but would fit in the old task's place.
 */
import { heartbeatFailure, type ClusterView, type Node, type ServiceId, type Task } from '#libs/model';
import { DependencyGate } from './dependencies/dependency-gate.js';
import { rebalancingIn } from './moves.js';
import { isOnFirstTrial } from './rollouts/first-tasks.js';
import { isPausedRescue } from './rollouts/record.js';
import { standsInFor } from './rollouts/stand-ins.js';
import { hasOutlivedMonitor, isJustRestarted } from './rollouts/uptime.js';
import type { ServiceBoard, Slot } from './service-board.js';
import { isPastRestartDelay } from './start-gates.js';
import { isWriter } from './task-data.js';
import { isLive, isUnplaceable } from './task-predicates.js';
import { ownTime } from './term.js';
import { isStoppedForData } from './volumes/task-volumes.js';

/** After this time a task leaves a drained node even if its successor has not started. SwarmKit waits equally long. */
export const movePatienceMs = 60_000;
/**
 * How long to wait for a node that is down. It must outlast the removal gate's minute, which starts when the node falls
 * silent. Otherwise the gate would hold up a task that has already left the load balancers, with nothing serving.
 */
const downGatewayPatienceMs = 60_000;

export function planHandovers(board: ServiceBoard): void {
  const dependencies = new DependencyGate(board);
  // Counted as tasks stop, because searching for another one in every slot takes quadratic time.
  let connected: Set<Task['id']> | undefined;
  const hasStandIn = (task: Readonly<Task>): boolean => {
    connected ??= new Set(
      board
        .tasks()
        .filter((each) => isLive(each) && board.isRunning(each) && isConnected(board.input.view, each))
        .map(({ id }) => id),
    );
    return connected.size > Number(connected.has(task.id));
  };
  for (const slot of board.sortedSlots()) {
    const live = slot.tasks.filter(isLive);
    if (live.length < 2 || rebalancingIn(slot) !== undefined) continue;
    const staying = live.filter((task) => board.mayStay(slot, task));
    // A running task wins over a newer one, for example after a rollback or when a drained node is reactivated.
    const incoming = staying.find((task) => board.isRunning(task)) ?? staying.at(-1);
    if (incoming === undefined) continue;
    const outgoing = live.filter((task) => task.id !== incoming.id);
    for (const task of outgoing) {
      // While the successor waits for a dependency, stopping this task would leave the service without one.
      const isHeld = incoming.desiredState === 'ready';
      const isLast = isHeld && board.isRunning(task) && !board.mustLeave(task);
      if (
        (isLast || (isHeld && standsInFor(board, task, incoming))) &&
        dependencies.waitOf(slot, incoming) !== undefined
      )
        continue;
      if (staysForTrial(board, incoming, task) || !mayStop(board, slot, incoming, task)) continue;
      if (isLast && !hasStandIn(task)) {
        if (awaitsLostReplica(board, slot, task)) continue;
        if (isEntryAway(board, task)) {
          board.waitsForOtherService = true;
          continue;
        }
      }
      board.desire(task, 'shutdown');
      connected?.delete(task.id);
    }
  }
}

/**
 * True if this is a service's only task that is known to run, and a node that may send clients to it is briefly
 * disconnected. That node's gateway, published port or virtual IP would keep sending them to the stopped task. A replica
 * on such a node cannot stand in for it, because the node may be dead.
 */
export function isEntryAway(board: ServiceBoard, task: Readonly<Task>): boolean {
  const { Labels = {}, EndpointSpec } = board.service.spec;
  const isRouted = Object.keys(Labels).some((name) => /^(enxame|traefik)\.http\b/i.test(name));
  const isPublished = EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode !== 'host') === true;
  const { view } = board.input;
  const others = board.tasks().filter((other) => runsBeside(board, other, task));
  if (others.length > 0) return !others.some((other) => isConnected(view, other));
  const sendsClients = (node: Readonly<Node>): boolean =>
    isPublished || (isRouted && node.description.gateway !== undefined) || hasCaller(view, node, task);
  return [...view.nodes.all()].some(
    (node) => node.status.state !== 'ready' && sendsClients(node) && isExpectedBack(board, node),
  );
}

const runsBeside = (board: ServiceBoard, other: Readonly<Task>, task: Readonly<Task>): boolean =>
  other.id !== task.id && isLive(other) && board.isRunning(other);

const isConnected = (view: ClusterView, { nodeId }: Readonly<Task>): boolean =>
  view.nodes.get(nodeId ?? '')?.status.state === 'ready';

/** True if this is a service's only running task, and a replica that lost its node is about to run again. */
function awaitsLostReplica(board: ServiceBoard, slot: Slot, task: Readonly<Task>): boolean {
  if (board.tasks().some((other) => runsBeside(board, other, task))) return false;
  const endMs = board
    .tasks()
    .filter((other) => other.cause === 'drain' && isLive(other) && !isUnplaceable(other))
    .filter((other) => !slot.tasks.includes(other))
    .reduce(
      (last, other) => Math.max(last, ownTime(board.input, other, other.createdAtMs) + movePatienceMs),
      0,
    );
  return !board.hasReached(endMs);
}

function hasCaller(view: ClusterView, { id }: Readonly<Node>, task: Readonly<Task>): boolean {
  const others = view
    .tasksOfNode(id)
    .filter((other) => other.serviceId !== task.serviceId && other.status.state === 'running');
  return [...others.flatMap(({ networks }) => networks), ...view.attachmentsOfNode(id)].some((peer) =>
    task.networks.some(({ networkId }) => networkId === peer.networkId),
  );
}

/** While the new version is on trial, the old task serves beside it, unless both would write the same data. */
function staysForTrial(board: ServiceBoard, incoming: Readonly<Task>, outgoing: Readonly<Task>): boolean {
  const { view } = board.input;
  return (
    [incoming, outgoing].every((task) => board.isRunning(task)) &&
    !board.isCurrent(outgoing) &&
    !board.mustLeave(outgoing) &&
    !isWriter(view, outgoing) &&
    !outgoing.status.container?.hasAnonymousVolumes &&
    (isOnFirstTrial(board) ||
      isJustRestarted(board, incoming) ||
      (isPausedRescue(board.service) && !hasOutlivedMonitor(board, incoming)))
  );
}

/**
 * True while a rollback's task waits for an old one to stop. Keeping that for a node that is down would make the clients
 * of all other nodes stay on the version that somebody wants to leave.
 */
export function isRollbackWaiting(view: ClusterView, id: ServiceId): boolean {
  const { kind, state } = view.services.get(id)?.rollouts?.at(-1) ?? {};
  const waits = (task: Readonly<Task>): boolean => isLive(task) && task.desiredState === 'ready';
  return kind === 'rollback' && state === 'running' && view.tasksOfService(id).some(waits);
}

function isExpectedBack(board: ServiceBoard, { status, updatedAtMs }: Readonly<Node>): boolean {
  if (status.state !== 'down') return status.state === 'disconnected' || status.state === 'unknown';
  // Any other message means that the node announced its shutdown, so it forwards nothing any more.
  if (status.message !== heartbeatFailure) return false;
  const { view, nowMs } = board.input;
  if (isRollbackWaiting(view, board.service.id)) return false;
  // A time in the future comes from an earlier leader's clock.
  return updatedAtMs <= nowMs && !board.hasReached(updatedAtMs + downGatewayPatienceMs);
}

function mayStop(
  board: ServiceBoard,
  slot: Slot,
  incoming: Readonly<Task>,
  outgoing: Readonly<Task>,
): boolean {
  const { view, fitsInPlaceOf } = board.input;
  const serves = board.isRunning(outgoing) || standsInFor(board, outgoing, incoming);
  if (board.isRunning(incoming) || !serves) return true;
  const waits =
    incoming.startGate?.afterTask === outgoing.id ||
    (incoming.desiredState === 'ready' && board.isSingleWriter(incoming) && isWriter(view, outgoing));
  // Keep the old task until the successor's restart delay is over, or the slot would be empty during the delay.
  if (waits && incoming.status.state === 'ready' && isPastRestartDelay(board, incoming)) return true;
  const leaves = board.mustLeave(outgoing);
  if (isUnplaceable(incoming)) {
    if (fitsInPlaceOf(view, { incoming, outgoing })) return true;
    if (leaves && !maySoonBePlaced(board, incoming, outgoing)) return true;
    if (leaves) board.waitsForOtherService = true;
  }
  return leaves && board.hasReached(moveBeganAtMs(board, slot, incoming) + movePatienceMs);
}

/**
 * True if the successor may get a node soon: a node is reconnecting, or has just returned and the scheduler has not
 * considered it yet. Always false if the old task's machine is shutting down, or if the successor waits for its data.
 */
function maySoonBePlaced(
  { input }: ServiceBoard,
  incoming: Readonly<Task>,
  outgoing: Readonly<Task>,
): boolean {
  const { view, fitsInPlaceOf } = input;
  if (view.nodes.get(outgoing.nodeId ?? '')?.status.stopping !== undefined) return false;
  if (isStoppedForData(view, outgoing)) return false;
  return [...view.nodes.all()].some(({ id, spec, status, version }) => {
    if (id === outgoing.nodeId || spec.Availability !== 'active' || status.stopping !== undefined)
      return false;
    if (status.state === 'disconnected' || status.state === 'unknown') return true;
    return (
      version > incoming.version && fitsInPlaceOf(view, { incoming, outgoing: { ...outgoing, nodeId: id } })
    );
  });
}

// Measured from the first successor, not the newest, so that recreating a failed successor does not restart the clock.
function moveBeganAtMs({ input }: ServiceBoard, slot: Slot, incoming: Readonly<Task>): number {
  const began = slot.tasks.findLast((task) => task.cause === 'drain') ?? incoming;
  return Math.min(ownTime(input, began, began.createdAtMs), ownTime(input, incoming, incoming.createdAtMs));
}
