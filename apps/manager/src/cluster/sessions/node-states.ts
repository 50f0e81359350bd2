/** Derives each node's stored state from its session. */
import {
  heartbeatFailure,
  nodeHasLeft,
  type Change,
  type ClusterView,
  type HeldTls,
  type MachineStop,
  type Node,
  type NodeDescription,
  type NodeId,
  type NodeState,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';

/** Facts that a node reports when its session begins. */
export interface NodeRegistration {
  description: NodeDescription;
  address: string;
  enginePort?: number;
  tls?: HeldTls;
  dataPathAddress?: string;
  dataPathMtu?: number;
  /** The node's WireGuard public key. */
  linkKey?: string;
  linksNodes?: true;
  /** Set if overlay traffic uses IPv6. */
  ipv4Address?: string;
  /** The router that the node is behind, if its session reveals one. */
  site?: string;
  /** Set if the node's machine is shutting down. */
  stopping?: MachineStop;
}

export interface NodeObservation {
  connected: boolean;
  /** True if the node closed the session, rather than this manager timing it out. */
  hungUp: boolean;
  /** The node announced that it is not coming back. */
  left?: boolean;
  /** The agent said that it is being restarted. */
  restarting?: boolean;
  /** Why the node cannot start containers at the moment. */
  startFault?: string;
  /** When this leader last received a message from the node, in any session. */
  lastHeardMs: number;
  /** Whether the machine accepted a connection during the silence that began at `sinceMs`. */
  silence?: { sinceMs: number; isMachineUp: boolean };
  registration: NodeRegistration;
}

export interface NodeTimes {
  nowMs: number;
  /** When this manager became the leader. */
  startedAtMs: number;
  heartbeatPeriodMs: number;
  /** The node whose new link key may be stored now. See `nextLinkKeyChange`. */
  linkKeyTurn?: NodeId | undefined;
}

/** Long enough for all nodes to receive one key before the next one changes. */
export const linkKeyPauseMs = 20_000;

/** A node is down after this many periods without a message. */
export const missedPeriodsMax = 3;
/** The longer limit for nodes that have not connected to a new leader yet. */
export const graceMissedPeriodsMax = 6;
/**
 * A node that closed its session is alive: its kernel closed the connection, its containers and load balancer keep
 * working, and its agent is probably restarting. That takes seconds on a busy machine, however short the heartbeat
 * period is.
 */
export const restartGraceMs = 10_000;
/** The grace period for an agent that announced its restart. An upgrade on a slow machine takes longer. */
export const announcedRestartGraceMs = 60_000;
/** The stored message of a node that has announced its restart. A new leader reads it, so never change it. */
const restartingMessage = "the node's daemon is restarting";
/** How long to wait for a rebooting machine. Tasks whose volumes are on it wait that long too. */
export const rebootWaitMs = 5 * 60_000;

/**
 * Returns the node whose new link key may be distributed now. Keys are distributed over the links that they secure, so
 * a node that missed several key changes at once might be unable to reach any other. Keys therefore change one at a
 * time, and only while all live nodes are connected.
 */
export function nextLinkKeyChange(
  view: Pick<ClusterView, 'nodes'>,
  observations: ReadonlyMap<NodeId, NodeObservation>,
  { nowMs, changedAtMs }: { nowMs: number; changedAtMs: number },
): NodeId | undefined {
  const waiting = [...observations].find(
    ([
      id,
      {
        registration: { linkKey },
      },
    ]) => {
      const known = view.nodes.get(id)?.status.linkKey;
      return known !== undefined && linkKey !== undefined && linkKey !== known;
    },
  );
  if (waiting === undefined || nowMs - changedAtMs < linkKeyPauseMs) return undefined;
  const listens = ({ id, status }: Readonly<Node>): boolean =>
    status.state === 'down' || observations.get(id)?.connected === true;
  return [...view.nodes.all()].every(listens) ? waiting[0] : undefined;
}

/**
 * Returns patches for the nodes whose stored state differs from the observed one. `only` limits the nodes to check, and
 * defaults to all.
 */
export function planNodeStates(
  view: Pick<ClusterView, 'nodes'>,
  observations: ReadonlyMap<NodeId, NodeObservation>,
  times: NodeTimes,
  only?: Iterable<NodeId>,
): Change[] {
  const changes: Change[] = [];
  const nodes = only === undefined ? view.nodes.all() : [...only].flatMap((id) => view.nodes.get(id) ?? []);
  for (const node of nodes) {
    const observation = observations.get(node.id);
    const status = observedStatus(node, observation, times);
    const description = observation?.registration.description ?? node.description;
    const tls = observation?.registration.tls ?? node.tls;
    const fields = {
      ...(isDeepStrictEqual(status, node.status) ? {} : { status }),
      ...(isDeepStrictEqual(description, node.description) ? {} : { description }),
      ...(isDeepStrictEqual(tls, node.tls) ? {} : { tls }),
    };
    if (Object.keys(fields).length > 0)
      changes.push({ op: 'patch', table: 'nodes', id: node.id, fields } as Change);
  }
  return changes;
}

function observedStatus(
  node: Readonly<Node>,
  observation: NodeObservation | undefined,
  times: NodeTimes,
): Node['status'] {
  const address = observation?.registration.address ?? node.status.address;
  const enginePort = observation?.registration.enginePort ?? node.status.enginePort;
  const { dataPathAddress, dataPathMtu, linksNodes, ipv4Address, ...told } =
    observation?.registration ?? node.status;
  const linkKey =
    told.linkKey && node.id !== times.linkKeyTurn ? (node.status.linkKey ?? told.linkKey) : told.linkKey;
  // Keep the stored site: a session over an encrypted link shows the node's own address, even if a router is in
  // between.
  const site =
    observation?.registration.site ?? (address === node.status.address ? node.status.site : undefined);
  const silentMs = times.nowMs - (observation?.lastHeardMs ?? Math.max(times.startedAtMs, node.createdAtMs));
  const { stopping } = told;
  const isExpectedBack = stopping === 'reboot' && silentMs < rebootWaitMs;
  const status = (state: NodeState, message: string): Node['status'] => ({
    state,
    message,
    address,
    ...(enginePort === undefined ? {} : { enginePort }),
    ...(dataPathAddress === undefined ? {} : { dataPathAddress }),
    ...(dataPathMtu === undefined ? {} : { dataPathMtu }),
    ...(linkKey === undefined ? {} : { linkKey }),
    ...(linksNodes ? { linksNodes } : {}),
    ...(ipv4Address === undefined ? {} : { ipv4Address }),
    ...(site === undefined ? {} : { site }),
    ...(stopping !== undefined && (state !== 'down' || isExpectedBack) ? { stopping } : {}),
  });
  if (
    stopping !== undefined &&
    (observation?.left || (!observation?.connected && node.status.state === 'down'))
  )
    return status('down', isExpectedBack ? 'the machine is rebooting' : 'the machine has shut down');
  if (observation?.left) return status('down', nodeHasLeft);
  if (observation?.connected) {
    if (stopping !== undefined) return status('ready', 'the machine is shutting down');
    const { startFault } = observation;
    return startFault === undefined
      ? status('ready', '')
      : { ...status('ready', startFault), startFault: true };
  }
  if (node.status.state === 'down') return node.status;
  if (observation) {
    return silentMs < Math.max(missedPeriodsMax * times.heartbeatPeriodMs, graceOf(observation))
      ? status(
          'disconnected',
          observation.restarting ? restartingMessage : "the node's connection to the leader was closed",
        )
      : status('down', heartbeatFailure);
  }
  // Read the announcement of a restart from the store, because an earlier leader may have received it. That is always
  // so when the leader's own daemon restarts.
  const isRestarting = node.status.state === 'disconnected' && node.status.message === restartingMessage;
  const graceMs = Math.max(
    graceMissedPeriodsMax * times.heartbeatPeriodMs,
    isRestarting ? announcedRestartGraceMs : restartGraceMs,
  );
  if (silentMs >= graceMs) return status('down', heartbeatFailure);
  return isRestarting || node.status.state === 'unknown'
    ? node.status
    : status('unknown', 'the node has not connected to the new leader yet');
}

/**
 * True for a minute after a node's agent has ended or hung on a machine that stays up. The node may count as down by then, but
 * its kernel still balances connections, and the agent may be back soon.
 */
export function isAgentAway(observation: NodeObservation | undefined, nowMs: number): boolean {
  if (observation === undefined) return false;
  const { connected, hungUp, silence, left, registration, lastHeardMs } = observation;
  const hangs = silence?.sinceMs === lastHeardMs && silence.isMachineUp;
  if (!hangs && (connected || !hungUp)) return false;
  return !left && registration.stopping === undefined && nowMs - lastHeardMs < announcedRestartGraceMs;
}

function graceOf({ hungUp, restarting }: NodeObservation): number {
  if (!hungUp) return 0;
  return restarting === true ? announcedRestartGraceMs : restartGraceMs;
}
