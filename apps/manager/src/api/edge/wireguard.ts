/** Encrypted traffic between nodes needs WireGuard on each of them. */
import { EnxameError, type ClusterView } from '#libs/model';

/**
 * Throws if a node that is not down lacks WireGuard. That node could neither reach encrypted destinations nor forward
 * clients to them. `what` begins the error message, as in "encrypted networks need".
 */
export function requireWireGuard(view: Pick<ClusterView, 'nodes'>, what: string): void {
  const without = [...view.nodes.all()].filter(
    ({ status }) => status.state !== 'down' && status.linkKey === undefined,
  );
  if (without.length === 0) return;
  const names = without.map(({ description }) => description.hostname).sort();
  throw new EnxameError(
    'not-implemented',
    `${what} WireGuard on every node, and ${names.join(', ')} ${names.length === 1 ? 'does' : 'do'} not have it. ` +
      'Install wireguard-tools and the WireGuard kernel module on each node listed, then restart enxame',
  );
}
