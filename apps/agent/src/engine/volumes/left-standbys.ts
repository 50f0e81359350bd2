/**
 * A node that leaves its cluster keeps its standbys, like its volumes: it may join again, and one of them may be the only
 * copy. A prune on a node without a cluster turns them into volumes, which the user can read, or remove by name.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { StandbyStore } from '../standbys/standby-store.js';

/** A standby that was never complete is deleted. */
export async function turnStandbysIntoVolumes(
  deps: ConstructorParameters<typeof StandbyStore>[0],
): Promise<void> {
  const folder = deps.volumes.scratchOf('standbys');
  const store = new StandbyStore(deps);
  for (const id of existsSync(folder) ? readdirSync(folder) : []) {
    const time = statSync(join(folder, id)).mtime.toISOString().replace(/\D/g, '');
    await store.keep(id, `-standby-${time}`);
    await store.discard(id);
  }
}
