import { atOnce } from '#libs/concurrency';
import { runLabel, type Change, type TaskId } from '#libs/model';
import { previewChanges } from '#libs/store';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { deploymentFindings } from './deployment-findings.js';
import { historyOf } from './deployment-table.js';
import { presentDeployment } from './deployments.presenter.js';
import { planUndo } from './plan-undo.js';
import { restoredDataWarnings } from './restored-data.js';
import { Stage } from './testing/stage.js';

describe('an undo with data', () => {
  const stopsAfter = (prepare: (stage: Stage) => Change[] | void): string[] | undefined => {
    const stage = new Stage();
    const lines = [
      'deploy web:1 db:a,volume bill:done,cron',
      'quietly 10',
      'deploy web:2 db:a,volume bill:done,cron snapshot=yes',
    ];
    for (const line of [...lines, 'data done', 'quietly 10', 'undo', 'quietly 10']) stage.run(line);
    const changes = prepare(stage) ?? [];
    const { view, nowMs, newId } = stage.world;
    const { state } = previewChanges(view, changes, { index: view.index + 1, atMs: nowMs });
    const context = { view: state, nowMs, newId, access: rootAccess() };
    return atOnce(planUndo(context, 'shop', { to: 1, withData: true })).record.data?.stops;
  };

  it('stops a cron job, whose run may begin meanwhile, but no service that an undo has brought back', () => {
    expect(stopsAfter(() => undefined)).to.deep.equal(['shop_bill', 'shop_db']);
  });

  it('stops a task of the newer version that is still draining', () => {
    const stops = stopsAfter(({ world }) => {
      const { id, revisionId } = world.view.serviceByName('shop_web')!;
      const old = world.view.tasksOfService(id).find((task) => task.revisionId !== revisionId)!;
      return [
        {
          op: 'put',
          table: 'tasks',
          object: { ...old, id: world.newId<TaskId>(), status: { ...old.status, state: 'running' } },
        },
      ];
    });
    expect(stops).to.deep.equal(['shop_bill', 'shop_db', 'shop_web']);
  });

  it('stops an "enxame run" of one of its services', () => {
    const stops = stopsAfter((stage) => {
      const TaskTemplate = { ContainerSpec: { Image: 'demo:2' } };
      stage.world.createService({
        Name: 'run',
        Labels: { [runLabel]: 'shop_web' },
        TaskTemplate,
        Mode: { ReplicatedJob: {} },
      });
      stage.run('quietly 2');
    });
    expect(stops).to.deep.equal(['run', 'shop_bill', 'shop_db']);
  });
});

describe('an undo that fails on restored data', () => {
  it('leads to the newer version only through a deployment', () => {
    const stage = new Stage();
    const run = (...lines: string[]): string => lines.map((line) => stage.run(line)).join('\n');
    const warnings = () =>
      restoredDataWarnings(stage.world.view, stage.world.view.serviceByName('shop_web')!);
    run('deploy web:1 db:a,volume', 'quietly 10');
    run('deploy web:2 db:a,volume snapshot=yes', 'data done', 'quietly 10', 'spoil 1 crash');
    expect(warnings()).to.deep.equal([]);

    for (const undo of [['undo data=yes', 'data stop', 'quietly 5', 'data done'], ['undo']]) {
      run(...undo, 'quietly 20');
      const { view } = stage.world;
      const advice =
        'The data of stack shop is back at deployment 1, so a newer version may not fit it. To return to that version, deploy it again, so that its jobs run.';
      expect(presentDeployment(rootAccess(), view, historyOf(view, 'shop').at(-1)!).notes).to.include(advice);
      expect(JSON.stringify(deploymentFindings(view, stage.world.nowMs))).to.include(advice);
      expect(run('why web')).to.not.match(/rollout undo|service rollback/);
      expect(warnings()).to.have.length(1);
    }

    run('deploy web:2 db:a,volume', 'quietly 20');
    expect(warnings()).to.deep.equal([]);
  });
});
