/** Links in an image or a volume must not move the kernel's file systems, or lead another mount into them. */
import { expect } from 'chai';
import { mkdir, mkdtemp, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ContainerConfig, ContainerMount } from './contract.js';
import { externalRuntimes } from './external-runtimes.js';
import { runtimeOfSuite } from './testing/runtime-fixture.js';

const range = [{ first: 300_000, count: 65_536 }];
const kinds: Record<string, Partial<ContainerConfig>> = {
  'our own runtime': {},
  'a user namespace': { userNamespace: { uids: range, gids: range } },
  runc: { runtime: 'runc' },
  crun: { runtime: 'crun' },
};

const tmpfs = (target: string): ContainerMount => ({ type: 'tmpfs', target, readOnly: false });
const bind = (source: string, target: string): ContainerMount => ({
  type: 'bind',
  source,
  target,
  readOnly: true,
  recursive: true,
});

for (const [name, kind] of Object.entries(kinds)) {
  describe(`mount points with ${name}`, function () {
    this.timeout(60_000);
    before(function () {
      if (kind.runtime !== undefined && !externalRuntimes().has(kind.runtime)) this.skip();
    });
    const fixture = runtimeOfSuite();

    /** Makes a directory for a layer or a volume, with these links and the directory `elsewhere`. */
    async function folderWith(links: Record<string, string>): Promise<string> {
      const folder = join(await mkdtemp(join(fixture.folder, 'links-')), 'files');
      await mkdir(join(folder, 'elsewhere'), { recursive: true });
      for (const [path, target] of Object.entries(links)) {
        await mkdir(dirname(join(folder, path)), { recursive: true });
        await symlink(target, join(folder, path));
      }
      return folder;
    }

    /** Returns the output of a container whose image has these links, or why it did not start. */
    async function attempt(
      links: Record<string, string>,
      mounts: ContainerMount[] = [],
      script = 'echo started',
    ): Promise<string> {
      const rootLayers = [await folderWith(links), fixture.layer];
      return fixture.result(fixture.shell(script, { ...kind, rootLayers, mounts })).then(
        ({ output }) => output,
        (error: unknown) => String(error),
      );
    }

    /** An external runtime may fail first, in its own words. */
    const refusal = (target: string, place: string): RegExp =>
      new RegExp(`cannot mount on ${target}: it leads to ${place} |/(runc|crun) create: `);

    for (const path of ['/proc', '/sys', '/dev']) {
      it(`refuses an image whose ${path} is a link`, async () => {
        for (const target of ['elsewhere', 'missing'])
          expect(await attempt({ [path]: target })).to.contain(`${path} is a symbolic link`);
        expect(await attempt({ [path]: 'elsewhere' }, [bind(path, path)])).to.contain(
          `${path} is a symbolic link`,
        );
      });
    }

    for (const place of ['/', '/proc', '/proc/sys', '/sys', '/sys/kernel', '/dev']) {
      it(`refuses a mount that a link in the image leads to ${place}`, async () => {
        for (const mount of [tmpfs('/link'), bind(await folderWith({}), '/link')])
          expect(await attempt({ link: place }, [mount])).to.match(refusal('/link', place));
      });
    }

    it('refuses a mount that a link in a volume leads into /proc', async () => {
      const mounts = [bind(await folderWith({ link: '/proc' }), '/volume'), tmpfs('/volume/link/sys')];
      expect(await attempt({}, mounts)).to.match(refusal('/volume/link/sys', '/proc/sys'));
    });

    it('refuses a secret in /proc', async () => {
      const config = fixture.shell('true', kind);
      const files = [{ path: '/proc/sys/kernel/panic', data: Buffer.from('1'), mode: 0o444, uid: 0, gid: 0 }];
      await fixture.runtime.create(config);
      expect(await fixture.runtime.run(config.id, { files }).catch(String)).to.contain('it is inside /proc');
    });

    it('follows other links, and still masks paths', async () => {
      const mounts = [
        tmpfs('/link'),
        tmpfs('/shm'),
        bind(join(fixture.layer, 'data/file'), '/proc/uptime'),
        bind('/sys', '/sys'),
      ];
      const script = `grep -c ' /elsewhere ' /proc/mounts; cat /proc/uptime /proc/interrupts; ls /sys/firmware
        grep -c ' /proc/sys proc ro' /proc/mounts`;
      expect(await attempt({ link: 'elsewhere', shm: '/dev/shm' }, mounts, script)).to.equal(
        '1\nfrom the image\n1\n',
      );
    });
  });
}
