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
      const { id } = latestRollout(web());
      stage.run('run 60');
      expect(findRollout(stage.world.view, id)?.state).to.equal(outcome);
      expect(new Set(stage.run('show').match(/(?<=demo:)\w+(?= running)/g))).to.deep.equal(new Set(tag));
    });
});

describe('a failing undo by hand of a service with data', () => {
  function undone(first: string, second: string): Stage {
    const stage = new Stage();
    const hasFault = (): boolean =>
      stage.world.view.serviceByName('shop_web')!.spec.TaskTemplate.ContainerSpec!.Args![0] === 'a';
    for (const line of [
      `deploy web:${first},site,volume,arg=a`,
      'run 30',
      `deploy web:${second},site,volume,arg=b`,
      'run 30',
    ])
      stage.run(line);
    stage.visitors = new Visitors(4, () => (hasFault() ? 'error' : 'ok'));
    for (const line of ['run 10', 'undo-service web', 'run 30']) stage.run(line);
    return stage;
  }
  const webOf = ({ world }: Stage) => world.view.serviceByName('shop_web')!;

  it('is taken back if the image is the same', () => {
    expect(webOf(undone('1', '1')).spec.TaskTemplate.ContainerSpec!.Args).to.deep.equal(['b']);
  });

  it('otherwise names a command that returns', () => {
    const stage = undone('1', '2');
    expect(webOf(stage).updateStatus?.message).to.include('run "enxame rollout undo shop_web --to 2"');
    for (const line of ['undo-service web to=2', 'run 30']) stage.run(line);
    expect(stage.run('show')).to.equal('web: demo:2 running');
  });
});

describe("a stack's undo after a change by hand", () => {
  for (const [change, bad, target] of [
    ['web:3', ['3'], 2],
    ['api:3', ['3'], 2],
    ['web:3', [], 1],
    ['web:3', ['2', '3'], 1],
    ['api:3', ['2', '3'], 1],
  ] as [string, string[], number][])
    it(`returns to deployment ${target} after ${change}, if the versions [${bad}] fail`, () => {
      const stage = new Stage();
      for (const tag of [1, 2])
        for (const line of [`deploy api:${tag} web:${tag},site`, 'run 30']) stage.run(line);
      stage.visitors = new Visitors(4, (...tags) => (tags.some((tag) => bad.includes(tag)) ? 'error' : 'ok'));
      for (const line of ['run 20', `update ${change}`, 'run 30']) stage.run(line);
      expect(undoTarget(stage.world.view, 'shop').number).to.equal(target);
    });

  for (const [answer, spec] of [
    ['error', 'demo:1'],
    ['ok', 'demo:2'],
  ] as const)
    it(`and another release returns to ${spec}, if the changed site answered with ${answer}`, () => {
      const stage = new Stage();
      stage.visitors = new Visitors(4, (tag) => (tag === '2' ? answer : 'ok'));
      for (const line of ['deploy web:1,site', 'update web:2', 'deploy web:3,site', 'undo'])
        for (const each of [line, 'run 40']) stage.run(each);
      expect(stage.run('spec web')).to.equal(`spec: ${spec}`);
    });
});
