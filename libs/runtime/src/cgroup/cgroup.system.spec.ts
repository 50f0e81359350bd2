import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { killAll, prepareParent, readPids, removeCgroups } from './cgroup-files.js';
import { blockCountsV1, blockCountsV2, readUsage, type BlockCount } from './usage.js';
import { cpuQuota, cpuWeight, planCgroup, sharedCgroups, type CgroupRequest } from './cgroup-plan.js';
import { allowedDevices } from '../sandbox/default-sandbox.js';
import { detectCgroups, type CgroupLayout } from './detect.js';
import { freezerOf } from './freezer.js';
import { compileDeviceRules } from './device-program.js';

const hybrid = `
30 23 0:26 / /sys/fs/cgroup ro,nosuid - tmpfs tmpfs ro,mode=755
31 30 0:27 / /sys/fs/cgroup/unified rw,nosuid shared:9 - cgroup2 cgroup2 rw
33 30 0:29 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct
34 30 0:30 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
35 30 0:31 / /sys/fs/cgroup/my\\040pids rw - cgroup cgroup rw,pids
36 30 0:32 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,xattr,name=systemd
`;
const v2: CgroupLayout = { version: 2, root: '/sys/fs/cgroup' };
const v1: CgroupLayout = {
  version: 1,
  mounts: {
    cpu: '/cg/cpu',
    cpuacct: '/cg/cpu',
    cpuset: '/cg/cpuset',
    memory: '/cg/memory',
    pids: '/cg/pids',
    devices: '/cg/devices',
    blkio: '/cg/blkio',
  },
};

function plan(layout: CgroupLayout, change: Partial<CgroupRequest> = {}): ReturnType<typeof planCgroup> {
  return planCgroup({
    layout,
    parent: '/enxame/c/n',
    id: 'ID',
    resources: {},
    privileged: true,
    ...change,
  });
}

function writes(layout: CgroupLayout, resources: CgroupRequest['resources']): string[] {
  return plan(layout, { resources }).writes.map(
    ({ path, value, optional }) => `${path.split('/ID/')[1]} ${value}${optional ? ' ?' : ''}`,
  );
}

describe('cgroup detection', () => {
  it('uses v1 if it has controllers, even if v2 is mounted too', () => {
    expect(detectCgroups(hybrid)).to.deep.equal({
      version: 1,
      mounts: {
        cpu: '/sys/fs/cgroup/cpu,cpuacct',
        cpuacct: '/sys/fs/cgroup/cpu,cpuacct',
        memory: '/sys/fs/cgroup/memory',
        pids: '/sys/fs/cgroup/my pids',
      },
    });
  });
  it('uses v2 if it is the only version', () => {
    expect(
      detectCgroups('31 30 0:27 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw\n'),
    ).to.deep.equal(v2);
  });
  it('throws if neither version is mounted', () => {
    expect(() => detectCgroups('1 1 0:1 / / rw - ext4 /dev/vda rw\n')).to.throw('no cgroups');
  });
});

describe('cgroup plans', () => {
  const all = {
    nanoCpus: 1_500_000_000,
    cpuShares: 512,
    memoryBytes: 64 << 20,
    pids: 50,
    cpusetCpus: '0-1',
  };
  it('writes limits to v1 files', () => {
    expect(writes(v1, all)).to.deep.equal([
      'cpuset.cpus 0-1',
      'cpuset.mems 0',
      'cpu.shares 512',
      'cpu.cfs_period_us 100000',
      'cpu.cfs_quota_us 150000',
      'memory.limit_in_bytes 67108864',
      'memory.memsw.limit_in_bytes 134217728 ?',
      'pids.max 50',
    ]);
    expect(plan(v1)).to.deep.include({
      directories: ['/cg/cpu', '/cg/memory', '/cg/devices', '/cg/pids', '/cg/blkio'].map(
        (mount) => `${mount}/enxame/c/n/ID`,
      ),
      oomFile: '/cg/memory/enxame/c/n/ID/memory.oom_control',
    });
    // Below a parent that may have limits of its own.
    const everywhere = plan(v1, { everywhere: true, cpusetMems: '0-1', cpusetCpus: '2' });
    expect(everywhere.directories).to.include('/cg/cpuset/enxame/c/n/ID');
    expect(everywhere.writes.slice(0, 2).map(({ value }) => value)).to.deep.equal(['2', '0-1']);
    const targets = (change: Partial<CgroupRequest>): unknown =>
      plan(v1, change).mounts.map(
        ({ target, option }) => `${target.replace('/sys/fs/cgroup/', '')} ${option}`,
      );
    const joined = [
      'cpu,cpuacct cpu,cpuacct',
      'memory memory',
      'devices devices',
      'pids pids',
      'blkio blkio',
    ];
    expect(targets({})).to.deep.equal(joined);
    expect(targets({ sharesOthers: true })).to.have.members([...joined, 'cpuset cpuset']);
    expect(sharedCgroups(v1, '/enxame/c/n')).to.deep.equal(['/cg/cpuset/enxame/c/n']);
  });
  it('writes limits to v2 files', () => {
    expect(writes(v2, all)).to.deep.equal([
      'cpuset.cpus 0-1',
      'cpu.weight 59',
      'cpu.max 150000 100000',
      'memory.max 67108864',
      'memory.swap.max 67108864 ?',
      'pids.max 50',
    ]);
    expect(plan(v2)).to.deep.include({
      directories: ['/sys/fs/cgroup/enxame/c/n/ID'],
      joins: [{ path: '/sys/fs/cgroup/enxame/c/n/ID', version: 2 }],
      oomFile: '/sys/fs/cgroup/enxame/c/n/ID/memory.events',
    });
  });
  it('supports unlimited swap, and a swap limit that includes memory', () => {
    expect(writes(v2, { memoryBytes: 100, memorySwapBytes: -1 })[1]).to.equal('memory.swap.max max ?');
    expect(writes(v1, { memoryBytes: 100, memorySwapBytes: 150 })[1]).to.equal(
      'memory.memsw.limit_in_bytes 150 ?',
    );
    expect(() => writes(v1, { memoryBytes: 100, memorySwapBytes: 50 })).to.throw('MemorySwap');
  });
  it('removes an earlier process limit', () => {
    for (const layout of [v1, v2]) expect(writes(layout, { pids: -1 })).to.include('pids.max max');
  });
  it('denies all devices except the default ones', () => {
    const lines = plan(v1, { privileged: false })
      .writes.filter(({ path }) => path.startsWith('/cg/devices'))
      .map(({ path, value }) => `${path.split('.').at(-1)} ${value}`);
    expect(lines.slice(0, 3)).to.deep.equal(['deny a', 'allow c *:* m', 'allow b *:* m']);
    expect(lines).to.include('allow c 1:3 rwm').and.not.include('allow c 10:229 rwm');
    expect(plan(v2, { privileged: false }).devicePrograms).to.deep.equal([
      { path: '/sys/fs/cgroup/enxame/c/n/ID', program: compileDeviceRules(allowedDevices) },
    ]);
    expect(plan(v2, { privileged: true }).devicePrograms).to.deep.equal([]);
  });
  it('says which controller is missing for a limit', () => {
    const bare: CgroupLayout = { version: 1, mounts: { memory: '/cg/memory' } };
    expect(() => writes(bare, { pids: 5 })).to.throw('pids cgroup controller is not available');
  });
  it('parses block I/O counters', () => {
    const counts = (list: BlockCount[]): string[] =>
      list.map(({ major, minor, operation, value }) => `${major}:${minor} ${operation} ${value}`);
    expect(counts(blockCountsV1('8:0 Read 4096\n8:0 Write 0\nTotal 4096\n'))).to.deep.equal([
      '8:0 Read 4096',
      '8:0 Write 0',
    ]);
    const v2 = '8:0 rbytes=1 wbytes=2 rios=3 wios=4 dbytes=5 dios=6\n254:16 rbytes=7 wbytes=8\n9:1 \n';
    expect(counts(blockCountsV2(v2, { rbytes: 'read', wbytes: 'write' }))).to.deep.equal([
      '8:0 read 1',
      '8:0 write 2',
      '254:16 read 7',
      '254:16 write 8',
    ]);
  });

  it('converts CPU shares and fractions to kernel values', () => {
    expect([2, 512, 1024, 2048, 262_144, 1].map(cpuWeight)).to.deep.equal([1, 59, 100, 174, 10_000, 1]);
    expect(cpuQuota(1_000_000)).to.deep.equal({ periodUs: 1_000_000, quotaUs: 1_000 });
    expect(cpuQuota(10_000_000)).to.deep.equal({ periodUs: 100_000, quotaUs: 1_000 });
  });
});

describe('cgroups of the kernel', function () {
  this.timeout(60_000);
  const parent = `/enxame-cgroup-test-${process.pid}/node`;
  const id = 'c'.repeat(64);
  const wait = (delayMs: number): Promise<void> => delay(delayMs);

  async function story(layout: CgroupLayout, roots: string[]): Promise<void> {
    await prepareParent(layout, parent);
    // A new cpuset has no processors, so no process can join it.
    const joined = roots.filter((root) => layout.version === 2 || root !== layout.mounts.cpuset);
    const folders = joined.map((root) => join(root, parent, id));
    for (const folder of folders) await mkdir(folder);
    const child = spawn('sleep', ['60']);
    try {
      for (const folder of folders) await writeFile(join(folder, 'cgroup.procs'), String(child.pid));
      expect(await readPids(layout, parent, id)).to.deep.equal([child.pid]);
      expect(await readUsage(layout, parent, id)).to.include.keys('cpuNanoseconds', 'memoryBytes', 'pids');
      const exited = once(child, 'exit');
      await killAll(layout, parent, id);
      expect((await exited)[1]).to.equal('SIGKILL');
    } finally {
      child.kill('SIGKILL');
      await removeCgroups(layout, parent, id, wait);
      for (const root of roots) {
        await rmdir(join(root, parent));
        await rmdir(join(root, parent, '..'));
      }
    }
    for (const folder of folders) expect(existsSync(folder)).to.equal(false);
    // Repeat when the cgroups are already gone, as after an agent was killed halfway.
    await killAll(layout, parent, id);
    await removeCgroups(layout, parent, id, wait);
  }

  it('list, measure and kill processes, and are removed (v1)', async function () {
    const layout = detectCgroups(await readFile('/proc/self/mountinfo', 'utf8'));
    if (layout.version !== 1) this.skip();
    await story(layout, [...new Set(Object.values(layout.mounts))]);
  });

  it('are not reported as frozen while they are being removed', async () => {
    const layout = detectCgroups(await readFile('/proc/self/mountinfo', 'utf8'));
    const parent = `/enxame-gone-${process.pid}`;
    const root = layout.version === 2 ? layout.root : (layout.mounts.freezer ?? '');
    const freezer = freezerOf(layout, parent, 'c', () => Promise.resolve());
    for (let round = 0; round < 300; round++) {
      await mkdir(join(root, parent, 'c'), { recursive: true });
      const [isFrozen] = await Promise.all([freezer.isFrozen(), rmdir(join(root, parent, 'c'))]);
      expect(isFrozen).to.equal(false);
    }
    await freezer.thaw();
    await rmdir(join(root, parent));
  });

  it('list, measure and kill processes, and are removed (v2)', async function () {
    const root = ['/sys/fs/cgroup/unified', '/sys/fs/cgroup'].find((path) =>
      existsSync(join(path, 'cgroup.controllers')),
    );
    if (root === undefined) return this.skip();
    await story({ version: 2, root }, [root]);
  });
});
