import { expect } from 'chai';
import fc from 'fast-check';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TreeMirror, type MirrorPass } from './tree-mirror.js';

/** Files that changed within a second before a pass are rechecked anyway, which would hide a missed change. */
const pastTimeMarginMs = 1_100;

describe('the tree mirror', function () {
  this.timeout(60_000);
  let folder: string;
  let mirror: TreeMirror;
  const sh = (script: string, tree = 'source'): string =>
    execFileSync('sh', ['-ec', script], { cwd: join(folder, tree), encoding: 'latin1' });
  const start = (reserveBytes = 0): void => {
    sh('mkdir staging/copy staging/scratch', '.');
    const trees = [{ source: join(folder, 'source'), copy: join(folder, 'staging/copy') }];
    mirror = TreeMirror.start({
      what: 'cannot copy',
      trees,
      scratch: join(folder, 'staging/scratch'),
      reserveBytes,
    });
  };
  const settle = async (): Promise<void> => {
    start();
    await sleep(pastTimeMarginMs);
    await mirror.pass('live');
  };
  /** The tar checksum covers contents, extended attributes and hard links. */
  const listing = `find . -printf '%p %y %m %U:%G %n %T@ %l\\n' | sort
    tar -c --sort=name --xattrs --xattrs-include='*' --pax-option=exthdr.name=x,delete=atime,delete=ctime . | cksum`;
  const finish = async (): Promise<MirrorPass> => {
    const pass = await mirror.pass('frozen');
    sh('rm -r scratch', 'staging');
    expect(sh(listing, 'staging/copy')).to.equal(sh(listing));
    return pass;
  };
  const compile = (source: string): string => {
    const headers = ['fcntl', 'unistd', 'sys/mman', 'sys/xattr'].flatMap((name) => ['-include', `${name}.h`]);
    execFileSync('cc', ['-xc', ...headers, '-o', join(folder, 'program'), '-'], { input: source });
    return join(folder, 'program');
  };

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-mirror-'));
    sh('mkdir source staging', '.');
  });
  afterEach(async () => {
    await mirror.close();
    sh(`if mountpoint -q staging; then umount staging; fi; rm -rf ${folder}`, '.');
  });

  it('keeps owners, modes, times, attributes, hard links, holes and special files', async () => {
    const xattr = compile(
      'int main(int n, char **a) { return n > 3 ? lsetxattr(a[1], a[2], a[3], 1, 0) : lremovexattr(a[1], a[2]); }',
    );
    sh(`mkdir d; echo a > d/a; chown 7:8 . d/a; chmod 4750 d/a; chmod 710 .; ln d/a b; mkfifo fifo; mknod null c 1 3
      ln -s d/a link; chown -h 5:6 link; ln link link2; touch "$(printf 'odd\\377')"; head -c 20M /dev/urandom > sparse
      truncate -s 40M sparse; ${xattr} b user.a 1; ${xattr} d user.gone 2; ${xattr} link trusted.a 3`);
    await settle();
    sh(`${xattr} d user.gone; ${xattr} b user.a 4; fallocate -p -o 1M -l 9M sparse
      for at in 5 15 19 30; do echo x | dd of=sparse bs=1M seek=$at conv=notrunc status=none; done`);
    const { trees } = await finish();
    expect(trees[0]).to.include({ files: 4, bytes: 40 * 2 ** 20 + 4 });
    expect(await TreeMirror.measure(join(folder, 'source'))).to.include({ files: 4, bytes: trees[0]!.bytes });
    expect(statSync(join(folder, 'staging/copy/sparse')).blocks * 512).to.be.below(16 * 2 ** 20);
  });

  it('sees swapped directories and restored times, and leaves unchanged files alone', async () => {
    sh('mkdir -p a/in b/in; echo 1 > a/in/f; echo 2 > b/in/f; echo 3 > f; touch -d 2001-01-01 f same');
    await settle();
    const before = sh('stat -c %z same', 'staging/copy');
    sh('mv a c; mv b a; mv c b; echo 4 > f; touch -d 2001-01-01 f');
    await finish();
    if (/^(ext|xfs|btrfs)/.test(sh('stat -fc %T .')))
      expect(sh('stat -c %z same', 'staging/copy')).to.equal(before);
  });

  it('sees a second write to a mapped page', async () => {
    sh('head -c 4096 /dev/zero > mapped');
    const program = compile(`int main(int n, char **a) {
      char byte, *page = mmap(0, 4096, PROT_WRITE, MAP_SHARED, open(a[1], O_RDWR), 0);
      while (read(0, &byte, 1) > 0) { *page = byte; write(1, &byte, 1); }
    }`);
    const writer = spawn(program, [join(folder, 'source/mapped')]);
    writer.stdin.write('a');
    await once(writer.stdout, 'data');
    await settle();
    writer.stdin.end('b');
    await once(writer, 'exit');
    await finish();
  });

  it('follows no link, in the source or in the copy', async () => {
    const outside = join(folder, 'outside');
    sh(`mkdir ${outside} later; echo secret > ${outside}/f; echo own > later/f`);
    const before = sh(listing, 'outside');
    sh(`ln -s ${outside} d; ln -s ${outside}/f f; chown -h 9 d f`);
    start();
    await mirror.pass('live');
    sh(`rm -r d f later; mkdir d; echo own | tee f d/f; ln -s ${outside} later`);
    await finish();
    expect(sh(listing, 'outside')).to.equal(before);
  });

  it('produces an exact copy after random changes during its passes', async () => {
    const path = fc
      .array(fc.constantFrom('a', 'b', 'c'), { minLength: 1, maxLength: 2 })
      .map((names) => names.join('/'));
    const verbs = [
      'mkdir -p A',
      'echo N >> A',
      'echo N > A',
      'rm -r A',
      'mv -T A B',
      'ln -fT A B',
      'ln -sT /none/N A',
      'truncate -s N A',
      'chown -h N A',
    ];
    const step = fc
      .tuple(fc.nat(7), fc.constantFrom(...verbs), path, path, fc.nat(20_000))
      .map(([tree, verb, a, b, n]) =>
        verb.replace('A', `${tree}/${a}`).replace('B', `${tree}/${b}`).replace('N', `${n}`),
      );
    const change = (seed: number, numRuns: number): Promise<unknown> =>
      once(
        spawn('sh', ['-c', fc.sample(step, { seed, numRuns }).join('\n')], {
          cwd: join(folder, 'source'),
          stdio: 'ignore',
        }),
        'exit',
      );
    sh('mkdir $(seq 0 7) many; cd many; touch $(seq 500)');
    await change(1, 200);
    await settle();
    const writer = { isDone: false };
    void change(2, 300).then(() => (writer.isDone = true));
    while (!writer.isDone) await mirror.pass('live');
    await sleep(pastTimeMarginMs);
    await mirror.pass('live');
    await change(3, 60);
    await finish();
  });

  it('stops at the reserve when the source grows', async () => {
    sh('mount -t tmpfs -o size=16m none staging', '.');
    start(8 * 2 ** 20);
    await mirror.pass('live');
    sh('head -c 20M /dev/zero > grown');
    const error = await mirror.pass('live').catch((thrown: unknown) => thrown);
    expect(error).to.include({ code: 'resource-exhausted' });
    expect(Number(sh('df --output=avail -k . | tail -1', 'staging'))).to.be.above(7 * 1024);
  });

  it('rejects directories that are nested too deeply', async () => {
    sh(`mkdir -p ${'d/'.repeat(600)}`);
    start();
    expect(await mirror.pass('live').catch(String)).to.contain('nested more than 512 levels');
  });
});
