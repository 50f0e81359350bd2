import { expect } from 'chai';
import { mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { kindOf } from './path-kind.js';
import { mountHungShare } from './testing/hung-share.js';

describe('the kind of a path', () => {
  it('is known while more paths hang than there are threads', async function () {
    this.timeout(60_000);
    const share = mkdtempSync(join(tmpdir(), 'hung-'));
    const unmount = mountHungShare(share);
    const paths = Array.from({ length: 20 }, (_, at) => join(share, String(at)));
    try {
      expect(await Promise.all(paths.map((path) => kindOf(path, 500)))).to.deep.equal(
        paths.map(() => 'silent'),
      );
      expect(
        await Promise.all(['/etc', '/etc/passwd', `${share}-none`].map((path) => kindOf(path))),
      ).to.deep.equal(['directory', 'file', 'missing']);
      await nextTurn();
      expect(process.getActiveResourcesInfo()).to.not.include('FSReqPromise');
    } finally {
      unmount();
      rmdirSync(share);
    }
    expect(await kindOf(paths[0]!)).to.not.equal('silent');
  });
});
