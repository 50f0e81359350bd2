import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ContainerConfig } from '../contract.js';
import { runtimeOfSuite } from '../testing/runtime-fixture.js';
import { Fences } from './fences.js';

describe("a volume's deadline", function () {
  this.timeout(120_000);
  const fixture = runtimeOfSuite();
  let source: string;
  beforeEach(() => void (source = mkdtempSync(join(fixture.folder, 'volume-'))));
  afterEach(() => fixture.runtime.fences.delete('data'));

  const configOf = (script: string, readOnly = false): ContainerConfig =>
    fixture.shell(script, {
      mounts: [{ type: 'volume', name: 'data', source, target: '/data', readOnly, copyUp: false }],
    });
  const writer = (): ContainerConfig => configOf('while :; do echo >> /data/log; usleep 10000; done');
  const written = (): number => statSync(join(source, 'log'), { throwIfNoEntry: false })?.size ?? 0;
  const endIn = (ms: number): void => fixture.runtime.fences.set('data', fixture.runtime.fences.nowMs() + ms);
  const read = (file: string): string => {
    try {
      return readFileSync(`/proc/${file}`, 'utf8');
    } catch {
      return '';
    }
  };
  /** Other signals do not count: a frozen shell often has a SIGCHLD pending. */
  const isKilled = (pid: number): boolean => {
    const pending = /^ShdPnd:\s(\w+)$/m.exec(read(`${pid}/status`))?.[1];
    return (
      pending === undefined || ((BigInt(`0x${pending}`) >> BigInt(constants.signals.SIGKILL - 1)) & 1n) === 1n
    );
  };
  const guardsOf = (id: string): string[] =>
    readdirSync('/proc').filter((pid) => new RegExp(`--fence\0[^\0]*${id}`).test(read(`${pid}/cmdline`)));

  it('is renewed while the run directory is full', () => {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1', 'none', source]);
    try {
      const open = (): Fences => {
        const fences = new Fences({ runDir: source } as ConstructorParameters<typeof Fences>[0]);
        fences.start();
        return fences;
      };
      // The first deadline takes the only page.
      for (const untilMs of [99_000, 102_000, 0]) {
        open().set('data', untilMs);
        expect(open().get('data')).to.equal(untilMs);
      }
    } finally {
      execFileSync('umount', [source]);
    }
  });

  it('kills the writers but no reader while this process hangs', async () => {
    const { runtime } = fixture;
    const earlier = await fixture.start(writer());
    const reader = await fixture.start(configOf('sleep 100', true));
    endIn(600_000);
    expect([...(await runtime.fences.guardWriters())]).to.deep.equal([]);
    const later = await fixture.start(writer());
    const pids = [earlier, later].map((id) => runtime.get(id)!.pid);
    endIn(300);
    const untilMs = runtime.fences.get('data')!;
    const nap = new Int32Array(new SharedArrayBuffer(4));
    while (pids.some((pid) => read(`${pid}/cmdline`) !== '') && runtime.fences.nowMs() < untilMs + 60_000)
      Atomics.wait(nap, 0, 0, 20);
    expect(runtime.fences.nowMs()).to.be.within(untilMs, untilMs + 59_000);
    expect([(await runtime.wait(earlier)).exitCode, (await runtime.wait(later)).exitCode]).to.deep.equal([
      137, 137,
    ]);
    expect(runtime.get(reader)!.phase).to.equal('running');
    await eventually('no guard', () => guardsOf(earlier).length === 0);
  });

  it('kills a writer that is frozen for a snapshot, which the thaw does not bring back', async () => {
    const { runtime } = fixture;
    endIn(600_000);
    const id = await fixture.start(writer());
    const { pid } = runtime.get(id)!;
    const { result } = await runtime.freezeWriters(
      { directories: [source], maxPauseMs: 100_000 },
      async () => {
        endIn(0);
        await eventually('SIGKILL', () => isKilled(pid!));
        return written();
      },
    );
    expect([(await runtime.wait(id)).exitCode, written() - result <= 1]).to.deep.equal([137, true]);
  });

  it('kills a writer whose host path has become the volume since it started', async () => {
    const { runtime } = fixture;
    const id = await fixture.start(
      fixture.shell('sleep 100', {
        mounts: [{ type: 'bind', source, target: '/data', readOnly: false, recursive: true }],
      }),
    );
    const folder = join(fixture.folder, 'state/volumes/data');
    mkdirSync(folder, { recursive: true });
    symlinkSync(source, join(folder, '_data'));
    await runtime.freezeWriters(
      { directories: [join(folder, '_data')], maxPauseMs: 100_000 },
      async () => undefined,
    );
    endIn(600_000);
    await runtime.fences.guardWriters();
    endIn(0);
    expect((await runtime.wait(id)).exitCode).to.equal(137);
    rmSync(folder, { recursive: true });
  });

  it('holds back a restart until it is renewed, without using up an attempt', async () => {
    const { runtime } = fixture;
    endIn(600_000);
    await runtime.resume();
    const id = await fixture.start({ ...writer(), restart: { name: 'on-failure', retriesMax: 1 } });
    const { pid } = runtime.get(id)!;
    endIn(0);
    await eventually('the kill', () => isKilled(pid!));
    // Longer than a start waits for a renewal.
    await sleep(17_000);
    const before = written();
    endIn(600_000);
    await eventually('new writes', () => written() > before);
    await runtime.stop(id, { graceMs: 0 });
  });

  it('never lets a program start once it has passed', async () => {
    const config = writer();
    endIn(600_000);
    await fixture.runtime.create(config);
    // The deadline passes while the container is being set up.
    const until = eventually('the container', () =>
      readdirSync(join(fixture.folder, 'run'), { recursive: true }).some((path) =>
        new RegExp(`${config.id.slice(0, 12)}.*sock`).test(String(path)),
      ),
    ).then(() => endIn(0));
    expect(await fixture.runtime.run(config.id, { until }).catch(String)).to.contain(
      'has no lease on volume data',
    );
    expect(written()).to.equal(0);
  });

  it("has its guards outside the daemon's cgroup, which systemd can freeze as a whole", async () => {
    endIn(600_000);
    const [guard] = guardsOf(await fixture.start(writer()));
    const freezerOf = (pid: string): string | undefined =>
      (/:freezer:(.*)/.exec(read(`${pid}/cgroup`)) ?? /^0::(.*)/m.exec(read(`${pid}/cgroup`)))?.[1];
    expect(freezerOf(guard!)).to.equal(`${fixture.cgroupParent}/guards`);
  });

  it('outlives the agent, has one guard for each writer, and ends without a kill', async () => {
    endIn(600_000);
    const id = await fixture.start(writer());
    const [first] = guardsOf(id);
    await fixture.restart();
    const { fences } = fixture.runtime;
    expect(fences.get('data')).to.be.above(fences.nowMs());
    await fences.guardWriters();
    await eventually('a successor', () => guardsOf(id).length === 1 && guardsOf(id)[0] !== first);
    process.kill(Number(guardsOf(id)[0]), 'SIGKILL');
    await eventually('no guard', () => guardsOf(id).length === 0);
    await eventually('a new guard', () => fences.guardWriters().then(() => guardsOf(id).length === 1));
    fences.delete('data');
    await eventually('no guard', () => guardsOf(id).length === 0);
    expect(fixture.runtime.get(id)!.phase).to.equal('running');
  });
});
