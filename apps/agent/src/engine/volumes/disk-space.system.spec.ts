import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { spareBytes } from './disk-space.js';

describe('the space for a copy of a volume', () => {
  it('leaves a twentieth of a small disk free', async () => {
    const mebibyte = 2 ** 20;
    const disk = mkdtempSync(join(tmpdir(), 'enxame-space-'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=20m', 'tmpfs', disk]);
    try {
      expect(await spareBytes(disk)).to.equal(19 * mebibyte);
      writeFileSync(join(disk, 'data'), Buffer.alloc(19.5 * mebibyte));
      expect(await spareBytes(disk)).to.equal(0);
    } finally {
      execFileSync('umount', [disk]);
      rmdirSync(disk);
    }
  });
});
