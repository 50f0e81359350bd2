import { isWanted } from '#libs/model';
import { expect } from 'chai';
import { Stage } from '../deployments/testing/stage.js';

describe("going back from a sole replica's canary", () => {
  for (const command of ['undo-service web', 'undo'])
    for (const [more, fewest] of [
      ['', 1],
      [',anonymous', 0],
    ] as const)
      it(`${fewest ? 'keeps a task running' : 'stops the writer first'} in "${command}" of web${more}`, () => {
        const stage = new Stage();
        for (const tag of [1, 2])
          for (const line of [`deploy web:${tag},port=8080,canary${more}`, 'quietly 150']) stage.run(line);
        let running = Infinity;
        stage.world.checkers.push((_before, after) => {
          const tasks = [...after.tasks.all()].filter(
            (task) => isWanted(task) && task.status.state === 'running',
          );
          running = Math.min(running, tasks.length);
        });
        for (const line of [command, 'quietly 30']) stage.run(line);
        expect([stage.run('show'), running]).to.deep.equal(['web: demo:1 running', fewest]);
      });
});
