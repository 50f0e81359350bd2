import { readdir, readFile, statfs } from 'node:fs/promises';
import { release } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { eventually, Fixture, hasV1 } from './testing/container-fixture.js';

const sigkill = 9;
const cgroupV1Magic = 0x27e0eb;

/**
 * Checks the descriptors, because `/proc/PID/cgroup` also lists a hierarchy that others hold or that is being
 * destroyed.
 */
async function holdsV1Hierarchy(pid: number): Promise<boolean> {
  for (const fd of await readdir(`/proc/${pid}/fd`)) {
    // A connection may close meanwhile.
    const filesystem = await statfs(`/proc/${pid}/fd/${fd}`).catch(() => undefined);
    if (filesystem?.type === cgroupV1Magic) return true;
  }
  return false;
}

function skipWithoutFavordynmods(test: Mocha.Context): void {
  if (Number.parseInt(release(), 10) >= 6) return;
  console.log('      skipped: favordynmods came with Linux 6.0');
  test.skip();
}

describe('launcher with cgroups v1', () => {
  let fixture: Fixture;

  before(async function () {
    if (!hasV1) {
      console.log('      skipped: this machine has no cgroups v1');
      this.skip();
    }
    fixture = await Fixture.make();
  });

  after(() => fixture?.remove());

  it('keeps cgroup joins fast by mounting its own hierarchy', async function () {
    skipWithoutFavordynmods(this);
    expect(await holdsV1Hierarchy((await fixture.client.connect()).pid)).to.equal(true);
    expect(await readFile('/proc/self/cgroup', 'utf8')).to.match(/^\d+:name=enxame:/m);
  });

  it('mounts that hierarchy even right after the previous launcher has exited', async function () {
    skipWithoutFavordynmods(this);
    // The kernel takes tens of milliseconds to remove the old hierarchy, and does not signal when it begins.
    for (const pauseMs of [0, 2, 5, 10, 15, 20, 30, 40]) {
      const { pid } = await fixture.client.connect();
      process.kill(pid, 'SIGKILL');
      await sleep(pauseMs);
      const next = await eventually('the next launcher', async () => {
        // The dying launcher may still accept the connection.
        const launcher = await fixture.client.connect().catch(() => undefined);
        return launcher?.pid === pid ? undefined : launcher;
      });
      expect(await holdsV1Hierarchy(next.pid), `${pauseMs} ms after`).to.equal(true);
    }
  });

  it('kills a container that exceeds its memory limit, and reports it', async () => {
    const folder = `/sys/fs/cgroup/memory/${fixture.cgroupName}/oom`;
    const { shim } = await fixture.launch({
      argv: ['sh', '-c', 'cat /dev/zero | head -c 200m | tail -c 150m > /dev/null; sleep 0; exit 3'],
      parent: [
        { kind: 'cgroup-directory', path: folder },
        {
          kind: 'cgroup-write',
          path: join(folder, 'memory.limit_in_bytes'),
          value: '20971520',
          optional: false,
        },
        { kind: 'cgroup-write', path: join(folder, 'memory.no.such.file'), value: '1', optional: true },
        { kind: 'cgroup-join', path: folder, version: 1 },
        { kind: 'oom-file', path: join(folder, 'memory.oom_control') },
      ],
    });
    expect((await shim.wait()).oomKilled).to.equal(true);
  });

  it('enforces the process limit, and puts execs into the same cgroup', async () => {
    const folder = `/sys/fs/cgroup/pids/${fixture.cgroupName}/pids`;
    const join1 = { kind: 'cgroup-join', path: folder, version: 1 } as const;
    const { id, shim } = await fixture.launch({
      argv: ['sh', '-c', 'for i in 1 2 3 4 5 6 7 8; do sleep 100 & done; echo done; sleep 100'],
      parent: [
        { kind: 'cgroup-directory', path: folder },
        { kind: 'cgroup-write', path: join(folder, 'pids.max'), value: '5', optional: false },
        join1,
      ],
    });
    /* busybox's shell ends when it cannot fork. */
    await shim.wait();
    expect((await fixture.log(id)).map((line) => line.log).join('')).to.include("can't fork");
    const second = await fixture.launch({
      argv: ['sleep', '100'],
      parent: [{ kind: 'cgroup-directory', path: folder }, join1],
    });
    const outcome = await second.shim.exec(fixture.execPlan(['sleep', '100'], { operations: [join1] }));
    if (!outcome.ok) throw new Error(outcome.message);
    const pids = (await readFile(join(folder, 'cgroup.procs'), 'utf8')).trim().split('\n').map(Number);
    expect(pids).to.have.members([second.pid, outcome.session.pid]);
    await second.shim.signal(sigkill);
    expect(await outcome.session.exited).to.deep.equal({ exitCode: 137 });
  });
});
