/** Tells the nodes which volumes they must keep, and which copies a move has left behind. */
import type { ClusterView, PinnedVolumeItem, VolumeOwnerItem } from '#libs/model';
import {
  fixedVolumesOf,
  hasTemplatedMounts,
  homeOf,
  isPerNode,
  isSameNode,
  locationsOfVolume,
  replicaNodes,
  resolveNode,
  servicesMounting,
  volumeHomes,
  volumeLocations,
  volumeMoves,
  type NodeReference,
} from '#libs/orchestrator';
import type { ItemKind } from '../../cluster/sessions/item-kinds.js';

const pinnedVolumes: ItemKind = {
  kind: 'volume-homes/volume',
  ids: (view) =>
    new Set([...volumeHomes.rows(view).all(), ...volumeMoves.rows(view).all()].map(({ id }) => id)),
  build(view, id): PinnedVolumeItem | undefined {
    const home = homeOf(view, id);
    const move = moveTo(view, id, home?.node);
    if (home === undefined && move === undefined) return undefined;
    return {
      kind: 'volume-homes/volume',
      id,
      isMounted: home !== undefined && servicesMounting(view, id).length > 0,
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
  audience: () => true,
};

/** The move that has left an old copy of the volume behind. */
function moveTo(view: ClusterView, id: string, home: NodeReference | undefined): PinnedVolumeItem['move'] {
  const move = volumeMoves.rows(view).get(id);
  if (move?.state !== 'done') return undefined;
  const from = (resolveNode(view, move.from) ?? move.from).id;
  const { sourceCreatedByMs } = move;
  if (sourceCreatedByMs !== undefined)
    return { id: move.moveId, from, to: move.to.hostname, sourceCreatedByMs };
  // Moves in formats 2 to 4 lack `sourceCreatedByMs`. Such a move counts only if it brought a pinned volume to its home
  // node, and no replica has used the old copy since.
  if (home === undefined || !isSameNode(view, home, move.to)) return undefined;
  const isUsed = locationsOfVolume(view, id).some(
    ({ node, service }) => isSameNode(view, node, move.from) && !isPerNode(view.serviceByName(service)?.spec),
  );
  return isUsed ? undefined : { id: move.moveId, from, to: home.hostname };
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
  audience: () => true,
};

export const volumeItemKinds: readonly ItemKind[] = [pinnedVolumes, volumeOwners];
