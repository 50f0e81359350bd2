import { untilAborted } from '#libs/concurrency';
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { existsSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ContainerId } from '#libs/model';
import type { ContainerConfig } from '../contract.js';
import { runtimeOfSuite } from '../testing/runtime-fixture.js';

describe('freezing the writers of a directory', function () {
  this.timeout(60_000);
  const fixture = runtimeOfSuite();
  let source: string;
  beforeEach(() => void (source = mkdtempSync(join(fixture.folder, 'volume-'))));
  const mounts = (readOnly = false): ContainerConfig['mounts'] => [
    { type: 'volume', name: 'data', source, target: '/data', readOnly, copyUp: false },
  ];
  const written = (): number => statSync(join(source, 'log'), { throwIfNoEntry: false })?.size ?? 0;
  const writesAgain = async (): Promise<void> => {
    const before = written();
    await eventually('a write', () => written() > before);
  };
  const startWriter = async (change: Partial<ContainerConfig> = {}): Promise<ContainerId> => {
    const id = await fixture.start(
      fixture.shell('while :; do echo >> /data/log; usleep 10000; done', { mounts: mounts(), ...change }),
    );
    await writesAgain();
    return id;
  };
  const freeze = (
    work: (thawed: AbortSignal) => Promise<unknown>,
    maxPauseMs = 50_000,
  ): Promise<{ pauseMs: number }> =>
    fixture.runtime.freezeWriters({ directories: [source], maxPauseMs }, work);

  it('blocks every kind of writer but no reader, and reports nothing as paused', async () => {
    const { runtime } = fixture;
    const id = await startWriter();
    await startWriter({
      mounts: [{ type: 'bind', source, target: '/data', readOnly: false, recursive: true }],
    });
    const reader = await fixture.start(fixture.shell('sleep 100', { mounts: mounts(true) }));
    const waiting: Promise<unknown>[] = [];
    let hasCopied = false;
    const { pauseMs } = await freeze(async () => {
      const before = written();
      waiting.push(
        fixture.result(fixture.shell('echo >> /data/log', { mounts: mounts() })),
        fixture.exec(id, ['/bin/sh', '-c', 'echo >> /data/log']),
        runtime.withRoot(id, 'whole', async () => (hasCopied = true)),
      );
      expect(await fixture.exec(reader, ['/bin/true'])).to.equal('[0]');
      await sleep(300);
      expect([written(), hasCopied, runtime.get(id)?.paused]).to.deep.equal([before, false, false]);
    });
    expect(pauseMs).to.be.above(300);
    await Promise.all(waiting);
    await writesAgain();
    expect(fixture.events.filter((event) => event.id === id && event.type === 'pause')).to.deep.equal([]);
  });

  it('waits for a copy in progress', async () => {
    const id = await startWriter();
    const order: string[] = [];
    await Promise.all([
      fixture.runtime.withRoot(id, 'whole', () => sleep(200).then(() => order.push('copied'))),
      freeze(async () => order.push('frozen')),
    ]);
    expect(order).to.deep.equal(['copied', 'frozen']);
  });

  describe('while a writer is stopping', () => {
    /** The program writes on after its stop signal, until the file `end` exists. */
    const beginStop = async (graceMs: number) => {
      const script = `trap 'touch /data/asked' TERM; until [ -e /data/end ]; do echo >> /data/log; usleep 10000; done`;
      const id = await fixture.start(fixture.shell(script, { mounts: mounts() }));
      await writesAgain();
      const stopped = fixture.runtime.stop(id, { graceMs });
      await eventually('the stop signal', () => existsSync(join(source, 'asked')));
      return { id, stopped };
    };
    const end = (): void => writeFileSync(join(source, 'end'), '');

    it('freezes it without waiting for its end', async () => {
      const { id, stopped } = await beginStop(20_000);
      await freeze(async () => expect(fixture.runtime.get(id)?.phase).to.equal('running'));
      await writesAgain();
      end();
      expect((await stopped).exitCode).to.equal(0);
    });

    it('adds the pause to its grace period, and still kills it afterwards', async () => {
      const graceMs = 3_000;
      const { stopped } = await beginStop(graceMs);
      await freeze(() => sleep(graceMs));
      const thawedAtMs = Date.now();
      const { exitCode, finishedAtMs } = await stopped;
      expect(exitCode).to.equal(137);
      expect(finishedAtMs - thawedAtMs).to.be.above(1_000);
    });

    it('succeeds whenever the writer ends', async () => {
      const { stopped } = await beginStop(20_000);
      let hasEnded = false;
      void stopped.finally(() => (hasEnded = true));
      end();
      await eventually('the end', () => freeze(async () => undefined).then(() => hasEnded));
      expect((await stopped).exitCode).to.equal(0);
    });
  });

  it('does not count a health check that timed out in the pause', async () => {
    const test = ['CMD-SHELL', '[ -e /data/probed ] || { touch /data/probed; sleep 100; }'];
    const health = {
      test,
      intervalMs: 50,
      timeoutMs: 3_000,
      startPeriodMs: 0,
      startIntervalMs: 50,
      retries: 1,
    };
    const id = await startWriter({ health });
    await eventually('a probe', () => existsSync(join(source, 'probed')));
    await freeze(() => sleep(health.timeoutMs));
    await eventually('a good probe', () => fixture.runtime.get(id)?.health.status === 'healthy');
    expect(fixture.events.filter((event) => event.type === 'probe' && !event.hasPassed)).to.deep.equal([]);
  });

  it('thaws at the deadline while this process hangs, and then rejects the work', async () => {
    await startWriter();
    let hasWritten = false;
    const error = await freeze(async () => {
      const before = written();
      for (let count = 0; count < 1_000 && !hasWritten; count++) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
        hasWritten = written() > before;
      }
    }, 2_000).catch(String);
    expect(hasWritten).to.equal(true);
    expect(error).to.contain('the pause reached its limit of 2s');
  });

  it('thaws when the work fails, or the freezing process is killed', async () => {
    await startWriter();
    expect(await freeze(() => Promise.reject(new Error('no space'))).catch(String)).to.contain('no space');
    await writesAgain();
    const error = await freeze((thawed) => {
      const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' ');
      const pid = children.find((child) =>
        readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('--freeze'),
      );
      process.kill(Number(pid), 'SIGKILL');
      return untilAborted(thawed);
    }).catch(String);
    expect(error).to.contain('exited with SIGKILL');
    await writesAgain();
  });

  it("is ended by the next agent, unlike a user's pause", async () => {
    const paused = await startWriter();
    await fixture.runtime.pause(paused);
    const id = await startWriter();
    await freeze(async () => {
      await fixture.restart();
      await writesAgain();
    });
    await fixture.restart();
    expect([id, paused].map((each) => fixture.runtime.get(each)?.paused)).to.deep.equal([false, true]);
  });
});
