import { isWanted, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { planUpdate } from '../../objects/services/service-changes.js';
import { Stage } from '../deployments/testing/stage.js';

describe('an update by hand to a version that crashes after 3 s', () => {
  let stage: Stage;
  const web = () => stage.world.view.serviceByName('shop_web')!;
  const oldTasks = () =>
    stage.world.view
      .tasksOfService(web().id)
      .filter((task) => task.revisionId === web().stableRevisionId && isWanted(task));

  function update(settings: string, replicas = 3, seconds = 30): void {
    stage = new Stage();
    for (const line of [
      `deploy web:1,replicas=${replicas},${settings}`,
      'run 30',
      'spoil 2 flaky',
      'update web:2',
      `run ${seconds}`,
    ])
      stage.run(line);
  }

  function send(change: Partial<ServiceSpec>, seconds: number): void {
    const { view, nowMs, newId } = stage.world;
    const context = { view, nowMs, newId, access: rootAccess() };
    const { spec, version } = web();
    stage.world.commit(planUpdate(context, web(), { ...spec, ...change }, { version }).changes);
    stage.run(`run ${seconds}`);
  }

  for (const [settings, left] of [
    ['port=8080,one-by-one', 3],
    ['site,in-turn', 2],
    ['one-by-one', 0],
  ] as const)
    it(`leaves ${left} of 3 old tasks with ${settings}`, () => {
      update(settings);
      expect(oldTasks()).to.have.length(left);
    });

  it('leaves them when it is sent again, or a label is added, at any moment of the crash loop', () => {
    update('site,in-turn');
    for (let turn = 0; turn < 10; turn++) {
      send({}, 10);
      send({ Labels: { ...web().spec.Labels, turn: String(turn) } }, 10.5);
    }
    expect([oldTasks().length, web().updateStatus?.state]).to.deep.equal([2, 'paused']);
  });

  it('goes on when it is sent again after the cause is gone', () => {
    update('site,in-turn');
    for (const line of ['spoil 2 fine', 'run 5']) stage.run(line);
    send({}, 40);
    expect(web().updateStatus?.state).to.equal('completed');
  });

  it('leaves a sole old task that is replaced start-first, also when the update is sent again', () => {
    update('site,one-by-one', 1);
    for (let turn = 0; turn < 5; turn++) send({}, 10.5);
    expect([oldTasks().length, web().updateStatus?.state]).to.deep.equal([1, 'paused']);
  });

  for (const settings of ['site,in-turn', 'site,one-by-one'])
    it(`keeps an old task when the service is scaled down during the trial, with ${settings}`, () => {
      for (const seconds of [0.5, 1, 2, 3]) {
        update(settings, 3, seconds);
        send({ Mode: { Replicated: { Replicas: 1 } } }, 30);
        const wanted = stage.world.view.tasksOfService(web().id).filter(isWanted);
        expect([oldTasks().length, wanted.length]).to.deep.equal([1, 1]);
      }
    });

  it('keeps an old task when the service is scaled down, and up again', () => {
    for (let seconds = 0; seconds < 5; seconds++) {
      update('site,in-turn');
      stage.run(`run ${seconds}`);
      send({ Mode: { Replicated: { Replicas: 1 } } }, 5);
      send({ Labels: { ...web().spec.Labels, team: 'a' } }, 20);
      send({ Mode: { Replicated: { Replicas: 2 } } }, 30);
      expect(oldTasks()).to.have.length(1);
    }
  });
});
