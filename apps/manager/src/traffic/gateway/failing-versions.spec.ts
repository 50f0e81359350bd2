import { expect } from 'chai';
import { historyOf } from '../../releases/deployments/deployment-table.js';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { Visitors } from '../../releases/deployments/testing/visitors.js';
import { routesIn } from './cluster-routes.js';
import { hasFailingVersion } from './failing-versions.js';

describe('gateways during a held rollout', () => {
  for (const [what, answer, expected] of [
    ['split the traffic while the new tasks answer with errors', 'error', [false, true, false]],
    ['do not split it while they hang', 'none', [false]],
  ] as const)
    it(what, () => {
      const stage = new Stage();
      stage.visitors = new Visitors(5, (web) => (web === '2' ? answer : 'ok'));
      const deploy = (tag: number): string => `deploy web:${tag},site,replicas=2,one-by-one`;
      for (const line of [deploy(1), 'run 25', deploy(2)]) stage.run(line);
      const seen: boolean[] = [];
      while (historyOf(stage.world.view, 'shop').at(-1)!.state === 'running') {
        stage.run('run 1');
        const { view } = stage.world;
        const { id } = view.serviceByName('shop_web')!;
        const isSplit = hasFailingVersion(view, id, routesIn(view).get(id)!.routes);
        if (isSplit !== seen.at(-1)) seen.push(isSplit);
      }
      expect(seen).to.deep.equal(expected);
    });
});
