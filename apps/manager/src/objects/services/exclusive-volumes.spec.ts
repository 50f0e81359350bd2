import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { jobWriterWarnings } from './exclusive-volumes.js';

describe('a job that is started by hand', () => {
  for (const [owner, count] of [
    ['web:1,volume,exclusive', 1],
    ['web:1,volume,exclusive,replicas=0', 0],
    ['web:1,volume', 0],
  ] as const)
    it(`gets ${count} warnings beside ${owner}`, () => {
      const stage = new Stage();
      stage.run(`deploy ${owner}`);
      stage.run('run 10');
      const { view } = stage.world;
      const job = { ...view.serviceByName('shop_web')!.spec, Name: 'job', Mode: { ReplicatedJob: {} } };
      expect(jobWriterWarnings(view, job as ServiceSpec)).to.have.length(count);
    });
});
