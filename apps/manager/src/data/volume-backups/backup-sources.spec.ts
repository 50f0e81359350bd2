import { backupRecords } from '#libs/orchestrator';
import type { Mount, ServiceId } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { volumeSetsOf } from './backup-sources.js';

describe("the volume for a service's dumps", () => {
  it('is the one that has the earlier dumps, although the mounts have another order', () => {
    const world = new World({
      prepareMs: () => 100,
      startMs: () => 100,
      stopMs: () => 100,
      lifeMs: () => 100,
    });
    const Mounts = ['uploads', 'data'].map(
      (Source): Mount => ({ Type: 'volume', Source, Target: `/${Source}` }),
    );
    world.createService({
      Name: 'db',
      Labels: { 'enxame.backup': '@hourly', 'enxame.backup.command': 'dump' },
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: { ContainerSpec: { Image: 'db:1', Mounts } },
    });
    const sets = (): string[][] => volumeSetsOf(world.view, world.view.services.get('db' as ServiceId)!);
    expect(sets()).to.deep.equal([['uploads']]);
    const listing = { atMs: 1, latest: { atMs: 1, kind: 'command', sizeBytes: 1 } } as const;
    world.commit([backupRecords.put({ id: 'data', target: '/backups', listing })]);
    expect(sets()).to.deep.equal([['data']]);
  });
});
