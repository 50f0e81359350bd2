import { atOnce } from '#libs/concurrency';
import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { checkFit } from '../../scheduling/placement/check-fit.js';
import { consequenceNotes } from './consequences.js';
import { historyOf } from './deployment-table.js';
import { planUndo } from './plan-undo.js';
import { serviceOf } from './testing/service-text.js';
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

describe('a deployment of an image with another VOLUME', () => {
  const lost = (path: string): string =>
    `web: it runs without its anonymous volume at ${path}, which stays until the service is removed`;
  const after = (...lines: string[]): Stage => {
    const stage = new Stage();
    for (const line of lines) for (const each of [line, 'run 30']) stage.run(each);
    return stage;
  };

  for (const next of ['web:2,anonymous=/18', 'web:2'])
    for (const limit of [0, 5])
      it(`warns of ${next} with a task history of ${limit}`, () => {
        const stage = after(`history-limit ${limit}`, 'deploy web:1,anonymous', `deploy ${next}`);
        expect(stage.run('warnings')).to.equal(lost('/data'));
      });

  it('does not say that the volume stays if the mode changes too', () => {
    const stage = after('deploy web:1,anonymous', 'deploy web:2,anonymous=/18,global');
    expect(stage.run('warnings')).to.equal('web: no warning');
  });

  it('warns of a new VOLUME beside a named volume', () => {
    const stage = after('deploy web:1,volume', 'deploy web:2,volume,anonymous=/18');
    expect(stage.run('warnings')).to.include(
      'web: its image has a new VOLUME at /data/18, which started empty',
    );
  });

  it('warns only once', () => {
    const stage = after('deploy web:1,anonymous', 'deploy web:2,anonymous=/18', 'deploy web:3,anonymous=/18');
    expect(stage.run('warnings')).to.equal('web: no warning');
  });

  for (const first of ['web:1,anonymous', 'web:1'])
    it(`says what an undo to ${first} leaves, in its plan and its result`, () => {
      const stage = after(`deploy ${first}`, 'deploy web:2,anonymous=/18', 'undo');
      expect(historyOf(stage.world.view, 'shop').at(-1)!.notes).to.include(
        'Service shop_web no longer mounts an anonymous volume, which stays until the service is removed.',
      );
      expect(stage.run('warnings')).to.equal(lost('/data/18'));
    });
});

describe('the placement check for a replica with an anonymous volume', () => {
  it('names the node of the slot that was left after scaling down', () => {
    const stage = new Stage();
    const lines = [
      'node n2',
      'deploy web:1,anonymous,replicas=2',
      'cut-off n1',
      'deploy web:1,anonymous',
      'revive n1',
    ];
    for (const line of lines)
      for (const each of [line, ...(line.startsWith('cut') ? [] : ['run 40'])]) stage.run(each);
    const task = [...stage.world.view.tasks.all()].find(({ desiredState }) => desiredState === 'running')!;
    const { services } = checkFit(stage.world, [serviceOf('web:2,anonymous').spec as ServiceSpec], []);
    expect([task.slot, services[0]!.nodes]).to.deep.equal([2, [{ node: task.nodeId, tasks: 1 }]]);
  });
});

describe('the plan of an undo of a failed change of mode', () => {
  for (const isPaused of [true, false])
    it(`${isPaused ? 'warns' : 'does not warn'} that the node with the former data takes no tasks`, () => {
      const stage = new Stage();
      const lines = ['deploy db:1,anonymous web:1', 'node n2', 'deploy db:2,anonymous,global web:crash'];
      for (const line of [...lines, ...(isPaused ? ['pause n1'] : [])])
        for (const each of [line, 'run 30']) stage.run(each);
      const { view, nowMs, newId } = stage.world;
      const { record } = atOnce(planUndo({ view, nowMs, newId, access: rootAccess() }, 'shop', {}));
      expect(consequenceNotes(view, record).join().includes('because n1 takes no tasks')).to.equal(isPaused);
    });
});

describe('an undo that brings back a pruned service with an anonymous volume', () => {
  it('says in its plan and its result that the data is gone', () => {
    const stage = new Stage();
    for (const line of ['deploy db:1,anonymous', 'deploy pg:1,anonymous prune=service:db', 'undo'])
      for (const each of [line, 'run 30']) stage.run(each);
    expect(historyOf(stage.world.view, 'shop').at(-1)!.notes).to.include(
      'Service shop_db gets anonymous volumes again. They start empty, because the earlier ones were deleted with it.',
    );
    expect(stage.run('warnings')).to.include('db: its earlier anonymous volumes were deleted with it');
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
