import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { deploymentFindings } from './deployment-findings.js';
import { historyOf } from './deployment-table.js';
import { presentDeployment } from './deployments.presenter.js';
import { restoredDataWarnings } from './restored-data.js';
import { Stage } from './testing/stage.js';

describe('an undo that fails on restored data', () => {
  it('leads to the newer version only through a deployment', () => {
    const stage = new Stage();
    const run = (...lines: string[]): string => lines.map((line) => stage.run(line)).join('\n');
    const warnings = () =>
      restoredDataWarnings(stage.world.view, stage.world.view.serviceByName('shop_web')!);
    run('deploy web:1 db:a,volume', 'quietly 10');
    run('deploy web:2 db:a,volume snapshot=yes', 'data done', 'quietly 10', 'spoil 1 crash');
    expect(warnings()).to.deep.equal([]);

    for (const undo of [['undo data=yes', 'data stop', 'quietly 5', 'data done'], ['undo']]) {
      run(...undo, 'quietly 20');
      const { view } = stage.world;
      const advice =
        'The data of stack shop is back at deployment 1, so a newer version may not fit it. To return to that version, deploy it again, so that its jobs run.';
      expect(presentDeployment(rootAccess(), view, historyOf(view, 'shop').at(-1)!).notes).to.include(advice);
      expect(JSON.stringify(deploymentFindings(view, stage.world.nowMs))).to.include(advice);
      expect(run('why web')).to.not.match(/rollout undo|service rollback/);
      expect(warnings()).to.have.length(1);
    }

    run('deploy web:2 db:a,volume', 'quietly 20');
    expect(warnings()).to.deep.equal([]);
  });
});
