import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { packTree, readTopAttributes, unpackTree, writeTopAttributes } from './tree-archive.js';
import { treeDigest } from './tree-digest.js';

const files = `
  mkdir -p dir/empty; echo one > dir/file; ln dir/file link; ln -s /etc/passwd absolute; ln -s nowhere dangling; mkfifo pipe
  echo x > "$(printf 'not utf-8 \\377\\n-')"; truncate -s 64M sparse; echo end >> sparse
  python3 -c 'import os, socket; os.setxattr("dir/file", "user.note", b"a\\0b"); socket.socket(socket.AF_UNIX).bind("socket")'
  chown -h 999:70000 . dir/file dangling; chmod 4750 dir/file; chmod 700 .; touch -d 2001-01-01 . dir/file`;

describe('a copy of a volume', () => {
  const { signal } = new AbortController();
  let root: string;
  let source: string;
  let copy: string;
  const sh = (cwd: string, script: string): string =>
    execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });

  async function archiveOf(directory: string): Promise<Buffer> {
    const stream = new PassThrough();
    const [bytes] = await Promise.all([
      buffer(stream),
      packTree(directory, stream, signal).finally(() => stream.end()),
    ]);
    return bytes;
  }

  const unpack = (bytes: Buffer): Promise<void> => unpackTree(copy, new PassThrough().end(bytes), signal);
  const failureOf = (work: Promise<unknown>): Promise<string> => work.then(() => 'no failure', String);

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'enxame-copy-'));
    [source, copy] = [join(root, 'source'), join(root, 'copy')];
    for (const directory of [source, copy]) mkdirSync(directory);
    sh(source, files);
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it('keeps owners, modes, links, extended attributes and holes', async function () {
    this.timeout(120_000);
    await unpack(await archiveOf(source));
    expect(sh(copy, 'stat -c "%u:%g %a %h" dir/file; stat -c "%u %a" .; readlink absolute')).to.equal(
      '999:70000 4750 2\n999 700\n/etc/passwd\n',
    );
    expect(sh(copy, `python3 -c 'import os; print(os.getxattr("link", "user.note"))'`)).to.equal(
      "b'a\\x00b'\n",
    );
    expect(statSync(join(copy, 'sparse')).blocks).to.be.below(1000);
    expect(await treeDigest(copy, signal)).to.equal(await treeDigest(source, signal));
  });

  it("carries the top directory's ACLs and extended attributes, and nothing below it", async () => {
    expect(await readTopAttributes(source, signal)).to.equal(undefined);
    // The owner and user 1 have rwx, the group and others nothing.
    const acl =
      '02000000 01000700ffffffff 0200070001000000 04000000ffffffff 10000700ffffffff 20000000ffffffff';
    sh(
      source,
      `python3 -c 'import os; os.setxattr(".", "user.a=b", b"\\0\\377\\n")
for kind in "access", "default": os.setxattr(".", "system.posix_acl_" + kind, bytes.fromhex("${acl}"))'`,
    );
    await writeTopAttributes(copy, await readTopAttributes(source, signal), signal);
    const listing = `stat -c '%u:%g %a' .; python3 -c 'import os; print(sorted((name, os.getxattr(".", name)) for name in os.listxattr(".")))'`;
    expect(sh(copy, `ls -A; ${listing}`)).to.equal(sh(source, listing));
    expect(sh(copy, listing)).to.contain('posix_acl_default');
  });

  it('has a different checksum after any change', async function () {
    this.timeout(120_000);
    const changes = [
      'echo two > dir/file',
      'chmod 640 dir/file',
      'chgrp 5 dir/file',
      'rm link; cp -p dir/file link',
      'ln -sfn other dangling',
      'rmdir dir/empty',
      'printf x | dd of=sparse bs=1 seek=5000000 conv=notrunc status=none',
    ];
    const digests = new Set<string>();
    for (const change of [':', ...changes]) {
      sh(source, `${change}; find . -exec touch -h -d 2001-01-01 {} +`);
      digests.add(await treeDigest(source, signal));
    }
    expect(digests.size).to.equal(changes.length + 1);
  });

  it('fails for a truncated archive, and for an unreadable source', async () => {
    expect(await failureOf(unpack((await archiveOf(source)).subarray(0, 700)))).to.contain('tar: ');
    expect(await failureOf(archiveOf(join(root, 'missing')))).to.contain('No such file or directory');
  });
});
