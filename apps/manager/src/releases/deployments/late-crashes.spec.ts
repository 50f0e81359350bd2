import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('a new service that crashes after its proof, while its deployment still runs', () => {
  it('stays stopped once it is reported as failed', () => {
    const stage = new Stage();
    for (const line of [
      'deploy web:1,site',
      'run 20',
      'deploy front:2,site m:endless,job prune=service:web',
      'run 7',
      'crash front',
      'run 9',
    ])
      stage.run(line);
    expect(stage.run('crash front') + stage.run('exit m') + stage.run('run 20')).to.include(
      'it is stopped until the next deployment',
    );
    stage.run('run 4');
    expect(stage.run('show')).to.include('demo:1 running').and.not.include('demo:2 running');
  });
});

describe('a late crash that is not restarted, after the last old task has stopped', () => {
  for (const state of ['failed', 'complete'] as const)
    it(`rolls the update back if the task is ${state}, because the service would run out of tasks`, () => {
      const stage = new Stage();
      const deploy = (tag: number): string => `deploy web:${tag},site,no-restart,replicas=2,one-by-one`;
      for (const line of [deploy(1), 'run 30', deploy(2), 'run 8']) stage.run(line);
      expect(stage.run('show')).to.equal('web: demo:2 running, demo:2 running');
      const { view } = stage.world;
      const tasks = view.tasksOfService(view.serviceByName('shop_web')!.id);
      const { id, status } = tasks.find((task) => task.slot === 1 && task.status.state === 'running')!;
      stage.world.commit([
        { op: 'patch', table: 'tasks', id, fields: { status: { ...status, state, upMs: 7_000 } } },
      ]);
      stage.run('run 60');
      expect(stage.run('show')).to.include('web: demo:1 running, demo:1 running');
    });
});
