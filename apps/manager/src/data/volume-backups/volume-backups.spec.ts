import {
  labelErrors,
  settingsOf,
  type Change,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
  type VolumeBackup,
} from '#libs/model';
import {
  failedDrillOf,
  formatInstant,
  referenceTo,
  replicaNodes,
  volumeHomes,
  type NodeReference,
} from '#libs/orchestrator';
import { backupTargets, stateBackups, targetId } from '#libs/restic';
import { expect } from 'chai';
import { targetOf } from '../backup/target-table.js';
import type { World } from '../../cluster/leader/testing/world.js';
import { planForgetting, planNewHome } from '../volumes/home-changes.js';
import { backupFindings, backupGauges } from './backup-findings.js';
import { backupRule } from './backup-rule.js';
import { sourceNodeOf } from './backup-sources.js';
import { backupStates, protectionOf } from './backup-states.js';
import { afterListing } from './doubts.js';
import { planDrillResult } from './drill-results.js';
import { exclusionsOf } from './exclusions.js';
import { planEnd, planRestored, planStart, startable, type Outcome } from './operation-rules.js';
import { checkRestore, chooseNode, lossWarnings } from './restore-rules.js';
import { planChosen, planReplaced } from './replaced-data.js';
import { retentionOf } from './retention-rule.js';
import { planForgottenRecords } from './forgotten-records.js';
import { changeRepository, repositoryRecordOf } from '../backup/repository-records.js';
import { planSchedule } from './schedule.js';
import { activeOperations, backupOperations, backupSchedules, changeRecord, recordOf } from './tables.js';
import { backupWorld, hourly, pinned, putTarget, specOf } from './testing/backup-world.js';

const hourMs = 3_600_000;
const writer = { id: 'prod', host: '', ancestors: [], sinceMs: 0 };
describe('volume backups on the leader', () => {
  let world: World;
  const db = 'db' as ServiceId;
  const requested = (): string[] =>
    activeOperations(world.view).map(({ kind, volumes }) => `${kind} ${volumes.join()}`);
  const findings = (): string[] =>
    backupFindings(world.view, world.nowMs).map(({ kind, key }) => `${kind} ${key}`);
  const protection = (): string => protectionOf(backupStates(world.view, world.nowMs)[0]!);
  const objections = (spec: ServiceSpec): string =>
    [...labelErrors(spec), ...backupRule({ view: world.view, spec, before: world.view.services.get(db) })]
      .map((each) => (typeof each === 'string' ? `warning: ${each}` : each.message))
      .join('\n');

  function pass(ms: number): void {
    world.runFor(ms);
    for (let step = 0; step < 3; step++) world.commit(planSchedule(world.view, db, world).changes);
  }

  function deploy(...spec: Parameters<typeof specOf>): void {
    world.createService(specOf(...spec));
    pass(29_000);
    pass(1_000);
  }

  function finish(outcome?: Outcome, sizeBytes = 9): void {
    const { nowMs } = world;
    world.commit(planStart(world.view, activeOperations(world.view)[0]!));
    const operation = activeOperations(world.view)[0]!;
    const backup = { atMs: nowMs, kind: 'files', sizeBytes, addedBytes: 5, pauseMs: 20 } as const;
    const backups = operation.volumes.map((volume) => ({ volume, backup }));
    const attempt = { target: '/backups', startedAtMs: nowMs, nowMs };
    if (operation.kind === 'drill')
      world.commit(
        planDrillResult(world.view, operation, outcome ?? { drill: { result: 'healthy' } }, attempt),
      );
    world.commit(planEnd(world.view, operation, outcome ?? { backups }, attempt));
  }

  function loseNode(id: NodeId): void {
    world.killNode(id);
    world.declareDown(id);
    world.runFor(60_000);
  }

  beforeEach(() => {
    world = backupWorld();
  });

  it('backs up a service’s volumes together, and merges missed or overlapping runs into one', () => {
    deploy(hourly, ['data', 'wal']);
    finish();
    pass(hourMs / 2);
    expect(requested()).to.deep.equal([]);
    pass(5 * hourMs);
    pass(hourMs);
    expect(requested()).to.deep.equal(['backup data,wal']);
    finish();
    pass(1_000);
    expect(backupOperations.rows(world.view).size).to.equal(0);
    world.removeService(db);
    pass(hourMs);
    expect([backupSchedules.rows(world.view).size, findings()]).to.deep.equal([0, []]);
  });

  it('backs up each replica’s own volume, also after it was scaled away, until the volume is forgotten', () => {
    deploy(hourly, ['data-{{.Task.Slot}}'], 2);
    pass(hourMs);
    expect(requested()).to.deep.equal(['backup data-1', 'backup data-2']);
    finish();
    finish();
    world.updateService(db, specOf(hourly, ['data-{{.Task.Slot}}'], 0));
    pass(hourMs);
    expect(requested()).to.deep.equal(['backup data-1', 'backup data-2']);
    finish();
    finish({ error: 'volume data-2 is missing' });
    expect(findings()).to.deep.equal(['wrong backup-failed/volume/data-2']);
    world.commit(planForgetting(world.view, 'data-2'));
    pass(hourMs);
    expect([requested(), findings()]).to.deep.equal([['backup data-1'], []]);
  });

  it('runs no backup command for a replica that was scaled away', () => {
    const labels = { ...hourly, 'enxame.backup.command': 'pg_dumpall' };
    deploy(labels, ['data-{{.Task.Slot}}'], 2);
    finish();
    finish();
    world.updateService(db, specOf(labels, ['data-{{.Task.Slot}}'], 1));
    pass(hourMs);
    expect(requested()).to.have.length(1);
  });

  it('drills weekly, never during a backup of the same repository, and reports a failed drill', () => {
    deploy(hourly);
    pass(hourMs);
    finish();
    pass(7 * 24 * hourMs);
    expect(requested()).to.deep.equal(['backup data', 'drill data']);
    const running = startable(world.view, []);
    expect([running.length, startable(world.view, running)]).to.deep.equal([1, []]);
    finish();
    finish({ error: 'db exited' });
    expect(findings()).to.deep.equal(['wrong drill-failed/volume/data']);
    expect(backupGauges(world.view, world.nowMs)).to.deep.include([
      'enxame_volume_drill_failed',
      { volume: 'data' },
      1,
    ]);
    loseNode(sourceNodeOf(world.view, ['data']).id);
    pass(7 * 24 * hourMs);
    expect(requested()).to.deep.equal(['backup data']);
  });

  it('reports late and failed backups without a command’s output, and retries after an hour', () => {
    deploy({ 'enxame.backup': '@every 24h', 'enxame.backup.drill': 'off' });
    finish();
    pass(24 * hourMs);
    expect(findings()).to.deep.equal([]);
    pass(2 * hourMs);
    expect(findings()).to.deep.equal(['wrong backup-late/volume/data']);
    finish({ error: 'exited with code 1\nhunter2' });
    expect(findings()).to.deep.equal(['wrong backup-failed/volume/data']);
    expect(JSON.stringify(backupFindings(world.view, world.nowMs)))
      .to.contain('code 1')
      .and.not.contain('hunter2');
    pass(hourMs);
    finish();
    expect(findings()).to.deep.equal([]);
    world.commit([backupTargets.patch(targetOf(world.view)!, { address: '/other' })]);
    expect(recordOf(world.view, 'data')).not.to.have.any.keys('lastBackup', 'listing');
    world.commit([backupTargets.delete(targetId)]);
    expect(findings()).to.deep.equal(['wrong backup-failed/volume/data']);
  });

  it('reports a label that was dropped, until it is back or off', () => {
    const after = (labels: Record<string, string>): string[] => {
      world.updateService(db, specOf(labels));
      pass(30_000);
      return findings();
    };
    deploy(hourly);
    finish();
    expect(after({})).to.deep.equal(['wrong backup-stopped/volume/data']);
    expect(after(hourly)).to.deep.equal([]);
    expect(objections(specOf({ 'enxame.backup': 'off' }))).to.equal('');
    expect(after({ 'enxame.backup': 'off' })).to.deep.equal([]);
    pass(2 * hourMs);
    expect([requested(), after({})]).to.deep.equal([[], ['advice no-backup/volume/data']]);
  });

  it('stops alerting about a failed drill once drills are off', () => {
    deploy(hourly);
    pass(8 * 24 * hourMs);
    finish();
    pass(1_000);
    finish({ error: 'no network' });
    world.updateService(db, specOf({ ...hourly, 'enxame.backup.drill': 'off' }));
    expect(findings()).to.deep.equal(['advice drill-failed/volume/data']);
    const record = recordOf(world.view, 'data')!;
    expect(failedDrillOf('data', record, record.lastBackup!)?.text).to.match(
      /drill of data failed: no network/,
    );
  });

  it('reports a label that read-only credentials keep from working, until it is off', () => {
    deploy(hourly);
    finish();
    world.commit([stateBackups.put({ id: targetId, requested: 0, answered: 0, access: 'read-only' })]);
    expect([findings(), protection()]).to.deep.equal([['wrong backup-failed/volume/data'], 'read-only']);
    world.updateService(db, specOf({ 'enxame.backup': 'off' }));
    pass(1_000);
    expect(findings()).to.deep.equal([]);
  });

  it("never backs up the empty volume of a task that was moved off its data's node", () => {
    deploy(hourly);
    const { id } = sourceNodeOf(world.view, ['data']);
    world.updateService(db, specOf({ 'enxame.volumes': 'per-node' }));
    loseNode(id);
    world.updateService(db, specOf(hourly));
    expect(() => sourceNodeOf(world.view, ['data'])).to.throw('is down');
    world.reviveNode(id);
    expect(() => sourceNodeOf(world.view, ['data'])).to.throw('runs on another node with a separate copy');
  });

  it('refuses a volume that has several copies', () => {
    deploy(hourly, ['data'], 2);
    expect(() => sourceNodeOf(world.view, ['data'])).to.throw('on several nodes (n1, n2)');
  });

  it('backs up at once when the task has settled, also after a change of target, and reports the lack of a backup', () => {
    world.createService(specOf({ 'enxame.backup': '@every 24h' }));
    pass(5_000);
    expect([requested(), findings()]).to.deep.equal([[], ['advice backup-pending/volume/data']]);
    pass(10_000);
    expect([requested(), protection()]).to.deep.equal([['backup data'], 'pending']);
    finish();
    expect([findings(), protection()]).to.deep.equal([[], 'protected']);
    pass(hourMs);
    world.commit([backupTargets.patch(targetOf(world.view)!, { address: '/other' })]);
    pass(1_000);
    expect(requested()).to.deep.equal(['backup data']);
    pass(2 * hourMs);
    expect([findings(), protection()]).to.deep.equal([['wrong backup-late/volume/data'], 'missing']);
  });

  it('repeats a failed first backup at growing intervals', () => {
    deploy({ 'enxame.backup': '@every 24h' });
    const minutes: number[] = [];
    for (let minute = 0; minute < 150; minute++) {
      if (requested().length > 0) {
        minutes.push(minute);
        finish({ error: 'the database is starting up' });
      }
      pass(60_000);
    }
    expect(minutes).to.deep.equal([0, 1, 5, 21, 81, 141]);
  });

  it('does not wait for a clock that was ahead', () => {
    deploy({ 'enxame.backup': '@every 24h' });
    finish();
    const nowMs = world.nowMs - 72 * hourMs;
    expect(backupStates(world.view, nowMs)[0]!.faults).to.deep.equal(['future']);
    expect(retentionOf(world.view, 'data', {}, nowMs).keep).to.deep.equal([]);
    for (const atMs of [nowMs, nowMs + 600_000])
      world.commit(planSchedule(world.view, db, { nowMs: atMs, newId: world.newId }).changes);
    expect(requested()).to.deep.equal(['backup data']);
  });

  it('keeps all backups of an emptied volume and offers the good one, until the user accepts the loss', () => {
    const retention = (accepts?: string) => retentionOf(world.view, 'data', { accepts }, world.nowMs);
    deploy({ ...hourly, 'enxame.backup.keep': '2' });
    finish(undefined, 20_000_000);
    const goodAt = formatInstant(recordOf(world.view, 'data')!.lastBackup!.atMs);
    expect(retention()).to.deep.equal({ keep: [{ last: 2 }], keepsAllBelowBytes: 5_000_000 });
    for (let round = 0; round < 3; round++) {
      pass(hourMs);
      finish(undefined, 0);
      expect([findings(), retention()]).to.deep.equal([['wrong backup-collapsed/volume/data'], { keep: [] }]);
    }
    expect(backupFindings(world.view, world.nowMs)[0]!.commands).to.deep.equal([
      `enxame volume restore data --at ${goodAt}`,
      'enxame volume backups data',
    ]);
    expect(retention('data')).to.deep.equal({ keep: [{ last: 2 }], keepsAllBelowBytes: 0 });
    const manual = { kind: 'backup', isManual: true, accepts: 'data', state: 'waiting' } as const;
    world.commit([backupOperations.put({ id: 'manual', volumes: ['data'], ...manual })]);
    finish(undefined, 0);
    expect(findings()).to.deep.equal([]);
  });

  it('accepts the loss only of the volume that the user named', () => {
    deploy({ ...hourly, 'enxame.backup.keep': '2' }, ['data', 'cache']);
    finish(undefined, 20_000_000);
    pass(hourMs);
    finish(undefined, 0);
    const manual = { kind: 'backup', isManual: true, accepts: 'cache', state: 'waiting' } as const;
    const keepOf = (volume: string) => retentionOf(world.view, volume, manual, world.nowMs).keep;
    expect([keepOf('data'), keepOf('cache')]).to.deep.equal([[], [{ last: 2 }]]);
    world.commit([backupOperations.put({ id: 'manual', volumes: ['data', 'cache'], ...manual })]);
    finish(undefined, 0);
    expect(findings()).to.deep.equal(['wrong backup-collapsed/volume/data']);
  });

  it("warns about the restore of an emptied volume's backup, also in a cluster that did not see the loss", () => {
    const all = [20e6, 0].map(
      (sizeBytes, index) =>
        ({
          id: `id${index}`,
          atMs: world.nowMs + index * 9 * hourMs,
          kind: 'files',
          sizeBytes,
        }) as VolumeBackup,
    );
    const warnings = (index: number): string =>
      lossWarnings(world.view, 'data', all[index]!, { backups: all, writer }).join();
    expect(warnings(1)).to.match(/may lack data.* --id id0$/);
    deploy(hourly);
    finish(undefined, 20e6);
    pass(hourMs);
    finish(undefined, 0);
    expect(warnings(0)).to.equal('');
    expect(warnings(1)).to.contain('may lack data');
  });

  it('goes on reporting a loss from before the cluster was restored', () => {
    const good = { id: 'id0', atMs: 1, kind: 'files', sizeBytes: 20e6 } as const;
    deploy(hourly);
    const backups = [{ volume: 'data', into: 'data', backupId: '', at: '', backup: { ...good, atMs: 2 } }];
    const restore = { node: sourceNodeOf(world.view, ['data']), backups };
    const sources = new Map([['data', { loss: { kind: 'collapsed', good } } as const]]);
    world.commit(planRestored(world.view, { restore }, { sources }, { target: '/backups', nowMs: 0 }));
    finish(undefined, 11);
    expect(findings()).to.deep.equal(['wrong backup-collapsed/volume/data']);
  });

  it('reports a loss whatever becomes of the target and the schedule', () => {
    const after = (change: Change): string[] => {
      world.commit([change]);
      const atOnce = findings();
      world.commit(planForgottenRecords(world.view, world.nowMs));
      expect([findings(), planForgottenRecords(world.view, world.nowMs)]).to.deep.equal([atOnce, []]);
      return atOnce;
    };
    const loss = 'wrong backup-collapsed/volume/data';
    deploy(hourly);
    finish(undefined, 20e6);
    pass(hourMs);
    finish(undefined, 0);
    expect(after(backupTargets.patch(targetOf(world.view)!, { address: '/other' }))).to.deep.equal([loss]);
    expect(backupFindings(world.view, world.nowMs)[0]!.commands).to.deep.equal([
      'enxame volume backups data',
    ]);
    expect(after(backupTargets.delete(targetId))).to.deep.equal([loss, 'wrong backup-failed/volume/data']);
    expect(after(putTarget())).to.deep.equal([loss]);
    world.updateService(db, specOf({ 'enxame.backup': 'off' }));
    pass(1_000);
    expect([findings(), protection()]).to.deep.equal([[loss], 'collapsed']);
    expect(after(backupTargets.delete(targetId))).to.deep.equal(['advice backup-collapsed/volume/data']);
  });

  it('forgets the records of a volume long after it has gone, and never those of one that exists', () => {
    deploy(hourly);
    finish();
    world.commit([
      changeRecord(world.view, { id: 'gone', target: '/backups' }),
      ...changeRepository(world.view, 'volumes/gone', { checkedAtMs: 1 }),
      ...changeRepository(world.view, 'volumes/data', { checkedAtMs: 1 }),
      ...changeRepository(world.view, 'cluster', { checkedAtMs: 1 }),
    ]);
    const forgottenAfter = (days: number) =>
      planForgottenRecords(world.view, world.nowMs + days * 24 * hourMs).map(
        (change) => 'id' in change && change.id,
      );
    expect([forgottenAfter(89), forgottenAfter(91)]).to.deep.equal([[], ['gone', 'volumes/gone']]);
  });

  it('backs up at once after a restore or an undo, unless the latest backup was restored in place', () => {
    deploy({ 'enxame.backup': '@every 24h', 'enxame.backup.drill': 'off' });
    finish();
    const latest = recordOf(world.view, 'data')!.lastBackup!;
    const dueAfter = (choice: object, more = {}): string[] => {
      pass(60_000);
      const backups = [{ volume: 'data', into: 'data', backupId: 'id', at: '', ...choice }];
      const restore = { node: sourceNodeOf(world.view, ['data']), backups, ...more };
      world.commit(planRestored(world.view, { restore }, {}, { target: '/backups', nowMs: world.nowMs }));
      pass(60_000);
      return requested();
    };
    expect(dueAfter({ backup: latest })).to.deep.equal([]);
    const formerNode = { id: 'cut-off', hostname: 'cut-off' };
    expect(dueAfter({ backup: latest }, { formerNode }), 'on another node').to.deep.equal(['backup data']);
    finish();
    const { lastBackup: backup } = recordOf(world.view, 'data')!;
    const failure = { atMs: world.nowMs, error: 'volume data is missing' };
    world.commit([changeRecord(world.view, { id: 'data', target: '/backups', failure })]);
    expect([dueAfter({ backup }), recordOf(world.view, 'data')!.failure]).to.deep.equal([
      ['backup data'],
      undefined,
    ]);
    finish();
    expect(dueAfter({ backup: { ...latest, atMs: 1 } })).to.deep.equal(['backup data']);
    finish();
    expect(dueAfter({ fromVolume: 'data-replaced-1' })).to.deep.equal(['backup data']);
    expect(repositoryRecordOf(world.view, 'volumes/data')?.restoredFrom, 'a new line').to.equal('');
    finish();
    pass(hourMs);
    expect([requested(), findings()]).to.deep.equal([[], []]);
  });

  it('backs up at once, in a new line, after the data was replaced in another way', () => {
    deploy({ 'enxame.backup': '@every 24h', 'enxame.backup.drill': 'off' });
    finish();
    pass(60_000);
    expect(planReplaced(world.view, 'other', world.nowMs)).to.deep.equal([]);
    world.commit(planReplaced(world.view, 'data', world.nowMs));
    pass(60_000);
    expect([requested(), protection()]).to.deep.equal([['backup data'], 'pending']);
    expect(repositoryRecordOf(world.view, 'volumes/data')?.restoredFrom).to.equal('');
    for (const address of ['/other', '/backups']) {
      world.commit([backupTargets.patch(targetOf(world.view)!, { address })]);
      world.commit(planForgottenRecords(world.view, world.nowMs));
      world.commit(changeRepository(world.view, 'volumes/data', { checkedAtMs: world.nowMs }));
      expect(repositoryRecordOf(world.view, 'volumes/data')?.restoredFrom, address).to.equal('');
    }
    finish();
    pass(hourMs);
    expect([requested(), findings()]).to.deep.equal([[], []]);
  });

  it('backs up at once when the user chooses the copy on another node, and doubts one that is new', () => {
    deploy({ 'enxame.backup': '@every 24h', 'enxame.backup.drill': 'off', ...pinned });
    finish();
    const after = (node: NodeReference, createdAtMs: number): string[][] => {
      pass(60_000);
      const chosen = planChosen(world.view, 'data', { node, copy: { createdAtMs }, nowMs: world.nowMs });
      world.commit([...planNewHome(world.view, 'data', node), ...chosen]);
      pass(60_000);
      return [requested(), findings()];
    };
    const home = sourceNodeOf(world.view, ['data']);
    const other = referenceTo([...world.view.nodes.all()].find(({ id }) => id !== home.id)!);
    expect(after(home, 1)).to.deep.equal([[], []]);
    const running = { id: 'of the former copy', kind: 'backup', isManual: true, state: 'running' } as const;
    world.commit([backupOperations.put({ ...running, volumes: ['data'] })]);
    expect(after(other, 1)).to.deep.equal([['backup data'], ['advice backup-pending/volume/data']]);
    expect(backupOperations.rows(world.view).get(running.id)!.state).to.equal('failed');
    finish();
    expect(after(home, world.nowMs + 1)[1]).to.deep.equal(['wrong backup-replaced/volume/data']);
  });

  it('reports a backup of format 5 from the future, which a restore would prefer to newer ones', () => {
    deploy(hourly);
    finish();
    const [made, ahead] = [0, 72].map(
      (hours) =>
        ({ id: `${hours}`, atMs: world.nowMs + hours * hourMs, kind: 'files', sizeBytes: 9 }) as VolumeBackup,
    );
    const fields = afterListing(
      recordOf(world.view, 'data'),
      { backups: [made!, ahead!], writer },
      world.nowMs,
    );
    world.commit([changeRecord(world.view, { id: 'data', target: '/backups', ...fields })]);
    expect(findings()).to.deep.equal(['wrong backup-future/volume/data']);
  });

  it('reports an unreadable target as a problem, and removes nothing meanwhile', () => {
    deploy(hourly);
    finish();
    const fields = afterListing(recordOf(world.view, 'data'), { error: 'access denied' }, world.nowMs);
    world.commit([changeRecord(world.view, { id: 'data', target: '/backups', ...fields })]);
    expect(findings()).to.deep.equal(['wrong backup-unknown/volume/data']);
    expect(retentionOf(world.view, 'data', {}, world.nowMs)).to.deep.equal({ keep: [] });
  });

  it('reports a label whose only volume turns out to be a device', () => {
    deploy({ ...hourly, ...pinned });
    world.commit([volumeHomes.patch(volumeHomes.rows(world.view).get('data')!, { isShared: true })]);
    expect(findings()).to.deep.equal(['wrong backup-nothing/service/db']);
  });

  it('offers the backup first when the node of a volume is lost', () => {
    deploy({ ...hourly, ...pinned });
    finish();
    loseNode(sourceNodeOf(world.view, ['data']).id);
    const waiting = world.view.tasksOfService(db).find(({ nodeId }) => nodeId === undefined);
    expect(waiting?.status.error).to.match(
      /or restore the backup of \S+ \(9 ?B\): enxame volume restore data$/,
    );
    pass(3 * hourMs);
    expect(backupFindings(world.view, world.nowMs)[0]!.commands[0]).to.match(/^enxame volume restore data /);
  });

  it('gives the line for the Compose file if the service is in a stack', () => {
    deploy({ ...pinned, 'com.docker.stack.namespace': 'shop' });
    expect(backupFindings(world.view, world.nowMs)[0]).to.deep.include({
      commands: [],
      details: [
        'Under services.db in the Compose file: set enxame.backup: "@daily" in deploy.labels, and deploy again',
      ],
    });
  });

  it('leaves out the paths that all services of a volume exclude', () => {
    const excluding = (paths: string) => ({ ...hourly, ...pinned, 'enxame.backup.exclude': paths });
    deploy(excluding('/at-data/cache/, /at-data//tmp,/at-data2/x,/at-data,/at-walTaskSlot/old'), [
      'data',
      'wal-{{.Task.Slot}}',
    ]);
    expect(['data', 'wal-1'].map((name) => exclusionsOf(world.view, name))).to.deep.equal([
      ['cache', 'tmp'],
      ['old'],
    ]);
    world.createService({ ...specOf(excluding('/at-data/tmp')), Name: 'other' });
    expect(exclusionsOf(world.view, 'data')).to.deep.equal(['tmp']);
    for (const paths of ['cache', '/', '/at-data/*.log', '/at-data/../x', '/at-data/a,'])
      expect(objections(specOf(excluding(paths)))).to.match(/^invalid label enxame.backup.exclude/);
    expect(objections(specOf(excluding('/cache')))).to.match(/^warning.*no effect on \/cache/);
  });

  it('points out anonymous volumes, which may have the real data', () => {
    deploy(hourly);
    finish();
    world.commit([replicaNodes.put({ id: 'db/1', serviceId: db, nodeId: 'n1' as NodeId })]);
    expect(findings()).to.deep.equal(['advice backup-partial/volume/data']);
  });

  it('separates a service’s volumes in a restore only if their node is gone', () => {
    deploy(pinned, ['data', 'wal']);
    expect(findings()).to.deep.equal(['advice no-backup/volume/data', 'advice no-backup/volume/wal']);
    const home = chooseNode(world.view, ['data']);
    const other = [...world.view.nodes.all()].find(({ id }) => id !== home.id)!;
    expect(() => checkRestore(world.view, ['data'], other)).to.throw('also needs volume wal');
    expect(checkRestore(world.view, ['data', 'wal'], home)).to.deep.equal([]);
    loseNode(home.id);
    expect(chooseNode(world.view, ['data']).id).to.equal(other.id);
    expect(checkRestore(world.view, ['data'], other)[0]).to.contain('tasks will wait');
  });

  it('admits only labels that can work, and says what they leave out', () => {
    const command = { ...hourly, 'enxame.backup.command': 'pg_dumpall' };
    const cases: [ServiceSpec, RegExp][] = [
      [specOf({ 'enxame.backup': 'TZ=Europe/Lisbon 30 3 * * *' }), /^$/],
      [specOf({ 'enxame.backup': 'true' }), /^invalid label enxame.backup=true/],
      [specOf({ ...hourly, 'enxame.backup.drill': 'soon' }), /^invalid label enxame.backup.drill/],
      ...['', '0', '7d,8d', '7 days', '-1'].map((keep): [ServiceSpec, RegExp] => [
        specOf({ ...hourly, 'enxame.backup.keep': keep }),
        /^invalid label enxame.backup.keep/,
      ]),
      [specOf(hourly, ['/srv']), /^invalid.*no named local volume/],
      [specOf(hourly, ['data', '/srv']), /^warning.*leave out \/at-srv/],
      [{ ...specOf(hourly), Mode: { Global: {} } }, /^invalid.*separate copy/],
      [specOf(hourly, ['data'], 2), /^warning.*pinned/],
      [specOf({ ...command, 'enxame.cron': '@daily' }), /^invalid.*needs a running task/],
      [specOf(command, ['data', 'uploads']), /^warning.*uploads are not backed up/],
    ];
    for (const [spec, expected] of cases) expect(objections(spec)).to.match(expected);
    expect(settingsOf(specOf({ 'enxame.backup.keep': ' 3, 7D 1y' })).backup.keep).to.deep.equal({
      last: 3,
      daily: 7,
      yearly: 1,
    });
    deploy(hourly);

    expect(objections({ ...specOf(hourly), Name: 'web' })).to.equal('');
    expect(objections({ ...specOf(hourly, ['data', 'index']), Name: 'web' })).to.equal('');
  });
});
