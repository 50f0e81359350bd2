import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('a release of a stack with a published port', () => {
  for (const [services, name] of [
    ['web:V,port=8080,replicas=4,one-by-one', 'web'],
    ['api:V,replicas=4,one-by-one web:0,port=8080', 'api'],
  ] as const)
    it(`keeps the other tasks of ${name} if its first new one crashes within the monitor time`, () => {
      const stage = new Stage();
      const countOf = (tag: number): number => stage.run('show').split(`demo:${tag} running`).length - 1;
      stage.visitors = new Visitors(0, () => 'ok');
      for (const line of [`deploy ${services.replace('V', '1')}`, 'run 25']) stage.run(line);
      for (const line of [`deploy ${services.replace('V', '2')}`, 'run 4']) stage.run(line);
      expect([countOf(1), countOf(2)]).to.deep.equal([4, 1]);
      for (const line of [`crash ${name} newest`, 'run 60']) stage.run(line);
      expect([historyOf(stage.world.view, 'shop').at(-1)!.state, countOf(1)]).to.deep.equal(['failed', 4]);
    });
});
