import { EnxameError, lateWriter } from '#libs/model';
import { promotions } from '#libs/orchestrator';
import { expect } from 'chai';
import { describeVolumeWork } from '../../problems/events/describe-volume-work.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('old volumes that cannot become the standby after a handover', () => {
  for (const [cause, alerts] of [
    [`${lateWriter} still uses volume rows`, ['late-writer/volume/rows']],
    ['it is a link', []],
  ] as const)
    it(`raise ${alerts.length} alerts if ${cause}`, async () => {
      const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
      const latest = () => [...promotions.rows(cluster.world.view).all()][0];
      let before = latest();
      cluster.deploy();
      await cluster.runFor(60_000);
      cluster.disturb = (step) => {
        if (step !== 'before take-over') return;
        before = latest();
        throw new EnxameError('conflict', cause);
      };
      cluster.promote();
      await cluster.runFor(30_000);
      const events = describeVolumeWork(
        { table: promotions.name, before, after: latest() } as never,
        cluster.world.view,
      );
      expect([cluster.home, ...events.map(({ alert }) => alert?.key)]).to.deep.equal(['n2', ...alerts]);
    });
});
