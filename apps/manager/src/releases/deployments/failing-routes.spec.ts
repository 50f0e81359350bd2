import { expect } from 'chai';
import { troubleSince } from './changes-since.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('a site with a busy route and a quiet one', () => {
  let stage: Stage;
  let quiet: NonNullable<Visitors['second']>;
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
  function deploy(tag: number): string {
    for (const line of [`deploy web:${tag},site,replicas=2,one-by-one`, 'quietly 90']) stage.run(line);
    return latest().state;
  }

  beforeEach(() => {
    stage = new Stage();
    quiet = (tag) => (tag === '2' ? 'error' : 'ok');
    stage.visitors = new Visitors(10, () => 'ok');
    let visits = 0;
    stage.visitors.second = (tag) => (visits++ % 3 === 0 ? quiet(tag) : 'avoided');
    expect(deploy(1)).to.equal('succeeded');
  });

  it('fails a release that breaks the quiet one, and its retry', () => {
    expect(deploy(2)).to.equal('failed');
    expect(latest().reason).to.include('on its route admin got a 5xx status');
    expect(deploy(2)).to.equal('failed');
  });

  for (const [answer, what] of [
    ['not-found', 'a 4xx status'],
    ['none', 'no answer'],
    ['abandoned', 'no answer'],
  ] as const) {
    it(`fails a release after which its requests end as ${answer}, and its retry, but not its fix`, () => {
      quiet = (tag) => (tag === '2' ? answer : 'ok');
      expect(deploy(2)).to.equal('failed');
      expect(latest().reason).to.include(`on its route admin got ${what}`);
      expect([deploy(2), deploy(3)]).to.deep.equal(['failed', 'succeeded']);
    });

    it(`accepts a release if its requests ended as ${answer} before too`, () => {
      quiet = () => answer;
      stage.run('quietly 60');
      expect(deploy(2)).to.equal('succeeded');
    });
  }

  it('accepts a release during which a few of its pages are missing', () => {
    let asked = 0;
    quiet = () => (asked++ % 4 === 0 ? 'ok' : 'not-found');
    expect(deploy(2)).to.equal('succeeded');
  });

  for (const answer of ['ok', 'avoided'] as const)
    it(`accepts the fix and the undo if its visitors are then ${answer}`, () => {
      quiet = (tag) => (tag === '2' ? 'error' : answer);
      expect([deploy(2), deploy(3), deploy(2)]).to.deep.equal(['failed', 'succeeded', 'failed']);
      for (const line of ['undo', 'quietly 60']) stage.run(line);
      expect([latest().kind, latest().state]).to.deep.equal(['undo', 'succeeded']);
    });

  it('only warns with the failure action continue', () => {
    stage.run('deploy web:2,site,replicas=2,continue');
    stage.run('quietly 90');
    expect(latest().state).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('got a 5xx status');
  });

  it('reports later failures in its status, and only warns the next release of them', () => {
    const trouble = () => {
      const { view, nowMs } = stage.world;
      return troubleSince({ view, nowMs, requests: stage.visitors!.requests }, latest());
    };
    expect(trouble()).to.equal(undefined);
    quiet = () => 'error';
    stage.run('quietly 10');
    expect(trouble()).to.include('fails the requests on its route admin');
    expect(deploy(3)).to.equal('succeeded');
    expect(stage.run('warnings')).to.include('on its route admin');
    quiet = () => 'ok';
    stage.run('quietly 2');
    expect(trouble()).to.equal(undefined);
  });
});
