import { findRollout, latestRollout } from '#libs/orchestrator';
import { expect } from 'chai';
import { undoTarget } from './history.js';
import { Stage } from './testing/stage.js';
import { Visitors, type Answer } from './testing/visitors.js';

describe('an undo by hand, on a site with visitors', () => {
  const firstFails = (tag: string): Answer => (tag === '1' ? 'error' : 'ok');
  let count = 0;
  const table: [what: string, settings: string, answer: typeof firstFails, outcome: string, tag: string][] = [
    ['is taken back if the earlier version fails', 'replicas=2,one-by-one', firstFails, 'rolled-back', '2'],
    ['is taken back for a sole stop-first replica', 'in-turn', firstFails, 'rolled-back', '2'],
    ['only fails if that version has had the data', 'volume', firstFails, 'failed', '1'],
    ['succeeds if that version works', 'in-turn', () => 'ok', 'succeeded', '1'],
    [
      'succeeds if it fails only some requests',
      'in-turn',
      (tag) => (count++ % 3 ? firstFails(tag) : 'ok'),
      'succeeded',
      '1',
    ],
    ['succeeds if the site was failing before', 'in-turn', () => 'error', 'succeeded', '1'],
  ];
  for (const [what, settings, answer, outcome, tag] of table)
    it(what, () => {
      const stage = new Stage();
      const web = () => stage.world.view.serviceByName('shop_web')!;
      for (const each of [1, 2])
        for (const line of [`deploy web:${each},site,${settings}`, 'run 30']) stage.run(line);
      stage.visitors = new Visitors(60, answer);
      for (const line of ['run 10', 'undo-service web']) stage.run(line);
      const { id } = latestRollout(stage.world.view, web());
      stage.run('run 60');
      expect(findRollout(stage.world.view, id)?.state).to.equal(outcome);
      expect(new Set(stage.run('show').match(/(?<=demo:)\w+(?= running)/g))).to.deep.equal(new Set(tag));
    });
});

describe("a stack's undo after a change by hand", () => {
  for (const [answer, target] of [
    ['error', 2],
    ['ok', 1],
  ] as const)
    it(`returns to deployment ${target} if the changed site answers with ${answer}`, () => {
      const stage = new Stage();
      stage.visitors = new Visitors(4, (tag) => (tag === '3' ? answer : 'ok'));
      for (const line of ['deploy web:1,site', 'deploy web:2,site', 'update web:3'])
        for (const each of [line, 'run 30']) stage.run(each);
      expect(undoTarget(stage.world.view, 'shop').number).to.equal(target);
    });
});
