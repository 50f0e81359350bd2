import { expect } from 'chai';
import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerMount } from '../contract.js';
import { requireVolumesHere, volumesReachedBy, withBoundVolumes } from './bound-volumes.js';
import { setSealed } from './seals.js';
import { createVolumeStore } from './volume-store.js';

describe('the volume that a host path leads into', () => {
  let cwd = '';
  before(() => {
    cwd = mkdtempSync(join(tmpdir(), 'enxame-bound-'));
    execSync('mkdir -p disk/db/_data/wal && ln -s disk volumes && ln -s volumes/db/_data/wal link', { cwd });
    execSync('mkdir -p export a b disk/linked disk/mounted/_data && ln -s ../../a disk/linked/_data', {
      cwd,
    });
    execSync('mount --bind disk/db/_data export && mount --bind b disk/mounted/_data', { cwd });
    execSync('mkdir c a/media disk/db/_data/c && mount --bind c a/media && mount --bind c disk/db/_data/c', {
      cwd,
    });
  });
  after(() => {
    execSync('umount disk/db/_data/c a/media export disk/mounted/_data', { cwd });
    rmSync(cwd, { recursive: true });
  });

  it('must still be here for a start', async () => {
    const volumes = createVolumeStore({ stateDir: cwd, nowMs: Date.now, usedBy: () => [] });
    const { source } = await volumes.create({ name: 'files' });
    const config = await withBoundVolumes(
      { mounts: [{ type: 'bind', source: `${source}/new` }] as ContainerMount[] },
      cwd,
    );
    const refusal = () => requireVolumesHere(config, cwd).catch(String);
    expect(await refusal()).to.equal(undefined);
    await setSealed({ name: 'files', source }, true);
    expect(await refusal()).to.contain('is moving');
    await volumes.note('files', { movedTo: 'node-2', isClosed: true });
    expect(await refusal()).to.contain('volume files is not on this node');
    await volumes.remove('files');
    expect(await refusal()).to.contain('volume files is not on this node');
  });

  it('is not created again by a request that meets its departure', async () => {
    const volumes = createVolumeStore({ stateDir: cwd, nowMs: Date.now, usedBy: () => [] });
    const { name, source } = await volumes.create({ name: 'leaving' });
    const beforeCreating = () => void expect(volumes.hasLeft(name), 'has left').to.equal(false);
    const creating = volumes.create({ name, beforeCreating }).catch(String);
    await volumes.setAside(name, 'kept', Date.now());
    expect(await creating).to.contain('has left');
    execSync(`mkdir -p ${source}`);
    const mounts = [{ type: 'volume', name, source }] as ContainerMount[];
    expect(await requireVolumesHere({ mounts }, cwd).catch(String)).to.contain('is not on this node');
  });

  it('can be sealed on a full disk', async () => {
    const stateDir = join(cwd, 'full');
    execSync('mkdir full && mount -t tmpfs -o size=64k tmpfs full', { cwd });
    try {
      const volumes = createVolumeStore({ stateDir, nowMs: Date.now, usedBy: () => [] });
      const volume = await volumes.create({ name: 'files' });
      execSync('! cat /dev/zero >full/filler 2>/dev/null', { cwd });
      const mounts = [{ type: 'volume', name: 'files' }] as ContainerMount[];
      await setSealed(volume, true);
      expect(await requireVolumesHere({ mounts }, stateDir).catch(String)).to.contain('is moving');
      await setSealed(volume, false);
      await requireVolumesHere({ mounts }, stateDir);
    } finally {
      execSync('umount full', { cwd });
    }
  });

  const cases = {
    'volumes/db/_data': ['db'],
    'volumes/db/_data/missing': ['db'],
    'volumes/db': ['db'],
    'disk/db/_data': ['db'],
    link: ['db'],
    'export/wal': ['db'],
    a: ['linked'],
    b: ['mounted'],
    c: ['db', 'linked'],
    volumes: [],
    'backup/volumes/db/_data': [],
  };
  for (const [path, expected] of Object.entries(cases))
    it(`is ${expected[0] ?? 'none'} for ${path}`, async () => {
      const source = join(cwd, path);
      const mounts = [
        { type: 'bind', source },
        { type: 'volume', name: 'alias', source },
      ] as ContainerMount[];
      expect((await withBoundVolumes({ mounts }, cwd)).mounts.map(volumesReachedBy)).to.deep.equal([
        expected,
        ['alias', ...expected],
      ]);
    });
});
