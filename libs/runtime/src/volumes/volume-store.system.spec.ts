import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '#libs/concurrency/testing';
import { createVolumeStore, type VolumeStore } from './volume-store.js';
import { isUnderMountPoint } from './volumes-disk.js';

describe('volumes on a disk of their own', () => {
  let stateDir: string;
  let logged: string[];
  const sh = (cwd: string, script: string) => execFileSync('sh', ['-ec', script], { cwd });
  const deepTree = `n=${'d'.repeat(200)}; mkdir $n; for i in $(seq 25); do mkdir t; mv $n t; mv t $n; done`;
  async function started(): Promise<VolumeStore> {
    const store = createVolumeStore({
      stateDir,
      nowMs: Date.now,
      usedBy: () => [],
      log: (_error, what) => logged.push(what),
    });
    await store.start();
    return store;
  }

  beforeEach(() => {
    logged = [];
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-volumes-'));
    // Not every file system has immutable files.
    sh(
      stateDir,
      'mkdir volumes; mkfs.ext4 -qF image 8M; mount -o loop image volumes; rmdir volumes/lost+found',
    );
  });
  afterEach(() => sh(stateDir, 'umount -l volumes; rm -r "$PWD"'));

  it('are removed with paths of over 4,096 bytes, also after an interrupted removal', async () => {
    const leftover = join(stateDir, 'volumes/.removing-old');
    mkdirSync(leftover);
    sh(leftover, deepTree);
    const store = await started();
    sh((await store.create({ name: 'data' })).source, deepTree);
    await store.remove('data');
    await eventually('no files', 10_000, () => readdirSync(join(stateDir, 'volumes')).length === 0);
  });

  it('hold up neither a start nor a promotion if a file is immutable', async () => {
    const store = await started();
    sh((await store.create({ name: 'data' })).source, 'touch kept; chattr +i kept');
    expect(await store.remove('data').catch(String)).to.match(/some of its files remain.*kept/);
    const next = await started();
    await eventually('a log entry', 10_000, () => logged.length === 1);
    mkdirSync(next.stagingOf('data'), { recursive: true });
    await next.adoptStaged({ name: 'data', labels: {}, moveId: 'move' });
    expect(next.get('data')?.moveId).to.equal('move');
  });

  it('are found if the disk is mounted after the start', async () => {
    const volume = await (await started()).create({ name: 'data' });
    sh(stateDir, 'umount volumes');
    const store = await started();
    sh(stateDir, 'mount -o loop image volumes');
    await store.noticeLateDisk();
    expect(store.list()).to.deep.equal([volume]);
  });

  /** Leaves a store that runs without the disk, on which volume `data` has the file `old`. */
  async function withoutDisk(): Promise<VolumeStore> {
    sh((await (await started()).create({ name: 'data' })).source, 'touch old');
    sh(stateDir, 'umount volumes');
    return started();
  }
  const filesOf = (store: VolumeStore) =>
    store.list().map(({ name, source }) => [name.replace(/\d+$/, 'TIME'), ...readdirSync(source)]);

  for (const restarts of [true, false])
    it(`are set aside if a newer copy has arrived without the disk, ${restarts ? 'at' : 'without'} a restart`, async () => {
      let store = await withoutDisk();
      sh(stateDir, `mkdir -p ${store.stagingOf('data')}; touch ${store.stagingOf('data')}/new`);
      await store.adoptStaged({ name: 'data', labels: {}, moveId: 'move' });
      sh(stateDir, 'mount -o loop image volumes');
      await (restarts ? (store = await started()) : store).noticeLateDisk();
      expect(filesOf(store)).to.deep.equal([['data-diverged-TIME', 'old']]);
      sh(stateDir, 'umount volumes');
      await store.noticeLateDisk();
      expect(readdirSync(store.get('data')!.source)).to.deep.equal(['new']);
      sh(stateDir, 'mount -o loop image volumes');
    });

  it('get the promised name if a standby has taken over without the disk', async () => {
    const store = await withoutDisk();
    await store.setAside('data', 'data-promised', Date.now());
    sh(stateDir, 'mount -o loop image volumes');
    await store.noticeLateDisk();
    expect([filesOf(store), store.hasLeft('data')]).to.deep.equal([[['data-promised', 'old']], true]);
  });

  it('are known to lack their disk until it is mounted', async () => {
    const store = await withoutDisk();
    expect(await store.whyNoDisk()).to.contain('is not mounted');
    sh(stateDir, 'mount -o loop image volumes');
    expect(await store.whyNoDisk()).to.equal(undefined);
  });

  it('are set aside on both disks if a standby has taken over from leftovers under the mount point', async () => {
    await withoutDisk();
    sh(stateDir, 'mkdir disk; mount -o loop image disk; cp -a disk/data volumes; umount disk');
    const store = await started();
    expect(await isUnderMountPoint(store.get('data')!)).to.equal(true);
    await store.setAside('data', 'data-promised', Date.now());
    sh(stateDir, 'mount -o loop image volumes');
    expect(filesOf(await started())).to.deep.equal([['data-promised', 'old']]);
  });

  it('keep their name and record if only an empty one was created without the disk', async () => {
    const store = await withoutDisk();
    const stray = await store.create({ name: 'data' });
    sh(stateDir, 'mount -o loop image volumes');
    await store.note('data', { isPinned: true });
    const next = await started();
    expect(filesOf(next)).to.deep.equal([['data', 'old']]);
    expect(next.get('data')!.createdAtMs).to.be.below(stray.createdAtMs);
  });

  it('are loaded beside one whose record cannot be read', async () => {
    sh(stateDir, 'mkdir -p volumes/bad/volume.json volumes/good/_data');
    expect((await started()).list().map(({ name }) => name)).to.deep.equal(['good']);
    expect(logged).to.deep.equal(['cannot read volume bad']);
  });
});
