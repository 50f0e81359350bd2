/** Access to the engine port: identifies the other end by its certificate, and says what it may do. */
import type { Caller } from '#libs/docker-api';
import {
  EnxameError,
  heldImagesPath,
  leaderOfNode,
  managerOfNode,
  nodeHealth,
  selfTestFinish,
  selfTestReach,
  selfTestStart,
  relayPath,
  taskCheckPath,
  volumeCopies,
} from '#libs/model';
import { identityFromSubject, judgeManager, type ManagerRoster, type ManagerVerdict } from '#libs/pki';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';

/** The node's key and certificate, as `#libs/pki` reads them from disk. */
export interface EngineIdentity {
  /** Where the engine port is opened. */
  address: string;
  port: number;
  clusterId: string;
  keyPem: string;
  certificatePem: string;
  rootCertificatePem: string;
}

/** What this node knows of its cluster's managers. */
export interface KnownRoster {
  roster: ManagerRoster;
  /** False while the node has no session, because it may then have missed promotions. */
  isUpToDate: boolean;
}

/** The other end of a connection, by its certificate. */
export interface Peer {
  nodeId: string;
  /** Absent for a worker's certificate. */
  asManager?: ManagerVerdict;
}

/** Identifies the peer by its verified certificate. Throws `unauthorized` if the peer is not a node of this cluster. */
export function peerOf(connection: Duplex, clusterId: string, roster: ManagerRoster): Peer {
  if (!(connection instanceof TLSSocket) || !connection.authorized) {
    throw new EnxameError('unauthorized', "a certificate issued by this cluster's CA is required");
  }
  const { subject, valid_from: validFrom } = connection.getPeerCertificate() ?? {};
  const identity = subject && identityFromSubject(subject);
  if (identity?.clusterId !== clusterId) {
    throw new EnxameError('unauthorized', 'the client certificate does not belong to a node of this cluster');
  }
  const { nodeId, role } = identity;
  return role === 'manager' ? { nodeId, asManager: judgeManager(roster, { nodeId, validFrom }) } : { nodeId };
}

/** Only a current manager has a manager's rights. */
export function callerOf({ nodeId, asManager }: Peer): Caller {
  return { kind: 'node', nodeId, role: asManager === 'current' ? 'manager' : 'worker' };
}

const forManagers = new Set([
  heldImagesPath,
  leaderOfNode,
  nodeHealth,
  selfTestStart,
  selfTestReach,
  selfTestFinish,
  relayPath,
  taskCheckPath,
]);

/**
 * Throws unless the peer may call the path. Workers may only fetch images and copies of volumes, and renew leases.
 * Managers may call every public route, but under `/_enxame/` only those in `forManagers` and the manager's Docker API.
 */
export function requirePeerAccess(peer: Peer, path: string, { isUpToDate }: KnownRoster): void {
  const isDistribution = path === '/v2' || path.startsWith('/v2/') || path.startsWith(`${volumeCopies}/`);
  const isPrivate = path.startsWith('/_enxame/') && !forManagers.has(path) && !isManagerApi(path);
  if (isDistribution || (peer.asManager === 'current' && !isPrivate)) return;
  // While this node's list of managers may be stale, let an unknown manager announce itself as the leader. All managers
  // may have been replaced while this node was down.
  if (peer.asManager === 'unknown' && !isUpToDate && path === leaderOfNode) return;
  if (peer.asManager !== undefined && peer.asManager !== 'current') {
    throw new EnxameError('forbidden', `node ${peer.nodeId} is not a manager of this cluster`);
  }
  const role = peer.asManager === undefined ? 'worker' : 'manager';
  throw new EnxameError('forbidden', `a ${role} node may not call ${path} on another node`);
}

/** True for paths of the manager's Docker API. Its private routes (`/_enxame/`) are closed to other nodes. */
export function isManagerApi(path: string): boolean {
  if (!path.startsWith(`${managerOfNode}/`)) return false;
  return !/^(\/v\d+(\.\d+)?)?\/+_enxame(\/|$)/.test(path.slice(managerOfNode.length));
}
