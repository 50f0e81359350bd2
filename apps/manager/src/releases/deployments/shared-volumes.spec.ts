import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { historyOf } from './deployment-table.js';
import { presentSteps } from './deployments.presenter.js';
import { Stage } from './testing/stage.js';

describe("a deployment's warning of a second writer", () => {
  const table: [what: string, services: string, warns: boolean][] = [
    ['is left out for a job beside its database', 'db:a,volume mig:done1,job,volume,after=db', false],
    ['is left out for two services of the deployment', 'db:a,volume web:1,volume', false],
    ['stays if the first writer is not in the deployment', 'postgres:a,volume', true],
  ];
  for (const [what, services, warns] of table)
    it(what, () => {
      const stage = new Stage();
      for (const line of ['deploy db:a,volume', 'quietly 10', `deploy ${services}`, 'quietly 10'])
        stage.run(line);
      const steps = presentSteps(rootAccess(), historyOf(stage.world.view, 'shop').at(-1)!);
      expect(stage.run('warnings')).to.include('already writes');
      expect(JSON.stringify(steps).includes('already writes')).to.equal(warns);
    });
});
