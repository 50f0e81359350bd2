import { publishedPortsOf } from '#libs/compose/changes';
import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('a handover whose successor fails', () => {
  const rename = 'q:crash,port=8080 prune=service:p:first';
  const table: [what: string, before: string, after: string, said: string, owner: string][] = [
    ['is undone if it is a rename', 'p:1,port=8080', rename, 'an undo to deployment 1, succeeded', 'p'],
    ['stays after a job', 'p:1,port=8080', `m:done,job ${rename}`, 'p has made way for q', 'q'],
    ['stays beside another change', 'p:1,port=8080 r:1', `r:2 ${rename}`, 'p has made way for q', 'q'],
    [
      'stays if a new image has had the data',
      'p:1,port=8080,volume',
      rename.replace(' ', ',volume '),
      'p has made way for q',
      'q',
    ],
    [
      'returns the port from a new service',
      'p:1,port=8080',
      'p:2 q:crash,port=8080',
      'p has port 8080 again',
      'p',
    ],
    [
      'returns the port from a service that is rolled back',
      'p:1,port=8080 q:1',
      'p:2 q:crash,port=8080',
      'p has port 8080 again',
      'p',
    ],
    [
      'returns the port that a skipped service never took',
      'p:1,port=8080',
      'm:crash,job p:2 q:2,port=8080,after=m',
      'p has port 8080 again',
      'p',
    ],
  ];
  for (const [what, before, after, said, owner] of table)
    it(what, () => {
      const stage = new Stage();
      const output = [`deploy ${before}`, 'run 10', `deploy ${after}`, 'run 40'].map((line) =>
        stage.run(line),
      );
      expect(output.join()).to.include(said);
      const owners = [...stage.world.view.services.all()].filter(
        ({ spec }) => publishedPortsOf(spec).length > 0,
      );
      expect(owners.map(({ spec }) => spec.Name)).to.deep.equal([`shop_${owner}`]);
    });
});
