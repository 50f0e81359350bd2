import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { makeLoopDisk } from '../testing/loop-disk.js';
import { ClockEpochs } from './clock-epochs.js';

describe('the epochs of the clock', () => {
  it('last for a week, and end when the watcher process exits', async () => {
    let days = 0;
    const epochs = new ClockEpochs(() => days * 86_400_000);
    const ids: string[] = [];
    for (days of [0, 6, 7, 13]) ids.push(await epochs.current());
    await epochs.stop();
    for (days of [13, 13, 13]) ids.push(await epochs.current());
    await epochs.stop();
    expect(ids.map((id) => ids.indexOf(id))).to.deep.equal([0, 0, 2, 2, 4, 5, 5]);
  });

  it('end when the clock is set, and views then refuse to be read', function () {
    this.timeout(120_000);
    const disk = makeLoopDisk('ext4', 50);
    try {
      const script = join(import.meta.dirname, '../testing/clock-jumps/main.js');
      const output = execFileSync('unshare', ['--mount', process.execPath, script, disk.directory], {
        encoding: 'utf8',
      });
      expect(output.trim().split('\n')).to.deep.equal([
        'never: read, same epoch',
        'before the pause: refused, new epoch',
        'before a read: refused, new epoch',
      ]);
    } finally {
      disk.end();
    }
  });
});
