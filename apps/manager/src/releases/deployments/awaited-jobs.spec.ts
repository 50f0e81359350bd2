import { promotions, referenceTo } from '#libs/orchestrator';
import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe("a deployment's migration", () => {
  it('starts only after the handover of its database has ended', () => {
    const stage = new Stage();
    for (const command of ['deploy db:1,volume', 'run 10', 'node n2']) stage.run(command);
    const { world } = stage;
    const [from, to] = [...world.view.nodes.all()].map(referenceTo);
    world.commit([
      promotions.put({
        id: 'p',
        volumes: ['shop_data'],
        from: from!,
        to: to!,
        cause: 'drain',
        state: 'running',
      }),
    ]);
    for (const command of ['deploy db:1,volume migrate:done,job,after=db', 'run 90']) stage.run(command);
    expect(stage.run('show')).to.not.contain('migrate');
    world.commit([promotions.delete('p')]);
    expect(stage.run('run 10')).to.contain('Deployment 2 of shop succeeded');
  });
});
