import type { ContainerId } from '#libs/model';
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { noHealth } from '../health/health-state.js';
import type { ContainerConfig } from '../contract.js';
import { ContainerDisk, type ContainerRecord } from './container-record.js';

describe('a container on disk', () => {
  let stateDir: string;
  beforeEach(() => {
    stateDir = mkdtempSync(join(tmpdir(), 'enxame-records-'));
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  const diskIn = (folder: string): ContainerDisk =>
    new ContainerDisk(
      { stateDir: folder, runDir: join(folder, 'run'), log: (error) => expect.fail(String(error)) },
      () => Promise.reject(new Error('no launcher here')),
    );
  const recordOf = (letter: string): ContainerRecord => ({
    format: 1,
    config: { id: letter.repeat(64) as ContainerId, name: letter, mounts: [] as object } as ContainerConfig,
    phase: 'created',
    launching: false,
    health: noHealth,
  });

  it('keeps the data that its program wrote, even if its record is gone', async () => {
    const disk = diskIn(stateDir);
    await disk.prepare();
    const { config } = recordOf('a');
    disk.make(recordOf('a'));
    rmSync(join(disk.folderOf(config.id), 'container.json'));
    expect(disk.load(config.id)).to.equal(undefined);
    writeFileSync(join(disk.pathsOf(config.id).upperDir, 'data'), 'precious');
    expect(() => disk.load(config.id)).to.throw('container.json is missing');
  });
});
