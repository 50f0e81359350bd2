import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { stateIdOf } from './stack-content.js';
import { undoTarget } from './history.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a release whose back end goes live before its site', () => {
  let stage: Stage;
  const play = (...lines: string[]): string => lines.map((line) => stage.run(line)).join('\n');
  const release = (api: number, strategy: string): string =>
    `deploy api:${api} web:2,site,after=api,${strategy}`;

  function start(strategy: string, answer: Answer = 'error'): void {
    stage = new Stage();
    play(`deploy api:1 web:1,site,after=api,${strategy}`, 'run 10');
    stage.visitors = new Visitors(4, (_web, api) => (api === '2' ? answer : 'ok'));
    play('run 10');
  }

  for (const answer of ['error', 'none'] as const)
    it(`fails before the promotion, each time, if the visitors' answer is "${answer}"`, () => {
      start('manual', answer);
      for (const number of [2, 3])
        expect(play(release(2, 'manual'), 'run 90'))
          .to.contain(`Deployment ${number} of shop failed`)
          .and.contain('The new version of web still waits');
    });

  it('waits for the promotion once the back end is fixed', () => {
    start('manual');
    play(release(2, 'manual'), 'run 90');
    expect(play(release(3, 'manual'), 'run 90', 'promote web', 'run 30')).to.contain(
      'Deployment 3 of shop succeeded',
    );
  });

  it('is not undone by maintenance during the wait', () => {
    start('manual');
    play(`${release(3, 'manual')} on-failure=rollback`, 'run 90', 'scale api 0');
    stage.visitors = new Visitors(4, () => 'error');
    expect(play('run 120', 'show')).to.contain('api: no task').and.not.contain('undo');
    expect(play('promote web', 'run 200', 'show'))
      .to.contain('api: no task')
      .and.contain('Nothing was undone');
  });

  it('reports errors and crashes during the wait for as long as they last', () => {
    const reasonAfter = (...lines: string[]) => (
      play(...lines), historyOf(stage.world.view, 'shop').at(-1)!.reason
    );
    start('manual');
    expect(reasonAfter(release(3, 'manual'), 'run 90')).to.equal(undefined);
    let sent = 0;
    stage.visitors = new Visitors(4, () => (sent++ % 4 === 0 ? 'error' : 'ok'));
    expect(reasonAfter('run 10')).to.contain('requests to service shop_web have failed');
    let answer: Answer = 'avoided';
    stage.visitors = new Visitors(4, () => answer);
    expect(reasonAfter('new-leader', 'run 10')).to.contain('have failed');
    answer = 'ok';
    expect(reasonAfter('crash api', 'run 30')).to.equal(undefined);
    expect(reasonAfter('crash api', 'run 30')).to.contain('shop_api keeps crashing');
    expect(reasonAfter('run 60')).to.equal(undefined);
    expect(reasonAfter('remove api', 'run 2')).to.contain('shop_api has been removed');
  });

  it('keeps a replica count that was set by hand when it is undone by itself', () => {
    start('manual');
    play(
      `${release(3, 'manual')} on-failure=rollback`,
      'run 90',
      'scale api 2',
      'run 20',
      'rollback web',
      'run 90',
    );
    expect(play('show')).to.contain('api: demo:1 running, demo:1 running\n');
  });

  it('is undone by a retry that changes nothing', () => {
    start('manual');
    play(release(2, 'manual'), 'run 90', `${release(2, 'manual')} on-failure=rollback`, 'run 90');
    expect(play('show')).to.contain('api: demo:1 running\nweb: demo:1 running');
  });

  it('is undone beside a migration, if a back end that is not declared has changed', () => {
    start('manual');
    play('deploy api:2 m:done,job web:2,site,after=m,manual on-failure=rollback', 'run 120');
    expect(play('show')).to.contain('api: demo:1 running\nweb: demo:1 running');
    expect(historyOf(stage.world.view, 'shop').at(-1)).to.include({ kind: 'undo', state: 'succeeded' });
  });

  it('keeps the untested version if the return of the back end does not cure the site', () => {
    start('manual');
    play('deploy api:3 m:done,job web:2,site,after=m,after=api,manual on-failure=rollback', 'run 2');
    stage.visitors = new Visitors(4, (web) => (web === '1' ? 'error' : 'avoided'));
    expect(play('run 200', 'show'))
      .to.contain('The new version of web still waits')
      .and.match(/api: demo:1[^]*web: .*demo:2 running/);
  });

  it('keeps a promoted version in service when the next release follows at once', () => {
    start('manual');
    play(release(2, 'manual'), 'run 90', 'promote web', 'run 1');
    stage.visitors = undefined;
    play('deploy api:2 web:3,site,after=api,manual', 'run 200');
    expect(play('show'))
      .to.match(/web: .*demo:2 running/)
      .and.not.match(/web: .*demo:1/);
  });

  it('records the proven version beside a canary that was started by hand', () => {
    start('manual');
    const { view } = stage.world;
    play('update api:3', 'run 20', 'update web:2', 'run 90');
    expect(stateIdOf(stage.world.view, 'shop')).to.not.equal(stateIdOf(view, 'shop'));
    play(release(2, 'manual'), 'run 90', 'undo', 'run 60');
    expect(play('show')).to.contain('api: demo:3 running\nweb: demo:1 running');
  });

  it('fails an undo that only the last requests of the newer version speak for', () => {
    start('manual');
    play(release(2, 'manual'), 'run 90');
    let count = 0;
    play('rollback web', 'rollback api', 'run 20');
    stage.visitors = new Visitors(4, () => (count++ < 4 ? 'ok' : 'error'));
    expect(play('run 0.5', 'undo', 'run 90')).to.contain('an undo to deployment 1, failed');
  });

  it('ends a canary that it has inherited, if both versions fail', () => {
    start('canary');
    expect(play('update web:2', 'run 3', release(2, 'canary'), 'run 80')).to.contain(
      'requests to its old and new tasks fail; the update is rolled back',
    );
  });

  it('keeps the only version that fits a migration, and fails an undo to the other', () => {
    start('manual');
    play('deploy api:1 m:done,job web:2,site,after=m,manual on-failure=rollback', 'run 2');
    stage.visitors = new Visitors(4, (web) => (web === '1' ? 'error' : 'ok'));
    expect(play('run 90', 'show'))
      .to.contain('Nothing was undone, because the data')
      .and.contain('demo:2 running');
    expect(play('undo', 'run 90')).to.contain('an undo to deployment 1, failed');
  });

  it('does not go back behind a version that was promoted after its migration', () => {
    const deploy = (web: string) =>
      `deploy api:1 m:done,job web:${web},site,after=m,manual on-failure=rollback`;
    start('manual');
    play(deploy('2'), 'run 2');
    stage.visitors = new Visitors(4, (web) => (web === '1' ? 'error' : 'ok'));
    play('run 90', 'promote web', 'run 30');
    expect(play(deploy('crash'), 'run 90', 'show'))
      .to.contain('a later version was promoted')
      .and.contain('web: demo:2 running');
  });

  it('leaves the back end on its migrated data if only the waiting site is rolled back by hand', () => {
    start('manual');
    play('deploy m:done,job api:3,after=m web:2,site,after=api,manual on-failure=rollback', 'run 90');
    expect(play('rollback web', 'run 90', 'show'))
      .to.contain('Nothing else was undone')
      .and.contain('api: demo:3 running');
  });

  describe('after a migration that only the new back end fits', () => {
    const deploy = (web: string) =>
      `deploy m:done,job api:3,after=m web:${web},site,after=api,manual on-failure=rollback`;
    beforeEach(() => {
      start('manual');
      play(deploy('2'), 'run 90');
      stage.visitors = new Visitors(4, (_web, api) => (api === '1' ? 'error' : 'ok'));
      play('run 10');
    });

    it('keeps that back end if the next release fails', () => {
      expect(play(deploy('crash'), 'run 90', 'show'))
        .to.contain('Nothing was undone')
        .and.contain('api: demo:3 running');
    });

    it('lets the undo be tried again if the return to it fails too', () => {
      play('undo');
      stage.visitors = new Visitors(4, () => 'error');
      play('run 300');
      const { view } = stage.world;
      expect(historyOf(view, 'shop').at(-1)).to.include({ state: 'failed', restores: 2 });
      expect(undoTarget(view, 'shop').number).to.equal(1);
    });

    for (const lines of [['undo'], ['rollback web', 'run 30', 'undo']])
      it(`returns to it if "${lines.join(', ')}" breaks the site`, () => {
        play(...lines, 'run 120');
        expect(play('show')).to.contain('api: demo:3 running').and.contain('web: demo:1 running');
        expect(
          historyOf(stage.world.view, 'shop')
            .slice(2)
            .map(({ state }) => state),
        ).to.deep.equal(['failed', 'succeeded']);
      });
  });

  it('goes back behind a migration whose release has left the site dead', () => {
    const deploy = (api: string) => `deploy m:done,job api:${api},after=m web:1,site,after=api,manual`;
    start('manual');
    expect(play(deploy('2'), 'run 120')).to.contain('Deployment 2 of shop failed');
    expect(play(`${deploy('crash')} on-failure=rollback`, 'run 200', 'show')).to.contain(
      'api: demo:1 running',
    );
  });

  it('keeps a migrated back end when a retry fails in a worker again', () => {
    const line = 'deploy m:done,job api:3,after=m web:1,site,after=api,manual worker:crash,after=api';
    start('manual');
    stage.visitors = undefined;
    play(line, 'run 120', `${line} on-failure=rollback`, 'run 200');
    expect(play('show')).to.contain('api: demo:3 running');
  });

  it('is undone in spite of a label that was added by hand, which stays', () => {
    const api = () => stage.world.view.serviceByName('shop_api')!;
    start('manual');
    play(`${release(2, 'manual')} on-failure=rollback`, 'run 20');
    stage.world.updateService(api().id, { ...api().spec, Labels: { ...api().spec.Labels, team: 'shop' } });
    expect(play('run 120', 'show')).to.contain('api: demo:1 running');
    expect(api().spec.Labels).to.include({ team: 'shop' });
  });

  for (const line of ['undo', 'deploy api:4 web:1,site,after=api,manual on-failure=rollback'])
    it(`does not call "${line}" a success on a site that was dead and stays so`, () => {
      start('manual');
      play('deploy api:3 web:1,site,after=api,manual', 'run 60');
      stage.visitors = new Visitors(4, () => 'error');
      play('run 30', line, 'run 120');
      expect(historyOf(stage.world.view, 'shop').at(-1)).to.include({ number: 3, state: 'failed' });
    });

  for (const change of ['replicas', 'limits'])
    it(`is not recorded as a success because ${change} were changed after its failure`, () => {
      start('manual');
      expect(play(release(2, 'manual'), 'run 140')).to.contain('Deployment 2 of shop failed');
      const { id, spec } = stage.world.view.serviceByName('shop_api')!;
      const TaskTemplate = { ...spec.TaskTemplate, Resources: { Limits: { Pids: 500 } } };
      stage.world.updateService(id, {
        ...spec,
        ...(change === 'limits' ? { TaskTemplate } : { Mode: { Replicated: { Replicas: 4 } } }),
      });
      play('run 30', `${release(2, 'manual')} on-failure=rollback`, 'run 180');
      expect(historyOf(stage.world.view, 'shop').map(({ kind }) => kind)).to.not.include('existing');
      expect(play('show')).to.contain('api: demo:1 running');
    });

  it('goes on if a service that waits for its turn gets a label', () => {
    start('manual');
    play(release(3, 'manual'), 'run 0.5');
    const { id, spec } = stage.world.view.serviceByName('shop_web')!;
    expect(spec.TaskTemplate.ContainerSpec!.Image).to.contain('demo:1');
    stage.world.updateService(id, { ...spec, Labels: { ...spec.Labels, team: 'shop' } });
    expect(play('run 90', 'promote web', 'run 30')).to.contain('Deployment 2 of shop succeeded');
  });

  it('does not overwrite a hot fix of the back end by itself', () => {
    start('manual');
    play(`${release(3, 'manual')} on-failure=rollback`, 'run 90', 'update api:4', 'run 20');
    expect(play('rollback web', 'run 90', 'show'))
      .to.contain('somebody else')
      .and.contain('api: demo:4 running');
  });

  it('is undone by a retry if it has stopped the back end', () => {
    start('manual');
    const line = 'deploy api:1,replicas=0 web:1,site,manual';
    stage.visitors = new Visitors(4, (_web, api) => (api === '' ? 'error' : 'ok'));
    expect(play('run 10', line, 'run 90')).to.contain('Deployment 2 of shop failed');
    expect(play(`${line} on-failure=rollback`, 'run 120', 'show')).to.contain('api: demo:1 running');
  });

  it('fails before the promotion if the old version keeps crashing', () => {
    start('manual');
    stage.visitors = undefined;
    expect(play(release(3, 'manual'), 'run 2', 'spoil 1 crash', 'crash web', 'run 90')).to.contain(
      'the old version of service web keeps crashing',
    );
  });

  for (const strategy of ['manual', 'canary'])
    it(`is undone by itself under a ${strategy} rollout`, () => {
      start(strategy);
      play(`${release(2, strategy)} on-failure=rollback`, 'run 90');
      expect(play('show')).to.contain('api: demo:1 running\nweb: demo:1 running');
    });
});
