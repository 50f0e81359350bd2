import { backupTargets } from '#libs/restic';
import type { Mount } from '#libs/model';
import { drillOfBackup, failedDrillOf } from '#libs/orchestrator';
import { expect } from 'chai';
import type { World } from '../../cluster/leader/testing/world.js';
import { fingerprintOf } from '../backup/state-schedule.js';
import { targetOf } from '../backup/target-table.js';
import { failingServicesOf, planDrillResult } from './drill-results.js';
import { planForgottenRecords } from './forgotten-records.js';
import type { Outcome } from './operation-rules.js';
import { retentionOf } from './retention-rule.js';
import { changeRecord, recordOf, type BackupOperation } from './tables.js';
import { backupWorld } from './testing/backup-world.js';

describe('the results of drills', () => {
  let world: World;
  const target = '/backups';
  const passed: Outcome = { drill: { result: 'healthy' } };
  const crashed: Outcome = {
    error: 'db exited with code 1 on the restored files. It ran without a network',
    isBadBackup: true,
  };
  const record = () => recordOf(world.view, 'data')!;
  const verdictOn = (atMs: number) => failedDrillOf('data', record(), { atMs });

  function backUp(atMs: number): void {
    const listing = { atMs, latest: { atMs, kind: 'files', sizeBytes: 1 } } as const;
    world.commit([changeRecord(world.view, { id: 'data', target, listing })]);
  }

  function drill(outcome: Outcome, service = 'db'): void {
    const operation = { volumes: ['data'], service } as BackupOperation;
    const nowMs = record().listing!.atMs + 500;
    world.commit(planDrillResult(world.view, operation, outcome, { target, nowMs }));
  }

  beforeEach(() => {
    world = backupWorld();
    const Mounts: Mount[] = [{ Type: 'volume', Source: 'data', Target: '/data' }];
    for (const Name of ['db', 'sidecar'])
      world.createService({
        Name,
        Labels: { 'enxame.backup': '@daily' },
        Mode: { Replicated: { Replicas: 1 } },
        TaskTemplate: { ContainerSpec: { Image: 'db:1', Mounts } },
      });
    backUp(1_000);
  });

  it('speak against the backup that failed for good, and against later ones until a drill passes', () => {
    drill(passed);
    backUp(2_000);
    drill(crashed);
    backUp(3_000);
    expect([1_000, 2_000, 3_000].map((atMs) => verdictOn(atMs)?.isOwn)).to.deep.equal([
      undefined,
      true,
      false,
    ]);
    expect(verdictOn(2_000)!.text).to.match(/failed its drill: db exited.* 1970-01-01T00:00:01Z passed one/);
    expect(record().lastDrill!.detail).to.equal(crashed.error);
    drill(passed);
    expect([1_000, 2_000, 3_000].map((atMs) => verdictOn(atMs)?.isOwn)).to.deep.equal([
      undefined,
      true,
      undefined,
    ]);
    expect(record().lastDrill!.detail).to.equal(undefined);
  });

  it('do not blame a backup for a target that was unreachable', () => {
    drill({ error: 'cannot reach the backup target' });
    expect([drillOfBackup(record(), { atMs: 1_000 }), verdictOn(1_000)?.isOwn]).to.deep.equal([
      undefined,
      false,
    ]);
  });

  it('do not mark the backup of an emptied volume as passed', () => {
    const doubt = { kind: 'collapsed', good: { atMs: 1, kind: 'files', sizeBytes: 9e6 } } as const;
    world.commit([changeRecord(world.view, { id: 'data', target, doubt })]);
    drill(passed);
    expect(drillOfBackup(record(), { atMs: 1_000 })).to.equal(undefined);
  });

  it('keep a failure until the same service passes', () => {
    drill(crashed);
    drill(passed, 'sidecar');
    drill({ drill: { result: 'restored', wasOnlyRead: true } });
    expect([record().lastDrill!.result, failingServicesOf(world.view, 'data')]).to.deep.equal([
      'failed',
      ['db'],
    ]);
    drill(passed);
    expect([verdictOn(1_000), failingServicesOf(world.view, 'data')]).to.deep.equal([undefined, []]);
  });

  it("keep each service's failure until that service passes", () => {
    const state = () => [record().lastDrill!.result, drillOfBackup(record(), { atMs: 1_000 })];
    drill(crashed);
    drill({ error: 'sidecar failed on the restored files', isBadBackup: true }, 'sidecar');
    drill(passed);
    expect([...state(), failingServicesOf(world.view, 'data')]).to.deep.equal([
      'failed',
      'failed',
      ['sidecar'],
    ]);
    expect(record().lastDrill!.detail).to.equal('sidecar failed on the restored files');
    drill(passed, 'sidecar');
    expect(state()).to.deep.equal(['healthy', 'healthy']);
  });

  it("keep a failure that blames no backup through another service's pass, but not through a read", () => {
    drill({ error: 'no such image' });
    drill(passed, 'sidecar');
    expect([record().lastDrill!.detail, failingServicesOf(world.view, 'data')]).to.deep.equal([
      'no such image',
      ['db'],
    ]);
    drill({ drill: { result: 'restored', wasOnlyRead: true } });
    expect(record().lastDrill!.result).to.equal('restored');
  });

  it('stop being a problem when the service that failed has no drills any more', () => {
    const keepsAll = () => retentionOf(world.view, 'data', {}, world.nowMs).keep.length === 0;
    const { id, spec } = world.view.serviceByName('db')!;
    const setDrill = (value: string): void =>
      void world.updateService(id, { ...spec, Labels: { ...spec.Labels, 'enxame.backup.drill': value } });
    backUp(world.nowMs);
    drill(crashed);
    world.runFor(10_000);
    expect(keepsAll()).to.equal(true);
    setDrill('off');
    expect(keepsAll()).to.equal(false);
    setDrill('@daily');
    expect(keepsAll()).to.equal(true);
    world.removeService(id);
    expect(keepsAll()).to.equal(false);
    world.nowMs += 10_000;
    world.createService({ ...spec, Name: 'renamed' });
    expect(keepsAll()).to.equal(true);
  });

  it('include the failures that format 7 stores as text', () => {
    const detail = [
      crashed.error,
      'Drill of the backup of 1970-01-01T00:00:00.500Z: failed',
      'Drill of the backup of 1970-01-01T00:00:01.000Z for db: failed',
    ].join('\n');
    const lastDrill = { atMs: 1_200, result: 'failed', detail } as const;
    world.commit([changeRecord(world.view, { id: 'data', target, lastDrill })]);
    const state = () => [verdictOn(500)?.isOwn, verdictOn(1_000)?.isOwn, record().lastDrill!.detail];
    expect(state()).to.deep.equal([true, true, crashed.error]);
    drill(passed, 'sidecar');
    expect(state()).to.deep.equal([true, true, crashed.error]);
    drill(passed);
    expect(state()).to.deep.equal([true, undefined, undefined]);
  });

  it('keep a failure through a change of target', () => {
    drill(crashed);
    for (const address of ['/other', target]) {
      world.commit([backupTargets.patch(targetOf(world.view)!, { address })]);
      world.commit(planForgottenRecords(world.view, world.nowMs));
      expect(verdictOn(1_000)?.isOwn, address).to.equal(true);
    }
  });

  it('are limited to the last ten, and the last that passed', () => {
    drill(passed);
    for (let second = 2; second <= 20; second++) {
      backUp(second * 1_000);
      drill(crashed);
    }
    expect(record().drills!.map(({ backupAtMs }) => backupAtMs! / 1_000)).to.deep.equal([
      1, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20,
    ]);
  });

  it('lead to a backup of the state when a failure begins or ends', () => {
    const changes = [passed, crashed, passed, passed].map((outcome) => {
      const before = fingerprintOf(world.view);
      drill(outcome);
      return fingerprintOf(world.view) !== before;
    });
    expect(changes).to.deep.equal([false, true, true, false]);
  });
});
