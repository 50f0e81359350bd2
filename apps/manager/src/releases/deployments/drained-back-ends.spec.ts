import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('a back end whose callers keep their connections while its old task drains', () => {
  for (const [tag, expected] of [
    ['2', 'succeeded'],
    ['errors', 'failed'],
  ])
    it(`has ${expected} with the image ${tag}, once the new task has had requests`, () => {
      const timing = { prepareMs: () => 500, startMs: () => 500, stopMs: () => 15_000, lifeMs: () => 3_000 };
      const stage = new Stage(new World(timing));
      const oldTaskRuns = (): boolean =>
        [...stage.world.view.tasks.all()].some(
          ({ desiredState, status }) => desiredState === 'shutdown' && status.state === 'running',
        );
      stage.visitors = new Visitors(3, (_web, api) => (api === 'errors' && !oldTaskRuns() ? 'error' : 'ok'));
      const web = 'web:1,site,arg=http://api:8080';
      for (const line of [
        `deploy api:1,start-first ${web}`,
        'run 30',
        `deploy api:${tag},start-first ${web}`,
        'run 60',
      ])
        stage.run(line);
      expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal(expected);
    });
});
