import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('an automatic undo', () => {
  it('names a service that it leaves unchanged and down', () => {
    const stage = new Stage();
    const play = (...lines: string[]): string => lines.map((line) => stage.run(line)).join();
    play('node n2', 'deploy web:1,on=n2', 'run 10', 'drain n2');
    const release = 'deploy m:crash,job web:2,on=n2,after=m on-failure=rollback';
    play(release, 'run 150');
    const { kind, notUp } = historyOf(stage.world.view, 'shop').at(-1)!;
    expect(`${kind}: ${notUp?.join()}`).to.contain('undo: Service shop_web has 0/1 tasks running');
  });
});
