import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { Stage } from './testing/stage.js';

describe('going back from a version with exclusive data to one that shares it', () => {
  for (const data of ['volume', 'anonymous'])
    for (const command of ['undo', 'rollback db'])
      it(`has one writer of ${data} data in "${command}"`, () => {
        const timing = { prepareMs: () => 0, startMs: () => 0, stopMs: () => 6_000, lifeMs: () => 0 };
        const stage = new Stage(new World(timing));
        for (const service of [`db:1,${data},start-first,back-first`, `db:2,${data},exclusive`])
          for (const line of [`deploy ${service}`, 'run 30']) stage.run(line);
        stage.world.checkers.push((_before, { tasks }) =>
          expect([...tasks.all()].filter(({ status }) => status.state === 'running').length).to.be.below(2),
        );
        for (const line of [command, 'run 30']) stage.run(line);
        expect(stage.run('show')).to.equal('db: demo:1 running');
      });
});
