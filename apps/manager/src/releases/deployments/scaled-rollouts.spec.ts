import { isWanted } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('scaling down to one replica during a stop-first deployment', () => {
  for (const [kind, services] of [
    ['a site', 'api:V,site,replicas=2,in-turn'],
    ['a back end', 'api:V,replicas=2,in-turn web:1,site,after=api'],
  ] as const)
    for (const rate of [0.5, 6])
      it(`always leaves ${kind} with ${rate} requests a second a running task`, () => {
        for (let seconds = 1; seconds < 12; seconds++) {
          const stage = new Stage(
            new World({ prepareMs: () => 200, startMs: () => 1000, stopMs: () => 500, lifeMs: () => 0 }),
          );
          stage.visitors = new Visitors(rate, () => 'ok');
          for (const line of [`deploy ${services.replace('V', '1')}`, 'run 25']) stage.run(line);
          stage.world.checkers.push((_, view) => {
            const tasks = view.tasksOfService(view.serviceByName('shop_api')!.id);
            const serves = tasks.some((task) => isWanted(task) && task.status.state === 'running');
            expect(serves, `scaled after ${seconds} s`).to.equal(true);
          });
          for (const line of [
            `deploy ${services.replace('V', '2')}`,
            `run ${seconds}`,
            'scale api 1',
            'run 60',
          ])
            stage.run(line);
          expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('succeeded');
          expect(stage.run('show')).to.match(/^api: demo:2 running$/m);
        }
      });
});
