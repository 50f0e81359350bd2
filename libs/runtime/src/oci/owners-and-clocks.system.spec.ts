/** Id-mapped mounts and time namespaces of a bundle, on enxame-runtime and, where it is there, on crun. */
import { expect } from 'chai';
import { chmod, chown, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Bench, runtimes, type Json } from './testing/conformance-fixture.js';

for (const runtime of runtimes) {
  describe(`OCI runtime ${runtime.name}: owners and clocks`, function () {
    this.timeout(60_000);
    let bench: Bench;
    let source: string;

    before(async () => {
      bench = await Bench.make(runtime);
      // The root of a user namespace needs access too.
      await chmod(bench.folder, 0o755);
      source = join(bench.folder, 'source');
      await mkdir(source);
      await writeFile(join(source, 'file'), '');
      await chown(join(source, 'file'), 1_000, 1_000);
    });
    after(() => bench.close());

    const map = (containerID: number, hostID: number, size: number): Json[] => [
      { containerID, hostID, size },
    ];
    const users = {
      namespaces: ['pid', 'ipc', 'uts', 'mount', 'network', 'user'].map((type) => ({ type })),
      uidMappings: map(0, 100_000, 65_536),
      gidMappings: map(0, 200_000, 65_536),
    };

    /** Returns the owner of the mounted file as the container sees it. `mount` and `linux` go into config.json. */
    async function ownerOf(mount: Json, linux: Json): Promise<string> {
      const config = JSON.parse(await readFile(join(await bench.bundle(), 'config.json'), 'utf8')) as {
        mounts: Json[];
      };
      const mounts = [...config.mounts, { destination: '/data', type: 'none', source, ...mount }];
      return bench.print('stat -c %u:%g /data/file', { mounts, linux });
    }

    it('maps the owners of files in an idmapped mount', async () => {
      const options = ['bind', 'idmap'];
      const own = { uidMappings: map(1_000, 5, 1), gidMappings: map(1_000, 6, 1) };
      expect(await ownerOf({ options, ...own }, {})).to.equal('5:6');
      expect(await ownerOf({ options: ['bind'] }, users)).to.equal('65534:65534');
      expect(await ownerOf({ options }, users)).to.equal('1000:1000');
      const both = { uidMappings: map(1_000, 100_005, 1), gidMappings: map(1_000, 200_006, 1) };
      expect(await ownerOf({ options, ...both }, users)).to.equal('5:6');
    });

    it('sets the clocks of a container, also for execs', async function () {
      // crun 1.8 exits on any time namespace.
      if (runtime.name === 'crun') this.skip();
      const seconds = 1_000_000_000;
      const { id } = await bench.running({
        linux: {
          namespaces: ['pid', 'mount', 'time'].map((type) => ({ type })),
          timeOffsets: { boottime: { secs: seconds }, monotonic: { secs: seconds, nanosecs: 5 } },
        },
        hostname: '',
      });
      const { pid } = await bench.stateOf(id);
      expect(await readFile(`/proc/${pid}/timens_offsets`, 'utf8')).to.match(
        new RegExp(`^monotonic +${seconds} +5\nboottime +${seconds} +0\n$`),
      );
      const { stdout } = await bench.call('exec', id, 'cat', '/proc/uptime');
      expect(Number.parseFloat(stdout)).to.be.greaterThan(seconds);
      const joined = await bench.print('cat /proc/uptime', {
        linux: { namespaces: [{ type: 'mount' }, { type: 'time', path: `/proc/${pid}/ns/time` }] },
        hostname: '',
      });
      expect(Number.parseFloat(joined)).to.be.greaterThan(seconds);
    });
  });
}
