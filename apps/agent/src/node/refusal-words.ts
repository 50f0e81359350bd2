/** Advice in `docker info` where a cluster does not accept its node any more. Pure. */
import type { EnxameError } from '#libs/model';
import type { NodeRole } from '#libs/pki';

/** `refusal`: a manager's words, which knows nothing of what this node has missed. */
export function refusalWords({ code, message }: EnxameError, role: NodeRole): string {
  if (code !== 'forbidden' && code !== 'unauthorized') return `the cluster refuses this node: ${message}`;
  const leave = role === 'manager' ? 'docker swarm leave --force' : 'docker swarm leave';
  const remedy = `run "${leave}" here and join again with a fresh token`;
  const isRemoved = code === 'forbidden';
  const when = 'If it was removed, or the root of the cluster was replaced without it,';
  return `the cluster refuses this node (${message}). ${isRemoved ? 'To come back,' : when} ${remedy}`;
}
