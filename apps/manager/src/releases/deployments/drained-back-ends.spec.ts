import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe("an undo of a visited site's back end", () => {
  it('succeeds only once the undone version has stopped answering', () => {
    const timing = { prepareMs: () => 0, startMs: () => 0, stopMs: () => 20_000, lifeMs: () => 0 };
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
