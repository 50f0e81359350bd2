/** Tells the nodes which services' tasks to measure. */
import type { LoadRequestItem } from '#libs/model';
import { scaleSettingsOf } from '#libs/orchestrator';
import type { ItemKind } from '../../cluster/sessions/index.js';

export const loadRequests: ItemKind = {
  kind: 'autoscaling/request',
  ids: (view) => Array.from(view.services.all(), ({ id }) => id),
  build(view, id): LoadRequestItem | undefined {
    const service = view.services.get(id);
    const settings = service && scaleSettingsOf(service.spec);
    if (service === undefined || settings === undefined) return undefined;
    const { targets, url } = settings;
    if ((targets.cpu ?? targets.memory ?? url) === undefined) return undefined;
    return { kind: 'autoscaling/request', id: service.id, ...(url && { url }) };
  },
  onChange({ table, id, before, after }, _view, rebuild) {
    if (table === 'services' && before?.spec !== after?.spec) rebuild(id);
  },
};
