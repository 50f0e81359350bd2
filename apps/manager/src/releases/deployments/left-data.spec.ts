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

  for (const replicas of [1, 2])
    it(`warns of it without a record of the earlier tasks of ${replicas} replicas`, () => {
      const deploy = (tag: number): string => `deploy web:${tag},anonymous,replicas=${replicas}`;
      const stage = new Stage();
      for (const line of ['history-limit 1', deploy(1), 'run 20', 'node n2']) stage.run(line);
      for (const line of ['drain n1', 'run 20', deploy(2), 'run 60']) stage.run(line);
      expect(stage.run('warnings')).to.include(
        'without the data of its anonymous volumes, which stays on n1',
      );
    });
});

describe("an undo that brings back a service while its volume's node is down", () => {
  it('fails, but the service starts when the node is back', () => {
    const stage = new Stage();
    const lines = ['deploy web:1,volume', 'run 20', 'node n2', 'cut-off n1', 'remove web', 'run 5', 'undo'];
    for (const line of lines) stage.run(line);
    expect(stage.run('run 90')).to.match(/Deployment 2 .* failed: .*it starts when that node is back/);
    for (const line of ['revive n1', 'run 20']) stage.run(line);
    expect(stage.run('show')).to.match(/^web: demo:1 running$/m);
  });
});
