import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { Stage } from './testing/stage.js';

describe('a service whose hook writes to its exclusive volume', () => {
  it('waits for the exit of a hook that a cancel has stopped', () => {
    const timing = { prepareMs: () => 500, startMs: () => 500, stopMs: () => 8_000, lifeMs: () => 3_000 };
    const stage = new Stage(new World(timing));
    const running = (): string[] =>
      [...stage.world.view.tasks.all()]
        .filter(({ status }) => status.state === 'running')
        .map(({ revisionId }) => stage.world.view.revisions.get(revisionId)!.serviceName);
    stage.run('deploy web:1,volume,exclusive');
    stage.run('run 10');
    stage.run('deploy migrate:endless,job,volume web:2,volume,exclusive,after=migrate');
    stage.run('run 15');
    stage.run('cancel jobs');
    stage.run('run 5');
    expect(running()).to.deep.equal(['shop_migrate']);
    stage.run('run 10');
    expect(running()).to.deep.equal(['shop_web']);
  });
});
