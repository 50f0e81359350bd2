import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LastResort } from '#libs/faults/testing';
import { isEnxameError } from '#libs/model';
import type { ContainerHealth } from '../contract.js';
import { createShimClient } from '../launcher/shim-client.js';
import { runtimeOfSuite, systemClock } from '../testing/runtime-fixture.js';

async function wordsOf(work: Promise<unknown>): Promise<string> {
  try {
    await work;
  } catch (error) {
    return isEnxameError(error) ? `${error.code}: ${error.message}` : String(error);
  }
  return 'no error';
}

const always = { name: 'always', retriesMax: 0 } as const;

describe('the life of a container on the real kernel', function () {
  this.timeout(30_000);
  const fixture = runtimeOfSuite();

  before(async () => {
    await fixture.runtime.resume();
  });

  it('pauses without a signal, stays paused across an agent restart, and stops a paused container', async () => {
    const id = await fixture.start(fixture.shell('while true; do echo x; sleep 0.01; done'));
    await eventually('output', async () => (await fixture.output(id)) !== '');
    await fixture.runtime.pause(id);
    expect(await wordsOf(fixture.runtime.pause(id))).to.equal(`conflict: Container ${id} is already paused`);
    expect(await wordsOf(fixture.exec(id, ['true'])))
      .to.contain('conflict')
      .and.contain('is paused');
    expect(await wordsOf(fixture.runtime.remove(id))).to.contain('must be unpaused first');
    // Output may still be on its way into the log. The shim reads its pipes before it answers.
    await createShimClient({
      socketPath: join(fixture.folder, 'run/shim', `${id.slice(0, 32)}.sock`),
      exitPath: join(fixture.folder, 'state/containers', id, 'exit.json'),
    }).status();
    const before = await fixture.output(id);
    await fixture.restart();
    await fixture.runtime.resume();
    expect(fixture.runtime.get(id)).to.deep.include({ phase: 'running', paused: true });
    expect(await fixture.output(id)).to.equal(before);
    await fixture.runtime.unpause(id);
    await eventually('more output', async () => (await fixture.output(id)).length > before.length);
    expect(await wordsOf(fixture.runtime.unpause(id))).to.contain('is not paused');
    await fixture.runtime.pause(id);
    expect(await fixture.runtime.stop(id, { graceMs: 0 })).to.deep.include({ exitCode: 137 });
    expect(fixture.runtime.get(id)).to.deep.include({ phase: 'exited', paused: false });
  });

  it('restarts a failing container up to its retry limit', async () => {
    const id = await fixture.start(
      fixture.shell('echo run; exit 3', { restart: { name: 'on-failure', retriesMax: 2 } }),
    );
    await eventually('the last end', async () => {
      const state = fixture.runtime.get(id);
      return state?.phase === 'exited' && state.restarting === false && state.restartCount === 2;
    });
    expect(await fixture.output(id)).to.equal('run\nrun\nrun\n');
    expect(fixture.runtime.get(id)?.exit).to.deep.include({ exitCode: 3 });
  });

  it('keeps a container that the user stopped down across agent restarts, except with `always`', async () => {
    const unless = await fixture.start(
      fixture.shell('sleep 60', { restart: { name: 'unless-stopped', retriesMax: 0 } }),
    );
    const forever = await fixture.start(fixture.shell('sleep 60', { restart: always }));
    for (const id of [unless, forever]) await fixture.runtime.stop(id, { graceMs: 0 });
    await fixture.restart();
    await fixture.runtime.resume();
    await eventually('always', async () => fixture.runtime.get(forever)?.phase === 'running');
    expect(fixture.runtime.get(unless)).to.deep.include({ phase: 'exited', restarting: false });
  });

  it('restarts containers that were stopped by a node shutdown', async () => {
    const id = await fixture.start(
      fixture.shell('sleep 60', { restart: { name: 'unless-stopped', retriesMax: 0 } }),
    );
    await fixture.runtime.stop(id, { graceMs: 0, nodeGoesDown: true });
    expect(fixture.runtime.get(id)).to.deep.include({ phase: 'exited', restarting: false });
    await fixture.restart();
    await fixture.runtime.resume();
    await eventually('the container', async () => fixture.runtime.get(id)?.phase === 'running');
  });

  it('keeps restarting an exiting container until it is stopped', async () => {
    const id = await fixture.start(fixture.shell('echo up; exit 1', { restart: always }));
    await eventually('three runs', async () => (await fixture.output(id)).split('\n').length > 3);
    await fixture.runtime.stop(id, { graceMs: 0 });
    const { phase, restarting } = fixture.runtime.get(id) ?? {};
    expect({ phase, restarting }).to.deep.equal({ phase: 'exited', restarting: false });
  });

  it('renames, frees the old name, and reports which container has a name', async () => {
    const a = fixture.shell('true');
    const b = fixture.shell('true');
    await fixture.runtime.create(a);
    await fixture.runtime.create(b);
    expect(await wordsOf(fixture.runtime.rename(a.id, b.name))).to.equal(
      `conflict: Conflict. The container name "/${b.name}" is already in use by container "${b.id}". You have to remove (or rename) that container to be able to reuse that name.`,
    );
    const old = a.name;
    await fixture.runtime.rename(a.id, 'another');
    await fixture.runtime.rename(b.id, old);
    await fixture.restart();
    expect(fixture.runtime.get(a.id)?.config.name).to.equal('another');
    expect(fixture.runtime.get(b.id)?.config.name).to.equal(old);
  });

  it('raises and lowers the limits of a running container', async () => {
    const id = await fixture.start(fixture.shell('sleep 60', { resources: { memoryBytes: 32 << 20 } }));
    const limit = async (): Promise<number> => (await fixture.runtime.stats(id)).memoryLimitBytes;
    expect(await limit()).to.equal(32 << 20);
    await fixture.runtime.update(id, { resources: { memoryBytes: 128 << 20, pids: 7 } });
    expect(await limit()).to.equal(128 << 20);
    await fixture.runtime.update(id, { resources: { memoryBytes: 16 << 20 } });
    expect(await limit()).to.equal(16 << 20);
    await fixture.runtime.update(id, { resources: { cpusetCpus: '0' } });
    const pid = fixture.runtime.get(id)?.pid ?? 0;
    expect(await readFile(`/proc/${pid}/status`, 'utf8')).to.match(/^Cpus_allowed_list:\s+0$/m);
  });

  it('resends a signal that a program missed right after its start', async () => {
    // The signal is sent again only in the program's first second. This clock extends that second for slow machines.
    const nowMs = Date.now();
    fixture.clock = {
      nowMs: () => nowMs,
      setTimeout: (callback, delayMs) =>
        systemClock.setTimeout(callback, delayMs < 1_000 ? delayMs : 20 * delayMs),
    };
    try {
      await fixture.restart();
      const id = await fixture.start(
        fixture.shell('sleep 0.2; trap "exit 7" TERM; while true; do sleep 0.02; done'),
      );
      await fixture.runtime.kill(id, 'SIGTERM');
      expect((await fixture.runtime.wait(id)).exitCode).to.equal(7);
      const kills = fixture.events.filter((event) => event.type === 'kill' && event.id === id);
      expect(kills.length).to.equal(1);
    } finally {
      fixture.clock = systemClock;
      await fixture.restart();
    }
  });

  it('reports exhausted memory when the OOM killer is disabled', async function () {
    if (!existsSync('/sys/fs/cgroup/memory')) this.skip();
    const resources = { memoryBytes: 16 << 20, memorySwapBytes: 16 << 20, oomKillDisable: true };
    const id = await fixture.start(fixture.shell('x=a; while true; do x=$x$x$x$x; done', { resources }));
    await eventually('the event', async () =>
      fixture.events.some((each) => each.type === 'oom' && each.id === id),
    );
    expect(fixture.runtime.get(id)?.phase).to.equal('running');
  });

  it('keeps watching a container after one of its callbacks throws, without affecting the others', async () => {
    const last = new LastResort();
    let isFaulty = false;
    const fail = (): void => {
      isFaulty = false;
      throw new Error('a bug');
    };
    fixture.clock = {
      ...systemClock,
      setTimeout: (callback, delayMs) => systemClock.setTimeout(isFaulty ? fail : callback, delayMs),
    };
    fixture.faults = last.faults;
    last.begin();
    try {
      await fixture.restart();
      const other = await fixture.start(fixture.shell('exec sleep 100'));
      const health: ContainerHealth = {
        test: ['CMD', 'true'],
        intervalMs: 20,
        timeoutMs: 5_000,
        startPeriodMs: 0,
        startIntervalMs: 20,
        retries: 3,
      };
      const id = await fixture.start(fixture.shell('exec sleep 100', { health }));
      const { pid } = fixture.runtime.get(id) ?? {};
      const probes = (): number => fixture.runtime.get(id)?.health.log.at(-1)?.endMs ?? 0;
      await eventually('a first probe', async () => probes() > 0);
      isFaulty = true;
      await eventually('the fault', async () => last.ended.length > 0);
      const faultAtMs = Date.now();
      await eventually('another probe', async () => probes() > faultAtMs);
      expect(fixture.runtime.get(id)).to.deep.include({ phase: 'running', pid });
      const ended = fixture.runtime.wait(id);
      await fixture.runtime.kill(id, 'SIGKILL');
      expect(await ended).to.deep.include({ exitCode: 137 });
      expect(fixture.runtime.get(other)?.phase).to.equal('running');
      expect([last.ended, last.fatal]).to.deep.equal([['container: a bug'], []]);
    } finally {
      last.end();
      fixture.clock = systemClock;
      fixture.faults = undefined;
      await fixture.restart();
    }
  });
});
