/** What the leader's real loops do with a state that `enxame restore` has adjusted. */
import {
  isWanted,
  type Change,
  type Mount,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { planFound, runsOf, volumeMoves } from '#libs/orchestrator';
import { expect } from 'chai';
import { planLoss, type Loss } from '../../apps/cli/src/cluster/lost-machines.js';
import { planOlderState } from '../../apps/cli/src/cluster/older-state.js';
import { judgeServices } from '../../apps/cli/src/cluster/restore-data.js';
import { chooseState } from '../../apps/cli/src/cluster/target-backups.js';
import { dueAtMs, fingerprintOf } from '../../apps/manager/src/backup/state-schedule.js';
import { World } from '../../apps/manager/src/leader/testing/world.js';
import { itemsOfTask } from '../../apps/manager/src/sessions/assignment-items.js';
import { tokenTable } from '../../apps/manager/src/tokens/token-table.js';
import { planForgetting } from '../../apps/manager/src/volumes/home-changes.js';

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

  it('leaves a surviving worker its task and volume, and names what cannot start', () => {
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
    ]).to.deep.equal([24 * hourMs, 60_000, hourMs + 10_000, 300_001, 0, Infinity]);
  });

  it('is not reported as running while a service waits or has failed for good', () => {
    const task = (DesiredState: string, State: string) => ({
      ID: '',
      ServiceID: 'a',
      DesiredState,
      Status: { State },
    });
    const [failed, ready] = [task('shutdown', 'failed'), task('ready', 'ready')];
    expect(
      [
        [failed],
        [failed, ready],
        [failed, failed, failed, failed, ready],
        [failed, task('running', 'running')],
      ].map(judgeServices),
    ).to.deep.equal([
      { down: ['a'], isFinal: true },
      { down: ['a'], isFinal: false },
      { down: ['a'], isFinal: true },
      { down: [], isFinal: true },
    ]);
  });

  it('comes from the newest backup of the only cluster with services', () => {
    const states = ['a', 'a', 'empty', 'b'].map((clusterId, atMs) => ({
      id: '',
      atMs,
      clusterId,
      services: Number(clusterId !== 'empty'),
      images: [],
    }));
    expect(
      [{ limitMs: 2 }, { limitMs: 0 }, { cluster: 'b' }].map((choice) => chooseState(states, choice).atMs),
    ).to.deep.equal([1, 0, 3]);
    expect(() => chooseState(states, {})).to.throw('several clusters');
    expect(() => chooseState(states, { cluster: 'c' })).to.throw('no backup matches');
  });
});
