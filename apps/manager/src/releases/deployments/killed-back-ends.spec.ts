import type { ContainerId } from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe("the end of a back end's old task", () => {
  for (const [exitCode, answer, isExplained] of [
    [137, 'error', true],
    [137, 'ok', false],
    [0, 'error', false],
  ] as const)
    it(`is ${isExplained ? '' : 'not '}named for exit code ${exitCode} and the answer ${answer}`, () => {
      const world = new World({
        prepareMs: () => 0,
        startMs: () => 0,
        stopMs: () => 30_000,
        lifeMs: () => 0,
      });
      const stage = new Stage(world);
      let next: Answer = 'ok';
      stage.visitors = new Visitors(2, () => next);
      const deploy = (tag: string): string => `deploy api:${tag},start-first web:1,site,arg=http://api`;
      for (const line of [deploy('1'), 'quietly 20']) stage.run(line);
      const { id, status } = world.view.tasksOfService(world.view.serviceByName('shop_api')!.id)[0]!;
      for (const line of [deploy('2'), 'quietly 20']) stage.run(line);
      const container = { id: 'old' as ContainerId, pid: 0, exitCode };
      world.commit([
        { op: 'patch', table: 'tasks', id, fields: { status: { ...status, state: 'shutdown', container } } },
      ]);
      next = answer;
      stage.run('quietly 0.5');
      next = 'ok';
      stage.run('quietly 20');
      const { state, notes } = historyOf(world.view, 'shop').at(-1)!;
      expect([state, notes.join().includes('an old task of shop_api was killed')]).to.deep.equal([
        'succeeded',
        isExplained,
      ]);
    });
});
