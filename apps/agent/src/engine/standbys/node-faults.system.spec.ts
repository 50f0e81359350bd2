import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runDirectoryWarnings, startCheck } from './node-faults.js';

describe("the check of a standby's node", () => {
  let disk: string;
  beforeEach(() => {
    disk = mkdtempSync(join(tmpdir(), 'enxame-start-check-'));
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'none', disk]);
  });
  afterEach(() => {
    execFileSync('umount', [disk]);
    rmdirSync(disk);
  });
  const fail = () => Promise.reject(new Error('no overlay'));

  it('starts a container on demand, and then until one starts', async () => {
    let works = false;
    const check = startCheck(disk, () => (works ? Promise.resolve() : fail()));
    expect(await check(false)).to.equal(undefined);
    for (const isDemanded of [true, false]) expect(await check(isDemanded)).to.include('no overlay');
    works = true;
    expect(await check(false)).to.equal(undefined);
  });

  it('warns of a full run directory', () => {
    expect(runDirectoryWarnings(disk)).to.deep.equal([]);
    execFileSync('mount', ['-o', 'remount,size=4k', disk]);
    expect(runDirectoryWarnings(disk).join()).to.include('is full');
  });

  for (const [option, fault] of [
    ['ro', 'read-only'],
    ['size=4k', 'no overlay'],
  ])
    it(`notices a disk with ${option} by itself`, async () => {
      execFileSync('mount', ['-o', `remount,${option}`, disk]);
      expect(await startCheck(disk, fail)(false)).to.include(fault);
    });
});
