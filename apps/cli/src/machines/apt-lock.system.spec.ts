import { expect } from 'chai';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '#libs/concurrency/testing';
import { whenAptIsFree } from './apt-lock.js';
import { machineAt } from './machine.js';

describe("waiting for apt's lock", () => {
  const machine = machineAt('localhost');
  let directory: string;
  let holder: ChildProcess | undefined;
  let said: string[];

  const configure = (): Promise<string> =>
    machine.run('dpkg --admindir="$1" --log=/dev/null --configure -a', [directory]);
  const options = () => ({
    locks: [join(directory, 'lock-frontend')],
    pauseMs: 10,
    say: (line: string) => void said.push(line),
  });

  /** dpkg holds the locks of its database until its input ends. */
  async function lock(): Promise<void> {
    holder = spawn('dpkg', [`--admindir=${directory}`, '--set-selections']);
    await eventually('the lock', 10_000, () => machine.run('grep " $1 " /proc/locks', [String(holder?.pid)]));
  }

  beforeEach(() => {
    said = [];
    directory = mkdtempSync(join(tmpdir(), 'enxame-dpkg-'));
    mkdirSync(join(directory, 'updates'));
    for (const name of ['status', 'available']) writeFileSync(join(directory, name), '');
  });

  afterEach(async () => {
    if (holder?.kill()) await once(holder, 'exit');
    rmSync(directory, { recursive: true });
  });

  it('names a process that took the lock at the last moment, and continues when it ends', async () => {
    let attempts = 0;
    const work = async (): Promise<void> => {
      if (attempts++ === 0) await lock();
      await configure();
    };
    const done = whenAptIsFree(machine, work, options());
    await eventually('the message', 10_000, () => said.length > 0);
    holder?.stdin?.end();
    await done;
    expect(said).to.deep.equal([
      `localhost: waiting for dpkg (process ${holder?.pid}), which holds apt's lock`,
    ]);
    expect(attempts).to.equal(2);
  });

  it('gives up after the time limit', async () => {
    await lock();
    const failure = await whenAptIsFree(machine, configure, { ...options(), waitMsMax: 0 }).catch(String);
    expect(failure).to.contain(`dpkg (process ${holder?.pid}) still holds apt's lock`);
  });

  it('reports other failures at once', async () => {
    const failure = await whenAptIsFree(
      machine,
      () => Promise.reject(new Error('disk full')),
      options(),
    ).catch(String);
    expect(failure).to.equal('Error: disk full');
  });
});
