import { isWanted } from '#libs/model';
import { expect } from 'chai';
import { Stage } from '../deployments/testing/stage.js';

describe('an update by hand to a version that crashes after 3 s', () => {
  for (const [settings, left] of [
    ['port=8080,one-by-one', 2],
    ['site,in-turn', 2],
    ['one-by-one', 0],
  ] as const)
    it(`leaves ${left} of 3 old tasks with ${settings}`, () => {
      const stage = new Stage();
      for (const line of [`deploy web:1,replicas=3,${settings}`, 'run 30']) stage.run(line);
      const { id, revisionId } = stage.world.view.serviceByName('shop_web')!;
      for (const line of ['update web:lives3s', 'run 30']) stage.run(line);
      const old = stage.world.view.tasksOfService(id).filter((task) => task.revisionId === revisionId);
      expect(old.filter(isWanted)).to.have.length(left);
    });
});
