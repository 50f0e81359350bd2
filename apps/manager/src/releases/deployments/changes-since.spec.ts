import type { NodeId } from '#libs/model';
import { expect } from 'chai';
import { troubleSince } from './changes-since.js';
import { deploymentFindings } from './deployment-findings.js';
import { historyOf } from './deployment-table.js';
import { failingRelease } from './failing-releases.js';
import { RecentRequests } from './recent-requests.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a version that goes wrong after its deployment has succeeded', () => {
  let stage: Stage;
  function troubleAfter(...lines: string[]): string | undefined {
    for (const line of lines) stage.run(line);
    const { view, nowMs } = stage.world;
    return troubleSince({ view, nowMs, requests: stage.visitors?.requests }, historyOf(view, 'shop').at(-1)!);
  }

  beforeEach(() => {
    stage = new Stage();
    expect(troubleAfter('deploy api:1 web:1,site,after=api', 'run 20')).to.equal(undefined);
  });

  it('is reported while it has no task, and in a crash loop until it has run twice as long', () => {
    expect(troubleAfter('crash web')).to.contain('shop_web has no running task');
    expect(troubleAfter('run 20')).to.equal(undefined);
    expect(troubleAfter('crash web', 'run 8')).to.contain('shop_web keeps crashing');
    expect(troubleAfter('run 60')).to.equal(undefined);
  });

  it('is reported while its scheduled runs fail, also after a repeated deployment, unless it is paused or changed', () => {
    const deploy = 'deploy api:1 web:1,site,after=api report:crash,cron,job';
    const failing = 'shop_report fails its scheduled runs';
    expect(troubleAfter(deploy, 'quietly 70')).to.equal(undefined);
    expect(troubleAfter('quietly 60')).to.contain(failing);
    expect(troubleAfter('pause-cron report')).to.equal(undefined);
    expect(troubleAfter('resume-cron report')).to.contain(failing);
    expect(troubleAfter(deploy, 'quietly 10')).to.contain(failing);
    expect(troubleAfter('update report:done', 'quietly 2')).to.equal(undefined);
    expect(troubleAfter('quietly 180')).to.equal(undefined);
  });

  for (const [when, before] of [
    ['since', []],
    ['also before', ['quietly 20', 'deploy api:1 web:2,site,after=api', 'quietly 90']],
  ] as const)
    it(`is reported while a quarter of its requests fail, ${when} its deployment`, () => {
      let [sent, isBroken] = [0, true];
      stage.visitors = new Visitors(4, () => (sent++ % 4 === 0 && isBroken ? 'error' : 'ok'));
      expect(troubleAfter(...before, 'quietly 10')).to.contain('shop_web fails its requests');
      isBroken = false;
      expect(troubleAfter('quietly 10')).to.equal(undefined);
    });

  it('does not miss a migration that an undo with data has removed on purpose', () => {
    const deploy = (tag: number) => `deploy api:${tag},volume web:1,site m:done${tag},no-restart,volume`;
    troubleAfter(deploy(1), 'run 40', `${deploy(2)} snapshot=yes`, 'run 2', 'data done', 'run 40');
    expect(troubleAfter('undo data=yes', 'data stop', 'run 20', 'data done', 'run 60')).to.equal(undefined);
    expect(historyOf(stage.world.view, 'shop').at(-1)).to.include({ kind: 'undo', state: 'succeeded' });
    expect(stage.world.view.serviceByName('shop_m')).to.equal(undefined);
  });

  it('is reported while a paused node keeps the old version of a global service', () => {
    const deploy = (tag: number) => `deploy api:1 web:1,site,after=api agent:${tag},global`;
    expect(troubleAfter('node n2', deploy(1), 'run 20', 'pause n2')).to.equal(undefined);
    expect(troubleAfter(deploy(2), 'run 30')).to.contain('keeps its old version on the paused node n2');
    stage.world.patchNode('n2' as NodeId, { spec: { Role: 'worker', Availability: 'active' } });
    expect(troubleAfter('run 30')).to.equal(undefined);
  });

  it('is reported while no visitor can reach its route', () => {
    expect(troubleAfter('gateway down')).to.contain('shop_web cannot be reached at');
    expect(troubleAfter('gateway up')).to.equal(undefined);
  });

  it('is reported if its first requests all fail, within a second of the end', () => {
    let answer: Answer = 'avoided';
    stage.visitors = new Visitors(8, () => answer);
    troubleAfter('deploy api:1 web:2,site,after=api');
    while (historyOf(stage.world.view, 'shop').at(-1)!.state === 'running') troubleAfter('run 0.5');
    answer = 'error';
    troubleAfter('run 0.5');
    answer = 'avoided';
    expect(troubleAfter('run 30')).to.contain('shop_web fails its requests');
  });

  it('is still reported, and fails a repeated deployment, once it has fallen asleep', () => {
    let answer: Answer = 'ok';
    stage.visitors = new Visitors(2, () => answer);
    const deploy = 'deploy api:1 web:2,site,sleeps,after=api';
    expect(troubleAfter(deploy, 'run 40')).to.equal(undefined);
    answer = 'error';
    troubleAfter('run 10');
    answer = 'avoided';
    expect(troubleAfter('sleep web', 'run 90')).to.contain('shop_web fails its requests');
    troubleAfter(deploy, 'run 90');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
  });

  it('is reported until the task that follows a crash has outlived the monitor time', () => {
    troubleAfter('run 120', 'crash web');
    const seen = Array.from({ length: 30 }, () => troubleAfter('run 0.5')?.split('.')[0]);
    expect([...new Set(seen)]).to.deep.equal([
      'service shop_web has no running task',
      'service shop_web has only just restarted after a crash',
      undefined,
    ]);
  });

  it('is reported once two replicas have each crashed soon after their start', () => {
    troubleAfter('deploy api:2,replicas=2 web:1,site,after=api', 'run 40');
    expect(troubleAfter('crash api', 'run 8')).to.contain('shop_api keeps crashing');
    expect(troubleAfter('run 120')).to.equal(undefined);
  });

  for (const [bad, text] of [
    ['error', 'fails its requests'],
    ['none', 'unanswered'],
  ] as const)
    it(`is reported while its visitors' answer is "${bad}"`, () => {
      let answer: Answer = 'ok';
      stage.visitors = new Visitors(4, () => answer);
      expect(troubleAfter('run 20')).to.equal(undefined);
      answer = bad;
      for (let count = 0; count < 4; count++) expect(troubleAfter('run 12')).to.contain(text);
      answer = 'ok';
      expect(troubleAfter('run 90')).to.equal(undefined);
    });

  it('is reported at every moment while its errors come in runs', () => {
    let count = 0;
    stage.visitors = new Visitors(2, () => (count++ % 30 < 18 ? 'error' : 'ok'));
    stage.run('run 30');
    for (let looks = 0; looks < 30; looks++) expect(troubleAfter('run 0.5')).to.contain('fails its requests');
  });

  it('is reported once it has been removed', () => {
    expect(troubleAfter('remove web', 'run 5')).to.equal('service shop_web has been removed');
  });

  it('is not blamed for a stop by hand', () => {
    expect(troubleAfter('scale web 0', 'run 10')).to.equal(undefined);
  });

  it('is not cleared by a pause of its visitors, or by deploying it again', () => {
    let answer: Answer = 'error';
    stage.visitors = new Visitors(4, () => answer);
    stage.run('run 20');
    answer = 'avoided';
    expect(troubleAfter('run 100')).to.contain('fails its requests');
    troubleAfter('deploy api:1 web:1,site,after=api', 'run 60');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
    troubleAfter('deploy api:2 web:1,site,after=api', 'run 90');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('succeeded');
  });

  it('is cleared by its last requests', () => {
    let answer: Answer = 'error';
    stage.visitors = new Visitors(4, () => answer);
    stage.run('run 30');
    answer = 'ok';
    stage.run('run 5');
    answer = 'avoided';
    expect(troubleAfter('run 100')).to.equal(undefined);
  });

  for (const bad of ['error', 'abandoned'] as const)
    it(`is not forgotten by a new leader while nobody visits (${bad})`, () => {
      let answer: Answer = bad;
      stage.visitors = new Visitors(4, () => answer);
      stage.run('run 4');
      answer = 'avoided';
      stage.visitors.requests = new RecentRequests(stage.world.nowMs);
      expect(troubleAfter('run 20')).to.contain('fails its requests');
      for (const state of ['failed', 'succeeded']) {
        troubleAfter('deploy api:1 web:1,site,after=api', 'run 60');
        expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal(state);
        answer = 'ok';
      }
    });

  it('is reported after a change by hand too', () => {
    stage.visitors = new Visitors(4, () => 'error');
    expect(troubleAfter('scale web 2', 'run 20')).to.contain('fails its requests, after a change');
  });

  for (const [pause, visits] of [
    [18, 7],
    [90, 5],
  ] as const)
    it(`fails a repeated deployment after ${visits} errors that were ${pause} s apart`, () => {
      let due = 0;
      stage.visitors = new Visitors(1, () => (due-- > 0 ? 'error' : 'avoided'));
      stage.run('run 10');
      for (let count = 0; count < visits; count++) {
        due = 1;
        stage.run(`run ${pause}`);
      }
      expect(troubleAfter()).to.contain('fails its requests');
      troubleAfter('deploy api:1 web:1,site,after=api', 'run 60');
      expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
    });

  for (const pause of [70, 1_000])
    it(`is not cleared by adding another service ${pause} s after its last visitor`, () => {
      let answer: Answer = 'error';
      stage.visitors = new Visitors(4, () => answer);
      stage.run('run 10');
      answer = 'avoided';
      troubleAfter(`run ${pause}`, 'deploy api:1 extra:1 web:1,site,after=api', 'run 90');
      expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
    });

  it('fails an undo that only scales it back, also under a new leader', () => {
    let answer: Answer = 'error';
    stage.visitors = new Visitors(4, () => answer);
    stage.run('run 10');
    answer = 'avoided';
    troubleAfter('deploy api:1 web:1,site,after=api,replicas=2,one-by-one', 'run 60', 'undo', 'run 60');
    stage.visitors.requests = new RecentRequests(stage.world.nowMs);
    troubleAfter('undo', 'run 60');
    expect(historyOf(stage.world.view, 'shop').at(-1)).to.include({ kind: 'undo', state: 'failed' });
  });

  it('fails an undo that only takes back a later change of another service', () => {
    let answer: Answer = 'error';
    troubleAfter('deploy api:1 side:1 web:1,site,after=api', 'run 30');
    stage.visitors = new Visitors(4, () => answer);
    stage.run('run 10');
    answer = 'avoided';
    troubleAfter('run 70', 'deploy api:1 side:2 web:1,site,after=api', 'run 90', 'undo', 'run 90');
    expect(historyOf(stage.world.view, 'shop').findLast(({ causedBy }) => !causedBy)).to.include({
      kind: 'undo',
      state: 'failed',
    });
  });

  it('is not the version that the advised undo returns to', () => {
    troubleAfter('deploy api:1 web:2,site,after=api', 'run 30');
    stage.visitors = new Visitors(4, () => 'error');
    troubleAfter('run 10', 'deploy api:1 web:2,site,after=api,replicas=2', 'run 60');
    const [found] = deploymentFindings(stage.world.view, stage.world.nowMs);
    expect(found!.commands.join()).to.contain('undo shop --to 1');
  });

  for (const fault of ['errors', 'crashes', 'nothing'])
    it(`is known to an undo after its fix has been deployed (${fault})`, () => {
      let answer: Answer = fault === 'errors' ? 'error' : 'ok';
      troubleAfter('deploy api:1 web:2,site,after=api', 'run 30');
      stage.visitors = new Visitors(4, () => answer);
      if (fault === 'crashes') troubleAfter('crash web', 'run 20', 'crash web');
      troubleAfter('run 8', 'deploy api:1 web:3,site,after=api');
      answer = 'ok';
      troubleAfter('run 90', 'undo');
      const { restores, notes } = historyOf(stage.world.view, 'shop').at(-1)!;
      expect(restores).to.equal(2);
      expect(notes.join().includes('undo shop --to 1')).to.equal(fault !== 'nothing');
    });

  it('is not blamed for the requests that fail while its node is down', () => {
    stage.visitors = new Visitors(4, () => 'error');
    troubleAfter('run 20');
    expect(failingRelease(stage.world.view, 'shop', stage.world.nowMs)).to.equal(1);
    troubleAfter('cut-off n1', 'run 5');
    expect(failingRelease(stage.world.view, 'shop', stage.world.nowMs)).to.equal(undefined);
  });

  it('is reported if undos that change nothing come between its failed requests', () => {
    let due = 0;
    troubleAfter('deploy api:1 web:2,site,after=api', 'run 30', 'undo', 'run 30');
    stage.visitors = new Visitors(1, () => (due-- > 0 ? 'error' : 'avoided'));
    stage.run('run 20');
    for (let count = 0; count < 5; count++) {
      troubleAfter('undo', 'run 20');
      due = 1;
      stage.run('run 3');
    }
    expect(troubleAfter()).to.contain('fails its requests');
  });
});
