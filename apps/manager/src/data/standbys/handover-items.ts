/** Tells a home which handovers its shutdown must wait for. With an automatic failover, its leases say that too. */
import { standbysFeature, type HandoverItem } from '#libs/model';
import { dataNodesOf, promotions, resolveNode, standbys } from '#libs/orchestrator';
import type { ItemKind } from '../../cluster/sessions/item-kinds.js';
import { obstacleOf, takesTasks } from './standby-nodes.js';

export const dueHandovers: ItemKind = {
  kind: 'volume-standbys/handover',
  ids: (view) => Array.from(standbys.rows(view).all(), ({ id }) => id),
  build(view, id): HandoverItem | undefined {
    const row = standbys.rows(view).get(id);
    if (!row?.copy || !row.node || row.isDiscarded || obstacleOf(row)) return undefined;
    const home = view.nodes.get(dataNodesOf(view, row.volumes[0]!)[0]?.id ?? '');
    const isDue = home?.spec.Availability === 'drain' || promotions.rows(view).get(id)?.state === 'running';
    return home && isDue && takesTasks(resolveNode(view, row.node))
      ? { kind: 'volume-standbys/handover', id, nodeId: home.id, volumes: row.volumes }
      : undefined;
  },
  onChange({ table, id }, view, rebuild) {
    if (table === standbys.name || table === promotions.name) rebuild(id);
    if (table === 'nodes') for (const each of dueHandovers.ids(view)) rebuild(each);
  },
  audience: ({ description }) => description.features?.includes(standbysFeature) === true,
};
