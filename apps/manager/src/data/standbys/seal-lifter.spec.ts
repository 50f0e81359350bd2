import { EnxameError } from '#libs/model';
import { expect } from 'chai';
import { SealLifter } from './seal-lifter.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('the seal of a handover', () => {
  for (const fails of [true, false])
    it(fails ? 'is lifted after a failure, once the home answers' : 'stays after a success', async () => {
      const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
      const asked: string[] = [];
      const lifter = new SealLifter({
        ask: ({ node }) =>
          asked.push(node.id) === 1
            ? Promise.reject(new EnxameError('unavailable', 'silent'))
            : Promise.resolve(null as never),
      });
      cluster.deploy();
      await cluster.runFor(30_000);
      cluster.disturb = (step) => {
        if (fails && step === 'before promote') throw new EnxameError('unavailable', 'cut');
      };
      cluster.promote();
      await lifter.lift(cluster.world.view);
      expect(asked).to.deep.equal([]);
      await cluster.runFor(10_000);
      for (let pass = 0; pass < 3; pass++) await lifter.lift(cluster.world.view);
      expect(asked).to.deep.equal(fails ? ['n1', 'n1'] : []);
    });
});
