import { expect } from 'chai';
import { execSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isHeldOpen } from './held-volumes.js';

describe('a volume in a state directory that is a bind mount', () => {
  let cwd = '';
  before(() => {
    cwd = mkdtempSync(join(tmpdir(), 'enxame-held-'));
    execSync('mkdir -p disk/db/_data/up other/db/_data state export && mount --bind disk state', { cwd });
  });
  after(() => {
    execSync('umount state', { cwd });
    rmSync(cwd, { recursive: true });
  });

  const cases = {
    'mount --bind state/db/_data/up export': true,
    'cd disk/db/_data': true,
    'mount --bind state export; exec 3> export/db/_data/log': true,
    'mount --bind state export': false,
    'exec 3< state/db/_data/up': false,
    'cd other/db/_data': false,
  };
  for (const [script, isHeld] of Object.entries(cases))
    it(`is ${isHeld ? '' : 'not '}held by "${script}" in another namespace`, async () => {
      const user = spawn('unshare', ['-m', 'sh', '-ec', `${script}; echo; read line`], { cwd });
      await once(user.stdout, 'data');
      const answer = await isHeldOpen(join(cwd, 'state/db/_data'));
      user.stdin.end();
      await once(user, 'exit');
      expect(answer).to.equal(isHeld);
    });
});
