/** The same tests of the runtime contract, with containers that external runtimes create. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { chmod, chown, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { ContainerId } from '#libs/model';
import type { ContainerMount } from './contract.js';
import { externalRuntimes, nameRuntimes } from './external-runtimes.js';
import { RuntimeFixture } from './testing/runtime-fixture.js';

const trap = 'trap "exit 3" TERM; echo up; while :; do sleep 0.05; done';

it('configured runtimes are also found by program name', () => {
  nameRuntimes({ own: '/opt/own', found: 'sh', missing: 'not-there' });
  const found = externalRuntimes();
  nameRuntimes();
  expect([found.get('own'), found.get('missing')]).to.deep.equal(['/opt/own', 'not-there']);
  expect(found.get('found')).to.match(/^\/.*bin\/sh$/);
});

for (const runtime of ['crun', 'runc']) {
  describe(`containers of ${runtime}`, function () {
    this.timeout(60_000);
    let fixture: RuntimeFixture;

    before(async function () {
      const program = externalRuntimes().get(runtime);
      // A program that lacks its libraries cannot run either.
      if (program === undefined || spawnSync(program, ['--version']).status !== 0) {
        console.log(`      skipped: ${runtime} is not on this machine`);
        this.skip();
      }
      fixture = await RuntimeFixture.make();
    });
    after(() => fixture?.end());

    const running = async (change: Parameters<RuntimeFixture['config']>[0]) => {
      const config = fixture.config({ runtime, ...change });
      await fixture.runtime.create(config);
      await fixture.runtime.run(config.id);
      return config.id;
    };
    /** These runtimes report a start before the program has begun. */
    const untilUp = (id: ContainerId): Promise<boolean> =>
      eventually('its handler', async () => (await fixture.output(id)).includes('up\n'));

    it('run a program, log its output, report its exit code and leave nothing behind', async () => {
      const id = await running({
        argv: ['sh', '-c', 'echo out; echo err >&2; exit 7'],
        env: ['A=b'],
        user: 'ana',
      });
      const exit = await fixture.runtime.wait(id);
      expect(exit.exitCode).to.equal(7);
      expect(await fixture.output(id, { stderr: false })).to.equal('out\n');
      expect(await fixture.output(id, { stdout: false })).to.equal('err\n');
      await fixture.runtime.remove(id);
      expect(existsSync(join(fixture.folder, 'run/oci', id))).to.equal(false);
    });

    it('report exit code 127 for a missing program', async () => {
      const config = fixture.config({ runtime, argv: ['nothing-of-this-name'] });
      await fixture.runtime.create(config);
      const failure = await fixture.runtime.run(config.id).catch((error: unknown) => error);
      expect(failure).to.be.an('error').with.property('message').that.includes('not found in $PATH');
      expect((await fixture.runtime.wait(config.id)).exitCode).to.equal(127);
      await fixture.runtime.remove(config.id);
    });

    it('have their limits, privileges and hostname, and support exec', async () => {
      const id = await running({
        argv: ['sh', '-c', trap],
        hostname: 'far',
        resources: { pids: 33, memoryBytes: 64 << 20 },
        readOnlyRootfs: true,
      });
      await untilUp(id);
      const script =
        'hostname; id -u; grep CapEff /proc/self/status; grep Seccomp: /proc/self/status; touch /x 2>/dev/null || echo ro; cat /sys/fs/cgroup/pids/pids.max /sys/fs/cgroup/pids.max 2>/dev/null; exit 5';
      const said = await fixture.exec(id, ['sh', '-c', script], { user: '1000' });
      expect(said.split('\n')).to.deep.equal([
        'far',
        '1000',
        'CapEff:\t0000000000000000',
        'Seccomp:\t2',
        'ro',
        '33',
        '[5]',
      ]);
      expect((await fixture.runtime.stop(id)).exitCode).to.equal(3);
      await fixture.runtime.remove(id);
    });

    it('pause, outlive the agent and the launcher, and are stopped by the next one', async () => {
      const id = await running({ argv: ['sh', '-c', trap], restart: { name: 'always', retriesMax: 0 } });
      await fixture.runtime.pause(id);
      expect(fixture.runtime.get(id)?.paused).to.equal(true);
      await fixture.runtime.unpause(id);
      const { pid } = fixture.runtime.get(id)!;
      await fixture.restart();
      expect(fixture.runtime.get(id)).to.deep.include({ phase: 'running', pid });
      await fixture.runtime.kill(id, 'KILL');
      await fixture.runtime.resume();
      while (fixture.runtime.get(id)?.phase !== 'running' || fixture.runtime.get(id)?.pid === pid)
        await delay(20);
      await fixture.runtime.stop(id);
      await fixture.runtime.remove(id);
    });

    it('have the same users, mounts and shared memory as containers of our own runtime', async () => {
      const folder = join(fixture.folder, 'shared');
      await mkdir(join(folder, 'inner'), { recursive: true });
      await chown(join(folder, 'inner'), 1_000, 1_000);
      await chmod(folder, 0o700);
      const mounts: ContainerMount[] = [
        {
          type: 'volume',
          name: 'shared',
          source: folder,
          subpath: 'inner',
          target: '/v',
          readOnly: false,
          copyUp: false,
        },
        { type: 'bind', source: fixture.layer, target: '/bound', readOnly: true, recursive: true },
        // Mounted with flags that cannot be removed in a user namespace.
        { type: 'bind', source: '/sys/module', target: '/modules', readOnly: true, recursive: true },
      ];
      const script =
        'id -u; stat -c %u /v /etc/passwd /.dockerenv; touch /v/x /bound/x 2>&1; echo named > /dev/stdout';
      const words = '1000\n1000\n0\n0\ntouch: /bound/x: Read-only file system\nnamed\n[0]';
      for (const namespaces of [{}, { user: { count: 2_000 } }]) {
        const first = await running({
          argv: ['sh', '-c', `echo x > /dev/shm/mine; ${trap}`],
          mounts,
          namespaces,
        });
        await untilUp(first);
        expect(await fixture.exec(first, ['sh', '-c', script], { user: 'ana' })).to.equal(words);
        expect(statSync(join(folder, 'inner/x')).uid).to.equal(1_000);
        const joined = { ...namespaces, ipc: { container: first }, pid: { container: first } };
        const second = await running({
          argv: ['cat', '/dev/shm/mine', '/proc/self/uid_map'],
          namespaces: joined,
        });
        expect((await fixture.runtime.wait(second)).exitCode).to.equal(0);
        const count = 'user' in namespaces ? '2000' : '4294967295';
        expect(await fixture.output(second)).to.match(new RegExp(`^x\\n +0 +\\d+ +${count}\\n$`));
        for (const id of [second, first]) {
          await fixture.runtime.stop(id);
          await fixture.runtime.remove(id);
        }
      }
    });

    it('have secrets that only their owner can read', async () => {
      const path = '/run/secrets/word';
      for (const namespaces of [{}, { user: { count: 2_000 } }]) {
        const config = fixture.config({
          runtime,
          namespaces,
          user: 'ana',
          argv: ['sh', '-c', `cat ${path}; stat -c %u:%g:%a ${path}; stat -f -c %T ${path}`],
        });
        await fixture.runtime.create(config);
        const file = { path, data: Buffer.from('silent\n'), mode: 0o400, uid: 1_000, gid: 0 };
        await fixture.runtime.run(config.id, { files: [file] });
        await fixture.runtime.wait(config.id);
        expect(await fixture.output(config.id)).to.equal('silent\n1000:0:400\ntmpfs\n');
        await fixture.runtime.remove(config.id);
      }
    });

    it('have a terminal', async () => {
      const id = await running({ argv: ['sh', '-c', 'tty; exit 4'], tty: true });
      expect((await fixture.runtime.wait(id)).exitCode).to.equal(4);
      expect(await fixture.output(id)).to.include('/dev/pts/0');
      await fixture.runtime.remove(id);
    });
  });
}
