/** Attacks by containers and users of the node, with user namespaces, mounts and other runtimes. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { chmod, chown, copyFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { externalRuntimes } from './external-runtimes.js';
import { runtimeOfSuite } from './testing/runtime-fixture.js';
import { createVolumeStore } from './volumes/volume-store.js';

const someUser = 1_000;
/** The on-disk ID of files that the node's root creates in a container with remapped IDs. */
const diskIdOfNode = 4_294_967_294;

describe('attacks through IDs, user namespaces and external runtimes', function () {
  this.timeout(60_000);
  const fixture = runtimeOfSuite();

  it('setuid programs in images and volumes give the node’s users no privileges (CVE-2021-41091)', async () => {
    const id = await fixture.start(
      fixture.shell('cp /bin/busybox /tmp/busybox && chmod 4755 /tmp/busybox && echo ready; exec sleep 60'),
    );
    await eventually('its program', async () => (await fixture.output(id)) === 'ready\n');
    // An administrator may have created the state directory with access for everybody.
    for (const folder of [fixture.folder, join(fixture.folder, 'state')]) await chmod(folder, 0o755);
    const volumes = createVolumeStore({
      stateDir: join(fixture.folder, 'state'),
      nowMs: () => Date.now(),
      usedBy: () => [],
    });
    await volumes.start();
    const volume = await volumes.create({ name: 'known', labels: {} });
    const own = join(fixture.runtime.upperDir(id), 'tmp/busybox');
    const shared = join(volume.source, 'busybox');
    await copyFile(own, shared);
    await chmod(shared, 0o4755);
    for (const program of [own, shared]) {
      const tried = (uid: number): unknown[] => {
        const { error, stdout } = spawnSync(program, ['id', '-u'], { uid, gid: uid, encoding: 'utf8' });
        return [(error as NodeJS.ErrnoException | undefined)?.code, stdout ?? ''];
      };
      expect(tried(0)).to.deep.equal([undefined, '0\n']);
      expect(tried(someUser)).to.deep.equal(['EACCES', '']);
    }
  });

  it('image files owned by the ID that maps to the node’s root grant no root privileges', async () => {
    const folder = join(fixture.folder, 'of-the-node');
    await mkdir(join(folder, 'tmp'), { recursive: true });
    await copyFile('/bin/busybox', join(folder, 'tmp/busybox'));
    await chown(join(folder, 'tmp/busybox'), diskIdOfNode, diskIdOfNode);
    await chmod(join(folder, 'tmp/busybox'), 0o6755);
    const range = [{ first: 300_000, count: 65_536 }];
    const config = fixture.shell(
      'stat -c %u /tmp/busybox; /tmp/busybox grep -E "^[UG]id" /proc/self/status; rm /tmp/busybox 2>&1',
      {
        rootLayers: [folder, fixture.layer],
        userNamespace: { uids: range, gids: range },
        user: 'ana',
      },
    );
    const four = Array(4).fill(someUser).join('\t');
    const { output } = await fixture.result(config);
    expect(output.split('\n').slice(0, 3)).to.deep.equal(['65534', `Uid:\t${four}`, `Gid:\t${four}`]);
  });

  for (const runtime of ['crun', 'runc'])
    it(`${runtime} leaks no file descriptor of the node, and exposes no secret outside the container`, async function () {
      const program = externalRuntimes().get(runtime);
      if (program === undefined || spawnSync(program, ['--version']).status !== 0) this.skip();
      const word = `silent-${process.pid}`;
      const list = 'for fd in /proc/self/fd/*; do readlink $fd; done | grep -v -e pipe: -e /dev/null; true';
      const config = fixture.shell(`${list}; echo mounts:; cat /proc/mounts; exec sleep 60`, {
        runtime,
        namespaces: { user: { count: 2_000 } },
      });
      await fixture.runtime.create(config);
      const secret = { path: '/run/secret', data: Buffer.from(word), mode: 0o400, uid: 0, gid: 0 };
      await fixture.runtime.run(config.id, { files: [secret] });
      await eventually('its mounts', async () => (await fixture.output(config.id)).includes(' /run/secret '));
      const output = await fixture.output(config.id);
      expect(output).to.match(/^(\/proc\/\d+\/fd\n)?mounts:\n/);
      expect(output).to.not.contain('enxame-places');
      expect(readdirSync('/run/enxame-places')).to.deep.equal([]);
      const found = spawnSync('grep', [
        '-rl',
        word,
        join(fixture.folder, 'state'),
        join(fixture.folder, 'run'),
      ]);
      expect(found.stdout.toString()).to.equal('');
    });
});
