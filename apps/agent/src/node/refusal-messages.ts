/** The advice that `docker info` shows when the cluster no longer accepts this node. Pure. */
import type { EnxameError } from '#libs/model';
import { notYetValid, type NodeIdentity, type NodeRole } from '#libs/pki';
import { isClockError } from '#libs/rpc';

/** Adds advice to a manager's refusal, because the manager does not know what this node has missed. */
export function refusalMessage({ code, message }: EnxameError, role: NodeRole): string {
  if (code !== 'forbidden' && code !== 'unauthorized') return `the cluster refuses this node: ${message}`;
  const leave = role === 'manager' ? 'docker swarm leave --force' : 'docker swarm leave';
  const remedy = `run "${leave}" here and join again with a fresh token`;
  const isRemoved = code === 'forbidden';
  const when = "If the node was removed, or missed a rotation of the cluster's root certificate,";
  return `the cluster refuses this node (${message}). ${isRemoved ? 'To rejoin,' : when} ${remedy}`;
}

/**
 * Returns a message if a wrong clock keeps the node from connecting to its cluster, or would at the next connection.
 */
export function clockMessage(
  identity: NodeIdentity,
  refusal: EnxameError | undefined,
  nowMs: number,
): string | undefined {
  const fix = `If this node's clock is wrong, run "timedatectl set-ntp true"`;
  const root = notYetValid("the cluster's root certificate", identity.rootCertificatePem, nowMs);
  if (root !== undefined)
    return `${root}. ${fix}. If the clock is correct, the cluster was created on a machine whose clock was ahead`;
  const own = notYetValid("this node's certificate", identity.certificatePem, nowMs);
  if (own !== undefined)
    return `${own}. ${fix}. If the clock is correct, a manager with the correct time will renew the certificate`;
  if (refusal === undefined || !isClockError(refusal)) return undefined;
  return `${refusal.message}; this node's clock says ${new Date(nowMs).toISOString()}. ${fix}`;
}
