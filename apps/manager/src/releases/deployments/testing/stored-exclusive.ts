/** Admission refuses a second writer of an exclusive volume, but a cluster may have stored one before an upgrade. */
import type { Stage } from './stage.js';

export function storeAsExclusive({ world }: Stage, key: string): void {
  const { id, spec } = world.view.serviceByName(`shop_${key}`)!;
  const Labels = { ...spec.Labels, 'enxame.volumes.exclusive': 'true' };
  world.commit([{ op: 'patch', table: 'services', id, fields: { spec: { ...spec, Labels } } }]);
}
