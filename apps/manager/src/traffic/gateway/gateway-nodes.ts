/**
 * Which nodes are gateways: those with the label `enxame.gateway=true`, or, if none has it, all nodes without
 * `enxame.gateway=false`.
 */
import type { ClusterView, Node } from '#libs/model';
import type { ItemKind } from '../../cluster/sessions/index.js';

export const gatewayNodeLabel = 'enxame.gateway';

function labelOf({ spec }: Readonly<Node>): string | undefined {
  return spec.Labels?.[gatewayNodeLabel]?.trim().toLowerCase();
}

/** For item kinds that only gateways may receive. */
export const gatewayAudience = {
  audience: (node) => labelOf(node) !== 'false',
  prefers: (node) => labelOf(node) === 'true',
} satisfies Partial<ItemKind>;

export function gatewayNodes(view: Pick<ClusterView, 'nodes'>): Readonly<Node>[] {
  const all = [...view.nodes.all()];
  const labelled = all.filter(gatewayAudience.prefers);
  return (labelled.length > 0 ? labelled : all).filter(gatewayAudience.audience);
}
