import { expect } from 'chai';
import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fullestDisk } from './fullest-disk.js';

describe('the disk that a node reports', () => {
  it('is that of the volumes if it has less room', async () => {
    const cwd = mkdtempSync(join(tmpdir(), 'enxame-disk-'));
    expect((await fullestDisk(cwd)).path).to.equal(cwd);
    execSync('mkdir disk && mount -t tmpfs -o size=1m none disk && ln -s disk volumes', { cwd });
    try {
      expect(await fullestDisk(cwd)).to.include({ path: join(cwd, 'volumes'), bytes: 2 ** 20 });
    } finally {
      execSync('umount disk', { cwd });
      rmSync(cwd, { recursive: true });
    }
  });
});
