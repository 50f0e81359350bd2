import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('a version in a crash loop that a rollback has just started again', () => {
  for (const line of ['undo', 'deploy web:flaky,in-turn'])
    it(`fails "${line}", which changes nothing`, () => {
      const stage = new Stage(
        new World({ prepareMs: () => 500, startMs: () => 500, stopMs: () => 500, lifeMs: () => 8_000 }),
      );
      const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
      function outcomeOf(command: string): string {
        stage.run(command);
        while (latest().state === 'running') stage.run('run 0.5');
        return latest().state;
      }
      expect(['deploy web:1,in-turn', 'deploy web:flaky,in-turn'].map(outcomeOf).join()).to.equal(
        'succeeded,succeeded',
      );
      stage.run('run 30');
      expect(['deploy web:crash,in-turn', line].map(outcomeOf).join()).to.equal('failed,failed');
    });
});
