/** What to tell the user about a standby on a node where its services could not start. Pure. */
import type { ClusterView, Node } from '#libs/model';
import { completeStandbysOf, resolveNode } from '#libs/orchestrator';
import { hasSpareNode, isInactive, takesTasks, whyUnsuitable } from './standby-nodes.js';
import { groupsIn, mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { sourceOf } from './volume-sources.js';

type Services = VolumeGroup['services'];

export const activation = ({ description }: Readonly<Node>): string =>
  `docker node update --availability active ${description.hostname}`;

export const whyStranded = (
  view: ClusterView,
  services: Services,
  node: Readonly<Node>,
): string | undefined => (isInactive(node) ? 'it takes no tasks' : whyUnsuitable(view, services, node));

/** What becomes of the services if the standby on `node` is promoted. Undefined if they start there. */
export function strandedOutcome(
  view: ClusterView,
  { group, services }: { group: VolumeGroup | undefined; services: Services },
  node: Readonly<Node>,
): string | undefined {
  // They start on a drained home, and move on when the next standby has caught up.
  if (group && node.spec.Availability === 'drain' && !whyUnsuitable(view, services, node)) return undefined;
  const isStopping = !takesTasks(node) && !isInactive(node);
  const obstacle = isStopping ? 'it is shutting down' : whyStranded(view, services, node);
  if (obstacle === undefined) return undefined;
  const canActivate = isInactive(node) && whyUnsuitable(view, services, node) === undefined;
  const wayOut = canActivate ? `. To start them at once, run "${activation(node)}"` : '';
  return `the services cannot run on ${node.description.hostname}: ${obstacle}. They will wait${wayOut}`;
}

/** What it does to the standbys if the node gets the spec that it has here. */
export function standbyEffectsOf(
  view: ClusterView,
  node: Readonly<Node>,
): { effects: string[]; warnings: string[] } {
  const [effects, warnings]: [string[], string[]] = [[], []];
  for (const group of groupsIn(view)) {
    const [volumes, services] = [group.volumes.join(', '), mainServicesOf(view, group)];
    const { home } = sourceOf(view, group.volumes);
    const [row] = completeStandbysOf(view, group.volumes[0]!);
    const holder = row && resolveNode(view, row.node);
    if (home === undefined || holder === undefined) continue;
    const isLeft = holder.id === node.id && whyStranded(view, services, node) !== undefined;
    if (!isLeft && (home.id !== node.id || node.spec.Availability !== 'drain')) continue;
    if (!hasSpareNode(view, services, home, holder))
      warnings.push(
        `${volumes} will have no standby that can take over, because no other node can run the services`,
      );
    else if (isLeft)
      effects.push(
        `The standby of ${volumes} moves to another node, and cannot take over until it is copied.`,
      );
  }
  return { effects, warnings };
}
