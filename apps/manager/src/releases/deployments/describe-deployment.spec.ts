import { expect } from 'chai';
import { deployments, historyOf } from './deployment-table.js';
import { describeDeployment } from './describe-deployment.js';
import { Stage } from './testing/stage.js';

describe('the alerts of a deployment', () => {
  it('report a failure that is being undone, and resolve it when the undo has succeeded', () => {
    const stage = new Stage();
    const alerts: string[] = [];
    stage.world.checkers.push((earlier, view) => {
      for (const after of historyOf(view, 'shop')) {
        const before = deployments.rows(earlier).get(after.id);
        for (const { alert, message } of describeDeployment({ before, after } as never))
          if (alert) alerts.push(`${alert.resolvesSinceMs ? 'resolved' : 'event'}: ${message.slice(0, 22)}`);
      }
    });
    for (const line of ['deploy web:1', 'run 15', 'deploy web:crash on-failure=rollback', 'run 60'])
      stage.run(line);
    expect(alerts).to.deep.equal(['event: Deployment 2 of shop f', 'resolved: Deployment 3 of shop, ']);
  });
});
