/** What to tell the user about a standby on a node where its services could not start. Pure. */
import type { ClusterView, Node } from '#libs/model';
import { isInactive, takesTasks, whyUnsuitable } from './standby-nodes.js';
import type { VolumeGroup } from './volume-groups.js';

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
