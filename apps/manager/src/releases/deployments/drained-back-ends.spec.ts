import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

const timing = { prepareMs: () => 0, startMs: () => 0, stopMs: () => 20_000, lifeMs: () => 0 };

describe('a site that keeps its connections to the old tasks of a back end', () => {
  const web = 'web:1,site,arg=http://api';
  for (const [what, api, next] of [
    ['a broken version', 'api:1,start-first', 'api:2,start-first'],
    ['a broken version with a route of its own', 'api:1,start-first,site=api', 'api:2,start-first,site=api'],
    ['its removal', 'api:1', 'prune=service:api'],
    ['its stop', 'api:1', 'api:1,replicas=0'],
  ])
    it(`fails the deployment of ${what}`, () => {
      const stage = new Stage(new World(timing));
      stage.run(`deploy ${api} ${web}`);
      stage.run('quietly 10');
      const { revisionId } = stage.world.view.serviceByName('shop_api')!;
      const isConnected = (): boolean =>
        [...stage.world.view.tasks.all()].some(
          (task) => task.revisionId === revisionId && task.status.state === 'running',
        );
      stage.visitors = new Visitors(5, () => (isConnected() ? 'ok' : 'error'));
      for (const line of ['quietly 15', `deploy ${web} ${next}`, 'quietly 90']) stage.run(line);
      const { number, state } = historyOf(stage.world.view, 'shop').at(-1)!;
      expect([number, state]).to.deep.equal([2, 'failed']);
    });
});

describe("an undo of a visited site's back end", () => {
  it('succeeds only once the undone version has stopped answering', () => {
    const stage = new Stage(new World(timing));
    stage.visitors = new Visitors(5, () => 'ok');
    const deploy = (tag: string): string => `deploy api:${tag},start-first web:1,site,arg=http://api`;
    for (const line of [deploy('1'), 'run 30', deploy('2'), 'run 60', 'undo']) stage.run(line);
    const stateAfter = (seconds: number): string => {
      stage.run(`run ${seconds}`);
      return historyOf(stage.world.view, 'shop').at(-1)!.state;
    };
    expect([stateAfter(18), stateAfter(20)]).to.deep.equal(['running', 'succeeded']);
  });
});
