import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { newFaults, withTallied, type Tally } from './new-faults.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('a release with one broken page', () => {
  for (const [answer, every, warning] of [
    ['error', 12, 'got a 5xx status'],
    ['error', 30, 'got a 5xx status'],
    ['not-found', 12, 'got a 4xx status'],
    ['none', 12, 'got no answer'],
  ] as const)
    for (const isNew of [true, false])
      it(`${isNew ? 'warns' : 'does not warn'} of "${answer}" for one request in ${every}, which is ${isNew ? 'new' : 'as before'}`, () => {
        const stage = new Stage();
        let sent = 0;
        stage.visitors = new Visitors(10, (tag) =>
          ++sent % every === 0 && (tag === '2' || !isNew) ? answer : 'ok',
        );
        for (const line of ['deploy web:1,site', 'quietly 330', 'deploy web:2,site', 'quietly 330'])
          stage.run(line);
        expect(historyOf(stage.world.view, 'shop').map(({ state }) => state)).to.deep.equal([
          'succeeded',
          'succeeded',
        ]);
        expect(stage.run('warnings').includes(warning)).to.equal(isNew);
      });
});

describe('a release without new tasks after which a quiet page is broken', () => {
  for (const [answer, warning] of [
    ['not-found', 'got a 4xx status'],
    ['none', 'got no answer'],
  ] as const)
    it(`waits until it can warn of "${answer}"`, () => {
      const stage = new Stage();
      let [sent, isBroken] = [0, false];
      stage.visitors = new Visitors(5, () => (++sent % 12 === 0 && isBroken ? answer : 'ok'));
      for (const line of ['deploy web:1,site', 'quietly 30', 'deploy web:1,site,private']) stage.run(line);
      isBroken = true;
      stage.run('quietly 90');
      expect(stage.run('warnings')).to.include(warning);
    });
});

describe('ten requests that wait for a new release', () => {
  for (const [seconds, isWarned] of [
    [0.01, true],
    [20, false],
  ] as const)
    it(`are ${isWarned ? 'a' : 'no'} fault if the last release took ${seconds} s for each`, () => {
      const batch = { requests: 1, errors: 0, rejected: 0, unanswered: 0, stuck: 0, hasOwnError: false };
      let tally: Tally | undefined;
      for (let atMs = 0; atMs < 60_000; atMs += 1_000)
        tally = withTallied(tally, { ...batch, atMs, seconds }, { version: '1', isReleased: true });
      tally = withTallied(tally, { ...batch, atMs: 60_000, stuck: 10 }, { version: '2', isReleased: false });
      expect(newFaults(tally, 70_000)?.text !== undefined).to.equal(isWarned);
    });
});
