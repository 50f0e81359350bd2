import { expect } from 'chai';
import { Stage } from './testing/stage.js';

function play(...lines: string[]): { said: string; started: string[] } {
  const [stage, started] = [new Stage(), new Map<string, string>()];
  stage.world.checkers.push((_before, view) => {
    for (const { id, revisionId, status } of view.tasks.all())
      if (status.state === 'running')
        started.set(id, view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!.Image.split(/[:@]/)[1]!);
  });
  const said = lines.flatMap((line) => [...line.split('; '), 'run 80'].map((each) => stage.run(each))).join();
  return { said, started: [...started.values()] };
}

describe('a service that runs once', () => {
  const undone = 'an undo to deployment 1, succeeded';
  const table: [what: string, lines: string[], outcome: string][] = [
    ['an update', ['deploy m:done2,on-failure p:1'], 'Deployment 2 of shop succeeded'],
    ['an update that fails', ['deploy m:crash,on-failure p:1'], 'Deployment 2 of shop failed'],
    ['its own rollback', ['deploy m:crash,on-failure,rollback p:1'], 'Deployment 2 of shop failed'],
    ['a change to a job that fails', ['deploy m:crash,job p:1'], 'Deployment 2 of shop failed'],
    ['a change of mode that fails', ['deploy m:crash,on-failure,global p:1'], 'Deployment 2 of shop failed'],
    ['a cancel', ['deploy m:2,on-failure p:1; run 2; cancel'], 'cancelled'],
    [
      'an undo of a version that runs on',
      ['deploy m:2,on-failure p:1', 'undo'],
      'Service m does not go back',
    ],
    ['an automatic undo', ['deploy m:crash,on-failure p:2 on-failure=rollback'], undone],
    ['an undo', ['deploy m:done2,on-failure p:2', 'undo'], undone],
    ['an undo of its pruning', ['deploy p:2 prune=service:m', 'undo'], undone],
  ];

  it('is not offered a rollback after its update has failed', () => {
    const { said } = play('deploy m:done1,no-restart p:1', 'deploy m:crash,no-restart p:1', 'why m');
    expect(said).to.include('  enxame stack undo shop').and.not.include('docker service rollback');
  });

  it("is named in an undo's note on the data if it was added", () => {
    expect(play('deploy p:1', 'deploy p:2 m:done1,no-restart', 'undo').said).to.include('Job m has run');
  });

  for (const [what, lines, outcome] of table)
    it(`does not run its old command again in ${what}`, () => {
      const { said, started } = play('deploy m:done1,on-failure p:1', ...lines);
      expect(said).to.include(outcome);
      expect(started.filter((tag) => tag === 'done1')).to.have.length(1);
    });

  it('does not run again if it completed in a deployment that failed', () => {
    const { started } = play('deploy m:done1,on-failure p:crash', 'deploy m:crash,on-failure p:1');
    expect(started.filter((tag) => tag === 'done1')).to.have.length(1);
  });

  it('does not run again if it is global', () => {
    const first = 'deploy m:done1,on-failure,global';
    const runs = (...lines: string[]) => play(...lines).started.filter((tag) => tag === 'done1');
    expect(runs(first, 'deploy m:crash,on-failure,global')).to.deep.equal(runs(first));
  });

  it('succeeds after a first version that failed', () => {
    expect(play('deploy m:crash,on-failure', 'deploy m:done,on-failure').said).to.include(
      'Deployment 2 of shop succeeded',
    );
  });
});

describe('a dependency that is gone', () => {
  it('does not hold up an undo if it was a job', () => {
    const { said } = play('deploy m:done,job p:1,needs=m,after=m', 'deploy p:2 prune=service:m', 'undo');
    expect(said).to.include('an undo to deployment 1, succeeded');
  });

  it('comes back first if it was only stopped', () => {
    const { started } = play('deploy z:z p:1,needs=z,after=z', 'deploy z:z,replicas=0 p:2', 'undo');
    expect(started).to.deep.equal(['z', '1', '2', 'z', '1']);
  });

  it('does not hold up a restart if it was stopped', () => {
    const { started } = play('deploy z:z p:1,needs=z', 'deploy z:z,replicas=0 p:1,needs=z', 'crash p');
    expect(started).to.deep.equal(['z', '1', '1']);
  });

  it('is not stopped while its dependent may still need it', () => {
    const { said } = play('deploy z:z p:1,needs=z,after=z', 'deploy z:z,replicas=0 p:lives4s');
    expect(said).to.include('update z is skipped');
  });

  it('is not stopped before the successor of a renamed dependent is up', () => {
    const { said } = play('deploy z:z p:1,needs=z,after=z', 'deploy z:z,replicas=0 q:crash prune=service:p');
    expect(said).to.include('update z is skipped');
  });

  it('is stopped only after a renamed dependent has been pruned', () => {
    const stage = new Stage();
    stage.world.checkers.push((_before, view) => {
      if (view.serviceByName('shop_p'))
        expect(view.serviceByName('shop_z')!.spec.Mode?.Replicated?.Replicas).to.equal(1);
    });
    const lines = [
      'deploy z:z p:1,needs=z,after=z',
      'run 30',
      'deploy z:z,replicas=0 q:1 prune=service:p',
      'run 30',
    ];
    expect(lines.map((line) => stage.run(line)).join()).to.include('Deployment 2 of shop succeeded');
    expect(stage.world.view.serviceByName('shop_z')!.spec.Mode?.Replicated?.Replicas).to.equal(0);
  });

  for (const line of [
    'deploy z:z,replicas=0 q:1 prune=service:p',
    'deploy q:1 prune=service:z prune=service:p',
  ])
    it(`outlives the last task of its dependent in "${line}"`, () => {
      const stage = new Stage();
      for (const each of ['deploy z:z p:1,needs=z,after=z', 'run 30']) stage.run(each);
      const [z, p] = ['z', 'p'].map((name) => stage.world.view.serviceByName(`shop_${name}`)!.id);
      stage.world.checkers.push((_before, view) => {
        if (view.tasksOfService(p!).some(({ status }) => status.state === 'running'))
          expect(view.tasksOfService(z!).map(({ desiredState }) => desiredState)).to.deep.equal(['running']);
      });
      expect(stage.run(line) + stage.run('run 30')).to.include('Deployment 2 of shop succeeded');
    });

  it('does not hold up the return of a pruned service if it was stopped', () => {
    const stopped = 'deploy z:z,replicas=0';
    const { said } = play(
      'deploy z:z p:1,needs=z',
      `${stopped} p:1,needs=z`,
      `${stopped} q:2 prune=service:p`,
      'undo',
    );
    expect(said).to.include('an undo to deployment 2, succeeded');
  });

  it('does not hold up a rollback if it was stopped', () => {
    const stopped = 'deploy z:z,replicas=0';
    const { started } = play('deploy z:z p:1,needs=z', `${stopped} p:1,needs=z`, `${stopped} p:crash`);
    expect(started.filter((tag) => tag === '1')).to.have.length(2);
  });

  it('is not stopped while it is needed through another that stops', () => {
    const { said } = play(
      'deploy z:z q:q,needs=z p:1,needs=q',
      'deploy z:z,replicas=0 q:q,needs=z,after=z,replicas=0 p:crash',
    );
    expect(said).to.include('update z is skipped');
  });

  it('does not hold up a rollback', () => {
    const rename = 'deploy zz:z,volume p:crash,needs=zz,after=zz prune=service:z:first';
    const { started } = play('deploy z:z,volume p:1,needs=z,after=z', rename);
    expect(started.filter((tag) => tag === '1')).to.have.length(2);
  });
});

describe('a service with 0 replicas', () => {
  it('returns to the version that was started by hand', () => {
    const { started } = play('deploy p:1,replicas=0', 'scale p 1', 'deploy p:crash');
    expect(started.filter((tag) => tag === '1')).to.have.length(2);
  });

  for (const attempt of ['deploy p:crash', 'deploy p:crash,rollback', 'deploy p:3; run 2; cancel'])
    it(`does not start its retired version after "${attempt}"`, () => {
      const { started } = play('deploy p:1', 'deploy p:2,replicas=0', attempt);
      expect(started.filter((tag) => tag === '1')).to.have.length(1);
    });
});
