import { redirectLoopStatus } from '#libs/model';
import { expect } from 'chai';
import { setImmediate } from 'node:timers/promises';
import { World } from '../../cluster/leader/testing/world.js';
import { historyOf } from './deployment-table.js';
import { probeStack, RootAnswers } from './root-answers.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';
import { isReleaseFailing } from './urgent-rollouts.js';

describe('a deployment of a web server whose visitors are not counted', () => {
  let stage: Stage;
  let answers: Record<string, boolean | number | null | 'unreachable' | 'tls' | 'closed' | 'older'>;
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;

  beforeEach(() => {
    answers = { 1: true, 2: true, 500: false, hung: null, away: 'unreachable', tls: 'tls', closed: 'closed' };
    stage = new Stage();
    stage.visitors = new Visitors(0, () => 'ok');
    stage.answers = new RootAnswers(async ({ revisionId }, [greeting]) => {
      const { Image } = stage.world.view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!;
      const answer = answers[Image.split(/[:@]/)[1]!]!;
      if (answer === 'unreachable') throw new Error('the node does not answer');
      if (answer === 'closed') return { speaks: {} };
      if (answer === 'older') return { speaks: {}, listeners: [{ port: 80, isLoopback: false }] };
      const [kind] = greeting!.split(':');
      if (typeof answer === 'number')
        return { speaks: { [`${kind}:80`]: kind === 'http' || answer < 500 }, rootStatuses: { 80: answer } };
      return { speaks: { [`${kind}:80`]: answer !== 'tls' && (kind === 'http' || answer) } };
    });
  });

  async function stateAfter(seconds: number, line?: string): Promise<string> {
    if (line) stage.run(line);
    await setImmediate();
    for (let second = 0; second < seconds; second++) {
      stage.run('run 1');
      await setImmediate();
    }
    return latest().state;
  }

  const deploy = (tag: string, more = ''): string => `deploy web:${tag},port=8080,in-turn${more}`;

  for (const [tag, what] of [
    ['500', 'a 5xx status'],
    ['hung', 'no answer'],
    ['closed', 'no answer'],
  ] as const)
    it(`fails for ${what}, also when it is repeated, and an undo succeeds`, async () => {
      expect(await stateAfter(15, deploy('1'))).to.equal('succeeded');
      for (const _try of [1, 2]) {
        expect(await stateAfter(80, deploy(tag))).to.equal('failed');
        expect(latest().reason).to.include(`GET / gets ${what} from service shop_web, and worked before`);
        expect(stage.run('stable web')).to.include('stable: demo:1;');
      }
      expect(await stateAfter(15, 'undo')).to.equal('succeeded');
      expect(stage.run('spec web')).to.equal('spec: demo:1');
    });

  for (const ticks of [1, 9])
    for (const [every, state, spec] of [
      [Infinity, 'failed', 1],
      [4, 'succeeded', 2],
    ] as const)
      it(`has ${state} with a page at / if ${spec === 1 ? 'no' : 'some'} other paths work, with a visit every ${ticks / 2} s`, async () => {
        let [count, asked] = [0, 0];
        answers = { 1: 200, 2: 200 };
        stage.visitors = new Visitors(1, (tag) =>
          ++count % ticks > 0 ? 'avoided' : tag === '1' || ++asked % every === 0 ? 'ok' : 'not-found',
        );
        await stateAfter(60, 'deploy web:1,site,replicas=2,in-turn');
        expect(await stateAfter(180, 'deploy web:2,site,replicas=2,in-turn')).to.equal(state);
        expect([latest().steps[0]!.hadPage, stage.run('spec web')]).to.deep.equal([
          true,
          `spec: demo:${spec}`,
        ]);
      });

  it('warns of a first release that hangs, until it answers', async () => {
    expect(await stateAfter(15, deploy('hung'))).to.equal('succeeded');
    expect(latest().steps[0]!.warnings).to.include('GET / gets no answer');
    await stateAfter(15, deploy('1'));
    expect(latest().steps[0]!.warnings ?? []).to.not.include('GET / gets no answer');
  });

  for (const ending of ['on-failure=rollback', ''])
    it(`fails an undo to a version that a migration has broken ${ending}`, async () => {
      stage.visitors = new Visitors(1, () => 'ok');
      await stateAfter(15, 'deploy web:1,site');
      await stateAfter(2, `deploy m:done,job other:crash,after=m web:1,site ${ending}`);
      answers[1] = false;
      await stateAfter(150);
      if (ending === '') await stateAfter(90, 'undo');
      expect([latest().kind, latest().state]).to.deep.equal(['undo', 'failed']);
      expect(latest().reason).to.include('GET / gets a 5xx status from service shop_web');
    });

  it('waits for a back end that it has changed, if that has answered before', async () => {
    const services = (tag: string): string => `deploy api:${tag} web:2,site,arg=http://api`;
    expect(await stateAfter(15, services('500'))).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('GET / gets a 5xx status');
    await stateAfter(15, services('1'));
    expect(await stateAfter(90, services('500'))).to.equal('failed');
    answers[1] = false;
    expect(await stateAfter(30, 'undo')).to.equal('running');
    answers[1] = true;
    expect(await stateAfter(5)).to.equal('succeeded');
  });

  for (const [what, change] of [
    ['prunes', 'prune=service:api'],
    ['breaks', 'api:2,start-first'],
  ])
    it(`fails if it ${what} a back end whose old task answers the site for a while`, async () => {
      const { answers: asker } = stage;
      stage = new Stage(
        new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 10_000, lifeMs: () => 0 }),
      );
      [stage.visitors, stage.answers] = [new Visitors(0, () => 'ok'), asker];
      const web = 'web:3,port=8080,arg=http://api';
      answers[3] = true;
      expect(await stateAfter(15, `deploy api:1,start-first ${web}`)).to.equal('succeeded');
      const [old] = stage.world.view.tasksOfService(stage.world.view.serviceByName('shop_api')!.id);
      Object.defineProperty(answers, 3, {
        get: () => stage.world.view.tasks.get(old!.id)?.status.state === 'running',
      });
      expect(await stateAfter(100, `deploy ${web} ${change}`)).to.equal('failed');
      expect(latest().reason).to.include('GET / gets a 5xx status from service shop_web');
    });

  it('is undone for its errors although its node has stopped answering since', async () => {
    await stateAfter(15, deploy('1'));
    await stateAfter(20, deploy('500', ' on-failure=rollback'));
    answers[500] = 'unreachable';
    await stateAfter(80);
    expect([latest().kind, latest().state]).to.deep.equal(['undo', 'succeeded']);
  });

  it('is undone with --on-failure rollback', async () => {
    await stateAfter(15, deploy('1'));
    await stateAfter(100, deploy('500', ' on-failure=rollback'));
    expect([latest().kind, latest().state]).to.deep.equal(['undo', 'succeeded']);
    expect(stage.run('spec web')).to.equal('spec: demo:1');
  });

  it('waits for a program that migrates its data, and says why', async () => {
    await stateAfter(15, deploy('1', ',volume'));
    expect(await stateAfter(200, deploy('500', ',volume'))).to.equal('running');
    expect(stage.run('warnings')).to.include('gets a 5xx status');
    answers[500] = true;
    expect(await stateAfter(4)).to.equal('succeeded');
    expect(stage.run('warnings')).to.not.include('5xx');
  });

  for (const [tag, what] of [
    ['500', 'a 5xx status'],
    ['hung', 'no answer'],
  ] as const)
    it(`fails the first release of a site for ${what}, also when it is repeated`, async () => {
      for (const _try of [1, 2]) {
        expect(await stateAfter(80, `deploy web:${tag},site`)).to.equal('failed');
        expect(latest().reason).to.include(`GET / gets ${what} from service shop_web. See`);
      }
      expect(await stateAfter(15, 'deploy web:1,site')).to.equal('succeeded');
    });

  it('waits for the node of a new site, and fails if that never answers', async () => {
    expect(await stateAfter(30, 'deploy web:away,site')).to.equal('running');
    expect(await stateAfter(50)).to.equal('failed');
    expect(latest().reason).to.include('no node of service shop_web says whether it answers');
  });

  it('only warns of a first release on a published port, if a proxy may have sent the error', async () => {
    answers[1] = 503;
    expect(await stateAfter(15, deploy('1'))).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('GET / gets a 5xx status');
  });

  it('fails a first release on a published port for the status 500, also when it is repeated', async () => {
    answers[1] = 500;
    for (const _try of [1, 2]) expect(await stateAfter(80, deploy('1'))).to.equal('failed');
    expect(await stateAfter(15, deploy('2'))).to.equal('succeeded');
  });

  describe('whose new version has no page at /', () => {
    beforeEach(() => void (answers[2] = 404));

    it('fails, also when it is repeated, and an undo succeeds', async () => {
      await stateAfter(15, deploy('1'));
      for (const _try of [1, 2]) {
        expect(await stateAfter(80, deploy('2'))).to.equal('failed');
        expect(latest().reason).to.include('GET / gets a 4xx status from service shop_web, and worked');
      }
      expect(await stateAfter(15, 'undo')).to.equal('succeeded');
      expect(stage.run('spec web')).to.equal('spec: demo:1');
    });

    // The good visits may all be a monitor's health checks.
    for (const answer of ['not-found', 'ok'] as const)
      it(`fails if the answer to its visitors is ${answer}`, async () => {
        stage.visitors = new Visitors(2, (web) => (web === '1' ? 'ok' : answer));
        await stateAfter(40, 'deploy web:1,site,replicas=2,in-turn');
        expect(await stateAfter(100, 'deploy web:2,site,replicas=2,in-turn')).to.equal('failed');
        expect(latest().reason).to.include(
          answer === 'ok' ? 'GET / gets a 4xx status' : 'new tasks get a 4xx status',
        );
      });

    for (const [status, state] of [
      [400, 'failed'],
      [403, 'failed'],
      [redirectLoopStatus, 'failed'],
      [429, 'succeeded'],
      [401, 'succeeded'],
    ] as const)
      it(`has ${state} with the status ${status}`, async () => {
        answers[2] = status;
        await stateAfter(15, deploy('1'));
        expect(await stateAfter(80, deploy('2'))).to.equal(state);
      });

    it('fails under a new name, before the old service is pruned', async () => {
      await stateAfter(15, 'deploy web:1,site=shop');
      await stateAfter(100, 'deploy front:2,site=shop prune=service:web');
      const { state, reason } = historyOf(stage.world.view, 'shop')[1]!;
      expect([state, reason]).to.match(/^failed,GET \/ gets a 4xx status from service shop_front/);
      expect(stage.run('spec web')).to.equal('spec: demo:1');
    });

    it('fails when it is tried again under a new name', async () => {
      await stateAfter(15, 'deploy web:1,site=shop');
      await stateAfter(100, 'deploy web:2,site=shop');
      await stateAfter(100, 'deploy front:2,site=shop prune=service:web');
      expect(historyOf(stage.world.view, 'shop')[2]!.state).to.equal('failed');
    });

    it('fails although it falls asleep meanwhile', async () => {
      await stateAfter(15, 'deploy web:1,site,sleeps');
      expect(await stateAfter(20, 'deploy web:2,site,sleeps')).to.equal('running');
      expect(await stateAfter(80, 'sleep web')).to.equal('failed');
    });

    for (const gap of [deploy('1', ',replicas=0'), 'remove web', 'update web:2'])
      it(`fails after "${gap}"`, async () => {
        await stateAfter(15, deploy('1') + ' db:1');
        await stateAfter(15, gap);
        expect(await stateAfter(80, deploy('2', ',arg=next'))).to.equal('failed');
        expect(latest().reason).to.include('GET / gets a 4xx status');
      });

    it('fails within about a minute although it has data, and an undo may cancel it', async () => {
      const isFailing = () =>
        isReleaseFailing({ view: stage.world.view, nowMs: stage.world.nowMs }, latest());
      await stateAfter(15, deploy('1', ',volume'));
      await stateAfter(1, deploy('2', ',volume'));
      expect(isFailing()).to.equal(false);
      await stateAfter(20);
      expect(isFailing()).to.equal(true);
      expect(await stateAfter(60)).to.equal('failed');
    });

    it('may be cancelled by an undo if it answers 500 instead, although nobody visits', async () => {
      await stateAfter(15, deploy('1', ',volume'));
      await stateAfter(20, deploy('500', ',volume'));
      expect(isReleaseFailing({ view: stage.world.view, nowMs: stage.world.nowMs }, latest())).to.equal(true);
    });

    it('fails if its tasks have outlived a change of constraints', async () => {
      await stateAfter(15, deploy('1'));
      answers[1] = 500;
      expect(await stateAfter(80, deploy('1', ',on=n1'))).to.equal('failed');
    });

    it('fails without a change if the released version has lost it', async () => {
      await stateAfter(15, deploy('1'));
      answers[1] = 404;
      expect(await stateAfter(80, deploy('1'))).to.equal('failed');
    });

    it('succeeds under the name of a service that was pruned', async () => {
      await stateAfter(15, deploy('1') + ' db:1');
      await stateAfter(15, 'deploy db:1 prune=service:web');
      for (const more of [',replicas=0', ''])
        expect(await stateAfter(15, deploy('2', more))).to.equal('succeeded');
    });

    it('succeeds if it never had one, or has lost it on purpose, and an undo may return to it', async () => {
      const lines = [deploy('2'), deploy('2', ',arg=a'), deploy('1'), deploy('2', ',continue'), deploy('2')];
      for (const line of [...lines, deploy('1'), 'undo'])
        expect(await stateAfter(15, line), line).to.equal('succeeded');
    });

    it('succeeds for a back end', async () => {
      for (const tag of [1, 2])
        expect(await stateAfter(20, `deploy api:${tag} web:1,site,arg=http://api`)).to.equal('succeeded');
    });
  });

  for (const [period, state] of [
    [1, 'failed'],
    [2, 'succeeded'],
  ] as const)
    it(`has ${state} if it keeps its page, and one in ${period} visits gets a 4xx status`, async () => {
      let count = 0;
      stage.visitors = new Visitors(2, (web) => (web === '2' && ++count % period === 0 ? 'not-found' : 'ok'));
      await stateAfter(40, 'deploy web:1,site,replicas=2,in-turn');
      expect(await stateAfter(60, 'deploy web:2,site,replicas=2,in-turn')).to.equal(state);
    });

  it('warns of a first release that redirects in a loop', async () => {
    answers[1] = redirectLoopStatus;
    expect(await stateAfter(15, 'deploy web:1,site')).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('GET / gets endless redirects');
  });

  for (const [status, image] of [
    [200, 'demo:2'],
    [404, 'demo:1'],
    [500, 'demo:1'],
  ] as const)
    it(`is undone to ${image} after a change by hand to a version that answers ${status}`, async () => {
      Object.assign(answers, { 2: status, 3: true });
      for (const line of [deploy('1'), 'update web:2', deploy('3'), 'undo'])
        expect(await stateAfter(15, line), line).to.equal('succeeded');
      expect(stage.run('spec web')).to.equal(`spec: ${image}`);
    });

  it('succeeds if it keeps its page, and a client that begins with it gets a 4xx status from both versions', async () => {
    let answer: 'ok' | 'not-found' = 'ok';
    stage.visitors = new Visitors(2, () => answer);
    await stateAfter(20, 'deploy web:1,site,replicas=2,in-turn');
    answer = 'not-found';
    expect(await stateAfter(90, 'deploy web:2,site,replicas=2,in-turn')).to.equal('succeeded');
  });

  it('fails within seconds if it only changes a route, and that answers 500', async () => {
    await stateAfter(15, 'deploy web:1,site');
    const labels = () => stage.world.view.serviceByName('shop_web')!.spec.Labels!;
    Object.defineProperty(answers, 1, { get: () => ('enxame.http.allow' in labels() ? 500 : 200) });
    expect(await stateAfter(20, 'deploy web:1,site,private')).to.equal('failed');
  });

  describe('that has succeeded', () => {
    const probe = () => probeStack(stage.world.view, stage.answers!, 'shop');
    const trouble = async () => (await probe()).trouble;

    it('is in doubt while no node answers', async () => {
      await stateAfter(15, deploy('1'));
      expect((await probe()).doubts).to.deep.equal([]);
      answers[1] = 'unreachable';
      expect((await probe()).doubts.join()).to.include('No node of service shop_web says');
    });

    for (const [answer, text] of [
      [500, 'GET / gets a 5xx status from service shop_web. See "enxame logs shop_web"'],
      [null, 'GET / gets no answer from service shop_web. See "enxame logs shop_web"'],
      ['closed', 'GET / gets no answer from service shop_web. See "enxame logs shop_web"'],
      [200, undefined],
      [404, 'GET / gets a 4xx status from service shop_web. See "enxame logs shop_web"'],
      [401, undefined],
      ['unreachable', undefined],
    ] as const)
      it(`has ${text ? '' : 'no '}trouble if the answer turns ${answer}`, async () => {
        await stateAfter(15, deploy('1'));
        answers[1] = answer;
        expect(await trouble()).to.equal(text);
      });

    for (const sequence of [
      [null, null, 'unreachable'],
      ['unreachable', 500],
    ])
      it(`has trouble if the answers are ${sequence.map(String).join(', ')}, and the node then stays silent`, async () => {
        await stateAfter(15, deploy('1'));
        const next = [...sequence, sequence.at(-1)];
        Object.defineProperty(answers, 1, { get: () => (next.length > 0 ? next.shift() : 'unreachable') });
        expect(await trouble()).to.include('from service shop_web');
      });

    it('has trouble with a closed port only if every task has it, also after a crash', async () => {
      await stateAfter(15, deploy('1', ',replicas=2'));
      await stateAfter(60, 'crash web');
      const ports = ['closed', 200];
      Object.defineProperty(answers, 1, { get: () => ports.shift() ?? 'closed' });
      expect(await trouble()).to.equal(undefined);
      expect(await trouble()).to.include('GET / gets no answer');
    });

    it('has no trouble after a single error', async () => {
      await stateAfter(15, deploy('1'));
      answers[1] = 500;
      const statuses = [500, 500];
      Object.defineProperty(answers, 1, { get: () => statuses.shift() ?? 200 });
      expect([await trouble(), statuses]).to.deep.equal([undefined, []]);
    });

    it('has trouble if its errors differ from one request to the next', async () => {
      await stateAfter(15, deploy('1'));
      const statuses = [500, 500];
      Object.defineProperty(answers, 1, { get: () => statuses.shift() ?? 503 });
      expect(await trouble()).to.include('GET / gets a 5xx status');
    });

    it('has no trouble with a page that is slow', async () => {
      await stateAfter(15, deploy('1'));
      const statuses = [null, null, null, null, 200];
      Object.defineProperty(answers, 1, { get: () => statuses.shift() });
      expect([await trouble(), statuses]).to.deep.equal([undefined, []]);
    });

    it('has trouble if a change by hand takes its page', async () => {
      answers[2] = 404;
      await stateAfter(15, deploy('1'));
      await stateAfter(15, 'update web:2');
      expect(await trouble()).to.include('a 4xx status from service shop_web, after a change by other means');
    });

    it('has no trouble with errors that it has accepted', async () => {
      await stateAfter(15, deploy('1'));
      await stateAfter(15, deploy('500', ',continue'));
      expect(await trouble()).to.equal(undefined);
    });
  });

  it('only warns if an earlier release has succeeded with such errors', async () => {
    expect(await stateAfter(15, 'deploy web:500,site,continue')).to.equal('succeeded');
    expect(await stateAfter(15, 'deploy web:500,site,arg=next')).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('GET / gets a 5xx status');
  });

  it('fails for a renamed service that takes the port', async () => {
    await stateAfter(15, deploy('1'));
    await stateAfter(100, 'deploy front:500,port=8080 prune=service:web:first');
    expect(historyOf(stage.world.view, 'shop')[1]!.state).to.equal('failed');
  });

  it('fails if only the version that it finds has answered', async () => {
    await stateAfter(15, deploy('500'));
    await stateAfter(15, 'update web:1');
    expect(await stateAfter(80, deploy('500'))).to.equal('failed');
  });

  // The good visits may all be a monitor's health checks.
  for (const visits of [0, 2])
    it(`fails for a site with ${visits} good visits at a time`, async () => {
      stage.visitors = new Visitors(visits, () => 'ok');
      await stateAfter(25, 'deploy web:1,site');
      expect(await stateAfter(90, 'deploy web:500,site')).to.equal('failed');
    });

  it('fails a first release beside good visits too', async () => {
    stage.visitors = new Visitors(2, () => 'ok');
    expect(await stateAfter(90, 'deploy web:500,site')).to.equal('failed');
  });

  it('fails a first release that hangs beside good visits', async () => {
    stage.visitors = new Visitors(2, () => 'ok');
    expect(await stateAfter(90, 'deploy web:hung,site')).to.equal('failed');
  });

  it('only warns with the failure action continue', async () => {
    await stateAfter(15, deploy('1'));
    expect(await stateAfter(15, deploy('500', ',continue'))).to.equal('succeeded');
  });

  it('does not fail on a node that is too old for the question', async () => {
    await stateAfter(15, deploy('1'));
    answers[2] = 'older';
    expect(await stateAfter(15, deploy('2'))).to.equal('succeeded');
  });

  it('does not warn of a port with another protocol', async () => {
    expect(await stateAfter(15, deploy('tls'))).to.equal('succeeded');
    expect(stage.run('warnings')).to.equal('web: no warning');
  });

  it('fails beside a health check too, and after a change by hand', async () => {
    await stateAfter(15, deploy('1', ',checked'));
    await stateAfter(15, 'update web:2');
    expect(await stateAfter(80, deploy('500', ',checked'))).to.equal('failed');
  });

  for (const [answer, state] of [
    [true, 'succeeded'],
    [false, 'failed'],
    ['unreachable', 'failed'],
  ] as const)
    it(`waits while its node cannot be asked, and has ${state} if the answer is then ${answer}`, async () => {
      await stateAfter(15, deploy('1'));
      expect(await stateAfter(30, deploy('away'))).to.equal('running');
      answers['away'] = answer;
      expect(await stateAfter(50)).to.equal(state);
    });
});
