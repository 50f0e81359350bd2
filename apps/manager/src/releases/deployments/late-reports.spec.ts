import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('a release whose only gateway stops reporting', () => {
  for (const [tag, silentSeconds, during, state] of [
    ['3', 40, 'running', 'failed'],
    ['2', 40, 'running', 'succeeded'],
    ['2', 80, 'succeeded', 'succeeded'],
  ] as const)
    it(`is ${during} after ${silentSeconds} s of silence, and has ${state} with version ${tag}`, () => {
      const stage = new Stage();
      const visitors = (stage.visitors = new Visitors(2, (web) => (web === '3' ? 'error' : 'ok')));
      const stateAfter = (...lines: string[]): string => {
        for (const line of lines) stage.run(line);
        return historyOf(stage.world.view, 'shop').at(-1)!.state;
      };
      stateAfter('deploy web:1,site,volume', 'quietly 30');
      visitors.isSilent = true;
      expect(stateAfter(`deploy web:${tag},site,volume`, `quietly ${silentSeconds}`)).to.equal(during);
      expect(stage.run('warnings').includes('stopped reporting')).to.equal(during === 'succeeded');
      visitors.isSilent = false;
      expect(stateAfter('quietly 60')).to.equal(state);
    });
});
