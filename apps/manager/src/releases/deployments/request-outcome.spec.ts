import {
  emptyTraffic,
  stackLabel,
  type RevisionTraffic,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { deployments, historyOf, type Deployment, type Step } from './deployment-table.js';
import { RecentRequests } from './recent-requests.js';
import { requestFailure, uncountedRequests, withErrorWarning } from './request-outcome.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

const web = 'web' as ServiceId;
const specOf = (Image: string, Replicas = 1): ServiceSpec => ({
  Name: web,
  Labels: { 'enxame.http': 'a.test:80', [stackLabel]: 'shop' },
  Mode: { Replicated: { Replicas } },
  TaskTemplate: { ContainerSpec: { Image } },
});
const webStep: Step = {
  stage: 'services',
  kind: 'service',
  name: web,
  objectId: web,
  action: 'keep',
  state: 'done',
  text: '',
};

const answers: Record<string, Partial<RevisionTraffic>> = {
  '.': {},
  x: { errors: 1 },
  r: { rejected: 1 },
  o: { errors: 1 },
  u: { errors: 1, unanswered: 1 },
};

/**
 * Plays one request a second: `.` succeeds, `x` gets 500, `o` the same from the old version, `r` gets 404,
 * `u` no answer, and `_` is not sent. `[` starts a deployment, `!` fails it, `W` changes the service,
 * `0` stops it, and `D` changes another one. The steps are done at `|`. Returns the verdict, and how many seconds after that it came.
 */
function verdictOf(timeline: string, isUndo = false, startMs = 0): string {
  const world = new World({ prepareMs: () => 0, startMs: () => startMs, stopMs: () => 0, lifeMs: () => 0 });
  const nodeId = world.addNode('n1');
  world.createService(specOf('demo:0'));
  const requests = new RecentRequests(0);
  let [number, steps] = [0, [webStep]];
  world.runFor(60_000);
  const play = (sign: string): void => {
    if (sign === '!')
      world.commit([
        deployments.patch(historyOf(world.view, 'shop').at(-1)!, {
          state: 'failed',
          reason: 'requests to service web failed',
        }),
      ]);
    else if (sign === '[') {
      const row = {
        id: `d${++number}`,
        stack: 'shop',
        number,
        state: 'running',
        steps: [],
        changes: [],
        content: { services: [] },
      };
      world.commit([deployments.put(row as unknown as Deployment)]);
      steps = [webStep];
    } else if (sign === 'W' || sign === '0') {
      world.updateService(web, sign === 'W' ? specOf(`demo:${number}`) : specOf('demo:0', 0));
      steps = [{ ...webStep, hasWritten: true }];
    } else if (sign === 'D') {
      const objectId = world.createService({ ...specOf('db:1'), Name: 'db', Labels: {} });
      steps = [...steps, { ...webStep, name: 'db', objectId, hasWritten: true }];
    } else world.runFor(1_000);
    if ('WD'.includes(sign))
      world.commit([deployments.patch(historyOf(world.view, 'shop').at(-1)!, { steps })]);
    if (answers[sign] === undefined) return;
    const routes = { web: { ...emptyTraffic(), requests: 1, ...answers[sign] } };
    const { revisionId, previousRevisionId } = world.service(web);
    const served = { x: revisionId, '.': revisionId, o: previousRevisionId }[sign];
    const revisions = served === undefined ? {} : { [served]: routes.web };
    const services = { [web]: { open: 0, held: 0, revisions, routes } };
    requests.add(world.view, nodeId, { periodMs: 1_000, services }, world.nowMs);
  };
  const [past = '', future = ''] = timeline.split('|');
  for (const sign of past) play(sign);
  const sinceMs = world.nowMs;
  for (let seconds = 0; ; play(future[seconds++ % future.length] ?? '_')) {
    const { view, nowMs } = world;
    const input = { view, nowMs, requests, isUndo };
    const failure = requestFailure(input, steps, sinceMs);
    if (failure === undefined)
      return `${withErrorWarning(input, steps[0]!).warnings ? 'warning' : 'up'} ${seconds}`;
    if (nowMs - sinceMs >= failure.waitMs)
      return `${failure.isDoubt ? 'doubt' : failure.reason.includes('no answer') ? 'silent' : 'broken'} ${seconds}`;
  }
}

describe("the requests in a deployment's proof", () => {
  // What follows `|` repeats.
  for (const [what, timeline, verdict] of [
    ['no request', '[W|', 'up 0'],
    ['a few errors', '.....[Wxxxx|', 'warning 0'],
    ['a new version that answers nothing', '.....[Wuuuuu|u', 'silent 10'],
    ['an unchanged service that answers nothing', 'uuuuu[|', 'silent 10'],
    ['failures long ago', `uuuuu${'_'.repeat(60)}[|`, 'up 0'],
    ['failures of another version', 'uuuuu[W|', 'up 0'],
    ['failures of a stopped service', 'uuuuu[0|', 'warning 0'],
    ['failures that a change may have cured', 'uuuuu[D_|', 'warning 10'],
    ['a new version with only errors', '.....[W..xxxxx|x', 'broken 10'],
    ['errors with an occasional 404', '.....[Wxxrxxx|xrxxx', 'broken 10'],
    ['errors that only 404s follow', '.....[Wxxxxx|xxxxxrrrrr', 'broken 10'],
    ['errors until the visitors leave', `.....[Dxxxxx|xxxxx${'_'.repeat(60)}`, 'broken 45'],
    ['a new version whose visitors leave early', `.....[Wxxxxx${'_'.repeat(90)}|`, 'broken 10'],
    ['a retry after the visitors have left', `.....[Wxxxxxxxx!${'_'.repeat(90)}[|`, 'broken 10'],
    ['a broken dependency whose visitors leave early', '.....[Dxxxxxxxxx__________|', 'broken 45'],
    ['a new version that falls silent before its visitors leave', '.....[W..uuuuuuu__________|', 'silent 10'],
    ['errors that only an unrelated service follows', '.....[______xxxxxD_|', 'broken 45'],
    ['a retry that changes only an unrelated service', '.....[Wxxxxxxxx!____[D_|', 'doubt 45'],
    ['a new version that only rejects', `.....[W${'r'.repeat(10)}|r`, 'warning 0'],
    ['errors without earlier requests', '[Wxxxxx|x', 'broken 10'],
    ['errors after a stray one', '....x[Wxxxxx|x', 'broken 10'],
    ['errors after another broken version', '.....[Wxxxxxxxx!xxxxx[Wxxxxx|x', 'broken 10'],
    ['errors in a repeated deployment', '.....[Wxxxxxxxx!xxxxx[|x', 'broken 10'],
    ['errors since a dependency changed', '.....[Dxxxxx|x', 'broken 45'],
    ['errors while a dependency starts', `.....[Dxxxxx|${'x'.repeat(30)}${'.'.repeat(30)}`, 'warning 36'],
    ['errors that end at the last moment', '.....[Wxxxxx|xxxxxxxx..', 'warning 10'],
    ['late errors of the old tasks', '.....[W.....ooooo|o.o', 'warning 0'],
    ['errors that are over', `.....[Dxxxxx${'.'.repeat(21)}|.`, 'up 0'],
    ['errors in a third of the requests', `.....[W${'x..'.repeat(5)}|x..`, 'warning 0'],
    ['errors everywhere after one broken URL', `${'x..'.repeat(6)}[Wxxxxx|x`, 'broken 10'],
    ['a broken URL whose poller alone is left', `${'x..'.repeat(6)}[W${'x__'.repeat(6)}|x__`, 'warning 0'],
    ['a polled URL that was broken before', '.....xxxxx[Wxxxxx|x', 'warning 0'],
  ] as const)
    it(`end as "${verdict}" for ${what}`, () => expect(verdictOf(timeline)).to.equal(verdict));

  it('leave a doubt if they failed while a dependency was starting', () => {
    expect(verdictOf('.....[Dxxxxxxxxx__________|', false, 15_000)).to.equal('doubt 45');
    expect(verdictOf('.....[WDxxxxxxxxx__________|', false, 15_000)).to.equal('doubt 10');
    expect(verdictOf('.....[Dxxxxxxxxx__________|___.', false, 15_000)).to.match(/^warning/);
    expect(verdictOf('.....[Dxxxxxxxxx__________|', true, 15_000)).to.equal('warning 45');
  });

  it("only warn if they were the old version's, as during a migration", () => {
    expect(verdictOf(`${'_'.repeat(20)}.....[Wooooo__________|`, false, 12_000)).to.equal('warning 10');
  });

  it('fail an undo only if all fail', () => {
    expect(verdictOf('.....[Wxx.xxx|xx.x', true)).to.equal('warning 0');
    expect(verdictOf('.....[Wxxxxx|x', true)).to.equal('broken 10');
    expect(verdictOf('.....[Wuuuuu|u', true)).to.equal('silent 10');
  });

  it('are awaited by a new leader if a service has a route', () => {
    const world = new World({ prepareMs: () => 0, startMs: () => 0, stopMs: () => 0, lifeMs: () => 0 });
    const waitsAt = (nowMs: number): boolean =>
      uncountedRequests({ view: world.view, nowMs, requests: new RecentRequests(0) }, [webStep]) !==
      undefined;
    world.createService(specOf('demo:0'));
    expect([waitsAt(9_000), waitsAt(10_000)]).to.deep.equal([true, false]);
    world.updateService(web, { ...specOf('demo:0'), Labels: {} });
    expect(waitsAt(0)).to.equal(false);
  });
});

describe('an outage before a deployment', () => {
  for (const [tag, outcome] of [
    ['2', 'failed'],
    ['3', 'succeeded'],
  ])
    it(`leaves the next version of a stopped back end ${outcome}, as it deserves`, () => {
      const stage = new Stage();
      const play = (...lines: string[]): string => lines.map((line) => stage.run(line)).join();
      play('deploy api:1 web:1,site', 'run 10');
      stage.visitors = new Visitors(2, (_web, api) => (api === '1' || api === '3' ? 'ok' : 'error'));
      expect(play('run 10', 'scale api 0', 'run 30', `deploy api:${tag} web:1,site`, 'run 70')).to.include(
        `Deployment 2 of shop ${outcome}`,
      );
    });

  it('does not excuse a release with the same errors if an update by hand has caused it', () => {
    const stage = new Stage();
    const play = (...lines: string[]): string => lines.map((line) => stage.run(line)).join();
    const site = 'site,arg=http://api';
    let [ticks, isLucky] = [0, false];
    stage.visitors = new Visitors(1, (_web, api) => {
      if (++ticks % 8 !== 0) return 'avoided';
      const works = api === '1' || isLucky;
      isLucky = false;
      return works ? 'ok' : 'error';
    });
    play(`deploy api:1 web:1,${site}`, 'quietly 60', 'update api:2', 'quietly 120');
    play(`deploy api:3 web:2,${site}`, 'quietly 10');
    isLucky = true;
    play('quietly 120');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
  });

  it('keeps the errors from before a stop as the measure', () => {
    const stage = new Stage();
    const play = (...lines: string[]): string => lines.map((line) => stage.run(line)).join();
    play('deploy worker:1 web:1,site', 'run 10');
    let count = 0;
    stage.visitors = new Visitors(3, () => (count++ % 3 === 0 ? 'ok' : 'error'));
    expect(play('run 10', 'scale worker 0', 'run 30', 'deploy worker:1 web:2,site', 'run 120')).to.include(
      'Deployment 2 of shop succeeded',
    );
  });

  it("does not excuse the new version's errors", () => {
    const release = `[W${'x'.repeat(8)}|${'x'.repeat(60)}`;
    expect(verdictOf('u'.repeat(20) + release)).to.equal(verdictOf('.'.repeat(20) + release));
  });
});
