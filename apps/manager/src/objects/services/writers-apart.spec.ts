import { isWanted, type NodeId } from '#libs/model';
import { expect } from 'chai';
import { historyOf } from '../../releases/deployments/deployment-table.js';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { storeAsExclusive } from '../../releases/deployments/testing/stored-exclusive.js';

describe('replicas with an exclusive host path', () => {
  let stage: Stage;
  let mostOnOneNode: number;
  const web = (tag: number, more: string): string => `deploy web:${tag},bind,exclusive,${more}`;
  const tasks = () => [...stage.world.view.tasks.all()].filter(({ status }) => status.state === 'running');
  const play = (...lines: string[]): void => {
    for (const line of lines) for (const each of [line, 'quietly 90']) stage.run(each);
  };

  beforeEach(() => {
    [stage, mostOnOneNode] = [new Stage(), 0];
    stage.run('node n2');
    stage.world.checkers.push(() => {
      for (const node of ['n1', 'n2'])
        mostOnOneNode = Math.max(mostOnOneNode, tasks().filter(({ nodeId }) => nodeId === node).length);
    });
  });

  it('are not brought together by a constraint, which fails its deployment', () => {
    play(web(1, 'replicas=2'), web(2, 'replicas=2,on=n2'));
    expect([historyOf(stage.world.view, 'shop').at(-1)!.state, tasks().length, mostOnOneNode]).to.deep.equal([
      'failed',
      2,
      1,
    ]);
  });

  it('are not brought together by scaling or a drain, and say why they wait', () => {
    play(web(1, 'replicas=2'), 'scale web 3');
    expect(stage.run('troubles web')).to.include('another replica writes to the exclusive volume');
    stage.world.patchNode('n1' as NodeId, { spec: { Role: 'worker', Availability: 'drain' } });
    stage.run('quietly 90');
    expect([tasks().filter(isWanted).length, mostOnOneNode]).to.deep.equal([1, 1]);
  });

  it('return to the node that they shared, if their move fails', () => {
    play('deploy web:1,bind,replicas=2,on=n1');
    storeAsExclusive(stage, 'web');
    play(`${web(2, 'replicas=2,on=n2,singly')} on-failure=rollback`);
    expect(stage.run('show')).to.equal('web: demo:1 running, demo:1 running');
  });

  it('do not share a node when they are created', () => {
    play(web(1, 'replicas=3'));
    expect(mostOnOneNode).to.equal(1);
  });

  for (const replicas of [1, 2, 4])
    it(`can be updated if ${replicas} were stored so`, () => {
      play(`deploy web:1,bind,replicas=${replicas}`);
      storeAsExclusive(stage, 'web');
      play(web(2, `replicas=${replicas}`));
      expect([historyOf(stage.world.view, 'shop').at(-1)!.state, tasks().length]).to.deep.equal([
        'succeeded',
        replicas,
      ]);
    });
});
