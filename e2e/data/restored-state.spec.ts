/** Tests how the real leader loops handle a state that `enxame restore` has adjusted. */
import {
  isWanted,
  type Change,
  type Mount,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { backupRecords, cronStarts, planFound, runsOf, standbys, volumeMoves } from '#libs/orchestrator';
import { stateBackupOf, stateBackups, targetId } from '#libs/restic';
import { expect } from 'chai';
import { planLoss, type Loss } from '../../apps/cli/src/cluster/lost-machines.js';
import { planOlderState } from '../../apps/cli/src/cluster/older-state.js';
import { planRehearsal } from '../../apps/cli/src/cluster/rehearsal.js';
import { execCommandFor } from '../../apps/cli/src/cluster/restore-summary.js';
import { planDoubts } from '../../apps/cli/src/cluster/surviving-losses.js';
import { changed, type OpenBackup } from '../../apps/cli/src/cluster/restore.js';
import { mutedUntilMs } from '../../apps/manager/src/problems/alerts/alert-tables.js';
import { dueAtMs, fingerprintOf } from '../../apps/manager/src/data/backup/state-schedule.js';
import { Stage } from '../../apps/manager/src/releases/deployments/testing/stage.js';
import { World } from '../../apps/manager/src/cluster/leader/testing/world.js';
import { itemsOfTask } from '../../apps/manager/src/cluster/sessions/assignment-items.js';
import { StandbyWorld } from '../../apps/manager/src/data/standbys/testing/standby-world.js';
import { tokenTable } from '../../apps/manager/src/access/tokens/token-table.js';
import { planForgetting } from '../../apps/manager/src/data/volumes/home-changes.js';

const hourMs = 3_600_000;
const pinned = { Labels: { 'enxame.volumes': 'pinned' } };
const job = { Mode: { ReplicatedJob: {} } };

describe('a restored state', () => {
  let world: World;
  const own = { id: 'n1' as NodeId, hostname: 'n1', address: '10.99.0.9' };
  const tasks = (name: string) => world.view.tasksOfService(name as ServiceId).filter(isWanted);
  const stateOf = (name: string): string =>
    tasks(name)
      .map(({ nodeId, status }) => status.error ?? `${status.state} on ${nodeId}`)
      .join();

  function commit(changes: Change[]): void {
    world.commit(changes);
    world.settle();
    world.runFor(30_000);
  }

  function deploy(
    Name: string,
    Source?: string,
    more: Partial<ServiceSpec> = {},
    Constraints: string[] = [],
  ): void {
    const Mounts: Mount[] = Source
      ? [{ Type: Source.startsWith('/') ? 'bind' : 'volume', Source, Target: '/data' }]
      : [];
    const TaskTemplate = {
      ContainerSpec: { Image: 'demo:1', Mounts },
      Placement: { Constraints },
      RestartPolicy: { Condition: 'none' as const },
    };
    world.createService({ Name, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate, ...more });
    world.runFor(30_000);
  }

  function restore(...survivors: string[]): Loss {
    const { spec, status } = world.view.nodes.get(own.id)!;
    world.nowMs += 3 * hourMs;
    world.commit(planOlderState(world.view, { nowMs: world.nowMs, revokeTokens: false }).changes);
    const loss = planLoss(world.view, { own, survivors: new Set(survivors) });
    world.commit(loss.changes);
    world.changeLeader(0);
    commit([{ op: 'patch', table: 'nodes', id: own.id, fields: { spec, status } }]);
    return loss;
  }

  beforeEach(() => {
    world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 1000, lifeMs: () => 100 });
    for (const name of ['n1', 'n2', 'n3']) world.addNode(name);
  });

  it('starts no task on a volume until that is restored or given up', () => {
    deploy('db', 'db', pinned);
    deploy('loose', 'loose');
    deploy('global', 'global', { Mode: { Global: {} } });
    deploy('web');
    expect(restore().volumes).to.deep.equal(['db', 'global', 'loose']);
    expect(stateOf('web')).to.equal('running on n1');
    for (const name of ['db', 'loose', 'global'])
      expect(stateOf(name)).to.contain(`volume ${name} has not been restored yet`);
    commit([
      ...planFound(world.view, 'db'),
      ...planFound(world.view, 'loose'),
      ...planForgetting(world.view, 'global'),
    ]);
    for (const name of ['db', 'loose', 'global']) expect(stateOf(name)).to.equal('running on n1');
  });

  it("keeps a surviving worker's task and volume, and names the services that cannot start", () => {
    deploy('files', '/srv/files', pinned);
    deploy('db', 'db', pinned, ['node.hostname==n2']);
    deploy('tied', undefined, {}, ['node.hostname==n3']);
    const before = tasks('db');
    expect(stateOf('files')).to.equal('running on n1');
    const { volumes, obstacles } = restore('n2');
    expect([volumes, tasks('db')]).to.deep.equal([[], before]);
    expect(obstacles.join('\n')).to.match(
      /^Service tied waits .*\nHost path \/srv\/files.*node.hostname==n1 files$/,
    );
    expect(stateOf('files')).to.contain('waiting for a lost node');
    const { id, spec } = world.view.serviceByName('files')!;
    world.updateService(id, {
      ...spec,
      TaskTemplate: { ...spec.TaskTemplate, Placement: { Constraints: ['node.hostname==n1'] } },
    });
    commit([]);
    expect(stateOf('files')).to.equal('running on n1');
  });

  it("leaves a volume to a surviving worker's standby, and forgets the standbys of lost machines", async () => {
    const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
    cluster.deploy();
    await cluster.runFor(30_000);
    world = cluster.world;
    expect([cluster.home, cluster.standby]).to.deep.equal(['n1', 'n2']);
    const before = world.view;
    expect(planLoss(before, { own, survivors: new Set() }).volumes).to.deep.equal(['rows', 'uploads']);
    const { volumes, obstacles } = restore('n2');
    expect([volumes, obstacles.length]).to.deep.equal([[], 2]);
    expect(stateOf('db')).to.contain('Promote its standby on n2');
    cluster.promote({ acceptsLoss: true });
    await cluster.runFor(30_000);
    expect(stateOf('db')).to.equal('running on n2');
    const { changes } = planLoss(before, { own, survivors: new Set(['n3']) });
    expect(changes.filter(({ table }) => table === standbys.name).map(({ op }) => op)).to.deep.equal([
      'delete',
    ]);
  });

  it('repeats neither a finished job, nor a scheduled run, nor a move', () => {
    deploy('web');
    deploy('migrate', undefined, job);
    world.completeTask(tasks('migrate')[0]!);
    deploy('report', undefined, { ...job, Labels: { 'enxame.cron': '@hourly' } });
    world.runFor(hourMs);
    world.commit([
      volumeMoves.put({
        id: 'data',
        moveId: 'm',
        from: own,
        to: own,
        replace: false,
        state: 'copying',
        copiedBytes: 0,
        totalBytes: 0,
      }),
    ]);
    const runs = (): string[] => runsOf(world.view, 'report' as ServiceId).map(({ state }) => state);
    expect(runs()).to.deep.equal(['running']);
    restore();
    expect([runs(), stateOf('report'), volumeMoves.rows(world.view).get('data')?.state]).to.deep.equal([
      ['failed'],
      '',
      'failed',
    ]);
    world.runFor(hourMs);
    expect([runs(), stateOf('migrate')]).to.deep.equal([['failed', 'running'], 'complete on n2']);
  });

  it('does not go on with a deployment, and lets the next one start', () => {
    const stage = new Stage();
    const deployment = 'deploy db:2 migrate:done,job,after=db prune=service:old';
    for (const line of ['deploy db:1 old:1', 'run 10', deployment, 'run 1']) stage.run(line);
    const { changes, notes } = planOlderState(stage.world.view, { nowMs: 0, revokeTokens: false });
    stage.world.commit(changes);
    stage.run('run 30');
    expect(notes[0]).to.contain('Deployment 2 of stack shop had not ended');
    expect(stage.run('show')).to.contain('old: demo:1 running').and.not.contain('migrate');
    stage.run(deployment);
    expect(stage.run('run 30')).to.contain('Deployment 3 of shop succeeded');
  });

  const oneShots = {
    job,
    'global job': { Mode: { GlobalJob: {} } },
    'scheduled run': { ...job, Labels: { 'enxame.cron': '@hourly' } },
    'service that never restarts': {},
  };
  for (const [kind, spec] of Object.entries(oneShots))
    for (const node of ['n1', 'n2'])
      it(`does not repeat a ${kind} that finished on ${node}`, () => {
        if (node === 'n2') deploy('web');
        deploy('once', undefined, spec);
        world.runFor(hourMs);
        for (const task of tasks('once')) world.completeTask(task);
        const all = () => world.view.tasksOfService('once' as ServiceId);
        const history = (): string =>
          all()
            .map(({ id, status, nodeId }) => `${id} ${status.state} on ${nodeId}`)
            .join();
        const before = history();
        expect(before).to.contain(`complete on ${node}`);
        restore();
        expect(history()).to.equal(before);
        for (const task of all())
          expect(itemsOfTask(world.view, task, () => task.desiredState)[0]).to.include({
            desiredState: 'shutdown',
          });
      });

  it('does not repeat a job that an earlier restore gave to an unknown node', () => {
    deploy('migrate', undefined, job);
    const task = tasks('migrate')[0]!;
    world.completeTask(task);
    const nodeId = 'lost'.padEnd(25, '0') as NodeId;
    commit([{ op: 'patch', table: 'tasks', id: task.id, fields: { nodeId } }]);
    restore();
    expect(stateOf('migrate')).to.equal(`complete on ${nodeId}`);
  });

  it('lists or revokes tokens, and always ends logins', () => {
    const put = (id: string, more = {}): Change =>
      tokenTable.put({ id, name: id, hash: id, role: 'admin', ...more });
    world.commit([put('ci'), put('expired', { expiresAtMs: 1 }), put('login', { isSession: true })]);
    const plan = (revokeTokens: boolean) => planOlderState(world.view, { nowMs: world.nowMs, revokeTokens });
    expect(plan(false).changes).to.deep.equal([tokenTable.delete('login')]);
    expect(plan(false).notes[0]).to.contain('after the backup: ci (admin). Revoke');
    expect(plan(true).changes).to.deep.equal(['ci', 'expired', 'login'].map((id) => tokenTable.delete(id)));
  });

  it('is outdated by a deployment or a finished job, but not by a failed task or node', () => {
    const seen = new Set([fingerprintOf(world.view)]);
    const isNew = (): boolean => seen.size < seen.add(fingerprintOf(world.view)).size;
    deploy('web');
    deploy('migrate', undefined, job);
    expect(isNew()).to.equal(true);
    world.completeTask(tasks('migrate')[0]!);
    expect(isNew()).to.equal(true);
    world.failTask(tasks('web')[0]!);
    world.declareDown('n3' as NodeId);
    expect(isNew()).to.equal(false);
  });

  it('is backed up daily, after changes and after failures, but not during a restore', () => {
    const state = { id: '', requested: 1, answered: 1, last: { atMs: 0, fingerprint: '' } };
    expect([
      dueAtMs(state),
      dueAtMs(state, 5),
      dueAtMs(state, hourMs),
      dueAtMs({ ...state, failure: { atMs: 1, error: '' } }),
      dueAtMs({ ...state, requested: 2 }),
      dueAtMs({ ...state, requested: 2, isRestoring: true }),
      dueAtMs({ ...state, last: { atMs: 72 * hourMs, fingerprint: '' } }, Infinity, hourMs),
    ]).to.deep.equal([24 * hourMs, 60_000, hourMs + 10_000, 300_001, 0, Infinity, 0]);
  });

  it('is outdated by a change in any table of settings, also one that is added later', () => {
    const before = fingerprintOf(world.view);
    const put = (table: string): Change => ({
      op: 'put',
      table: table as 'a/b',
      object: { id: 'x' } as never,
    });
    world.commit([cronStarts.put({ id: 'x' as ServiceId, schedule: '', sinceMs: 0 })]);
    expect(fingerprintOf(world.view)).to.equal(before);
    const seen = ['certificates/account', 'sites/traefik', 'cron/setting', 'cron/later'].map((table) => {
      world.commit([put(table)]);
      return fingerprintOf(world.view);
    });
    expect(new Set([before, ...seen]).size).to.equal(5);
  });

  it('is outdated by a sign of lost data, but not by other news of backups', () => {
    const before = fingerprintOf(world.view);
    world.commit([backupRecords.put({ id: 'data', target: '/backups' })]);
    expect(fingerprintOf(world.view)).to.equal(before);
    const doubt = { kind: 'replaced', good: { atMs: 1, kind: 'files', sizeBytes: 1 } } as const;
    world.commit([backupRecords.patch(backupRecords.rows(world.view).get('data')!, { doubt })]);
    expect(fingerprintOf(world.view)).not.to.equal(before);
  });

  it('keeps the signs of lost data, and nothing else about backups', () => {
    const good = { id: '', atMs: 1, kind: 'files', sizeBytes: 3e6 } as const;
    const doubt = { kind: 'collapsed', good } as const;
    world.commit([
      backupRecords.put({ id: 'known', target: '/old', doubt, prunedAtMs: 1 }),
      ...['late', 'sound'].map((id) => backupRecords.put({ id, target: '/old', prunedAtMs: 1 })),
    ]);
    const older = planOlderState(world.view, { nowMs: world.nowMs, revokeTokens: false });
    const backup = changed({ state: world.view } as OpenBackup, older.changes);
    const losses = new Map([['late', doubt]]);
    const { state } = changed(backup, planDoubts(backup.state, '/new', losses));
    expect(
      Array.from(backupRecords.rows(state).all(), (row) => [row.id, row.target, row.doubt, row.prunedAtMs]),
    ).to.deep.equal(['known', 'late'].map((id) => [id, '/new', doubt, undefined]));
  });

  it('takes no backup at a former target for one that this target has lost', () => {
    const latest = { atMs: 1, kind: 'files', sizeBytes: 3e6, sequence: 7 } as const;
    const lastBackup = { ...latest, addedBytes: 0, pauseMs: 0, durationMs: 0 };
    world.commit([
      backupRecords.put({ id: 'data', target: '/old', lastBackup, listing: { atMs: 1, latest } }),
    ]);
    const older = planOlderState(world.view, { nowMs: world.nowMs, revokeTokens: false });
    const { listing, baseline } = backupRecords
      .rows(changed({ state: world.view } as OpenBackup, older.changes).state)
      .get('data')!;
    expect([listing, baseline]).to.deep.equal([undefined, { atMs: 1, kind: 'files', sizeBytes: 3e6 }]);
  });

  it('loads a dump into the replica that has its volume', () => {
    for (const [Name, Source] of [
      ['reader', 'rows'],
      ['single', 'rows'],
      ['shards', 'rows-{{.Task.Slot}}'],
    ] as const)
      world.createService({
        Name,
        Mode: { Replicated: { Replicas: Name === 'shards' ? 2 : 1 } },
        TaskTemplate: { ContainerSpec: { Image: 'db', Mounts: [{ Type: 'volume', Source, Target: '/d' }] } },
      });
    world.runFor(30_000);
    expect(execCommandFor(world.view, 'rows', { service: 'single' })).to.equal('enxame exec single --');
    expect(execCommandFor(world.view, 'rows-2', { service: 'shards' })).to.match(/volume=rows-2 .*=shards/);
  });

  it('says how to place a service whose node is gone, with its data', () => {
    const { spec } = world.view.nodes.get('n2')!;
    commit([
      {
        op: 'patch',
        table: 'nodes',
        id: 'n2' as NodeId,
        fields: { spec: { ...spec, Labels: { db: 'yes' } } },
      },
    ]);
    deploy('db', 'data', pinned, ['node.labels.db==yes']);
    expect(restore().obstacles).to.deep.equal([
      'Service db waits for a node with node.labels.db==yes. Add such a node and run "enxame volume move data --to NODE", or run it on this machine: docker node update --label-add db=yes n1',
    ]);
    const now = world.view.nodes.get('n1')!.spec;
    const fields = { spec: { ...now, Labels: { db: 'yes' } } };
    commit([...planFound(world.view, 'data'), { op: 'patch', table: 'nodes', id: own.id, fields }]);
    expect(stateOf('db')).to.equal('running on n1');
  });

  it('runs no scheduled job in a rehearsal, and leaves out what could reach production', () => {
    const ContainerSpec = { Image: 'demo:1' };
    const Options = { type: 'nfs', device: ':/exports' };
    const Mounts: Mount[] = [
      { Type: 'volume', Source: 'nfs', Target: '/d', VolumeOptions: { DriverConfig: { Options } } },
    ];
    deploy('web');
    deploy('report', undefined, { ...job, Labels: { 'enxame.cron': '@hourly' } });
    deploy('host', undefined, { TaskTemplate: { ContainerSpec, Networks: [{ Target: 'host' }] } });
    deploy('nfs', undefined, { TaskTemplate: { ContainerSpec: { ...ContainerSpec, Mounts } } });
    deploy('uploads', '/mnt/nas');
    const isOnNetwork = (path: string): boolean => path === '/mnt/nas';
    const removed = (allowsOutside: boolean): string[] =>
      planRehearsal(world.view, { allowsOutside }, isOnNetwork).changes.flatMap((each) =>
        each.op === 'delete' ? each.id : [],
      );
    expect([removed(false), removed(true)]).to.deep.equal([['host', 'nfs', 'uploads'], []]);
    commit(planRehearsal(world.view, { allowsOutside: false }, isOnNetwork).changes);
    restore();
    world.runFor(3 * hourMs);
    expect([stateOf('web'), runsOf(world.view, 'report' as ServiceId)]).to.deep.equal(['running on n1', []]);
  });

  it('sends no alerts until shortly after the restore', () => {
    const subject = { key: 'k', message: '', details: [], commands: [] };
    const quiet = (fields: object): number => {
      const row = stateBackups.put({ id: targetId, requested: 0, answered: 0, ...fields });
      if (stateBackupOf(world.view)) world.commit([stateBackups.delete(targetId)]);
      world.commit([row]);
      return mutedUntilMs(world.view, subject);
    };
    expect([{}, { isRestoring: true }, { restoreEndedAtMs: 5 }].map(quiet)).to.deep.equal([
      0,
      24 * hourMs,
      120_005,
    ]);
  });
});
