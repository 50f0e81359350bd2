/** The state of each node for the store, from what its session shows. */
import type {
  Change,
  ClusterView,
  HeldTls,
  MachineStop,
  Node,
  NodeDescription,
  NodeId,
  NodeState,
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
  /** Of its encrypted links. */
  linkKey?: string;
  linksNodes?: true;
  /** If overlay traffic goes by IPv6. */
  ipv4Address?: string;
  /** The router that hides it, where its session shows one. */
  site?: string;
  /** Its machine is shutting down. */
  stopping?: MachineStop;
}

export interface NodeObservation {
  connected: boolean;
  /** The session was ended by the node's side, not by this manager for its silence. */
  hungUp: boolean;
  /** The node said that it does not come back. */
  left?: boolean;
  /** The agent said that it is being restarted. */
  restarting?: boolean;
  /** Why it cannot start containers now. */
  startFault?: string;
  /** Time of the last message of any session of this manager's life. */
  lastHeardMs: number;
  registration: NodeRegistration;
}

export interface NodeTimes {
  nowMs: number;
  /** When this manager began to lead. */
  startedAtMs: number;
  heartbeatPeriodMs: number;
  /** The node whose new key for encrypted links counts now: see `nextLinkKeyChange`. */
  linkKeyTurn?: NodeId | undefined;
}

/** Long enough for all nodes to hear of a key before the next one changes. */
export const linkKeyPauseMs = 20_000;

/** A node is down after this many periods without a message. */
export const missedPeriodsMax = 3;
/** Nodes that have not come back to a new leader get longer. */
export const graceMissedPeriodsMax = 6;
/**
 * A node that hung up lives: its kernel closed the connection, its containers and balancer work on, and its agent is
 * most likely being started again. That takes seconds on a busy machine, however short the heartbeat period is.
 */
export const restartGraceMs = 10_000;
/** The same for an agent that announced its restart, which an upgrade on a slow machine prolongs. */
export const announcedRestartGraceMs = 60_000;
/** How long a machine that reboots is expected back. Tasks whose volumes are on it wait for it that long. */
export const rebootWaitMs = 5 * 60_000;

/**
 * The node whose new link key the others hear of now. Nodes hear of keys by the very links that these make: one that missed
 * the keys of several others at once might find nobody. So keys change one after the other, while everybody listens.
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

/** Patches for the nodes whose stored state differs from what is observed. `only`: nodes that may; absent: all. */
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
  // A session by an encrypted link shows the node's own address, whatever is in between.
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
  if (observation?.left) return status('down', 'the node has left the cluster');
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
          observation.restarting
            ? "the node's daemon is restarting"
            : "the node's connection to the leader was closed",
        )
      : status('down', 'heartbeat failure');
  }
  const graceMs = Math.max(graceMissedPeriodsMax * times.heartbeatPeriodMs, restartGraceMs);
  if (silentMs >= graceMs) return status('down', 'heartbeat failure');
  return node.status.state === 'unknown'
    ? node.status
    : status('unknown', 'the node has not connected to the new leader yet');
}

function graceOf({ hungUp, restarting }: NodeObservation): number {
  if (!hungUp) return 0;
  return restarting === true ? announcedRestartGraceMs : restartGraceMs;
}
