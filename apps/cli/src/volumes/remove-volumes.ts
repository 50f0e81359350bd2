/** `enxame volume rm`. All volumes are checked before any is removed. */
import { formatBytes } from '#libs/model';
import { apiClient } from '../api.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { describeCopy } from './volume-data.js';

export async function removeVolumes(
  names: string[],
  { node: asked, yes }: { node?: string; yes: boolean },
): Promise<void> {
  const client = apiClient();
  const plans = [];
  for (const name of new Set(names))
    plans.push({
      name,
      ...(await client.call('planVolumeRemoval', { params: { name }, query: { node: asked } })),
    });
  console.log('This deletes, for good:');
  for (const { backup, earlierUsers, ...copy } of plans) {
    const kept = backup ? `Its backups stay, the newest being ${backup.description}` : 'It has no backup';
    console.log(
      copy.role === 'current'
        ? `  ${copy.name} on ${copy.node} (${formatBytes(copy.sizeBytes)}). ${kept}.`
        : `  ${describeCopy({ ...copy, isReachable: true })}.`,
    );
    if (earlierUsers.length > 0)
      console.log(`  A rollback or an undo of ${earlierUsers.join(', ')} would start with it empty.`);
  }
  await askWhetherToGoOn({ yes });
  for (const { name, node } of plans) {
    await client.call('removeVolume', { params: { name }, query: { node: asked ?? node } });
    console.log(`Removed volume ${name} from ${node}.`);
  }
}
