import { expect } from 'chai';
import { crashingSince } from './changes-since.js';
import { deploymentFindings } from './deployment-findings.js';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('an undo to a version that kept crashing after its monitor time', () => {
  let stage: Stage;
  const play = (...lines: string[]): void => lines.forEach((line) => stage.run(line));
  const crash = (times: number): void => {
    for (let count = 0; count < times; count++) play('run 20', 'crash web');
  };
  const outcome = () => historyOf(stage.world.view, 'shop').at(-1)!.state;

  beforeEach(() => {
    stage = new Stage();
    play('deploy web:1', 'run 10', 'deploy web:2');
    crash(3);
    play('run 7', 'deploy web:3', 'run 10', 'undo');
  });

  it('succeeds only when that has run twice as long', () => {
    play('run 20');
    expect(outcome()).to.equal('running');
    play('run 30');
    expect(outcome()).to.equal('succeeded');
  });

  it('fails if it crashes again', () => {
    crash(6);
    expect(historyOf(stage.world.view, 'shop')[3]!.state).to.equal('failed');
    const { view, nowMs } = stage.world;
    expect(
      deploymentFindings(view, nowMs)
        .flatMap(({ commands }) => commands)
        .join(),
    ).to.contain('--to 3');
  });
});

describe('a version that crashes after its deployment has succeeded', () => {
  const loop = ['run 20', 'crash web', 'run 20', 'crash web', 'run 8'];
  for (const [when, lines, expected] of [
    ['while no task is left', ['crash web'], ['shop_web']],
    ['between two crashes of a loop', loop, ['shop_web']],
    ['after a single crash', ['crash web', 'run 8'], []],
    ['once it has run twice as long', [...loop, 'run 60'], []],
  ] as const)
    it(`is ${expected.length > 0 ? '' : 'not '}reported ${when}`, () => {
      const stage = new Stage();
      for (const line of ['deploy web:1', 'run 10', ...lines]) stage.run(line);
      const { view, nowMs } = stage.world;
      expect(crashingSince(view, historyOf(view, 'shop').at(-1)!, nowMs)).to.deep.equal(expected);
    });
});
