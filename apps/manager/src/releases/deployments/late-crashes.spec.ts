import { expect } from 'chai';
import { deploymentFindings } from './deployment-findings.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('an undo to a version that kept crashing after its monitor time', () => {
  let stage: Stage;
  const play = (...lines: string[]): void => lines.forEach((line) => stage.run(line));
  const crash = (times: number): void => {
    for (let count = 0; count < times; count++) play('run 20', 'crash web');
  };
  const outcome = () => historyOf(stage.world.view, 'shop').at(-1)!.state;

  beforeEach(() => {
    stage = new Stage();
    play('deploy web:1', 'run 10', 'deploy web:2');
    crash(3);
    play('run 7', 'deploy web:3', 'run 10', 'undo');
  });

  it('succeeds only when that has run twice as long', () => {
    play('run 20');
    expect(outcome()).to.equal('running');
    play('run 30');
    expect(outcome()).to.equal('succeeded');
  });

  it('fails if it crashes again', () => {
    crash(6);
    expect(historyOf(stage.world.view, 'shop')[3]!.state).to.equal('failed');
    const { view, nowMs } = stage.world;
    expect(
      deploymentFindings(view, nowMs)
        .flatMap(({ commands }) => commands)
        .join(),
    ).to.contain('--to 3');
  });
});

describe('a new service that crashes after its proof, while its deployment still runs', () => {
  it('stays stopped once it is reported as failed', () => {
    const stage = new Stage();
    for (const line of [
      'deploy web:1,site',
      'run 20',
      'deploy front:2,site prune=service:web',
      'run 7',
      'crash front',
      'run 9',
    ])
      stage.run(line);
    expect(stage.run('crash front')).to.include('it is stopped until the next deployment');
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
