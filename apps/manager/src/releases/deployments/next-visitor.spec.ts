import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

/** A visitor comes every 10 s. The new version's answers are `.` for a success and `x` for status 500, and then the visitors leave. */
function outcomeOf(release: string, answers: string): string {
  const stage = new Stage();
  let [ticks, asked] = [0, 0];
  stage.visitors = new Visitors(1, (...tags) => {
    if (++ticks % 20 !== 0) return 'avoided';
    if (!tags.includes('2')) return 'ok';
    return ({ '.': 'ok', x: 'error' } as const)[answers[asked++]!] ?? 'avoided';
  });
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
  for (const line of [
    'deploy api:1 web:1,site,arg=http://api',
    'quietly 45',
    `deploy ${release},site,arg=http://api`,
  ])
    stage.run(line);
  while (latest().state === 'running') stage.run('quietly 1');
  const isWarned = latest().state === 'succeeded' && stage.run('warnings').includes('5xx');
  return isWarned ? 'warned' : latest().state;
}

describe("a quiet site's release that fails only some requests", () => {
  for (const release of ['api:2 web:1', 'api:1 web:2'])
    for (const [answers, outcome] of [
      ['......', 'succeeded'],
      ['x.....', 'succeeded'],
      ['xx.....', 'warned'],
      ['xx.', 'warned'],
      ['xxx.xxxxxxxx', 'failed'],
      ['x.xx..xxxxxxxx', 'failed'],
    ])
      it(`has ${outcome} with ${release} and the answers ${answers}`, () => {
        expect(outcomeOf(release, answers!)).to.equal(outcome);
      });
});
