/** Tells the nodes which volumes they must keep, and which copies a move has left behind. */
import type { ClusterView, Node, PinnedVolumeItem, VolumeOwnerItem } from '#libs/model';
import {
  fixedVolumesOf,
  hasTemplatedMounts,
  homeOf,
  homesFeature,
  isPerNode,
  isSameNode,
  locationsOfVolume,
  replicaNodes,
  resolveNode,
  servicesMounting,
  volumeHomes,
  volumeLocations,
  volumeMoves,
  type VolumeHome,
} from '#libs/orchestrator';
import type { ItemKind } from '../sessions/item-kinds.js';

const audience = ({ description }: Readonly<Node>): boolean =>
  description.features?.includes(homesFeature) === true;

const pinnedVolumes: ItemKind = {
  kind: 'volume-homes/volume',
  ids: (view) => Array.from(volumeHomes.rows(view).all(), ({ id }) => id),
  build(view, id): PinnedVolumeItem | undefined {
    const home = homeOf(view, id);
    if (home === undefined) return undefined;
    const move = moveTo(view, home);
    return {
      kind: 'volume-homes/volume',
      id,
      isMounted: servicesMounting(view, id).length > 0,
      ...(move && { move }),
    };
  },
  onChange(change, view, rebuild) {
    if (change.table === volumeHomes.name || change.table === volumeMoves.name) rebuild(change.id);
    if (change.table === volumeLocations.name) rebuild(change.id.split('/')[0]!);
    if (change.table !== 'services' || change.before?.revisionId === change.after?.revisionId) return;
    for (const service of [change.before, change.after]) {
      const template = service?.spec.TaskTemplate ?? {};
      for (const id of hasTemplatedMounts(template)
        ? pinnedVolumes.ids(view)
        : fixedVolumesOf(template).keys())
        rebuild(id);
    }
  },
  audience,
};

/** The move that brought the volume to its home, unless a replica has used the old copy since. */
function moveTo(view: ClusterView, { id, node: home }: Readonly<VolumeHome>): PinnedVolumeItem['move'] {
  const move = volumeMoves.rows(view).get(id);
  if (move?.state !== 'done' || home === undefined || !isSameNode(view, home, move.to)) return undefined;
  const isUsed = locationsOfVolume(view, id).some(
    ({ node, service }) => isSameNode(view, node, move.from) && !isPerNode(view.serviceByName(service)?.spec),
  );
  return isUsed
    ? undefined
    : { id: move.moveId, from: (resolveNode(view, move.from) ?? move.from).id, to: home.hostname };
}

const volumeOwners: ItemKind = {
  kind: 'volume-homes/owner',
  ids: (view) => new Set(Array.from(replicaNodes.rows(view).all(), ({ serviceId }) => serviceId)),
  build: (view, id): VolumeOwnerItem | undefined =>
    replicaNodes.rows(view).startingWith(`${id}/`).length > 0
      ? { kind: 'volume-homes/owner', id }
      : undefined,
  onChange({ table, id }, _view, rebuild) {
    if (table === replicaNodes.name) rebuild(id.split('/')[0]!);
  },
  audience,
};

export const volumeItemKinds: readonly ItemKind[] = [pinnedVolumes, volumeOwners];
