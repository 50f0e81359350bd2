/** Tells a node that returns which of its volumes were promoted elsewhere. */
import type { DivergedItem } from '#libs/model';
import { dataNodesOf, promotions, resolveNode, volumeHomes } from '#libs/orchestrator';
import type { ItemKind } from '../../cluster/sessions/item-kinds.js';

export const divergedVolumes: ItemKind = {
  kind: 'volume-standbys/diverged',
  ids: (view) => Array.from(promotions.rows(view).all(), ({ id }) => id),
  build(view, id): DivergedItem | undefined {
    const { from, diverged, isSetAside } = promotions.rows(view).get(id) ?? {};
    if (from === undefined || diverged === undefined || isSetAside) return undefined;
    const nodeId = (resolveNode(view, from) ?? from).id;
    // Skip volumes whose data is on that node again. They are not the stale copies, whatever their timestamps say.
    const volumes = diverged.volumes.filter(({ name }) =>
      dataNodesOf(view, name).every((node) => node.id !== nodeId),
    );
    return { kind: 'volume-standbys/diverged', id, nodeId, createdByMs: diverged.createdByMs, volumes };
  },
  onChange(change, view, rebuild) {
    if (change.table === promotions.name) rebuild(change.id);
    // An old home may rejoin under a new ID, which counts once its old entry is gone too.
    if (change.table === volumeHomes.name || (change.table === 'nodes' && !(change.before && change.after)))
      for (const id of divergedVolumes.ids(view)) rebuild(id);
  },
  audience: () => true,
};
