import { expect } from 'chai';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, readSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  compileProgram,
  describeTree,
  makeLoopDisk,
  type FileSystem,
  type LoopDisk,
} from '../testing/loop-disk.js';
import { TreeMirror, type TreeSize } from './tree-mirror.js';
import { TreeView, type ViewOptions } from './tree-view.js';

/** Files that have changed within a second before a pass are always copied. */
const settle = (): Promise<void> => sleep(1_100);
const mb = 2 ** 20;
const mappedWriter = `int main(int n, char **a) {
  char byte, *page = mmap(0, 4096, PROT_WRITE, MAP_SHARED, open(a[1], O_RDWR), 0);
  while (read(0, &byte, 1) > 0) { *page = byte; write(1, &byte, 1); }
}`;

for (const type of ['ext4', 'xfs', 'btrfs'] satisfies FileSystem[])
  describe(`a view of a tree on ${type}`, function () {
    this.timeout(60_000);
    let disk: LoopDisk;
    let folder: string;
    let view: TreeView | undefined;
    const at = (path: string): string => join(folder, path);
    const sh = (script: string, tree = 'source'): string =>
      execFileSync('sh', ['-ec', script], { cwd: at(tree), encoding: 'latin1' });
    const tree = (): Pick<ViewOptions, 'what' | 'trees' | 'scratch' | 'reserveBytes'> => ({
      what: 'cannot copy',
      trees: [{ source: at('source'), copy: at('view') }],
      scratch: at('scratch'),
      reserveBytes: 0,
    });
    /** Copies only what it must, unless `options` say otherwise. */
    async function take(
      options: Partial<ViewOptions> & { epoch?: string; beforePause?: () => unknown } = {},
    ): Promise<TreeSize> {
      await view?.close();
      sh('rm -rf scratch; mkdir scratch', '.');
      view = new TreeView({ ...tree(), copySinceMs: Date.now() + 1e6, budgetBytes: 0, ...options });
      await view.pass('live');
      await options.beforePause?.();
      await view.pass('frozen');
      return (await view.open(options.epoch ?? 'e1'))[0]!;
    }
    const read = (name: string): string => {
      try {
        return readFileSync(at(`view/${name}`), 'latin1').replace(/\0+$|\n$/, '');
      } catch (error) {
        return (error as NodeJS.ErrnoException).code!;
      }
    };
    /** What restic compares to decide that it may skip a file. */
    const identity = (name: string): string => sh(`stat -c '%i %z %y %s' ${name}`, 'view');
    async function mapFile(
      name: string,
    ): Promise<{ write(byte: string): Promise<unknown>; end(): Promise<unknown> }> {
      sh(`head -c 4096 /dev/zero > ${name}`);
      const writer = spawn(compileProgram(folder, mappedWriter), [at(`source/${name}`)]);
      return {
        write: (byte) => (writer.stdin.write(byte), once(writer.stdout, 'data')),
        end: () => (writer.stdin.end(), once(writer, 'exit')),
      };
    }

    before(() => (disk = makeLoopDisk(type, 400)));
    after(() => disk.end());
    beforeEach(() => {
      folder = mkdtempSync(join(disk.directory, 'test-'));
      sh('mkdir source view scratch', '.');
    });
    afterEach(async () => {
      await view?.close();
      view = undefined;
      rmSync(folder, { recursive: true });
    });

    it('shows the names, attributes and contents from the frozen pass, regardless of later changes', async () => {
      const xattr = compileProgram(
        folder,
        `char acl[] = "\\2\\0\\0\\0\\1\\0\\6\\0\\0\\0\\0\\0\\2\\0\\4\\0\\7\\0\\0\\0\\4\\0\\4\\0\\0\\0\\0\\0\\20\\0\\4\\0\\0\\0\\0\\0\\40\\0\\0\\0\\0\\0\\0\\0";
        int main(int n, char **a) { return lsetxattr(a[1], a[2], n > 3 ? a[3] : acl, n > 3 ? 1 : 44, 0); }`,
      );
      sh(`mkdir d many; echo a > d/a; chown 7:8 . d/a; chmod 4750 d/a; ln d/a b; mkfifo fifo; mknod null c 1 3
        mknod whiteout c 0 0; ln -s d/a link; ln link link2; touch "$(printf 'odd\\377')"; touch -d 1960-01-01 old
        head -c 3M /dev/urandom > sparse; truncate -s 9M sparse; (cd many; seq 700 | split -l1 -a3)
        ${xattr} b user.a 1; ${xattr} b user.b 2; ${xattr} d trusted.overlay.opaque y; ${xattr} old system.posix_acl_access`);
      await settle();
      const size = await take({
        beforePause: () => sh('echo x >> sparse; mv many d/; rm d/many/xaab; echo new > new; ln new d/new'),
      });
      const truth = describeTree(at('source'));
      expect(truth).to.contain('./d/many/xaaa');
      expect(size).to.deep.equal(await TreeMirror.measure(at('source')));
      sh('echo y > sparse; rm new; mv d e; chmod 700 e; touch e/many/later; rm link fifo');
      expect(describeTree(at('view'))).to.equal(truth);
      expect(statSync(at('view'))).to.include({ uid: 7, gid: 8 });
      expect(await view!.isOutdated()).to.equal(false);
    });

    it('fails reads of an uncopied file after any kind of change', async () => {
      const changes = {
        overwritten: 'echo 2 > F; touch -d 2001-01-01 F',
        truncated: 'truncate -s 1 F',
        punched: 'fallocate -p -o 0 -l 4096 F',
        deleted: 'rm F',
        replaced: 'rm F; echo 2 > F; touch -d 2001-01-01 F',
        linked: 'rm F; ln -s same F',
      };
      const names = Object.keys(changes);
      const mapped = await mapFile('mapped');
      await mapped.write('1');
      sh(`for name in same opened ${names.join(' ')}; do echo 1 > $name; touch -d 2001-01-01 $name; done`);
      await settle();
      await take();
      const opened = openSync(at('view/opened'), 'r');
      try {
        expect(readSync(opened, Buffer.alloc(1))).to.equal(1);
        expect([read('mapped'), await view!.isOutdated()]).to.deep.equal(['1', false]);
        await mapped.write('2');
        for (const [name, change] of Object.entries(changes)) sh(change.replaceAll('F', name));
        sh('echo 2 > opened');
        expect(() => readSync(opened, Buffer.alloc(1))).to.throw('EIO');
      } finally {
        closeSync(opened);
        await mapped.end();
      }
      expect(['mapped', ...names].filter((name) => read(name) !== 'EIO')).to.deep.equal([]);
      expect([read('same'), await view!.isOutdated()]).to.deep.equal(['1', true]);
    });

    it('shows the same identity in two views only for the same content', async () => {
      const [early, late] = [await mapFile('early'), await mapFile('late')];
      sh('mkdir a b; echo 1 | tee same restored a/f; echo 2 > b/f; touch -d 2001-01-01 restored a/f b/f');
      await early.write('1');
      await settle();
      // The page of `late` is still dirty after the first view, so the second write to it sets no time.
      await take({ beforePause: () => late.write('1') });
      const names = ['same', 'restored', 'a/f', 'early', 'late'];
      const before = names.map(identity);
      for (const writer of [early, late]) await writer.write('2').then(writer.end);
      sh('mv a c; mv b a; echo 2 > restored; touch -d 2001-01-01 restored');
      await settle();
      await take();
      expect(names.map(read)).to.deep.equal(['1', '2', '2', '2', '2']);
      expect(names.filter((name, index) => identity(name) === before[index])).to.deep.equal(['same']);
      await take({ epoch: 'e2' });
      expect(identity('same')).not.to.equal(before[0]);
    });

    it('copies recent files within its budget, or all of them with reflinks', async () => {
      sh('for name in 1 2 3 4; do head -c 8M /dev/urandom > $name; done; sync -f .');
      await settle();
      const usedBefore = disk.usedBytes();
      await take({ copySinceMs: 0, budgetBytes: 20 * mb });
      sh('sync -f .');
      expect((disk.usedBytes() - usedBefore) / mb).to.be.closeTo(type === 'ext4' ? 16 : 0, 2);
      sh('truncate -s 0 1 2 3 4');
      const readable = ['1', '2', '3', '4'].filter((name) => read(name) !== 'EIO');
      expect(readable).to.have.length(type === 'ext4' ? 2 : 4);
    });

    if (type !== 'ext4')
      it('is not needed for reflinks: a mirror uses them too, also in the pause', async () => {
        sh('for name in early shrunk; do head -c 35000001 /dev/urandom > $name; done; sync -f .');
        await settle();
        const usedBefore = disk.usedBytes();
        const mirror = TreeMirror.start(tree());
        await mirror.pass('live');
        sh(`echo x | dd of=early bs=1M seek=9 conv=notrunc status=none; fallocate -p -o 1M -l 1M early
          truncate -s 34000001 shrunk; cp --reflink early late`);
        await mirror.pass('frozen').finally(() => mirror.close());
        const truth = describeTree(at('source'));
        sh('echo y | dd of=early conv=notrunc status=none; sync -f .');
        expect(describeTree(at('view'))).to.equal(truth);
        expect(disk.usedBytes() - usedBefore).to.be.below(4 * mb);
      });
  });
