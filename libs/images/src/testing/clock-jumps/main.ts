/**
 * Prints how views react to clock jumps. It sets the machine's clock, so run it only in an emulated machine. The
 * argument is a directory on ext4.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClockEpochs } from '../../snapshots/clock-epochs.js';
import { TreeView } from '../../snapshots/tree-view.js';

const folder = mkdtempSync(join(process.argv[2]!, 'clock-'));
const sh = (script: string): unknown => execFileSync('sh', ['-ec', script], { cwd: folder });
const jumpBackAndForth = (): unknown => sh('now=$(date +%s); date -s @$((now - 60)); date -s @$((now + 1))');
const epochs = new ClockEpochs();

async function isOutdatedAfterJump(when: 'never' | 'before the pause' | 'before a read'): Promise<boolean> {
  const trees = [{ source: join(folder, 'source'), copy: join(folder, 'view') }];
  const limits = { reserveBytes: 0, budgetBytes: 0, copySinceMs: Date.now() };
  const view = new TreeView({ what: 'cannot copy', trees, scratch: join(folder, 'scratch'), ...limits });
  try {
    await view.pass('live');
    if (when === 'before the pause') jumpBackAndForth();
    await view.pass('frozen');
    await view.open(await epochs.current());
    if (when === 'before a read') jumpBackAndForth();
    try {
      readFileSync(join(folder, 'view/file'));
      return false;
    } catch {
      return await view.isOutdated();
    }
  } finally {
    await view.close();
  }
}

sh('mkdir source view scratch; echo 1 > source/file');
await sleep(2_100);
for (const when of ['never', 'before the pause', 'before a read'] as const) {
  const epoch = await epochs.current();
  const read = (await isOutdatedAfterJump(when)) ? 'refused' : 'read';
  console.log(`${when}: ${read}, ${(await epochs.current()) === epoch ? 'same' : 'new'} epoch`);
}
await epochs.stop();
