import { expect } from 'chai';
import { changesSince } from './changes-since.js';
import { historyOf } from './deployment-table.js';
import { withDisplacedWarning } from './replicas.js';
import { Stage } from './testing/stage.js';

describe('a deployment that tolerates a failed replica', () => {
  it('succeeds, and says how many run', () => {
    const stage = new Stage();
    for (const line of ['deploy web:1,replicas=3,tolerant,no-restart', 'quietly 2']) stage.run(line);
    const { id, status } = [...stage.world.view.tasks.all()][0]!;
    stage.world.commit([
      { op: 'patch', table: 'tasks', id, fields: { status: { ...status, state: 'failed' } } },
    ]);
    stage.run('quietly 60');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('succeeded');
    expect(stage.run('warnings')).to.include(
      'it runs 2 of 3 replicas, and max_failure_ratio allows the rest to fail',
    );
  });

  function crashFirstReplica({ world }: Stage): void {
    world.failTask(
      [...world.view.tasks.all()].find(({ slot, status }) => slot === 1 && status.state === 'running')!,
    );
  }

  it('names one that keeps crashing, also while it runs', () => {
    const stage = new Stage();
    for (const line of ['deploy web:1,replicas=3,tolerant', 'quietly 20']) stage.run(line);
    for (let crashes = 0; crashes < 2; crashes++) {
      crashFirstReplica(stage);
      stage.run('quietly 5');
    }
    const { view, nowMs } = stage.world;
    const [step] = historyOf(view, 'shop').at(-1)!.steps;
    expect(withDisplacedWarning(view, step!, nowMs).warnings?.join()).to.include(
      'some replicas keep crashing',
    );
  });

  it('names one that fails after its end', () => {
    const stage = new Stage();
    for (const line of ['deploy web:1,replicas=3,tolerant,no-restart', 'quietly 20']) stage.run(line);
    crashFirstReplica(stage);
    const { view } = stage.world;
    expect(changesSince(view, historyOf(view, 'shop').at(-1)!).join()).to.include('now has 2/3 running');
  });
});
