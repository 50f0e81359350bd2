import { emptyTraffic, isWanted, type NodeId } from '#libs/model';
import { expect } from 'chai';
import { createHash } from 'node:crypto';
import { historyOf } from './deployment-table.js';
import { RecentRequests } from './recent-requests.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a release of a site with visitors', () => {
  let stage: Stage;
  let draws: number;
  const sometimes = (share: number): Answer =>
    createHash('sha1').update(String(draws++)).digest()[0]! < 256 * share ? 'error' : 'ok';
  const state = () => historyOf(stage.world.view, 'shop').at(-1)!.state;
  const countOf = (tag: number): number => stage.run('show').split(`demo:${tag} running`).length - 1;

  /** `V` in `services` is the version. Returns when the second one has been submitted. */
  function release(services: string, visitors: Visitors): void {
    stage = new Stage();
    stage.visitors = visitors;
    draws = 0;
    stage.run(`deploy ${services.replaceAll('V', '1')}`);
    stage.run('run 25');
    visitors.failed = 0;
    stage.run(`deploy ${services.replaceAll('V', '2')}`);
  }

  /** Returns the most tasks that version 2 had. */
  function finish(): number {
    let most = 0;
    for (let seconds = 0; state() === 'running' && seconds < 120; seconds++) {
      stage.run('run 1');
      most = Math.max(most, countOf(2));
    }
    stage.run('run 6');
    return most;
  }

  const faults: Record<string, () => Answer> = {
    fails: () => 'error',
    'mostly fails': () => sometimes(0.7),
    hangs: () => 'none',
    'mostly hangs': () => (sometimes(0.6) === 'ok' ? 'ok' : 'none'),
  };
  for (const [services, replicas] of [
    ['web:V,site,replicas=4,one-by-one', 4],
    ['web:V,site,start-first', 1],
  ] as const)
    for (const rate of [1, 100]) {
      const second = (answer: () => Answer) =>
        new Visitors(rate, (...tags) => (tags.includes('2') ? answer() : 'ok'));
      for (const [fault, answer] of Object.entries(faults))
        it(`takes back the first task of ${services} if it ${fault} at ${2 * rate} requests a second`, () => {
          release(services, second(answer));
          expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', replicas]);
        });

      it(`lets ${services} pass with a warm-up and rare errors at ${2 * rate} requests a second`, () => {
        let warmAtMs: number | undefined;
        const isWarm = (): boolean => stage.world.nowMs > (warmAtMs ??= stage.world.nowMs + 5_000);
        release(
          services,
          second(() => (isWarm() ? sometimes(0.02) : 'error')),
        );
        expect([finish(), state()]).to.deep.equal([replicas, 'succeeded']);
      });
    }

  it('takes back a version that fails a third of the requests of a site that had no errors', () => {
    release(
      'web:V,site,replicas=4,one-by-one',
      new Visitors(100, (web) => (web === '2' ? sometimes(0.33) : 'ok')),
    );
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  it('keeps the only old task through the trial, whatever else changes', () => {
    release('web:V,site,start-first other:V', new Visitors(1, (web) => (web === '2' ? 'error' : 'ok')));
    const { id } = stage.world.view.serviceByName('shop_web')!;
    const serving = () =>
      stage.world.view.tasksOfService(id).flatMap((task) => (task.status.state === 'running' ? task.id : []));
    const [old] = serving();
    finish();
    expect([state(), serving()]).to.deep.equal(['failed', [old]]);
  });

  it('takes back a task that the gateway avoids after its first request has hung', () => {
    release(
      'web:V,site,replicas=2,one-by-one',
      new Visitors(1, (web) => (web === '1' ? 'ok' : draws++ === 0 ? 'none' : 'avoided')),
    );
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  it('keeps the old task if the new one crashes in its trial, after the monitor time', () => {
    release('web:V,site,start-first', new Visitors(1, (web) => (web === '1' ? 'ok' : 'avoided')));
    stage.run('run 9');
    stage.run('crash web newest');
    finish();
    expect([state(), countOf(1), countOf(2)]).to.deep.equal(['failed', 1, 0]);
  });

  it('fails if it stops a back end that the site needs', () => {
    release('api:1 web:1,site', new Visitors(1, (_, api) => (api === '' && draws > 0 ? 'error' : 'ok')));
    finish();
    draws++;
    stage.run('deploy api:1,replicas=0 web:1,site');
    finish();
    expect(state()).to.equal('failed');
  });

  it('goes back to its trial when one success ends the hold of a task that hangs', () => {
    const answers: Answer[] = ['none', 'none'];
    release(
      'web:V,site,replicas=4,one-by-one',
      new Visitors(1, (web) => (web === '1' ? 'ok' : (answers.shift() ?? 'avoided'))),
    );
    stage.run('run 16');
    answers.push('ok');
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  it('keeps the only old task on a node that is drained during the hold', () => {
    release('web:V,site,start-first', new Visitors(2, (web) => (web === '2' ? 'error' : 'ok')));
    for (const command of ['run 8', 'node n2', 'drain n1', 'run 10']) stage.run(command);
    expect(countOf(1)).to.equal(1);
    finish();
    const left = stage.world.view.tasksOfNode('n1' as NodeId).filter(isWanted);
    expect([state(), countOf(1), left]).to.deep.equal(['failed', 1, []]);
  });

  for (const [answer, outcome] of [
    ['error', ['failed', 1, 0]],
    ['ok', ['succeeded', 0, 2]],
  ] as const)
    it(`tries a replica that it adds before it stops the only old one, and has ${outcome[0]}`, () => {
      release('web:V,site,in-turn,replicas=V', new Visitors(2, (web) => (web === '2' ? answer : 'ok')));
      finish();
      expect([state(), countOf(1), countOf(2)]).to.deep.equal(outcome);
    });

  it('adds replicas of the old version when it is scaled up during a hold', () => {
    release('web:V,site,replicas=2,one-by-one', new Visitors(2, (web) => (web === '2' ? 'error' : 'ok')));
    for (const command of ['run 8', 'scale web 4']) stage.run(command);
    expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', 4]);
  });

  it('takes back a task whose only requests hung before the leader changed', () => {
    release(
      'web:V,site,start-first',
      new Visitors(1, (web) => (web === '1' ? 'ok' : draws++ < 2 ? 'none' : 'avoided')),
    );
    for (const command of ['run 8', 'new-leader']) stage.run(command);
    stage.visitors!.requests = new RecentRequests(stage.world.leaderMs);
    expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', 1]);
  });

  it('keeps the old task until a silent node would count as down, if only that task answers', () => {
    release('web:V,site,start-first', new Visitors(1, (web) => (web === '1' ? 'ok' : 'avoided')));
    stage.run('run 25');
    expect(countOf(1)).to.equal(1);
    finish();
    expect(state()).to.equal('succeeded');
  });

  it('restarts an old replica in its own version during a hold', () => {
    release('web:V,site,replicas=3,one-by-one', new Visitors(2, (web) => (web === '2' ? 'error' : 'ok')));
    stage.run('run 8');
    stage.world.failTask([...stage.world.view.tasks.all()].find(({ slot }) => slot === 3)!);
    expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', 3]);
  });

  it('keeps the old task if both versions fail at first, and only the old one recovers', () => {
    let untilMs = 0;
    release(
      'web:V,site,start-first',
      new Visitors(4, (web) => (web === '2' || stage.world.nowMs < untilMs ? 'error' : 'ok')),
    );
    untilMs = stage.world.nowMs + 6_000;
    expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', 1]);
  });

  for (const options of ['one-by-one', 'start-first,rollback'])
    it(`is rolled back start-first, like its update, after a crash (${options})`, () => {
      release(`web:V,site,replicas=2,${options}`, new Visitors(1, () => 'ok'));
      for (const command of ['run 3', 'crash web newest']) stage.run(command);
      finish();
      const { rollouts } = stage.world.view.serviceByName('shop_web')!;
      expect(rollouts!.at(-1)).to.include({ kind: 'rollback', order: 'start-first' });
    });

  it('keeps the old task if both versions fail at first, and the new one goes on failing often', () => {
    let untilMs = 0;
    release(
      'web:V,site,start-first',
      new Visitors(2, (web) => (stage.world.nowMs < untilMs ? 'error' : web === '2' ? sometimes(0.6) : 'ok')),
    );
    untilMs = stage.world.nowMs + 12_000;
    expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', 1]);
  });

  it('is rolled back although another service has taken its port', () => {
    release('web:1,site,start-first,port=81', new Visitors(2, (web) => (web === '2' ? 'error' : 'ok')));
    finish();
    for (let tries = 0; tries < 2; tries++) {
      stage.run('deploy web:2,site,start-first admin:3,port=81');
      expect([finish(), state(), countOf(1), countOf(2)]).to.deep.equal([1, 'failed', 1, 0]);
    }
    stage.run('undo');
    finish();
    expect(stage.world.view.servicesOfPort('81/tcp').map(({ spec }) => spec.Name)).to.deep.equal([
      'shop_web',
    ]);
  });

  for (const [version, command] of [
    ['2', 'cancel'],
    ['crash', 'show'],
  ] as const)
    it(`gets its port back if the taker goes back too (${version}, ${command})`, () => {
      release('web:1,site,port=81 admin:1', new Visitors(2, () => 'ok'));
      finish();
      for (const line of [`deploy web:${version},site admin:${version},port=81`, 'run 1', command])
        stage.run(line);
      finish();
      const holders = stage.world.view.servicesOfPort('81/tcp').map(({ spec }) => spec.Name);
      expect([state() === 'running', holders, countOf(1)]).to.deep.equal([false, ['shop_web'], 2]);
    });

  it('is not released by a short run of successes', () => {
    release(
      'web:V,site,replicas=2,one-by-one',
      new Visitors(2, (web) => (web === '2' && draws++ % 19 < 12 ? 'error' : 'ok')),
    );
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  it('keeps an old task when it is scaled down during a hold', () => {
    release('web:V,site,replicas=2,one-by-one', new Visitors(2, (web) => (web === '2' ? 'error' : 'ok')));
    for (const command of ['run 8', 'scale web 1']) stage.run(command);
    expect([finish(), state(), countOf(1)]).to.deep.equal([0, 'failed', 1]);
  });

  it('is not excused by an outage that ended as the deployment began', () => {
    const isOutage = (): boolean => ++draws > 80 && draws < 104;
    release(
      'api:V web:V,site,after=api',
      new Visitors(2, (web) => (isOutage() || web === '2' ? 'error' : 'ok')),
    );
    finish();
    expect(state()).to.equal('failed');
  });

  it('keeps its trial under a new leader', () => {
    release('web:V,site,replicas=4,one-by-one', new Visitors(1, (web) => (web === '2' ? 'error' : 'ok')));
    stage.run('new-leader');
    stage.visitors!.requests = new RecentRequests(stage.world.leaderMs);
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  for (const [fault, answer] of Object.entries(faults))
    it(`fails if its back end ${fault}`, () => {
      release('api:V web:0,site', new Visitors(1, (_, api) => (api === '2' ? answer() : 'ok')));
      finish();
      expect(state()).to.equal('failed');
    });

  it('takes back a version for which a third of the clients give up waiting', () => {
    release(
      'web:V,site,replicas=4,one-by-one',
      new Visitors(2, (web) => (web === '2' && draws++ % 3 === 0 ? 'abandoned' : 'ok')),
    );
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  it('does not hold the last errors of a rejected version against the one that serves', () => {
    release('web:V,site,replicas=2,one-by-one', new Visitors(1, (web) => (web === '2' ? 'error' : 'ok')));
    const { view, leaderMs } = stage.world;
    const revisions = { rejected: { ...emptyTraffic(), requests: 9, errors: 9 } };
    const services = { [view.serviceByName('shop_web')!.id]: { open: 0, held: 0, revisions } };
    stage.visitors!.requests.add(view, 'n1' as NodeId, { periodMs: 500, services }, leaderMs);
    expect([finish(), state()]).to.deep.equal([1, 'failed']);
  });

  it('leaves a sole stop-first replica in place, because it may have migrated the database', () => {
    release('web:V,site', new Visitors(20, (web) => (web === '2' ? 'error' : 'ok')));
    finish();
    expect([state(), countOf(2)]).to.deep.equal(['failed', 1]);
  });

  it('takes back a task that hangs after its first answers, and is then avoided', () => {
    const answers: Answer[] = ['ok', 'ok', 'none', 'none', 'none'];
    release(
      'web:V,site,start-first',
      new Visitors(1, (web) => (web === '1' ? 'ok' : (answers[draws++] ?? 'avoided'))),
    );
    expect([finish(), state(), countOf(1)]).to.deep.equal([1, 'failed', 1]);
  });

  it('goes on if the new tasks have only streams that stay open, and one that is starting', () => {
    release('web:V,site,start-first', new Visitors(1, (web) => (web === '1' ? 'ok' : 'avoided')));
    stage.run('node n2');
    for (let streaming = 0; streaming < 90 && state() === 'running'; streaming++) {
      const { view, leaderMs } = stage.world;
      const { id, revisionId } = view.serviceByName('shop_web')!;
      const revisions = { [revisionId]: { ...emptyTraffic(), streaming, waiting: streaming % 2 } };
      const services = { [id]: { open: 0, held: 0, revisions } };
      stage.visitors!.requests.add(view, 'n2' as NodeId, { periodMs: 1_000, services }, leaderMs);
      stage.run('run 1');
    }
    expect(state()).to.equal('succeeded');
  });

  it('fails on a quiet site too', () => {
    release(
      'web:V,site',
      new Visitors(1, (web) => (draws++ % 12 > 0 ? 'avoided' : web === '2' ? 'error' : 'ok')),
    );
    finish();
    expect(state()).to.equal('failed');
  });

  it('is rolled back while another service is still on its way', () => {
    release('web:V,site,start-first', new Visitors(2, (web) => (web === '3' ? 'error' : 'ok')));
    finish();
    for (const command of ['deploy web:3,site,start-first report:1,job,huge', 'run 40']) stage.run(command);
    expect([state(), countOf(2), countOf(3)]).to.deep.equal(['running', 1, 0]);
  });

  it('goes on if a back end migrates at its start, and so breaks its old tasks', () => {
    let isMigrated = false;
    release(
      'api:V,replicas=4,one-by-one web:0,site',
      new Visitors(20, (_, api) => ((isMigrated ||= api === '2') && api === '1' ? 'error' : 'ok')),
    );
    expect([finish(), state()]).to.deep.equal([4, 'succeeded']);
  });

  it('gives a site its trial although it has failed since an earlier step', () => {
    const isReplaced = () => stage.world.view.serviceByName('shop_web')!.previousSpec !== undefined;
    const isOut = () => historyOf(stage.world.view, 'shop').length > 1 && !isReplaced();
    release(
      'api:V,replicas=12,one-by-one web:V,site,start-first,after=api',
      new Visitors(2, (web) => (web === '2' || isOut() ? 'error' : 'ok')),
    );
    finish();
    expect([state(), countOf(1)]).to.deep.equal(['failed', 1]);
  });

  it('tries an undo again after the whole stack has returned from it', () => {
    let isSpoiled = false;
    release('api:V web:0,site', new Visitors(2, (_, api) => (isSpoiled && api === '1' ? 'error' : 'ok')));
    finish();
    const undo = () => (stage.run('undo'), finish(), [countOf(1), countOf(2)]);
    isSpoiled = true;
    expect(undo()).to.deep.equal([0, 1]);
    isSpoiled = false;
    expect(undo()).to.deep.equal([1, 0]);
  });

  it('names a failing site that the deployment leaves out', () => {
    release('api:V web:0,site', new Visitors(2, (_, api) => (api === '2' ? 'error' : 'ok')));
    finish();
    stage.run('deploy worker:1');
    finish();
    expect(historyOf(stage.world.view, 'shop').at(-1)!.notes.join()).to.match(
      /not known to work: .*shop_web/,
    );
  });

  it('fails if its only job breaks a site that it leaves out', () => {
    const isMigrated = () =>
      [...stage.world.view.tasks.all()].some(({ status }) => status.state === 'complete');
    release('web:1,site', new Visitors(2, () => (isMigrated() ? 'error' : 'ok')));
    finish();
    stage.run('deploy migrate:done1,job');
    finish();
    expect(state()).to.equal('failed');
  });

  it('is not brought back by an undo because a deployment has left it out', () => {
    release('api:V web:0,site', new Visitors(2, (_, api) => (api === '2' ? 'error' : 'ok')));
    for (const command of ['show', 'deploy worker:4', 'deploy api:3 web:0,site worker:4', 'undo']) {
      stage.run(command);
      finish();
    }
    expect([state(), countOf(1)]).to.deep.equal(['succeeded', 1]);
  });

  for (const version of [2, 3])
    it(`watches version ${version} as a rolling update while version 2 awaits its promotion`, () => {
      let isLive = false;
      release(
        'web:V,site,start-first,manual',
        new Visitors(2, (web) => (web === '1' ? 'ok' : isLive ? 'error' : 'avoided')),
      );
      finish();
      isLive = true;
      expect(stage.run(`deploy web:${version},site,start-first`)).not.to.include('rollout promote');
      finish();
      expect([state(), countOf(1), countOf(version)]).to.deep.equal(['failed', 1, 0]);
    });

  it('fails its automatic undo if an unchanged front end still fails', () => {
    let isSpoiled = false;
    release(
      'api:V web:0,site on-failure=rollback',
      new Visitors(2, (_, api) => {
        isSpoiled ||= api === '2';
        return isSpoiled ? 'error' : 'ok';
      }),
    );
    finish();
    expect(historyOf(stage.world.view, 'shop').at(-1)).to.include({ kind: 'undo', state: 'failed' });
  });

  it('goes on if only the new front end fits the new back end', () => {
    release(
      'api:V,replicas=2,one-by-one web:V,site,replicas=2,one-by-one,after=api',
      new Visitors(2, (web, api) => (web === api ? 'ok' : 'error')),
    );
    expect([finish(), state()]).to.deep.equal([4, 'succeeded']);
  });

  for (const [what, web, commands] of [
    ['is rolling back', 'one-by-one', ['cancel', 'undo']],
    ['awaits its promotion', 'manual', ['run 10', 'undo']],
  ] as const)
    it(`is undone from the front while that ${what}`, () => {
      release(
        `api:V,start-first web:V,site,replicas=4,after=api,${web}`,
        new Visitors(4, (front, api) => (front > api ? 'error' : 'ok')),
      );
      while (countOf(2) < 4) stage.run('run 0.5');
      for (const command of commands) stage.run(command);
      const { steps } = historyOf(stage.world.view, 'shop').at(-1)!;
      expect(steps.find(({ name }) => name === 'shop_api')!.after?.[0]?.name).to.equal('shop_web');
      finish();
      expect([state(), countOf(1), stage.visitors!.failed]).to.deep.equal(['succeeded', 5, 0]);
    });

  it('keeps an old task until the first new one has outlived the monitor time', () => {
    release('web:V,site,replicas=2,one-by-one', new Visitors(100, () => 'ok'));
    stage.run('run 5');
    expect([countOf(1), countOf(2)]).to.deep.equal([2, 1]);
    expect([finish(), state()]).to.deep.equal([2, 'succeeded']);
  });

  it('is undone within a minute if its back end fails the requests of both versions', () => {
    release(
      'api:V web:V,site,replicas=2,one-by-one,after=api on-failure=rollback',
      new Visitors(2, (_, api) => (api === '2' ? 'error' : 'ok')),
    );
    stage.run('run 60');
    expect([historyOf(stage.world.view, 'shop')[1]!.state, countOf(2)]).to.deep.equal(['failed', 0]);
  });

  for (const policy of ['', ' on-failure=rollback'])
    it(`outlasts a passing fault after a migration that the old version cannot work with${policy}`, () => {
      let untilMs = 0;
      release(
        'web:1,site,replicas=2,one-by-one',
        new Visitors(2, (web) =>
          untilMs > 0 && (web === '1' || stage.world.nowMs < untilMs) ? 'error' : 'ok',
        ),
      );
      finish();
      stage.run(`deploy migrate:done,job web:2,site,replicas=2,one-by-one,after=migrate${policy}`);
      untilMs = stage.world.nowMs + 55_000;
      expect([finish(), state()]).to.deep.equal([2, 'succeeded']);
    });

  it('keeps an old task of its back end until the first new one has outlived the monitor time', () => {
    release('api:V,replicas=2,one-by-one web:9,site', new Visitors(4, () => 'ok'));
    stage.run('run 5');
    expect(countOf(2)).to.equal(1);
    expect([finish(), state()]).to.deep.equal([2, 'succeeded']);
  });

  it('watches its back end just after an outage too', () => {
    const answer = (): Answer => (++draws > 130 && draws < 160 ? 'error' : 'ok');
    release('api:V,replicas=2,one-by-one web:9,site', new Visitors(4, answer));
    stage.run('run 5');
    expect(countOf(2)).to.equal(1);
  });

  it('is undone soon if only its back end has changed, and fails the requests', () => {
    release(
      'api:V web:0,site on-failure=rollback',
      new Visitors(2, (_, api) => (api === '2' ? 'error' : 'ok')),
    );
    stage.run('run 25');
    expect([historyOf(stage.world.view, 'shop')[1]!.state, countOf(2)]).to.deep.equal(['failed', 0]);
  });

  for (const [answer, left] of [
    ['error', 0],
    ['none', 0],
    ['ok', 5],
  ] as const)
    it(`is undone all at once only if the site is down (${answer})`, () => {
      let isLate = false;
      release(
        'api:V,replicas=6,one-by-one web:0,site',
        new Visitors(4, (_, api) => (isLate && api === '2' ? answer : 'ok')),
      );
      finish();
      isLate = true;
      for (const line of ['run 5', 'undo', 'run 3']) stage.run(line);
      expect(countOf(2)).to.be.within(left, left && 6);
    });

  for (const [others, outcome] of [
    ['', 'failed'],
    [' db:1', 'running'],
  ])
    it(`is ${outcome} after a second crash, if it adds${others || ' nothing'}`, () => {
      release('api:1 web:1,site', new Visitors(4, () => 'ok'));
      finish();
      stage.run(`deploy api:2 web:2,site,after=api${others}`);
      for (const line of ['run 8', 'crash api', 'run 13', 'crash api', 'run 2']) stage.run(line);
      expect(state()).to.equal(outcome);
    });

  for (const [web, answer] of [
    ['0', 'error'],
    ['V', 'error'],
    ['0', 'none'],
    ['V', 'none'],
  ] as const)
    it(`ends the outage of a back end soon (web:${web}, ${answer})`, () => {
      release(
        `api:V,replicas=2,one-by-one web:${web},site,replicas=2,one-by-one,after=api on-failure=rollback`,
        new Visitors(4, (_, api) => (api === '2' ? answer : 'ok')),
      );
      stage.run(answer === 'error' ? 'run 31' : 'run 41');
      expect([historyOf(stage.world.view, 'shop')[1]!.state, countOf(2)]).to.deep.equal(['failed', 0]);
    });

  for (const other of ['site=other', 'port=81'])
    it(`is undone in the safe order while a service with ${other} may work`, () => {
      let answer: Answer = 'ok';
      release(
        `api:V,replicas=2,one-by-one web:0,site other:V,${other},replicas=4,one-by-one,after=api`,
        new Visitors(4, () => answer),
      );
      finish();
      answer = 'error';
      for (const line of ['run 5', 'undo', 'run 3']) stage.run(line);
      expect(countOf(2)).to.be.at.least(5);
    });

  it('takes a failing site back at once, although its back end must wait for a working one', () => {
    release('api:V web:V,site,after=api admin:V,site=admin,after=api', new Visitors(4, () => 'ok'));
    finish();
    const { view, leaderMs } = stage.world;
    const { id, revisionId } = view.serviceByName('shop_admin')!;
    const failed = { ...emptyTraffic(), requests: 9, errors: 9 };
    const services = { [id]: { open: 0, held: 0, revisions: { [revisionId]: failed }, routes: { failed } } };
    stage.visitors!.requests.add(view, 'n2' as NodeId, { periodMs: 500, services }, leaderMs);
    stage.run('undo');
    const waits = historyOf(stage.world.view, 'shop')
      .at(-1)!
      .steps.flatMap(({ name, after = [] }) => after.map((first) => [first.name, name]));
    expect(waits).to.deep.equal([['shop_web', 'shop_api']]);
  });

  for (const policy of [
    'web:1,site,replicas=2,one-by-one',
    'web:V,site,replicas=2,one-by-one,after=api on-failure=rollback',
  ])
    it(`fails soon for a broken back end, also after an earlier failure (${policy})`, () => {
      const api = 'api:V,replicas=2,one-by-one';
      release(
        `${api} web:1,site,replicas=2,one-by-one on-failure=rollback`,
        new Visitors(4, (_, tag) => (tag > '1' ? 'error' : 'ok')),
      );
      stage.run('run 70');
      stage.run(`deploy ${`${api} ${policy}`.replaceAll('V', '3')}`);
      stage.run('run 31');
      expect(historyOf(stage.world.view, 'shop')[3]!.state).to.equal('failed');
    });

  it('lets a back end warm up for some seconds after its last old task has gone', () => {
    let warmAtMs = Infinity;
    release(
      'api:V,replicas=2,one-by-one web:0,site,after=api on-failure=rollback',
      new Visitors(4, (_, api) => (api === '2' && stage.world.nowMs < warmAtMs ? 'error' : 'ok')),
    );
    while (countOf(1) > 0) stage.run('run 0.5');
    warmAtMs = stage.world.nowMs + 11_000;
    expect([finish(), state(), countOf(2)]).to.deep.equal([2, 'succeeded', 2]);
  });
});
