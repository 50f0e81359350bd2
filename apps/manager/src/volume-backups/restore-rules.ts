/** Chooses the backup and the node for a restore, before anything is changed. Pure. */
import { isCommandRun, satisfiesConstraints, type ClusterView, type Node, type Service } from '#libs/model';
import { fixedVolumesOf, resolveNode, servicesMounting, type NodeReference } from '#libs/orchestrator';
import { dataNodesOf, refusal, whyUnusable } from './backup-sources.js';

export { parseLimitMs } from '#libs/orchestrator';

/** Leaves out the jobs of `enxame run`: they are bound to the data's old node, and end with the restore. */
function servicesOf(view: ClusterView, volumes: readonly string[]): Readonly<Service>[] {
  return volumes.flatMap((name) => servicesMounting(view, name)).filter(({ spec }) => !isCommandRun(spec));
}

/** The other volumes that the services of these volumes mount. */
function companionsOf(view: ClusterView, volumes: readonly string[]): string[] {
  const mounted = servicesOf(view, volumes).flatMap(({ spec }) => [
    ...fixedVolumesOf(spec.TaskTemplate).keys(),
  ]);
  return [...new Set(mounted)].filter((name) => !volumes.includes(name));
}

function liveNodes(view: ClusterView, references: readonly NodeReference[]): Readonly<Node>[] {
  return references
    .flatMap((reference) => resolveNode(view, reference) ?? [])
    .filter(({ status }) => status.state !== 'down');
}

const holdersOf = (view: ClusterView, volumes: readonly string[]): Readonly<Node>[] =>
  liveNodes(
    view,
    volumes.flatMap((name) => dataNodesOf(view, name)),
  );

/** Why the services of the volumes could not follow them to this node. */
function obstacleOn(view: ClusterView, volumes: readonly string[], node: Readonly<Node>): string | undefined {
  const { hostname } = node.description;
  for (const { spec } of servicesOf(view, volumes)) {
    if (node.spec.Availability !== 'active') return `node ${hostname} is not accepting tasks`;
    const constraints = spec.TaskTemplate.Placement?.Constraints;
    if (!satisfiesConstraints(node, constraints))
      return `service ${spec.Name} cannot run on node ${hostname} because of its constraints (${constraints?.join(', ')})`;
  }
  const away = companionsOf(view, volumes).find((name) =>
    dataNodesOf(view, name).some(({ id }) => id !== node.id),
  );
  return away && `the service also needs volume ${away}, which is not on node ${hostname}`;
}

export function requireUsable(node: Readonly<Node>): Readonly<Node> {
  const reason = whyUnusable(node);
  if (reason !== undefined) throw refusal(`node ${node.description.hostname} ${reason}`);
  return node;
}

/** The volumes' own node. If that is gone, the node of the service's other volumes, or else the emptiest that suits the services. */
export function chooseNode(
  view: ClusterView,
  volumes: readonly string[],
  found: readonly NodeReference[] = [],
): Readonly<Node> {
  const [holder] = [
    ...holdersOf(view, volumes),
    ...liveNodes(view, found),
    ...holdersOf(view, companionsOf(view, volumes)),
  ];
  if (holder !== undefined) return requireUsable(holder);
  const constraints = servicesOf(view, volumes).flatMap(
    ({ spec }) => spec.TaskTemplate.Placement?.Constraints ?? [],
  );
  const fit = (node: Readonly<Node>): number =>
    2 * Number(satisfiesConstraints(node, constraints)) + Number(node.spec.Availability === 'active');
  const [best] = [...view.nodes.all()]
    .filter((node) => node.status.state === 'ready' && whyUnusable(node) === undefined)
    .sort((a, b) => fit(b) - fit(a) || view.tasksOfNode(a.id).length - view.tasksOfNode(b.id).length);
  if (best === undefined) throw refusal('no node that supports volume backups is ready');
  return best;
}

/** Throws if the restore would take the volumes from a working node to one where their services cannot run. Returns warnings. */
export function checkRestore(view: ClusterView, volumes: readonly string[], node: Readonly<Node>): string[] {
  const obstacle = obstacleOn(view, volumes, node);
  if (obstacle !== undefined && holdersOf(view, volumes).some(({ id }) => id !== node.id))
    throw refusal(obstacle);
  const companions = companionsOf(view, volumes);
  return [
    ...(obstacle === undefined ? [] : [`tasks will wait after the restore: ${obstacle}`]),
    ...(companions.length === 0
      ? []
      : [
          `${companions.join(', ')} will not be restored. If the data must match, name all volumes in one command`,
        ]),
    ...volumes.flatMap((name) =>
      dataNodesOf(view, name)
        .filter(({ id }) => id !== node.id)
        .map(
          ({ hostname }) =>
            `the copy of ${name} on ${hostname} will no longer be used, although it may have newer data`,
        ),
    ),
  ];
}
