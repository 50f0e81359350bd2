import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { kindOf } from './path-kind.js';

describe('the kind of a path', () => {
  it('is known while more paths hang than there are threads', async function () {
    this.timeout(60_000);
    const share = mkdtempSync(join(tmpdir(), 'hung-'));
    // Nobody reads this device, so every call on its file system waits until it is closed.
    const device = openSync('/dev/fuse', 'r+');
    const options = 'fd=3,rootmode=40000,user_id=0,group_id=0';
    execFileSync('mount', ['-icn', '-t', 'fuse', '-o', options, 'hung', share], {
      stdio: ['ignore', 'pipe', 'pipe', device],
    });
    const paths = Array.from({ length: 20 }, (_, at) => join(share, String(at)));
    try {
      expect(await Promise.all(paths.map((path) => kindOf(path, 500)))).to.deep.equal(
        paths.map(() => 'silent'),
      );
      expect(
        await Promise.all(['/etc', '/etc/passwd', `${share}-none`].map((path) => kindOf(path))),
      ).to.deep.equal(['directory', 'file', 'missing']);
    } finally {
      closeSync(device);
      execFileSync('umount', ['-cl', share]);
      rmdirSync(share);
    }
    expect(await kindOf(paths[0]!)).to.not.equal('silent');
  });
});
