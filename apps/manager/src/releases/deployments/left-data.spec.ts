import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('a deployment of a replica with an anonymous volume', () => {
  for (const isCutOff of [true, false])
    it(
      isCutOff ? 'warns that it left the data on a node that is down' : 'is silent if it keeps the data',
      () => {
        const stage = new Stage();
        for (const line of ['node n2', 'deploy web:1,anonymous', 'run 20']) stage.run(line);
        const { nodeId } = [...stage.world.view.tasks.all()][0]!;
        if (isCutOff) stage.run(`cut-off ${nodeId}`);
        for (const line of ['run 5', 'deploy web:2,anonymous', 'run 30']) stage.run(line);
        expect(stage.run('warnings')).to.equal(
          `web: ${isCutOff ? `it runs without the data of its anonymous volumes, which stays on ${nodeId}` : 'no warning'}`,
        );
      },
    );
});
