import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a release that succeeds', () => {
  const first = 'api:1 web:1,site';
  for (const [what, earlier, later, release, isNoted] of [
    ['after the visitors have left', 'ok', 'avoided', 'api:1 web:2,site', true],
    ['with a new back end, after the visitors have left', 'ok', 'avoided', 'api:2 web:1,site', true],
    ['beside visitors', 'ok', 'ok', 'api:1 web:2,site', false],
    ['with only a new label, beside visitors', 'ok', 'ok', 'api:1 web:1,site,private', false],
    ['on a site that never had visitors', 'avoided', 'avoided', 'api:1 web:2,site', false],
    ['without a change', 'ok', 'avoided', first, false],
    ['and stops the site', 'ok', 'avoided', 'api:1 web:1,site,replicas=0', false],
  ] as const)
    it(`${what} ${isNoted ? 'says' : 'does not say'} that no visitor has tried it`, () => {
      const stage = new Stage();
      let answer: Answer = earlier;
      stage.visitors = new Visitors(1, () => answer);
      for (const line of [`deploy ${first}`, 'quietly 40']) stage.run(line);
      answer = later;
      for (const line of ['quietly 5', `deploy ${release}`, 'quietly 60']) stage.run(line);
      const { number, state, notes } = historyOf(stage.world.view, 'shop').at(-1)!;
      expect([
        number,
        state,
        notes.join().includes('No visitor tried this release of shop_web'),
      ]).to.deep.equal([2, 'succeeded', isNoted]);
    });
});

describe('a release that replaces no task of a visited stack', () => {
  it('fails if every page is missing after a change of its route', () => {
    const stage = new Stage();
    let answer: Answer = 'ok';
    stage.visitors = new Visitors(2, () => answer);
    for (const line of ['deploy web:1,site', 'quietly 30', 'deploy web:1,site,private']) stage.run(line);
    answer = 'not-found';
    stage.run('quietly 90');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.reason).to.include(
      'got a 4xx status, and worked before',
    );
  });

  it('is not proven by slow requests that began before it', () => {
    const stage = new Stage();
    let sinceChange = -Infinity;
    stage.visitors = new Visitors(1, () => (++sinceChange > 16 ? 'error' : 'ok'));
    stage.visitors.answerSeconds = 8;
    for (const line of ['deploy web:1,site', 'quietly 30', 'deploy web:1,site,private']) stage.run(line);
    sinceChange = 0;
    stage.run('quietly 90');
    expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
  });

  for (const [changed, release] of [
    ['web', 'api:1 web:1,site,pinned'],
    ['api', 'api:1,pinned web:1,site'],
  ])
    for (const [perVisit, visitsPerRequest] of [
      [20, 1],
      [1, 1],
      [1, 8],
    ] as const)
      it(`fails if a label of ${changed} breaks the requests, with ${perVisit} in ${visitsPerRequest} rounds`, () => {
        const stage = new Stage();
        const isChanged = (): boolean =>
          'enxame.volumes' in stage.world.view.serviceByName(`shop_${changed}`)!.spec.Labels!;
        let [visits, sinceChange] = [0, 0];
        stage.visitors = new Visitors(perVisit, () => {
          // The nodes need a moment to learn of the change.
          const answer = isChanged() && ++sinceChange > 3 * perVisit ? 'error' : 'ok';
          return visits++ % visitsPerRequest > 0 ? 'avoided' : answer;
        });
        for (const line of ['deploy api:1 web:1,site', 'quietly 41']) stage.run(line);
        expect(stage.run(`deploy ${release}`)).to.include('was started');
        stage.run('quietly 120');
        expect(historyOf(stage.world.view, 'shop').at(-1)!.state).to.equal('failed');
      });
});

describe('going back to an earlier route', () => {
  it('fails if the earlier one breaks every request', () => {
    const stage = new Stage();
    let sinceUndo = -Infinity;
    stage.visitors = new Visitors(2, () => (++sinceUndo > 4 ? 'error' : 'ok'));
    for (const line of ['deploy web:1,site', 'quietly 30', 'deploy web:1,site,private', 'quietly 30', 'undo'])
      stage.run(line);
    sinceUndo = 0;
    stage.run('quietly 90');
    expect(historyOf(stage.world.view, 'shop')[2]).to.include({ kind: 'undo', state: 'failed' });
  });

  for (const repair of ['undo', 'deploy web:1,site'])
    it(`succeeds by "${repair}" if that had broken every request, although the visitors have left`, () => {
      const stage = new Stage();
      let answer: Answer = 'ok';
      stage.visitors = new Visitors(2, () => answer);
      const stateAfter = (line: string, next: Answer): string => {
        answer = next;
        for (const each of [line, 'quietly 60']) stage.run(each);
        return historyOf(stage.world.view, 'shop').at(-1)!.state;
      };
      expect([
        stateAfter('deploy web:1,site', 'ok'),
        stateAfter('deploy web:1,site,private', 'error'),
        stateAfter(repair, 'avoided'),
      ]).to.deep.equal(['succeeded', 'failed', 'succeeded']);
    });
});
