import { isWanted } from '#libs/model';
import { expect } from 'chai';
import { historyOf } from './deployment-table.js';
import { Stage } from './testing/stage.js';

describe('a release that moves a service away from its data', () => {
  for (const data of ['anonymous', 'bind,pinned']) {
    let stage: Stage;
    const nodeAfter = (line: string): string => {
      stage.run(line);
      stage.run('quietly 60');
      const { view } = stage.world;
      const nodes = view
        .tasksOfService(view.serviceByName('shop_web')!.id)
        .filter(isWanted)
        .map(({ nodeId }) => nodeId);
      return `${historyOf(view, 'shop').at(-1)!.state} on ${nodes.join()}`;
    };

    describe(`with ${data} data`, () => {
      beforeEach(() => {
        stage = new Stage();
        expect(nodeAfter(`deploy web:1,${data}`)).to.equal('succeeded on n1');
        stage.run('node n2');
      });

      it('goes back to the node of the data', () => {
        expect(nodeAfter(`deploy web:crash,${data},on=n2`)).to.match(/^failed/);
        expect(nodeAfter('undo')).to.equal('succeeded on n1');
      });

      it('stays on the new node once it has succeeded', () => {
        expect(nodeAfter(`deploy web:2,${data},on=n2`)).to.equal('succeeded on n2');
        expect(nodeAfter(`deploy web:3,${data}`)).to.equal('succeeded on n2');
      });
    });
  }
});
