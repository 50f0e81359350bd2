import type { NodeId } from '#libs/model';
import { expect } from 'chai';
import { troubleSince } from './changes-since.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a version that goes wrong after its deployment has succeeded', () => {
  let stage: Stage;
  function troubleAfter(...lines: string[]): string | undefined {
    for (const line of lines) stage.run(line);
    const { view, nowMs } = stage.world;
    return troubleSince({ view, nowMs }, historyOf(view, 'shop').at(-1)!);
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

  for (const bad of ['error', 'abandoned'] as const)
    it(`is reported while its visitors' answer is "${bad}"`, () => {
      let answer: Answer = 'ok';
      stage.visitors = new Visitors(4, () => answer);
      expect(troubleAfter('run 20')).to.equal(undefined);
      answer = bad;
      stage.run('run 30');
      for (let count = 0; count < 4; count++) expect(troubleAfter('run 12')).to.contain('fails its requests');
      answer = 'ok';
      expect(troubleAfter('run 90')).to.equal(undefined);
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
    const { state, notUp } = historyOf(stage.world.view, 'shop').at(-1)!;
    expect([state, notUp?.length]).to.deep.equal(['succeeded', 1]);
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
      stage.run('run 10');
      answer = 'avoided';
      expect(troubleAfter('new-leader', 'run 20')).to.contain('fails its requests');
    });

  it('is reported after a change by hand too', () => {
    stage.visitors = new Visitors(4, () => 'error');
    expect(troubleAfter('scale web 2', 'run 20')).to.contain('fails its requests, after a change');
  });
});
