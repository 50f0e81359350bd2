import { atOnce } from '#libs/concurrency';
import { isWanted, type NodeId } from '#libs/model';
import { hostPaths, replicaNodes } from '#libs/orchestrator';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { consequenceNotes } from './consequences.js';
import { historyOf } from './deployment-table.js';
import { planUndo } from './plan-undo.js';
import { Stage } from './testing/stage.js';
import { Visitors } from './testing/visitors.js';

describe('a release that moves a service away from its data', () => {
  for (const data of ['anonymous', 'bind,pinned']) {
    let stage: Stage;
    const nodeAfter = (line: string): string => {
      stage.run(line);
      stage.run('quietly 90');
      const { view } = stage.world;
      const nodes = view
        .tasksOfService(view.serviceByName('shop_web')!.id)
        .filter(isWanted)
        .map(({ nodeId }) => nodeId);
      return `${historyOf(view, 'shop').at(-1)!.state} on ${nodes.join()}`;
    };

    const notes = (): string => {
      const { view, nowMs, newId } = stage.world;
      const { record } = atOnce(planUndo({ view, nowMs, newId, access: rootAccess() }, 'shop', { to: 1 }));
      return consequenceNotes(view, record).join();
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

      for (const ending of ['', 'on-failure=rollback'])
        it(`goes back there if only its requests fail ${ending}`, () => {
          stage.visitors = new Visitors(4, (tag) => (tag === '2' ? 'error' : 'ok'));
          nodeAfter(`deploy web:1,site,${data}`);
          const outcome = nodeAfter(`deploy web:2,site,${data},on=n2 ${ending}`);
          if (ending === '') expect(outcome).to.equal('failed on n2');
          expect(ending === '' ? nodeAfter('undo') : outcome).to.equal('succeeded on n1');
          expect(stage.run('warnings')).to.not.include('runs without the data');
        });

      it('stays with what a failed release has written through restarts, and an undo still goes back', () => {
        stage.visitors = new Visitors(4, (tag) => (tag === '2' ? 'error' : 'ok'));
        nodeAfter(`deploy web:1,site,${data}`);
        expect(nodeAfter(`deploy web:2,site,${data},off=n1`)).to.equal('failed on n2');
        // The scheduler would prefer the empty node.
        for (const line of ['outsider 1,on=n2', 'node n3']) stage.run(line);
        for (const line of ['crash web', 'restart web', 'restart web'])
          expect(nodeAfter(line), line).to.equal('failed on n2');
        expect(stage.run('stable web')).to.include('stable: demo:1;');
        expect(nodeAfter('undo')).to.equal('succeeded on n1');
      });

      for (const ending of ['', 'on-failure=rollback'])
        it(`goes back there if another service fails ${ending}`, () => {
          const outcome = nodeAfter(`deploy web:1,${data},on=n2 other:crash,after=web ${ending}`);
          if (ending === '') expect(outcome).to.equal('failed on n2');
          const said = ending === '' ? notes() : historyOf(stage.world.view, 'shop').at(-1)!.notes.join();
          expect(said).to.include('returns to its data on n1. What it has written on n2 stays there');
          expect(ending === '' ? nodeAfter('undo') : outcome).to.equal('succeeded on n1');
          nodeAfter('undo');
          expect(historyOf(stage.world.view, 'shop').at(-1)!.changes).to.deep.equal([]);
        });

      for (const next of [`deploy web:3,${data},on=n2 other:crash,after=web`, 'restart web'])
        it(`goes back there after "${next}" too`, () => {
          for (const line of [`deploy web:2,${data},on=n2 other:crash,after=web`, next])
            expect(nodeAfter(line)).to.equal('failed on n2');
          expect(nodeAfter('undo')).to.equal('succeeded on n1');
        });

      it('stays, and says so, if the next release succeeds with the same task', () => {
        let isBroken = true;
        stage.visitors = new Visitors(4, (tag) => (tag === '2' && isBroken ? 'error' : 'ok'));
        expect(nodeAfter(`deploy web:2,site,${data},on=n2`)).to.equal('failed on n2');
        isBroken = false;
        expect(nodeAfter(`deploy web:2,site,${data}`)).to.equal('succeeded on n2');
        expect(stage.run('warnings')).to.match(/stays on n1|another node than n1/);
        expect(nodeAfter('crash web')).to.equal('succeeded on n2');
      });

      if (data === 'anonymous')
        it('stays where a drain has moved it after a failed deployment', () => {
          expect(nodeAfter(`deploy web:2,${data} other:crash,after=web`)).to.equal('failed on n1');
          expect(nodeAfter('drain n1')).to.equal('failed on n2');
          stage.world.patchNode('n1' as NodeId, { spec: { Role: 'worker', Availability: 'active' } });
          expect(nodeAfter('crash web')).to.equal('failed on n2');
        });

      it('stays on the new node once the other service has been repaired', () => {
        for (const tag of ['crash', '1']) nodeAfter(`deploy web:1,${data},on=n2 other:${tag},after=web`);
        expect(nodeAfter(`deploy web:3,${data}`)).to.equal('succeeded on n2');
      });

      it('goes back there in a rollback by hand, before its deployment has ended', () => {
        for (const line of [`deploy web:2,${data},on=n2 m:endless,job,after=web`, 'run 30']) stage.run(line);
        expect(nodeAfter('rollback web')).to.match(/ on n1$/);
      });

      it('records the new node when its deployment ends', () => {
        nodeAfter(`deploy web:2,${data},on=n2 slow:1,after=web`);
        const { view } = stage.world;
        expect([
          ...Array.from(replicaNodes.rows(view).all(), ({ nodeId }) => nodeId),
          ...Array.from(hostPaths.rows(view).all(), ({ node }) => node.id),
        ]).to.deep.equal(['n2']);
      });

      it('is announced by an undo that leaves it on the new node', () => {
        nodeAfter(`deploy web:2,${data}`);
        expect(notes()).to.not.include('has moved');
        stage.visitors = new Visitors(4, (tag) => (tag === '3' ? 'error' : 'ok'));
        expect(nodeAfter(`deploy web:3,site,${data},on=n2`)).to.equal('failed on n2');
        expect(notes()).to.not.include('has moved');
        expect(nodeAfter(`deploy web:4,${data},on=n2`)).to.equal('succeeded on n2');
        expect(notes()).to.match(/has moved, and stays on n2 .* node.hostname==n1\.$/);
        expect(nodeAfter('undo 1')).to.equal('succeeded on n2');
      });

      if (data === 'anonymous')
        it('is announced by an undo while the node of the data is drained', () => {
          stage.visitors = new Visitors(4, (tag) => (tag === '2' ? 'error' : 'ok'));
          expect(nodeAfter(`deploy web:2,site,${data},on=n2`)).to.equal('failed on n2');
          for (const line of ['node n3', 'outsider 1,on=n2', 'drain n1']) stage.run(line);
          expect(notes()).to.include('starts without the data of its anonymous volumes, because n1 takes no');
          expect(nodeAfter('undo')).to.equal('succeeded on n3');
          expect(stage.run('warnings')).to.include('anonymous volumes, which stays on n1');
        });

      it('stays on the new node once it has succeeded', () => {
        expect(nodeAfter(`deploy web:2,${data},on=n2`)).to.equal('succeeded on n2');
        expect(stage.run('warnings')).to.match(/the new constraints (move|exclude n1)/);
        expect(nodeAfter(`deploy web:3,${data}`)).to.equal('succeeded on n2');
      });
    });
  }
});
