import type { Mount, NodeId, ServiceId, ServiceSpec, VolumeBackup } from '#libs/model';
import {
  backupRecords,
  dataPlacementOf,
  describeBackup,
  homeOf,
  locationsOfVolume,
  lostVolumes,
  referenceTo,
  restoreWarnings,
  volumeDataOf,
  volumeHomes,
  volumeLocations,
} from '#libs/orchestrator';
import { expiredInSet } from '#libs/restic';
import { expect } from 'chai';
import type { World } from '../../cluster/leader/testing/world.js';
import { backupFindings } from './backup-findings.js';
import { backupRule } from './backup-rule.js';
import { setWith, volumeSetsOf } from './backup-sources.js';
import { maxPauseMsOf, ownerOf, withConnected } from './connected-volumes.js';
import { planEnd } from './operation-rules.js';
import { checkRestore } from './restore-rules.js';
import { retentionOf } from './retention-rule.js';
import { planSchedule } from './schedule.js';
import { activeOperations, backupOperations, changeRecord } from './tables.js';
import { backupWorld } from './testing/backup-world.js';

const hourMs = 3_600_000;
const every = (hours: number, more = {}) => ({
  'enxame.backup': `@every ${hours}h`,
  'enxame.backup.drill': 'off',
  ...more,
});
const dumps = every(1, { 'enxame.backup.command': 'dump' });

/** A mount is `NAME` or `NAME:ro`. */
function specOf(
  Name: string,
  labels: object,
  mounts: string,
  { Replicas = 1, node = 'n1' } = {},
): ServiceSpec {
  const Mounts = mounts.split(' ').map((mount, index): Mount => {
    const [Source, mode] = mount.split(':');
    return { Type: 'volume', Source, Target: `/${index}`, ReadOnly: mode === 'ro' };
  });
  return {
    Name,
    Labels: { 'enxame.volumes': 'pinned', ...labels },
    Mode: { Replicated: { Replicas } },
    TaskTemplate: {
      ContainerSpec: { Image: `${Name}:1`, Mounts },
      Placement: { Constraints: [`node.hostname==${node}`] },
    },
  };
}

describe('volumes that services share', () => {
  let world: World;
  let stored: Map<string, VolumeBackup[]>;
  const manual = (volume: string) => withConnected(world.view, setWith(world.view, volume));

  function deploy(...spec: Parameters<typeof specOf>): void {
    world.createService(specOf(...spec));
    world.runFor(30_000);
  }

  /** Runs the backups that are due after this time, with the node's retention. Returns their volumes. */
  function backUpAfter(ms: number): string[] {
    world.runFor(ms);
    for (let step = 0; step < 3; step++)
      for (const { id } of world.view.services.all())
        world.commit(planSchedule(world.view, id, world).changes);
    return activeOperations(world.view).map((operation) => {
      const { id, volumes } = operation;
      const atMs = ++world.nowMs;
      const backup = { atMs, kind: 'files', sizeBytes: 9, addedBytes: 5, pauseMs: 20 } as const;
      const members = volumes.map((volume) => {
        const service = ownerOf(world.view, operation, volume)?.spec.Name;
        const made = { ...backup, service, set: { id, volumes } } as VolumeBackup;
        const backups = [...(stored.get(volume) ?? []), made];
        return { made, backups, ...retentionOf(world.view, volume, operation, atMs) };
      });
      for (const [index, expired] of expiredInSet(members).entries())
        stored.set(
          volumes[index]!,
          members[index]!.backups.filter((each) => !expired.includes(each)),
        );
      const outcome = { backups: volumes.map((volume) => ({ volume, backup })) };
      world.commit(
        planEnd(world.view, operation, outcome, { target: '/backups', startedAtMs: atMs, nowMs: atMs }),
      );
      return volumes.join();
    });
  }

  beforeEach(() => {
    stored = new Map();
    world = backupWorld();
  });

  it('are backed up with all volumes that services with a schedule connect them to', () => {
    deploy('a', every(1), 'db files');
    deploy('b', every(2), 'files:ro index');
    deploy('c', every(3), 'index cache');
    deploy('plain', {}, 'db:ro scratch');
    deploy('dumper', dumps, 'rows files');
    expect(['db', 'cache', 'scratch', 'rows'].map((name) => manual(name).volumes.join())).to.deep.equal([
      'db,files,index,cache',
      'index,cache,files,db',
      'scratch,db,files,index,cache',
      'rows',
    ]);
    const set = manual('cache');
    expect(set.volumes.map((name) => ownerOf(world.view, set, name)!.spec.Name).join()).to.equal('c,c,b,a');
  });

  it('are backed up although a backup of only some of them is waiting', () => {
    deploy('a', every(1), 'db files');
    deploy('b', every(1), 'files index');
    const volumes = ['db', 'files'];
    world.commit([
      backupOperations.put({
        id: 'early',
        kind: 'backup',
        volumes,
        service: 'a',
        isManual: false,
        state: 'waiting',
      }),
    ]);
    expect([...backUpAfter(0), ...backUpAfter(2_000)]).to.deep.equal(['db,files', 'files,index,db']);
  });

  it('are restored with one command if their node is down, and what is left is never to be moved from there', () => {
    const free = (spec: ServiceSpec): ServiceSpec => ({
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, Placement: {} },
    });
    const specs = [specOf('a', every(1), 'db files'), specOf('b', every(1), 'files index')];
    for (const spec of specs) world.createService(spec);
    deploy('other', every(1), 'alone');
    for (const spec of specs) world.updateService(spec.Name as ServiceId, free(spec));
    for (const ms of [60_000, 60_000]) backUpAfter(ms);
    const commands = () => ['index', 'alone'].map((name) => volumeDataOf(world.view, name).backup!.command);
    expect(commands()).to.deep.equal(['enxame volume restore index', 'enxame volume restore alone']);
    world.killNode('n1' as NodeId);
    world.declareDown('n1' as NodeId);
    expect(commands()).to.deep.equal(['enxame volume restore db files index', 'enxame volume restore alone']);
    const node = referenceTo(world.view.nodes.get('n2')!);
    world.commit([
      volumeHomes.patch(homeOf(world.view, 'index')!, { node }),
      ...locationsOfVolume(world.view, 'index').map((row) => volumeLocations.patch(row, { node })),
    ]);
    const task = world.view.tasksOfService('b' as ServiceId).at(-1)!;
    expect(dataPlacementOf(world.view, task)!.wayOut).to.match(/: enxame volume restore db files$/);
  });

  it('are not said to be left out by the restore that finishes an interrupted one', () => {
    deploy('a', every(1), 'db files');
    const node = world.view.nodes.get('n1')!;
    const lastRestore = { atMs: 1, node: referenceTo(node), moment: 'first' };
    world.commit([changeRecord(world.view, { id: 'db', target: '/backups', lastRestore })]);
    expect(checkRestore(world.view, ['files'], node).join()).to.contain('db will not be restored');
    world.commit([lostVolumes.put({ id: 'files', restoreId: 'first' })]);
    expect(checkRestore(world.view, ['files'], node)).to.deep.equal([]);
  });

  it('leave out a service whose other volumes are on another node, lost or not in use yet', () => {
    deploy('a', every(1), 'db files');
    deploy('away', every(1), 'far', { node: 'n2' });
    world.updateService('away' as ServiceId, specOf('away', every(1), 'far files', { node: 'n2' }));
    deploy('idle', every(1), 'files unused', { Replicas: 0 });
    deploy('b', every(1), 'files index');
    world.commit([lostVolumes.put({ id: 'index' })]);
    expect(manual('db').volumes).to.deep.equal(['db', 'files']);
  });

  it('get one backup for replicas, and for services with the same schedule', () => {
    deploy('a', every(1), 'data-{{.Task.Slot}} files', { Replicas: 2 });
    backUpAfter(0);
    expect(backUpAfter(60_000)).to.deep.equal(['data-1,files,data-2']);
    deploy('b', every(1), 'files index');
    backUpAfter(0);
    expect(backUpAfter(60_000)).to.deep.equal(['files,index,data-1,data-2']);
    const counts = Array.from({ length: 120 }, () => backUpAfter(60_000).length);
    expect(counts.reduce((a, b) => a + b)).to.equal(2);
    expect(backupFindings(world.view, world.nowMs)).to.deep.equal([]);
  });

  it("keep each service's number of its own backups, complete for every volume", () => {
    deploy('daily', every(24, { 'enxame.backup.keep': '3' }), 'db files');
    deploy('hourly', every(1, { 'enxame.backup.keep': '2' }), 'files index');
    for (let hour = 0; hour < 110; hour++) backUpAfter(hourMs);
    const ages = ['db', 'files', 'index'].map((name) =>
      stored.get(name)!.map(({ atMs }) => Math.round((world.nowMs - atMs) / hourMs)),
    );
    expect(ages).to.deep.equal(Array(3).fill([60, 36, 12, 1, 0]));
  });

  it('are paused no longer than the lowest limit that is set', () => {
    deploy('a', every(1, { 'enxame.backup.max-pause': '1m' }), 'db files');
    deploy('b', every(1), 'files index');
    expect(maxPauseMsOf(world.view, manual('index'))).to.equal(60_000);
    deploy('c', every(1, { 'enxame.backup.max-pause': '2s' }), 'index');
    expect(maxPauseMsOf(world.view, manual('db'))).to.equal(2_000);
  });

  it("are not said to need another service's image, which a backup of format 7 names", () => {
    deploy('a', every(1), 'db files');
    deploy('b', every(1), 'files index');
    const backup = { service: 'b', image: { reference: 'b:1' }, set: { id: '', ...manual('index') } };
    expect(restoreWarnings(world.view, 'db', backup as unknown as VolumeBackup)).to.deep.equal([]);
  });

  const holderOf = (name: string) => volumeSetsOf(world.view, world.view.serviceByName(name)!).join();
  const objections = (labels: object, mounts: string, name = 'new'): string =>
    [...backupRule({ view: world.view, spec: specOf(name, labels, mounts), before: undefined })]
      .map((each) => (typeof each === 'string' ? `warning: ${each}` : each.message))
      .join('\n');

  it('never get both dumps and backups of their files', () => {
    deploy('db', dumps, 'socket rows');
    backUpAfter(0);
    expect([holderOf('db'), ...backUpAfter(60_000)]).to.deep.equal(['socket', 'socket']);
    const record = backupRecords.rows(world.view).get('socket')!;
    const lastBackup = { ...record.lastBackup!, kind: 'command' } as const;
    world.commit([
      backupRecords.patch(record, { lastBackup, listing: { atMs: world.nowMs, latest: lastBackup } }),
    ]);
    expect(objections(every(9), 'socket')).to.match(
      /^warning: service db will store its dumps .* volume rows/,
    );
    expect(objections(every(9), 'socket rows')).to.match(/^warning: service db stores its dumps/);
    deploy('app', every(9), 'socket');
    expect([...backUpAfter(0), ...backUpAfter(600_000)].sort(), 'both are due').to.deep.equal([
      'rows',
      'socket',
    ]);
    expect([manual('rows').service, manual('socket').service]).to.deep.equal(['db', 'app']);
    expect(objections(dumps, 'socket')).to.match(/^warning: service app already backs up the files/);
    expect(objections(dumps, 'socket', 'app'), 'its own earlier spec').to.equal('');
    const keys = () => backupFindings(world.view, world.nowMs).map(({ key }) => key);
    expect(keys()).not.to.include('backup-shared/service/db');
    deploy('stored', every(9), 'rows');
    expect(keys()).to.include('backup-shared/service/db');
  });

  function recordBackup(id: string, kind: VolumeBackup['kind']): void {
    const lastBackup = { atMs: ++world.nowMs, kind, sizeBytes: 9, addedBytes: 9, pauseMs: 0, durationMs: 1 };
    const listing = { atMs: world.nowMs, latest: lastBackup };
    world.commit([changeRecord(world.view, { id, target: '/backups', lastBackup, listing })]);
  }

  it('get a dump at once when another service stops backing up their files, and not before', () => {
    deploy('db', { ...dumps, 'enxame.backup': '@yearly' }, 'rows');
    deploy('app', every(99), 'rows');
    for (const ms of [0, 60_000]) backUpAfter(ms);
    expect(backUpAfter(hourMs)).to.deep.equal([]);
    recordBackup('rows', 'files');
    world.updateService('app' as ServiceId, specOf('app', {}, 'other'));
    expect(backupFindings(world.view, world.nowMs).map(({ what }) => what)).to.include(
      'The last backup of volume rows is not a dump of service db. A dump is due or running.',
    );
    expect(backUpAfter(2_000)).to.deep.equal(['rows']);
    recordBackup('rows', 'command');
    expect(backUpAfter(hourMs)).to.deep.equal([]);
    world.updateService('db' as ServiceId, specOf('db', { 'enxame.backup': '@yearly' }, 'rows'));
    expect(backUpAfter(2_000), 'its own dump still counts').to.deep.equal([]);
  });

  it('are not offered for a restore without a warning if a later dump may contain their files', () => {
    deploy('db', dumps, 'socket rows');
    const offered = () => describeBackup(volumeDataOf(world.view, 'rows').backup!);
    recordBackup('socket', 'command');
    recordBackup('rows', 'files');
    expect(offered()).not.to.contain('older');
    recordBackup('socket', 'command');
    expect(offered()).to.contain('older than the dump of service db');
    world.commit([lostVolumes.put({ id: 'rows' })]);
    const task = world.view.tasksOfService('db' as ServiceId).at(-1)!;
    expect(dataPlacementOf(world.view, task)!.wayOut).to.match(/older than the dump.*forget rows$/);
    world.commit([backupRecords.delete('rows')]);
    expect(dataPlacementOf(world.view, task)!.wayOut).to.match(/^If the dump of service db has its data/);
    world.commit([lostVolumes.delete('rows')]);
    deploy('app', every(9), 'rows');
    for (const [id, kind] of [
      ['rows', 'files'],
      ['socket', 'command'],
    ] as const)
      recordBackup(id, kind);
    expect(offered(), "another service's files").not.to.contain('older');
  });

  it('are a problem from when they start empty until a backup shows their dump as loaded', () => {
    world.runFor(60_000);
    const latest = { atMs: world.nowMs - 1_000, kind: 'command', sizeBytes: 9 } as const;
    world.commit([backupRecords.put({ id: 'rows', target: '/backups', listing: { atMs: 1, latest } })]);
    deploy('db', dumps, 'rows');
    const keys = () => backupFindings(world.view, world.nowMs).map(({ key }) => key);
    backUpAfter(0);
    expect(keys()).to.deep.equal(['backup-unloaded/volume/rows']);
    backUpAfter(60_000);
    expect(keys()).not.to.include('backup-unloaded/volume/rows');
  });

  it('never get the dumps of two services', () => {
    deploy('a', dumps, 'shared');
    const listing = { atMs: 1, latest: { atMs: 1, kind: 'command', sizeBytes: 1 } } as const;
    world.commit([backupRecords.put({ id: 'shared', target: '/backups', listing })]);
    deploy('reader', dumps, 'shared:ro one');
    deploy('writer', dumps, 'shared two');
    expect(['a', 'reader', 'writer'].map(holderOf)).to.deep.equal(['shared', 'one', 'two']);
    expect(objections(dumps, 'shared')).to.match(/^invalid .*service a already stores its dumps/);
    expect(objections(every(1), 'shared')).to.match(/^warning: service a stores its dumps/);
    deploy('stored', dumps, 'shared');
    for (const { id } of world.view.services.all()) world.commit(planSchedule(world.view, id, world).changes);
    expect(backupFindings(world.view, world.nowMs).map(({ key }) => key)).to.include(
      'backup-shared/service/stored',
    );
  });
});
