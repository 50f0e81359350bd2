import { isWanted, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { describeRollback } from './describe-rollback.js';

const specOf = (Image: string): ServiceSpec => ({
  Name: 'web',
  TaskTemplate: { ContainerSpec: { Image } },
  UpdateConfig: { FailureAction: 'rollback', Monitor: 5e9 },
  RollbackConfig: { FailureAction: 'pause', Monitor: 5e9 },
});

/** A service whose update has just crashed, with the alerts so far. */
function failedUpdate(): { world: World; alerts: string[]; crash(): void } {
  const world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 100, lifeMs: () => 0 });
  world.addNode('n1');
  const id = world.createService(specOf('demo:1'));
  const alerts: string[] = [];
  world.checkers.push((before, after) => {
    const { alert, message } =
      describeRollback(after, before.services.get(id)!, after.services.get(id)!) ?? {};
    if (alert) alerts.push(`${alert.resolvesSinceMs === undefined ? 'event' : 'resolved'}: ${message}`);
  });
  const crash = (): void => {
    const running = () =>
      world.view.tasksOfService(id).find((task) => isWanted(task) && task.status.state === 'running');
    while (running() === undefined) world.runFor(100);
    world.failTask(running()!);
  };
  world.runFor(20_000);
  world.updateService(id, specOf('demo:2'));
  world.runFor(1_000);
  crash();
  return { world, alerts, crash };
}

describe('the alerts of an automatic rollback', () => {
  const started =
    'event: The update of web failed, and its rollback has started: task web.1 failed on n1: exit code 137.';

  it('give the cause when it starts, and call it complete only once it is', () => {
    const { world, alerts } = failedUpdate();
    world.runFor(1_000);
    expect(alerts).to.deep.equal([started]);
    world.runFor(60_000);
    expect(alerts).to.deep.equal([started, 'resolved: The rollback of web is complete.']);
  });

  it('say if the old version fails too', () => {
    const { world, alerts, crash } = failedUpdate();
    crash();
    world.runFor(60_000);
    expect(alerts).to.deep.equal([
      started,
      'event: The rollback of web failed too, and is paused: task web.1 failed on n1: exit code 137.',
    ]);
  });
});
