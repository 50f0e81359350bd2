/**
 * Effects of limits on real containers, whatever the cgroup version: the same file runs on nodes with version 1 and, in a
 * virtual machine, on version 2 alone.
 */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ContainerId } from '#libs/model';
import { cgroupDirectories } from './cgroup/cgroup-plan.js';
import { detectCgroups, type CgroupLayout } from './cgroup/detect.js';
import { runtimeOfSuite } from './testing/runtime-fixture.js';

const mebibyte = 1 << 20;

describe('limits of the real kernel', function () {
  this.timeout(60_000);
  const fixture = runtimeOfSuite();
  let layout: CgroupLayout;

  before(async () => {
    layout = detectCgroups(await readFile('/proc/self/mountinfo', 'utf8'));
  });

  /** A control file of the container, from whichever hierarchy has it. */
  async function control(id: ContainerId, ...names: string[]): Promise<string> {
    const files = cgroupDirectories(layout, fixture.cgroupParent, id).flatMap((folder) =>
      names.map((name) => join(folder, name)),
    );
    const file = files.find((name) => existsSync(name));
    if (file === undefined) throw new Error(`none of ${names.join(', ')} in the cgroups of ${id}`);
    return (await readFile(file, 'utf8')).trim();
  }

  const hungry = ['/bin/sh', '-c', 'x=a; while true; do x=$x$x; done'];

  it('memory: a container that exceeds its limit is killed and reported, and its neighbour is not', async () => {
    const resources = { memoryBytes: 8 * mebibyte, memorySwapBytes: 8 * mebibyte };
    const neighbour = await fixture.start(fixture.config({ argv: ['/bin/sleep', '100'], resources }));
    const id = await fixture.start(fixture.config({ argv: hungry, resources }));
    expect(await fixture.runtime.wait(id)).to.deep.include({ oomKilled: true, exitCode: 137 });
    expect(fixture.runtime.get(neighbour)?.phase).to.equal('running');
    expect(await control(neighbour, 'memory.limit_in_bytes', 'memory.max')).to.equal(String(8 * mebibyte));
  });

  it('memory: files in a tmpfs count too', async () => {
    const { exitCode } = await fixture.result(
      fixture.shell('dd if=/dev/zero of=/dev/shm/big bs=1M count=40; echo unexpected', {
        resources: { memoryBytes: 16 * mebibyte, memorySwapBytes: 16 * mebibyte },
        shmBytes: 64 * mebibyte,
      }),
    );
    // The kernel kills dd, its shell or both, so the file never reaches 40 MiB.
    const [container] = fixture.runtime.list();
    expect(container?.exit?.oomKilled === true || exitCode !== 0).to.equal(true);
  });

  it('are visible in the container for every controller that programs look for', async () => {
    const { output } = await fixture.result(
      fixture.shell(
        'cd /sys/fs/cgroup; for c in cpu cpuacct cpuset memory; do ls $c/cgroup.procs; done; cat cpuset*/cpuset.cpus; ls cpuset*/release_agent 2>&1',
      ),
    );
    if (layout.version === 2) return;
    const [cpu, cpuacct, cpuset, memory, cpus, agent] = output.split('\n');
    expect([cpu, cpuacct, cpuset, memory]).to.deep.equal(
      ['cpu', 'cpuacct', 'cpuset', 'memory'].map((name) => `${name}/cgroup.procs`),
    );
    expect(cpus).to.match(/^\d/);
    expect(agent, 'not the cgroup of all the node').to.include('No such file');
  });

  it('processes: a fork bomb stays in its container', async () => {
    const { output, exitCode } = await fixture.result(
      fixture.shell('for i in $(seq 40); do sleep 100 & done; echo too many', { resources: { pids: 10 } }),
    );
    expect(output).to.contain("can't fork").and.not.contain('too many');
    expect(exitCode).to.not.equal(0);
  });

  it('processor: quota and shares reach the kernel, and the quota throttles', async () => {
    const id = await fixture.start(
      fixture.shell('while true; do :; done', { resources: { nanoCpus: 100_000_000, cpuShares: 512 } }),
    );
    const shares = await control(id, 'cpu.shares', 'cpu.weight');
    expect(shares).to.be.oneOf(['512', '59']);
    await eventually('throttled periods', async () =>
      /nr_throttled [1-9]/.test(await control(id, 'cpu.stat')),
    );
    expect((await fixture.runtime.stats(id)).cpuNanoseconds).to.be.greaterThan(0);
  });

  it('processor: the container sees only the CPUs in its cpuset', async () => {
    const { output } = await fixture.result(fixture.shell('nproc', { resources: { cpusetCpus: '0' } }));
    expect(output).to.equal('1\n');
  });

  it('block devices: rates are applied, and weights if the scheduler supports them', async () => {
    const names = (await readdir('/sys/block')).sort();
    const schedulerOf = (name: string): string => {
      const file = `/sys/block/${name}/queue/scheduler`;
      return existsSync(file) ? readFileSync(file, 'utf8') : '';
    };
    const withBfq = names.find((name) => schedulerOf(name).includes('[bfq]'));
    const name = withBfq ?? names.find((each) => !/^(loop|ram|zram)/.test(each)) ?? names[0];
    const own = (await readFile(`/sys/block/${name}/dev`, 'utf8')).trim();
    const [major = 0, minor = 0] = own.split(':').map(Number);
    const device = { major, minor };
    const id = await fixture.start(
      fixture.config({
        argv: ['/bin/sleep', '100'],
        resources: {
          blkioWeight: 300,
          blkioWeightDevice: [{ ...device, rate: 400 }],
          blkioReadBps: [{ ...device, rate: mebibyte }],
          blkioWriteIops: [{ ...device, rate: 50 }],
        },
      }),
    );
    expect(await control(id, 'blkio.throttle.read_bps_device', 'io.max')).to.be.oneOf([
      `${own} ${mebibyte}`,
      `${own} rbps=${mebibyte} wbps=max riops=max wiops=50`,
    ]);
    if (withBfq === undefined) return;
    expect(await control(id, 'blkio.bfq.weight_device', 'io.bfq.weight')).to.equal(`default 300\n${own} 400`);
  });

  it('block devices: I/O is counted for a container without limits', async () => {
    const write = 'dd if=/dev/zero of=/file bs=1M count=3 oflag=direct; sleep 100';
    const id = await fixture.start(fixture.shell(write));
    await eventually('bytes written', async () => {
      const { detail } = await fixture.runtime.stats(id);
      const written = detail?.blockBytes.filter(({ operation }) => operation.toLowerCase() === 'write') ?? [];
      return written.some(({ value }) => value >= 3 * mebibyte);
    });
  });

  it('a user-specified parent cgroup: its limits apply to the container', async () => {
    const cgroupParent = `/enxame-given-${process.pid}`;
    const folders = cgroupDirectories(layout, cgroupParent, '');
    for (const folder of folders) {
      await mkdir(folder);
      for (const [file, limit] of Object.entries({ 'cpuset.cpus': '0', 'pids.max': '5' })) {
        if (existsSync(join(folder, file))) await writeFile(join(folder, file), limit);
      }
    }
    const bomb = 'exec 2>&1; nproc; for i in $(seq 10); do sleep 100 & done; echo too many';
    const { output } = await fixture.result(fixture.shell(bomb, { cgroupParent }));
    expect(output).to.match(/^1\n/).and.contain("can't fork").and.not.contain('too many');
    const id = await fixture.start(fixture.config({ argv: ['/bin/sleep', '100'], cgroupParent }));
    await fixture.runtime.pause(id);
    await fixture.restart();
    expect(fixture.runtime.get(id)?.paused).to.equal(true);
    await fixture.runtime.unpause(id);
    expect(await fixture.runtime.pids(id)).to.have.length(1);
    expect((await fixture.runtime.stats(id)).pids).to.equal(1);
    await fixture.removeAll();
    for (const folder of folders) await rmdir(folder);
  });

  it('nested cgroups in the container: execs and health checks join its first process', async function () {
    if (layout.version !== 2) this.skip();
    const security = { ...fixture.config({ argv: [] }).security, privileged: true };
    // As docker:dind and systemd do. The kernel refuses while a health check is still in the top cgroup.
    const nest = `cd /sys/fs/cgroup; mkdir init; echo 1 > init/cgroup.procs
      until echo +memory > cgroup.subtree_control; do sleep 0.1; done; exec sleep 600`;
    const test = ['CMD-SHELL', 'grep -q memory /sys/fs/cgroup/cgroup.subtree_control'];
    const health = {
      test,
      intervalMs: 1000,
      timeoutMs: 20_000,
      startPeriodMs: 0,
      startIntervalMs: 1000,
      retries: 50,
    };
    const id = await fixture.start(fixture.shell(nest, { security, health }));
    await eventually('healthy', async () => fixture.runtime.get(id)?.health.status === 'healthy');
    expect(await fixture.exec(id, ['/bin/cat', '/proc/self/cgroup'])).to.equal('0::/init\n[0]');
    await fixture.runtime.stop(id, { graceMs: 0 });
    await fixture.runtime.remove(id);
    expect(cgroupDirectories(layout, fixture.cgroupParent, id).filter(existsSync)).to.deep.equal([]);
  });

  it('devices: the default ones work, and others can be created but not opened', async () => {
    const { output } = await fixture.result(
      fixture.shell(`exec 2>&1
        head -c 4 /dev/zero | wc -c; echo x > /dev/null; head -c 1 /dev/urandom | wc -c
        mknod /tmp/kmsg c 1 11 && head -c 1 /tmp/kmsg; mknod /tmp/disk b 8 0 && echo x > /tmp/disk
        mknod /tmp/zero c 1 5 && head -c 3 /tmp/zero | wc -c`),
    );
    expect(output).to.equal(
      [
        '4',
        '1',
        'head: /tmp/kmsg: Operation not permitted',
        "/bin/sh: can't create /tmp/disk: Operation not permitted",
        '3',
        '',
      ].join('\n'),
    );
  });

  it('devices: a privileged container may open what the node may', async function () {
    try {
      closeSync(openSync('/dev/kmsg', 'r'));
    } catch {
      this.skip();
    }
    const security = { ...fixture.config({ argv: [] }).security, privileged: true };
    const { output } = await fixture.result(
      fixture.shell('mknod /tmp/kmsg c 1 11 && exec 3< /tmp/kmsg && echo opened', { security }),
    );
    expect(output).to.equal('opened\n');
  });

  it('stopping a container kills every process, including detached ones', async () => {
    const id = await fixture.start(
      fixture.shell('for i in 1 2 3 4 5; do (setsid sleep 1000 &) ; done; exec sleep 1000', { init: true }),
    );
    await eventually('seven processes', async () => (await fixture.runtime.pids(id)).length === 7);
    const pids = await fixture.runtime.pids(id);
    await fixture.runtime.stop(id, { graceMs: 0 });
    await fixture.runtime.remove(id);
    expect(pids.filter((pid) => existsSync(`/proc/${pid}/status`))).to.deep.equal([]);
    expect(
      cgroupDirectories(layout, fixture.cgroupParent, id).filter((folder) => existsSync(folder)),
    ).to.deep.equal([]);
  });
});
