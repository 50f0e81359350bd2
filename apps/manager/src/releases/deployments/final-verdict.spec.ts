import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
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
});
