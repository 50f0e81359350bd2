import { expect } from 'chai';
import { Stage } from './testing/stage.js';

describe('an automatic undo', () => {
  it('does not succeed while a service that it leaves unchanged is down', () => {
    const stage = new Stage();
    const play = (...lines: string[]): string => lines.map((line) => stage.run(line)).join();
    play('node n2', 'deploy web:1,on=n2', 'run 10', 'drain n2');
    const release = 'deploy m:crash,job web:2,on=n2,after=m on-failure=rollback';
    expect(play(release, 'run 90'))
      .to.contain('an undo to deployment 1, failed')
      .and.contain('web has no running task');
  });
});
