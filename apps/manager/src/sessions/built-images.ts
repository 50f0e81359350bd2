/** Tells the nodes which built images to keep, and chooses the two nodes that must have each one. */
import { builtImagesKind, normalArchitecture, remembered, settingsOf } from '#libs/model';
import type { BuiltImage, BuiltImagesItem, ClusterView, Node, NodeId, Service } from '#libs/model';
import type { ItemKind } from './item-kinds.js';

const keepersPerImage = 2;

const isSupportedBy = ({ description }: Readonly<Node>): boolean =>
  description.features?.includes('built-images') === true;

/** Managers come first, because images are built there. Undefined for a node that cannot keep images. */
function rankOf(node: Readonly<Node> | undefined): number | undefined {
  if (node === undefined || node.status.state === 'down' || !isSupportedBy(node)) return undefined;
  return node.manager === undefined ? 1 : 0;
}

const keepersByArchitecture = remembered((nodes: ClusterView['nodes']): ReadonlyMap<string, NodeId[]> => {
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
  const images = new Map<string, BuiltImage>();
  for (const version of [
    spec,
    previousSpec,
    revision && { Labels: revision.serviceLabels, TaskTemplate: revision.taskTemplate },
  ]) {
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
  /** The services that have an item, so that a change of nodes need not look at the others. */
  const built = new Set<string>();
  return {
    kind: builtImagesKind,
    ids: (view) => Array.from(view.services.all(), ({ id }) => id),
    build(view, id): BuiltImagesItem | undefined {
      const service = view.services.get(id);
      const images = service === undefined ? [] : builtImagesOf(view, service);
      built.delete(id);
      if (images.length === 0) return undefined;
      built.add(id);
      return { kind: builtImagesKind, id, images };
    },
    onChange({ table, id, before, after }, _view, rebuild) {
      if (table === 'services' && before?.spec !== after?.spec) rebuild(id);
      if (table === 'nodes' && rankOf(before) !== rankOf(after))
        for (const service of built) rebuild(service);
    },
    audience: isSupportedBy,
  };
}
