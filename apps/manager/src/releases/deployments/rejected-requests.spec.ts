import { expect } from 'chai';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('a release that replaces a site’s tasks in turn', () => {
  const cases: [answer: Answer, warning: RegExp][] = [
    ['not-found', /its last \d+ requests got a 4xx status/],
    ['ok', /no warning/],
  ];
  for (const [answer, warning] of cases)
    it(`${answer === 'ok' ? 'does not warn' : 'warns'} if the new version's answer is ${answer}`, () => {
      const stage = new Stage();
      stage.visitors = new Visitors(2, (web) => (web === '1' ? 'ok' : answer));
      for (const line of [
        'deploy web:1,site,replicas=2,in-turn',
        'run 40',
        'deploy web:2,site,replicas=2,in-turn',
        'run 40',
      ])
        stage.run(line);
      expect(stage.run('warnings')).to.match(warning);
    });
});
