import { writerOf, type VolumeBackup } from '#libs/model';
import { referenceTo, restoreWarnings, type BackupRecord } from '#libs/orchestrator';
import { expect } from 'chai';
import type { World } from '../../cluster/leader/testing/world.js';
import { sourceNodeOf } from './backup-sources.js';
import { chooseNode, lateBackupWarnings, restorePlanAtStart } from './restore-rules.js';
import { roomAdvice } from './room-advice.js';
import { changeRecord } from './tables.js';
import { backupWorld, hourly, pinned, specOf } from './testing/backup-world.js';

describe('the plan of a restore', () => {
  let world: World;

  function deploy(...spec: Parameters<typeof specOf>): void {
    world = backupWorld();
    world.createService(specOf(...spec));
    world.runFor(30_000);
  }

  it('restores where the volume is at the start, unless the user named a node', () => {
    deploy(pinned);
    const home = sourceNodeOf(world.view, ['data']);
    const before = referenceTo([...world.view.nodes.all()].find(({ id }) => id !== home.id)!);
    const plan = { node: before, backups: [{ volume: 'data', into: 'data', backupId: 'b', at: '' }] };
    expect(restorePlanAtStart(world.view, { ...plan, followsData: true })).to.deep.include({
      node: home,
      formerNode: undefined,
    });
    expect(restorePlanAtStart(world.view, plan)).to.deep.include({ node: before, formerNode: home });
  });

  it('names the image of a backup if the service has another', () => {
    deploy(pinned);
    const warnings = (reference: string): string =>
      restoreWarnings(world.view, 'data', { atMs: 0, image: { reference } } as VolumeBackup).join();
    expect(['db:1', 'docker.io/library/db:1', 'db:1@sha256:ab'].map(warnings)).to.deep.equal(['', '', '']);
    expect(warnings('db:0')).to.contain('made by image db:0, but service db now runs db:1');
  });

  it('warns of a backup that the former node has finished unnoticed', () => {
    deploy(pinned);
    const lastBackup = { atMs: 5, sequence: 5 } as BackupRecord['lastBackup'];
    world.commit([changeRecord(world.view, { id: 'data', target: '/backups', lastBackup })]);
    const [{ id }, home] = [writerOf(world.view.cluster!), sourceNodeOf(world.view, ['data']).hostname];
    const warnings = (sequence: number, host: string): string =>
      lateBackupWarnings(world.view, 'data', {
        atMs: sequence,
        sequence,
        writer: { id, host },
      } as VolumeBackup).join();
    expect([warnings(5, 'former'), warnings(6, home)]).to.deep.equal(['', '']);
    expect(warnings(6, 'former')).to.contain('shows the copy on former, which is no longer used');
  });

  it('names a node with room for a restore, or another way', () => {
    deploy(hourly, ['data', 'wal']);
    const home = chooseNode(world.view, ['data']);
    const other = [...world.view.nodes.all()].find(({ id }) => id !== home.id)!;
    const advise = (spareBytes: number, volumes: string[], as?: string): string => {
      const backups = volumes.map((volume, n) => ({
        volume,
        into: as ?? volume,
        backupId: `${n}`.repeat(64),
        at: '',
      }));
      return roomAdvice(
        world.view,
        { node: referenceTo(home), backups },
        1e9,
        new Map([[other.id, spareBytes]]),
      )
        .replaceAll(home.description.hostname, 'HOME')
        .replaceAll(other.description.hostname, 'OTHER');
    };
    expect([
      advise(1e9, ['data', 'wal']),
      advise(1e9, ['data'], 'copy'),
      advise(1e9, ['data']),
      advise(9e8, ['data']),
    ]).to.deep.equal([
      'Node OTHER has room, and the tasks would move there: enxame volume restore data wal --id 00000000,11111111 --node OTHER',
      'Node OTHER has room: enxame volume restore data --id 00000000 --as copy --node OTHER',
      'Node OTHER has room, but the service also needs volume wal, which is not on node OTHER. Change that, or free some space on HOME or enlarge its disk. To get at the files meanwhile: enxame volume restore data --id 00000000 --as data-restored --node OTHER',
      'No other node was found with 1 GB to spare. Add one and name it with --node, or free some space on HOME or enlarge its disk',
    ]);
  });
});
