/** Tells the nodes which built images to keep, and chooses the two nodes that must have each one. */
import { builtImagesKind, normalArchitecture, memoized, settingsOf } from '#libs/model';
import type {
  BuiltImage,
  BuiltImagesItem,
  ClusterView,
  Node,
  NodeId,
  Service,
  ServiceSpec,
} from '#libs/model';
import { deployments, historyOf, type Deployment } from '../../releases/deployments/deployment-table.js';
import type { ItemKind } from './item-kinds.js';

const keepersPerImage = 2;

/** Managers come first, because images are built there. Undefined for a node that cannot keep images. */
function rankOf(node: Readonly<Node> | undefined): number | undefined {
  if (node === undefined || node.status.state === 'down') return undefined;
  return node.manager === undefined ? 1 : 0;
}

const keepersByArchitecture = memoized((nodes: ClusterView['nodes']): ReadonlyMap<string, NodeId[]> => {
  const keepers = new Map<string, NodeId[]>();
  const able = [...nodes.all()].filter((node) => rankOf(node) !== undefined);
  for (const { id, description } of able.sort((a, b) => rankOf(a)! - rankOf(b)! || (a.id < b.id ? -1 : 1))) {
    for (const key of new Set(['', normalArchitecture(description.platform.architecture)]))
      keepers.set(key, [...(keepers.get(key) ?? []), id].slice(0, keepersPerImage));
  }
  return keepers;
});

export function builtImagesOf(
  view: ClusterView,
  { spec, previousSpec, previousRevisionId }: Readonly<Service>,
): BuiltImage[] {
  const revision = previousRevisionId && view.revisions.get(previousRevisionId);
  return builtImagesIn(view, [
    spec,
    previousSpec,
    revision && { Labels: revision.serviceLabels, TaskTemplate: revision.taskTemplate },
  ]);
}

/** `enxame stack undo` needs the images of a stack's last two versions that succeeded, including those of pruned services. */
export function builtImagesOfDeployment(view: ClusterView, id: string): BuiltImage[] {
  const row = deployments.rows(view).get(id);
  if (row?.state !== 'succeeded') return [];
  const versions = historyOf(view, row.stack).filter(({ state }) => state === 'succeeded');
  const keyOf = ({ content }: typeof row): string =>
    builtImagesIn(view, builtSpecsOf(content))
      .map(({ reference }) => reference)
      .sort()
      .join();
  const lastKeys = [...new Set(versions.toReversed().map(keyOf))].slice(0, 2);
  return lastKeys.includes(keyOf(row)) ? builtImagesIn(view, builtSpecsOf(row.content)) : [];
}

/** Memoized, because each record of a stack's history is compared with all others. */
const builtSpecsOf = memoized(({ services }: Deployment['content']) =>
  services.flatMap(({ spec }) => (settingsOf(spec).compose.build ? spec : [])),
);

function builtImagesIn(
  view: ClusterView,
  versions: readonly (Pick<ServiceSpec, 'Labels' | 'TaskTemplate'> | undefined)[],
): BuiltImage[] {
  const images = new Map<string, BuiltImage>();
  for (const version of versions) {
    const digest = version && settingsOf(version).compose.build?.digest;
    const { ContainerSpec: container, Placement: placement } = version?.TaskTemplate ?? {};
    if (digest === undefined || !container?.Image.endsWith(`@${digest}`)) continue;
    const architecture = normalArchitecture(placement?.Platforms?.[0]?.Architecture ?? '');
    images.set(container.Image, {
      reference: container.Image,
      keepers: keepersByArchitecture(view.nodes).get(architecture) ?? [],
    });
  }
  return [...images.values()];
}

export function builtImageItems(): ItemKind {
  /** The services and deployments that have an item, so that a change of nodes need not look at the others. */
  const built = new Set<string>();
  return {
    kind: builtImagesKind,
    ids: (view) => [...view.services.all(), ...deployments.rows(view).all()].map(({ id }) => id),
    build(view, id): BuiltImagesItem | undefined {
      const service = view.services.get(id);
      const images = service === undefined ? builtImagesOfDeployment(view, id) : builtImagesOf(view, service);
      built.delete(id);
      if (images.length === 0) return undefined;
      built.add(id);
      return { kind: builtImagesKind, id, images };
    },
    onChange(change, view, rebuild) {
      for (const { before, after } of deployments.changesIn({ changes: [change] })) {
        if (before?.state === after?.state) continue;
        for (const row of [before ?? after!, ...historyOf(view, (before ?? after!).stack)]) rebuild(row.id);
      }
      const { table, id, before, after } = change;
      if (table === 'services' && before?.spec !== after?.spec) rebuild(id);
      if (table === 'nodes' && rankOf(before) !== rankOf(after))
        for (const service of built) rebuild(service);
    },
  };
}
