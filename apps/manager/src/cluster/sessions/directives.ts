/** Directives for a node: the managers it may connect to, and the certificate it should hold once it may renew. Pure. */
import type { ClusterView, HeldTls, Node, NodeId } from '#libs/model';
import { hasIssuer, wantedTls, type ManagerRoster } from '#libs/pki';
import { managersOf, rosterOf, type ManagerPeer } from '../membership/role.js';
import { nextRenewals } from '../rotation/index.js';

export interface CommonDirectives {
  managers: ManagerPeer[];
  roster: ManagerRoster;
  wanted: HeldTls | undefined;
  /** True if the node needs a new certificate, but its turn to renew has not come. */
  isToWait(node: Pick<Node, 'id' | 'tls'>): boolean;
  /** `managers` and `roster` as a string, for comparison with what was last sent to a node. */
  managersText: string;
  wantedText: string;
}

/** Records when a session's node was asked to get a certificate from this issuer. */
export interface ToldSession {
  toldIssuer?: { publicKey: string; atMs: number };
}

export function commonDirectives(
  view: ClusterView,
  connected: ReadonlyMap<NodeId, ToldSession>,
  nowMs: number,
): CommonDirectives {
  const managers = managersOf(view);
  const roster = rosterOf(view);
  const managersText = JSON.stringify([managers, roster]);
  // The result lives for long, so its functions must not hold the view, which would keep every deleted row in memory.
  const { cluster, nodes } = view;
  // Stores of tests may hold a cluster without a CA.
  if (cluster === undefined || cluster.rootCa.certificatePem === '') {
    return { managers, roster, wanted: undefined, isToWait: () => false, managersText, wantedText: '' };
  }
  const wanted = wantedTls(cluster);
  let turn: ReadonlySet<NodeId> | undefined;
  const isInTurn = (id: NodeId): boolean => {
    // Computed lazily, because it is rarely needed.
    turn ??= nextRenewals({ cluster, nodes: nodes.all() }, toldAgo(connected, wanted, nowMs));
    return turn.has(id);
  };
  return {
    managers,
    roster,
    wanted,
    isToWait: ({ id, tls }) => !hasIssuer(tls, wanted) && !isInTurn(id),
    managersText,
    wantedText: JSON.stringify(wanted),
  };
}

function toldAgo(
  connected: ReadonlyMap<NodeId, ToldSession>,
  { issuerPublicKey }: HeldTls,
  nowMs: number,
): Map<NodeId, number | undefined> {
  const ago = new Map<NodeId, number | undefined>();
  for (const [id, { toldIssuer }] of connected) {
    ago.set(id, toldIssuer?.publicKey === issuerPublicKey ? nowMs - toldIssuer.atMs : undefined);
  }
  return ago;
}

/**
 * Returns the key with which a node seals its private key: empty for no sealing, or undefined to leave it unchanged. A
 * new manager gets no key until it is a voter, because it may restart before it has the cluster's settings, and nobody
 * would unlock it then.
 */
export function unlockKeyFor(
  { manager, spec }: Pick<Node, 'manager' | 'spec'>,
  { cluster }: Pick<ClusterView, 'cluster'>,
): string | undefined {
  // A demoted manager restarts as a worker, and workers are never locked.
  if (spec.Role === 'worker') return '';
  const isVoter = manager?.reachability === 'reachable' || manager?.reachability === 'unreachable';
  return isVoter ? (cluster?.unlockKey ?? '') : undefined;
}
