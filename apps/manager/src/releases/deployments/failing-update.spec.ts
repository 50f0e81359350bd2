import type { StoreEvent } from '#libs/model';
import { latestRollout, specHistory } from '#libs/orchestrator';
import { expect } from 'chai';
import { describeChanges } from '../../problems/events/describe-changes.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('an update by hand whose requests fail', () => {
  let stage: Stage;
  let isBroken: (tag: string) => boolean;
  function outcomesAfter(...lines: string[]): unknown[] {
    for (const line of lines) stage.run(line);
    const { view } = stage.world;
    const web = view.serviceByName('shop_web')!;
    return [latestRollout(web).state, specHistory(view, web).at(-1)!.outcome];
  }

  beforeEach(() => {
    stage = new Stage();
    isBroken = (tag) => tag === '2';
    stage.visitors = new Visitors(2, (tag) => (isBroken(tag) ? 'error' : 'ok'));
  });

  for (const shape of ['replicas=1', 'replicas=3,one-by-one'])
    it(`fails with ${shape} and in a retry, but completes as in Swarm`, () => {
      outcomesAfter(`deploy web:1,site,${shape}`, 'quietly 20');
      expect(outcomesAfter('update web:2', 'quietly 30')).to.deep.equal(['failed', 'failed']);
      expect(stage.world.view.serviceByName('shop_web')!.updateStatus?.state).to.equal('completed');
      expect(stage.run('show')).to.not.include('demo:1');
      expect(outcomesAfter('update web:2', 'quietly 30')).to.deep.equal(['failed', 'failed']);
      isBroken = () => false;
      expect(outcomesAfter('quietly 2', 'update web:2', 'quietly 30')).to.deep.equal([
        'succeeded',
        'succeeded',
      ]);
    });

  for (const answer of ['timeout', 'abandoned', 'not-found'] satisfies Answer[])
    it(`fails if all requests to its tasks end as ${answer}`, () => {
      stage.visitors = new Visitors(2, (tag) => (tag === '2' ? answer : 'ok'));
      outcomesAfter('deploy web:1,site', 'quietly 20');
      expect(outcomesAfter('update web:2', 'quietly 90')).to.deep.equal(['failed', 'failed']);
    });

  it('waits for the first answer, and then succeeds', () => {
    let isSlow = true;
    stage.visitors = new Visitors(1, (tag) => (tag === '2' && isSlow ? 'none' : 'ok'));
    outcomesAfter('deploy web:1,site', 'quietly 20');
    expect(outcomesAfter('update web:2', 'quietly 30')[0]).to.equal('running');
    isSlow = false;
    expect(outcomesAfter('quietly 2')).to.deep.equal(['succeeded', 'succeeded']);
  });

  for (const answer of ['timeout', 'not-found'] satisfies Answer[])
    it(`fails if all requests end as ${answer} after a route's label has changed`, () => {
      const live = () => stage.world.view.serviceByName('shop_web')!;
      stage.visitors = new Visitors(2, () => ('enxame.http.timeout' in live().spec.Labels! ? answer : 'ok'));
      outcomesAfter('deploy web:1,site', 'quietly 20');
      const { id, spec } = live();
      stage.world.updateService(id, { ...spec, Labels: { ...spec.Labels, 'enxame.http.timeout': '60s' } });
      expect(outcomesAfter('quietly 90')).to.deep.equal(['failed', 'failed']);
    });

  for (const gap of [1, 10])
    it(`fails if one request in ${gap / 2} s hangs once the gateways use a route's new label`, () => {
      let [visits, hangs] = [0, false];
      stage.visitors = new Visitors(1, () => (visits++ % gap > 0 ? 'avoided' : hangs ? 'timeout' : 'ok'));
      outcomesAfter('deploy web:1,site', 'quietly 20');
      const { id, spec } = stage.world.view.serviceByName('shop_web')!;
      stage.world.updateService(id, { ...spec, Labels: { ...spec.Labels, 'enxame.http.timeout': '60s' } });
      stage.run('quietly 2.5');
      [visits, hangs] = [0, true];
      expect(outcomesAfter('quietly 90')).to.deep.equal(['failed', 'failed']);
    });

  it('is no success in the events either', () => {
    outcomesAfter('deploy web:1,site', 'quietly 20');
    const messages: string[] = [];
    stage.world.checkers.push((earlier, view) => {
      const [before, after] = [earlier, view].map((each) => each.serviceByName('shop_web')!);
      const changes = [{ table: 'services', id: after!.id, before, after }];
      const event = { index: view.index, atMs: 0, changes } as unknown as StoreEvent;
      messages.push(...describeChanges(event, view).map(({ message }) => message));
    });
    outcomesAfter('update web:2', 'quietly 30');
    expect(messages.join()).to.include('has replaced its tasks, but failed').and.not.include('is complete');
  });

  for (const breaks of [true, false])
    it(`${breaks ? 'fails' : 'succeeds'} if only a route's label changes, and ${breaks ? 'breaks them' : 'they work'}`, () => {
      const labels = () => stage.world.view.serviceByName('shop_web')!.spec.Labels!;
      isBroken = () => breaks && 'enxame.http.timeout' in labels();
      outcomesAfter('deploy web:1,site', 'quietly 20');
      const { id, spec } = stage.world.view.serviceByName('shop_web')!;
      stage.world.updateService(id, { ...spec, Labels: { ...spec.Labels, 'enxame.http.timeout': '1s' } });
      expect(outcomesAfter('quietly 2')[0]).to.equal('running');
      expect(outcomesAfter('quietly 10')).to.deep.equal(Array(2).fill(breaks ? 'failed' : 'succeeded'));
      expect(outcomesAfter('undo-service web', 'quietly 10')).to.deep.equal(['succeeded', 'succeeded']);
      expect(labels()).to.not.have.property('enxame.http.timeout');
    });

  it('succeeds if it repairs such a label, although the visitors have left', () => {
    outcomesAfter('deploy web:1,site', 'quietly 20');
    const { id, spec } = stage.world.view.serviceByName('shop_web')!;
    const relabel = (value: string) =>
      stage.world.updateService(id, { ...spec, Labels: { ...spec.Labels, 'enxame.http.timeout': value } });
    relabel('1s');
    isBroken = () => true;
    expect(outcomesAfter('quietly 10')[0]).to.equal('failed');
    stage.visitors = undefined;
    relabel('9s');
    expect(outcomesAfter('quietly 10')[0]).to.equal('succeeded');
  });

  it('succeeds if they recover before its end', () => {
    outcomesAfter('deploy web:1,site', 'quietly 20', 'update web:2', 'quietly 5');
    expect(stage.world.view.serviceByName('shop_web')!.rollouts!.at(-1)!.failsRequests).to.equal(true);
    isBroken = () => false;
    expect(outcomesAfter('quietly 30')).to.deep.equal(['succeeded', 'succeeded']);
  });

  it('succeeds with the failure action continue', () => {
    outcomesAfter('deploy web:1,site,continue', 'quietly 20');
    expect(outcomesAfter('update web:2', 'quietly 30')).to.deep.equal(['succeeded', 'succeeded']);
  });

  it('is followed by an undo to the version that worked', () => {
    outcomesAfter(
      'deploy web:1,site',
      'quietly 20',
      'update web:2',
      'quietly 30',
      'update web:3',
      'quietly 30',
    );
    outcomesAfter('undo-service web', 'quietly 30');
    expect(stage.run('spec web')).to.equal('spec: demo:1');
  });
});
