import { untilAborted } from '#libs/concurrency';
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { launcherPath } from '../testing/runtime-fixture.js';
import type { CgroupLayout } from './detect.js';
import { freezerOf } from './freezer.js';
import { timedFreeze } from './timed-freeze.js';

describe('a timed freeze', () => {
  // The freezer of v2 needs no controller, so this also runs where containers use v1.
  it('freezes and thaws a cgroup of v2, and ignores one that is gone', async () => {
    const mounts = execFileSync('findmnt', ['-nlt', 'cgroup2', '-o', 'target'], { encoding: 'utf8' });
    const root = mkdtempSync(join(mounts.split('\n')[0]!, 'enxame-freeze-'));
    mkdirSync(join(root, 'writer'));
    const child = spawn('sleep', ['100']);
    try {
      writeFileSync(join(root, 'writer/cgroup.procs'), String(child.pid));
      const freezers = ['writer', 'gone'].map((id) =>
        freezerOf({ version: 2, root } as CgroupLayout, '', id, sleep),
      );
      const { isFrozen } = freezers[0]!;
      const options = { launcherPath, cgroups: freezers.map(({ files }) => files!), maxPauseMs: 20_000 };
      expect(await timedFreeze(options, isFrozen)).to.include({ result: true });
      await eventually('the thaw', async () => !(await isFrozen()));
      expect(await timedFreeze({ ...options, maxPauseMs: 50 }, untilAborted).catch(String)).to.contain(
        'limit of 0.05s',
      );
      await eventually('the thaw at the deadline', async () => !(await isFrozen()));
    } finally {
      child.kill('SIGKILL');
      await once(child, 'exit');
      for (const folder of [join(root, 'writer'), root]) rmdirSync(folder);
    }
  });
});
