import { expect } from 'chai';
import { deploymentFindings } from './deployment-findings.js';
import { Stage } from './testing/stage.js';

describe('the status of an undo with data', () => {
  it('is a problem once it has kept services stopped for a while, and names the way out', () => {
    const stage = new Stage();
    const after = (...lines: string[]) => {
      for (const line of lines) stage.run(line);
      const { view, nowMs } = stage.world;
      return deploymentFindings(view, nowMs).map(({ what, commands }) => [what, ...commands]);
    };
    after('deploy web:1 db:a,volume', 'quietly 10');
    after('deploy web:2 db:a,volume snapshot=yes', 'data done', 'quietly 10');
    expect(after('undo data=yes', 'quietly 20')).to.deep.equal([]);
    expect(after('data stop', 'quietly 3')).to.deep.equal([]);
    const [[what, ...commands] = []] = after('quietly 20');
    expect(what).to.include('Deployment 3 of shop, an undo with data, keeps shop_db, shop_web stopped');
    expect(commands).to.deep.equal([
      'enxame stack cancel shop   # to start them again, with their data unchanged',
      'enxame stack status shop',
    ]);
    expect(after('cancel', 'quietly 20')).to.deep.equal([]);
  });
});

describe('the advice after an undo has failed', () => {
  it('skips a release that an earlier undo took back', () => {
    const stage = new Stage();
    for (const line of [
      'deploy web:1',
      'deploy web:2',
      'deploy web:3',
      'undo',
      'remove web',
      'spoil 2 bad',
      'undo',
    ])
      for (const each of [line, 'run 90']) stage.run(each);
    const commands = deploymentFindings(stage.world.view, stage.world.nowMs).flatMap((each) => each.commands);
    expect(commands.at(-1)).to.include('enxame stack undo shop --to 1 ');
  });
});
