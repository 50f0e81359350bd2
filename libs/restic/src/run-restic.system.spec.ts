import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { confinedTo } from './run-restic.js';

describe('the confinement of a restore', () => {
  let root: string;
  before(() => void (root = mkdtempSync(join(tmpdir(), 'enxame-confined-'))));
  after(() => rmSync(root, { recursive: true }));

  it('lets a program create links and devices, but not write through them', () => {
    const [inside, outside] = [join(root, 'a volume'), join(root, 'outside')];
    for (const directory of [inside, outside]) mkdirSync(directory);
    const succeeds = (script: string): boolean => {
      const [program, ...args] = [...confinedTo(inside), 'sh', '-c', `cd "$0" && ${script}`, inside];
      return spawnSync(program, args).status === 0;
    };
    expect(succeeds('ln -s ../outside link && mknod device c 1 3 && touch file')).to.equal(true);
    const ways = ['touch link/file', 'chmod 777 link/.', 'echo > device', 'ln file ../outside/file'];
    expect(ways.filter(succeeds)).to.deep.equal([]);
    expect([readlinkSync(join(inside, 'link')), readdirSync(outside)]).to.deep.equal(['../outside', []]);
  });
});
