import { expect } from 'chai';
import { EnxameError } from '#libs/model';
import { promotions } from '#libs/orchestrator';
import { describeVolumeWork } from '../../problems/events/describe-volume-work.js';
import { presentPromotion } from './standbys.controller.js';
import { StandbyWorld } from './testing/standby-world.js';

describe('old volumes that cannot become the standby after a handover', () => {
  for (const [cause, alerts] of [
    ['a program of the host still uses volume rows', ['late-writer/volume/rows']],
    ['it is a link', []],
  ] as const)
    it(`raise ${alerts.length} alerts if ${cause}`, async () => {
      const cluster = new StandbyWorld(['n1', 'n2', 'n3']);
      const latest = () => [...promotions.rows(cluster.world.view).all()][0];
      let before = latest();
      const shown = () => presentPromotion(cluster.world.view, 'rows');
      let wasChecking: boolean | undefined;
      cluster.deploy();
      await cluster.runFor(60_000);
      cluster.disturb = (step) => {
        if (step !== 'before take-over') return;
        before = latest();
        wasChecking = shown().isChecking;
        throw new EnxameError('conflict', cause, {
          fault: alerts[0] && { kind: 'late-writer', what: cause },
        });
      };
      cluster.promote();
      await cluster.runFor(30_000);
      expect([wasChecking, shown().isChecking, shown().lateWriter]).to.deep.equal([
        true,
        false,
        alerts[0] && cause,
      ]);
      const events = describeVolumeWork(
        { table: promotions.name, before, after: latest() } as never,
        cluster.world.view,
      );
      expect([cluster.home, ...events.map(({ alert }) => alert?.key)]).to.deep.equal(['n2', ...alerts]);
    });
});
