import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import fc from 'fast-check';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { unpackImport } from './archive-routes.js';
import { packTree } from './tree-archive.js';
import { treeDigest } from './tree-digest.js';
import { receiveTree, sendTree } from './tree-transfer.js';

/** Gives user 5 access. */
const acl = '0200000001000700ffffffff020005000500000004000500ffffffff10000500ffffffff20000000ffffffff';
const files = `
  mkdir -p dir/empty; echo one > dir/file; ln dir/file link; ln -s /etc absolute; mkfifo pipe; echo kept > .wh.name; echo > dir/plain
  echo x > "$(printf 'not utf-8 \\377\\n-')"; truncate -s 64M sparse; echo end >> sparse
  python3 -c 'import os; os.setxattr("link", "user.note", b"a\\0b"); os.setxattr("dir", "system.posix_acl_default", bytes.fromhex("${acl}"))'
  chown -h 999:70000 . dir/file absolute; chmod 4750 dir/file; chmod 700 .; touch -d 2001-01-01 . dir/file`;
const attributes = `python3 -c 'import os; print([(n, os.getxattr(p, n)) for p in ["link", "dir", "dir/plain", "dir/empty"] for n in os.listxattr(p)])'`;

describe('the transfer of a volume', function () {
  this.timeout(120_000);
  const { signal } = new AbortController();
  let [root, source, copy] = ['', '', ''];
  const sh = (script: string, cwd = source): string =>
    execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8', stdio: 'pipe' });
  const failureOf = (work: Promise<unknown>): Promise<string> => work.then(() => 'no failure', String);
  const expectSameTrees = async () =>
    expect(await treeDigest(copy, signal)).to.equal(await treeDigest(source, signal));

  function emptyCopy(): void {
    copy = join(mkdtempSync(join(root, 'copy-')), '_data');
    mkdirSync(copy);
  }

  /** Runs a pass before each change, and a final pass. Returns what each pass sent. */
  async function transfer(...changes: (string | (() => Promise<unknown>))[]): Promise<Buffer[]> {
    const wire = new PassThrough();
    const [passes, chunks]: [Buffer[], Buffer[]] = [[], []];
    const sender = sendTree(source, wire, signal);
    const ended = Promise.all([sender.ended, receiveTree(copy, wire, () => wire.emit('pass'), signal)]);
    wire
      .on('data', (chunk: Buffer) => chunks.push(chunk))
      .on('pass', () => passes.push(Buffer.concat(chunks.splice(0))));
    for (const [index, change] of changes.entries()) {
      await Promise.race([once(wire, 'pass'), ended]);
      await (typeof change === 'string' ? sh(change) : change());
      sender.sendPass(index === changes.length - 1);
    }
    await ended;
    await expectSameTrees();
    return passes;
  }

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'enxame-transfer-'));
    source = mkdtempSync(join(root, 'source-'));
    emptyCopy();
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it('keeps owners, modes, links, ACLs, extended attributes and holes', async () => {
    sh(files);
    await transfer('cp -p .wh.name new; mv new dir/plain');
    expect(sh(attributes, copy)).to.equal(sh(attributes)).and.contain('posix_acl');
    expect(sh('stat -c %h link', copy)).to.equal('2\n');
    expect(statSync(join(copy, 'sparse')).blocks).to.be.below(100);
    expect(readdirSync(dirname(copy))).to.deep.equal(['_data']);
  });

  it('sends only the changed pages, also of a renamed file', async () => {
    sh('head -c 5M /dev/urandom > table');
    const [, last] = await transfer(
      'mv table renamed; printf changed | dd of=renamed bs=1 seek=3000000 conv=notrunc',
    );
    expect(last!.length).to.be.within(8_192, 9_000);
  });

  it('notices a write through mmap to a page that was already dirty', async () => {
    sh('head -c 4096 /dev/urandom > mapped');
    const script =
      'import mmap; f = open("mapped", "r+b"); m = mmap.mmap(f.fileno(), 0); m[0] = 1; print(); input(); m[0] = 2';
    const writer = spawn('python3', ['-uc', script], { cwd: source });
    await once(writer.stdout, 'data');
    await eventually(
      'a ctime that the sender trusts',
      20_000,
      async () => Date.now() - statSync(join(source, 'mapped')).ctimeMs > 4_100,
    );
    await transfer(() => Promise.all([once(writer, 'exit'), writer.stdin.end('\n')]));
  });

  it('ends with the same tree after any changes between the passes', async () => {
    const path = fc.constantFrom('a', 'b', 'c', 'd', 'd/a', 'd/e', 'd/e/a');
    const size = fc.constantFrom(0, 5, 8_192, 9_000, 1_048_576, 1_500_001, 3_000_000);
    const change = fc
      .tuple(path, path, size)
      .chain(([one, other, bytes]) =>
        fc.constantFrom(
          `head -c ${bytes} /dev/urandom > ${one}`,
          `head -c ${bytes} /dev/zero > ${one}`,
          `echo x | dd of=${one} bs=1 seek=${bytes} conv=notrunc`,
          `truncate -s ${bytes} ${one}`,
          `truncate -s 3 ${one}; truncate -s ${bytes} ${one}`,
          `rm -rf ${one}; mkdir -p ${one}`,
          `rm -rf ${one}; ln -s nowhere ${one}`,
          `rm -rf ${one}`,
          `mv ${one} ${other}`,
          `ln -f ${one} ${other}`,
          `chown -h ${bytes} ${one}; chmod 2750 ${other}`,
        ),
      );
    const script = fc.array(change, { minLength: 3 }).map((lines) => `set +e; ${lines.join('; ')}; true`);
    const property = fc.asyncProperty(fc.array(script, { minLength: 2, maxLength: 4 }), async (scripts) => {
      sh('rm -rf ./*; mkdir -p d/e; head -c 2M /dev/urandom > a; echo b > b');
      emptyCopy();
      await transfer(...scripts);
    });
    await fc.assert(property, { seed: 37, numRuns: 12, endOnFailure: true });
  });

  it('fails if the stream ends before the last pass does', async () => {
    sh('echo one > file');
    const passes = await transfer('echo two > file');
    for (const stream of [passes[0]!, Buffer.concat(passes).subarray(0, -1)]) {
      emptyCopy();
      expect(await failureOf(receiveTree(copy, Readable.from([stream]), () => undefined, signal))).to.contain(
        'interrupted',
      );
    }
  });

  it('lets the caller read the rest of the stream after the last pass', async () => {
    const stream = Buffer.concat(await transfer('echo one > file'));
    // Repeat, because the program's exit and the closing of its pipes can come in either order.
    for (let round = 0; round < 5; round++) {
      emptyCopy();
      const wire = new PassThrough();
      wire.write(stream);
      await receiveTree(copy, wire, () => undefined, signal);
      wire.resume();
      await eventually('the pipe is gone', 20_000, async () => wire.listenerCount('data') === 0);
      expect(wire.isPaused()).to.equal(false);
    }
  });

  describe('as an archive', () => {
    const tar = (...args: string[]): Buffer =>
      execFileSync('tar', ['-c', ...args], { cwd: source, stdio: 'pipe' });
    function unpack(archive: Buffer): Promise<void> {
      emptyCopy();
      return unpackImport(copy, Readable.from([archive]), source);
    }

    it('imports what was exported, also compressed', async () => {
      sh(files);
      const stream = new PassThrough();
      const [archive] = await Promise.all([
        buffer(stream),
        packTree(source, stream, signal).finally(() => stream.end()),
      ]);
      await unpack(gzipSync(archive));
      await expectSameTrees();
      expect(sh(attributes, copy)).to.equal(sh(attributes));
    });

    it("keeps the owner of the volume's directory if the archive does not name it", async () => {
      sh('echo one > file; chown 999 .');
      await unpack(tar('file'));
      expect(sh('stat -c "%u %a" .', copy)).to.equal('999 700\n');
    });

    it('refuses an archive that is cut between two files, is empty, or has a device', async () => {
      sh('echo one > a; echo two > b; mknod null c 1 3');
      expect(await failureOf(unpack(tar('a', 'b').subarray(0, 1_024)))).to.contain('no end marker');
      expect(await failureOf(unpack(Buffer.alloc(0)))).to.contain('no end marker');
      expect(await failureOf(unpack(Buffer.alloc(10_240)))).to.contain('is empty');
      expect(await failureOf(unpack(tar('null')))).to.contain('is a device');
    });
  });
});
