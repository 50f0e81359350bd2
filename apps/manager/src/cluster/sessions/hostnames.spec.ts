import { expect } from 'chai';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { hostnamesOf } from './hostnames.js';

describe("a service's hostname", () => {
  it('resolves to its tasks and to a job that has it, but not to its hook', () => {
    const stage = new Stage();
    stage.run('deploy api:1,hostname=db api-pre-start:1,job,hostname=db import:1,job,hostname=db');
    stage.run('run 3');
    const { view } = stage.world;
    const resolves = (name: string): boolean =>
      hostnamesOf(view, view.tasksOfService(view.serviceByName(`shop_${name}`)!.id)[0]!).includes('db');
    expect(['api', 'import', 'api-pre-start'].map(resolves)).to.deep.equal([true, true, false]);
  });
});
