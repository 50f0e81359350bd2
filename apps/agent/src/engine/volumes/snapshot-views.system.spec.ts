/**
 * Views with real restic and a writer that races them. The expected content is read from the volume itself while the
 * writer is stopped.
 */
import { eventually } from '#libs/concurrency/testing';
import { TreeView } from '#libs/images';
import { Repository } from '#libs/restic';
import { createVolumeStore, type VolumeStore } from '#libs/runtime';
import { expect } from 'chai';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  compileProgram,
  describeTree,
  makeLoopDisk,
  type FileSystem,
  type LoopDisk,
} from '../../../../../libs/images/src/testing/loop-disk.js';
import { Snapshots, type Snapshot } from './snapshots.js';

/** Writes to two files constantly, and occasionally changes one of the others without changing its size or mtime. */
const racingWriter = `int main(void) {
  struct timespec times[2] = {{1000}, {1000}};
  char a[32], b[32], *pages[200];
  for (int n = 0; n < 200; n++) {
    sprintf(a, "%d/%d", n % 4, n / 4);
    pages[n] = mmap(0, 4096, PROT_WRITE, MAP_SHARED, open(a, O_RDWR), 0);
  }
  int log = open("log", O_WRONLY | O_CREAT | O_APPEND, 0644);
  for (int step = 0;; step++, usleep(2000)) {
    pages[0][step % 4096]++;
    write(log, &step, sizeof step);
    if (step % 25 != 0) continue;
    sprintf(a, "%d/%d", rand() % 4, rand() % 50);
    sprintf(b, "%d/%d", rand() % 4, rand() % 50);
    int choice = rand() % 8;
    if (choice < 3) pages[rand() % 8 ? rand() % 10 : rand() % 200][0]++;
    else if (choice == 3) renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE);
    else if (choice == 4) a[1] = b[1] = 0, renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE);
    else if (choice == 5) unlink(a), link(b, a);
    else {
      if (choice == 6) unlink(a);
      int file = open(a, O_WRONLY | O_CREAT, 0644);
      write(file, &step, sizeof step), ftruncate(file, 4096), futimens(file, times), close(file);
    }
  }
}`;

describe('backups from views', function () {
  this.timeout(240_000);
  let disk: LoopDisk;
  let outside: string;
  let volumes: VolumeStore;
  let snapshots: Snapshots;
  let repository: Repository;
  let writer: ChildProcess | undefined;
  let truth: string;
  const request = { volumes: ['data'], maxPauseMs: 10_000, signal: new AbortController().signal };
  const sh = (script: string): unknown =>
    execFileSync('sh', ['-ec', script], { cwd: volumes.sourceOf('data') });
  const settle = (): Promise<void> => sleep(1_100);

  async function begin(type: FileSystem, sizeMb: number): Promise<void> {
    disk = makeLoopDisk(type, sizeMb);
    outside = mkdtempSync(join(tmpdir(), 'enxame-views-'));
    volumes = createVolumeStore({ stateDir: disk.directory, nowMs: Date.now, usedBy: () => [] });
    await volumes.start();
    const { source } = await volumes.create({ name: 'data' });
    repository = new Repository({
      target: { address: outside, variables: {} },
      name: 'repository',
      password: 'test',
    });
    await repository.run(['init']);
    snapshots = new Snapshots({
      volumes,
      nowMs: Date.now,
      log: (_level, message) => expect.fail(message),
      runtime: {
        async freezeWriters(_request, work) {
          if (writer?.kill('SIGSTOP'))
            await eventually('the stop', 10_000, () =>
              readFileSync(`/proc/${writer!.pid}/stat`, 'utf8').includes(') T '),
            );
          const result = await work(request.signal);
          truth = describeTree(source);
          writer?.kill('SIGCONT');
          return { result, pauseMs: 0 };
        },
      },
    });
  }

  /** Backs up, and compares what restic restores with the volume's content. `meanwhile` runs after each pause. */
  async function backUp(
    meanwhile?: (snapshot: Snapshot) => unknown,
  ): Promise<{ attempts: number; skipped: number }> {
    let attempts = 0;
    const { id } = await snapshots.withView(request, async (snapshot) => {
      attempts++;
      await meanwhile?.(snapshot);
      return repository.backup({ directory: snapshot.volumes[0]!.directory, keepsPartial: true });
    });
    const restored = mkdtempSync(join(outside, 'restored-'));
    await repository.restore(id, restored);
    expect(describeTree(restored)).to.equal(truth);
    expect(readdirSync(volumes.scratchOf('snapshots'))).to.deep.equal([]);
    const [{ summary }] = JSON.parse(await repository.run(['snapshots', '--json', '--no-lock', id])) as [
      { summary: { files_unmodified: number } },
    ];
    return { attempts, skipped: summary.files_unmodified };
  }

  afterEach(async () => {
    if (writer?.kill('SIGKILL')) await once(writer, 'exit');
    writer = undefined;
    await snapshots.stop();
    disk.end();
    rmSync(outside, { recursive: true });
  });

  for (const type of ['ext4', 'xfs'] as const)
    it(`restore the state at the pause on ${type}, though restic skips files and a writer races it`, async () => {
      await begin(type, 300);
      sh(
        'for n in 0 1 2 3; do mkdir $n; for m in $(seq 0 49); do head -c 4096 /dev/urandom > $n/$m; done; done',
      );
      sh('mkdir still; cd still; seq 20 | split -l1; touch -d @1000 ../?/*');
      await settle();
      writer = spawn(compileProgram(outside, racingWriter), { cwd: volumes.sourceOf('data') });
      await backUp();
      for (let round = 0; round < 2; round++) expect((await backUp()).skipped).to.be.at.least(20);
      expect(writer.exitCode ?? writer.signalCode).to.equal(null);
    });

  it('work for a volume that fills 70% of its disk, and begin again if a file changes while it is read', async () => {
    await begin('ext4', 48);
    sh('for n in $(seq 30); do head -c 1M /dev/urandom > $n; done; sync -f .');
    expect(await snapshots.withSnapshot(request, async () => '').catch(String)).to.contain(
      'not enough disk space',
    );
    await settle();
    let deleted = false;
    const deleteSome = (): void => void (deleted ||= Boolean(sh('rm 1?')));
    expect(await backUp(deleteSome)).to.deep.equal({ attempts: 2, skipped: 20 });
  });

  it('fail if files keep changing and there is no room, and otherwise end with a complete copy', async () => {
    await begin('ext4', 48);
    sh('for n in $(seq 30); do head -c 1M /dev/urandom > $n; done; sync -f .');
    const readAfterChange = async ({ volumes: [volume] }: Snapshot): Promise<string> => {
      sh('for name in *; do echo x | dd of=$name conv=notrunc status=none; done');
      await settle();
      return describeTree(volume!.directory);
    };
    await settle();
    expect(await snapshots.withView(request, readAfterChange).catch(String)).to.match(
      /3 times in a row.*Free some space/,
    );
    sh('rm ? 1[0-3]; sync -f .');
    expect(await snapshots.withView(request, readAfterChange)).to.equal(truth);
  });

  it('fall back to plain copies if every view is outdated, as when the clock is set repeatedly', async () => {
    await begin('ext4', 48);
    sh('echo 1 > file');
    const original = Object.getOwnPropertyDescriptor(TreeView.prototype, 'isOutdated')!;
    TreeView.prototype.isOutdated = async () => true;
    const copied = await snapshots
      .withView(request, async ({ volumes: [volume] }) => describeTree(volume!.directory))
      .finally(() => Object.defineProperty(TreeView.prototype, 'isOutdated', original));
    expect(copied).to.equal(truth);
  });

  it('fail if the program that serves them is killed, and leave nothing mounted', async () => {
    await begin('ext4', 48);
    sh('echo 1 > file');
    const killServer = (): void => {
      const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim().split(' ');
      const server = children.find(
        (pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0')[1] === 'view',
      );
      process.kill(Number(server), 'SIGKILL');
    };
    expect(await backUp(killServer).catch(String)).to.contain(
      'cannot take a snapshot of volume data: exited with SIGKILL',
    );
    expect(await backUp()).to.include({ attempts: 1 });
  });
});
