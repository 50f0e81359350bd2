/** Cgroups by the OCI specification: on version 1, and in a virtual machine on version 2 alone. */
import { expect } from 'chai';
import { existsSync, readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Bench, runtimes } from './testing/conformance-fixture.js';

for (const runtime of runtimes) {
  describe(`OCI runtime ${runtime.name}: cgroups`, function () {
    this.timeout(60_000);
    let bench: Bench;

    before(async () => {
      bench = await Bench.make(runtime);
    });
    after(() => bench.close());

    it('keeps limits, freezes, thaws and lists its processes', async () => {
      const { id, bundle } = await bench.running({
        linux: {
          namespaces: ['pid', 'ipc', 'uts', 'network', 'mount'].map((type) => ({ type })),
          cgroupsPath: `/${bench.cgroup}/${runtime.name}-limits`,
          resources: { pids: { limit: 20 }, memory: { limit: 64 << 20 }, cpu: { shares: 512 } },
        },
      });
      expect(bundle).not.to.equal('');
      const path = `${bench.cgroup}/${runtime.name}-limits`;
      const read = (v1: string, v2: string): string => {
        const file = existsSync('/sys/fs/cgroup/pids')
          ? `/sys/fs/cgroup/${v1.replace('PATH', path)}`
          : `/sys/fs/cgroup/${path}/${v2}`;
        return readFileSync(file, 'utf8').trim();
      };
      expect(read('pids/PATH/pids.max', 'pids.max')).to.equal('20');
      expect(read('memory/PATH/memory.limit_in_bytes', 'memory.max')).to.equal(String(64 << 20));
      const { pid } = await bench.stateOf(id);
      const listed = await bench.call('ps', '--format', 'json', id);
      expect(JSON.parse(listed.stdout)).to.deep.equal([pid]);
      expect((await bench.call('pause', id)).code).to.equal(0);
      expect((await bench.stateOf(id)).status).to.equal('paused');
      expect((await bench.call('resume', id)).code).to.equal(0);
      expect((await bench.stateOf(id)).status).to.equal('running');
      const file = join(bundle, 'resources.json');
      await writeFile(file, JSON.stringify({ pids: { limit: 30 }, memory: { limit: 32 << 20 } }));
      const updated = await bench.call('update', '--resources', file, id);
      expect(updated.code, updated.stderr).to.equal(0);
      expect(read('pids/PATH/pids.max', 'pids.max')).to.equal('30');
      expect(read('memory/PATH/memory.limit_in_bytes', 'memory.max')).to.equal(String(32 << 20));
      await bench.call('delete', '--force', id);
    });

    it('lets a program open only the allowed devices, even if others exist', async () => {
      const text = await bench.print('head -c 1 /dev/kmsg 2>&1; head -c 3 /dev/zero | wc -c', {
        linux: {
          namespaces: [{ type: 'mount' }, { type: 'uts' }],
          cgroupsPath: `/${bench.cgroup}/${runtime.name}-devices`,
          devices: [{ path: '/dev/kmsg', type: 'c', major: 1, minor: 11, fileMode: 0o666, uid: 0, gid: 0 }],
          resources: { devices: [{ allow: false, access: 'rwm' }] },
        },
      });
      expect(text).to.equal('head: /dev/kmsg: Operation not permitted\n3');
    });

    it('leaves no cgroup behind', async () => {
      const { id, bundle } = await bench.running();
      const { linux } = JSON.parse(await readFile(join(bundle, 'config.json'), 'utf8')) as {
        linux: { cgroupsPath: string };
      };
      const folder = ['/sys/fs/cgroup/pids', '/sys/fs/cgroup'].find((path) =>
        existsSync(join(path, 'cgroup.procs')),
      );
      expect(existsSync(`${folder}${linux.cgroupsPath}`)).to.equal(true);
      await bench.call('delete', '--force', id);
      expect(existsSync(`${folder}${linux.cgroupsPath}`)).to.equal(false);
    });
  });
}
