import { volumeRule } from '#libs/orchestrator';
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

  it('warns of the downtime, and not of two writers', () => {
    const stage = new Stage(
      new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 }),
    );
    for (const service of ['db:1,anonymous,start-first', 'db:2,anonymous,exclusive'])
      for (const line of [`deploy ${service}`, 'run 30']) stage.run(line);
    const { view } = stage.world;
    const before = view.serviceByName('shop_db')!;
    const warnings = [...volumeRule({ view, spec: before.previousSpec!, before, isRollback: true })];
    expect(warnings.join()).to.include('is down until').and.not.include('at the same time');
  });

  for (const command of ['undo', 'rollback db'])
    it(`starts no added replica beside the sole writer in "${command}"`, () => {
      const timing = { prepareMs: () => 0, startMs: () => 0, stopMs: () => 6_000, lifeMs: () => 0 };
      const stage = new Stage(new World(timing));
      for (const service of ['db:1,volume,replicas=2', 'db:2,volume,exclusive'])
        for (const line of [`deploy ${service}`, 'run 40']) stage.run(line);
      const running = () =>
        [...stage.world.view.tasks.all()].filter(({ status }) => status.state === 'running');
      const sole = running()[0]!;
      stage.world.checkers.push(() => {
        if (running().some(({ id }) => id === sole.id)) expect(running()).to.have.length(1);
      });
      for (const line of [command, 'run 40']) stage.run(line);
      expect(running().filter(({ id }) => id !== sole.id)).to.have.length(2);
    });
});
