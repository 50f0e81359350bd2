import { atOnce } from '#libs/concurrency';
import { isWanted } from '#libs/model';
import { lostVolumes } from '#libs/orchestrator';
import { expect } from 'chai';
import { setImmediate } from 'node:timers/promises';
import { rootAccess } from '../../api/routing/index.js';
import { historyOf, type DataStep } from './deployment-table.js';
import { planUndo } from './plan-undo.js';
import { misfitNotes, requireRoom, SuccessorImages } from './successors.js';
import { Stage } from './testing/stage.js';

describe('a deployment that stops a service before its successor starts', () => {
  let stage: Stage;
  let endPull: () => void;
  const latest = () => historyOf(stage.world.view, 'shop').at(-1)!;
  const wantedTasks = () => [...stage.world.view.tasks.all()].filter(isWanted).map(({ id }) => id);

  beforeEach(() => {
    stage = new Stage();
    const ask = async ({ path, body }: { path: string; body: { image: string } }): Promise<unknown> => {
      const tag = body.image.split(/[:@]/)[1];
      if (tag === 'silent') throw new Error('n1: no response');
      if (path.endsWith('/has-image')) return tag === 'local';
      if (tag === 'large') return new Promise<void>((resolve) => (endPull = resolve));
      if (tag === 'typo' || tag === 'local') throw new Error('n1: manifest unknown');
      return null;
    };
    stage.images = new SuccessorImages({ ask } as never);
  });

  async function stateAfter(seconds: number, line?: string): Promise<string> {
    if (line) stage.run(line);
    for (let second = 0; second < seconds; second++) {
      await setImmediate();
      stage.run('run 1');
    }
    return latest().state;
  }

  const rename = 'deploy site:NEW,port=81 prune=service:web:first';
  const cases: [what: string, before: string, after: string][] = [
    ['a rename', 'web:1,port=81', rename],
    ['a port that changes hands', 'web:1,port=81', 'deploy web:1 site:NEW,port=81'],
    ['another published port', 'web:1,port=81', 'deploy web:NEW,port=82'],
    ['a change of mode', 'web:1', 'deploy web:NEW,global'],
    ['a job', 'web:1,volume,exclusive', 'deploy hook:NEW,job,volume web:2,volume,exclusive,after=hook'],
    [
      'a job’s owner',
      'web:1,volume,exclusive',
      'deploy hook:done,job,volume web:NEW,volume,exclusive,after=hook',
    ],
  ];
  for (const [what, before, after] of cases)
    for (const [version, cause] of [
      ['typo', 'cannot get image demo:typo'],
      ['2,huge', 'insufficient resources'],
    ] as const)
      it(`changes nothing for ${what} with ${cause}`, async () => {
        expect(await stateAfter(15, `deploy ${before}`)).to.equal('succeeded');
        const tasks = wantedTasks();
        expect(await stateAfter(70, after.replace('NEW', version))).to.equal('failed');
        expect(latest().reason).to.include(cause).and.include('because shop_web would stop for it');
        expect(wantedTasks()).to.deep.equal(tasks);
        expect(await stateAfter(40, after.replace('NEW', after.includes('NEW,job') ? 'done' : '3'))).to.equal(
          'succeeded',
        );
      });

  it("keeps a volume's owner while its node is down, so that it serves again with the node", async () => {
    await stateAfter(15, 'deploy web:1,volume');
    const { id } = stage.world.view.serviceByName('shop_web')!;
    const { nodeId } = stage.world.view.tasksOfService(id)[0]!;
    await stateAfter(5, `cut-off ${nodeId}`);
    expect(await stateAfter(70, 'deploy site:1,volume prune=service:web:first')).to.equal('failed');
    expect(latest().reason).to.include('because shop_web would stop for it');
    await stateAfter(10, `revive ${nodeId}`);
    expect(stage.run('show')).to.match(/^web: demo:1 running$/m);
  });

  for (const tag of ['local', 'silent'])
    it(`goes on if the image is ${tag}`, async () => {
      await stateAfter(15, 'deploy web:1,port=81');
      expect(await stateAfter(20, rename.replace('NEW', tag))).to.equal('succeeded');
    });

  it('keeps the old service during a slow pull', async () => {
    await stateAfter(15, 'deploy web:1,port=81');
    const tasks = wantedTasks();
    expect(await stateAfter(90, rename.replace('NEW', 'large'))).to.equal('running');
    expect(latest().steps.at(-1)!.text).to.equal('getting its image on n1');
    expect(wantedTasks()).to.deep.equal(tasks);
    endPull();
    expect(await stateAfter(20)).to.equal('succeeded');
  });

  it('refuses an undo whose version fits on no node', async () => {
    stage.run('node n2');
    await stateAfter(15, 'deploy web:1,port=81,on=n2');
    expect(await stateAfter(20, rename.replace('NEW', '2,on=n1'))).to.equal('succeeded');
    stage.run('drop n2');
    expect(stage.run('undo')).to.include(
      'refused: the undo would stop site, and web could not start: no suitable node',
    );
  });

  it('accepts the undo that finishes a restore, although its volume is blocked until then', async () => {
    await stateAfter(15, 'deploy web:1,volume,on=n1');
    stage.world.commit([lostVolumes.put({ id: 'shop_data', command: 'enxame stack undo' })]);
    const { view, nowMs, newId } = stage.world;
    const context = { view, nowMs, newId, access: rootAccess() };
    const restoring = (name: string) => ({
      ...latest(),
      data: { stops: ['shop_web'], volumes: [{ name }] } as DataStep,
    });
    expect(() => requireRoom(context, restoring('shop_other'))).to.throw('has not been restored yet');
    expect(() => requireRoom(context, restoring('shop_data'))).to.not.throw();
    expect(misfitNotes(context, restoring('shop_data'))).to.deep.equal([]);
  });

  it('warns of an undo that does not fit, if the old task stays', async () => {
    stage.run('node n2');
    await stateAfter(15, 'deploy web:1,on=n2');
    await stateAfter(20, 'deploy web:2,on=n1');
    const notes = (): string[] => {
      const { view, nowMs, newId } = stage.world;
      const context = { view, nowMs, newId, access: rootAccess() };
      return misfitNotes(context, atOnce(planUndo(context, 'shop', {})).record);
    };
    expect(notes()).to.deep.equal([]);
    stage.run('drop n2');
    expect(notes().join()).to.include('Service shop_web does not fit: 0 of 1 tasks');
  });

  for (const [limit, isDown] of [
    [',spread', true],
    ['', false],
  ] as const)
    it(`${isDown ? 'warns' : 'does not warn'} in an undo's plan if a second task has ${isDown ? 'no ' : ''}room`, async () => {
      for (const tag of [1, 2]) await stateAfter(20, `deploy web:${tag},start-first,on=n1${limit}`);
      const { view, nowMs, newId } = stage.world;
      const context = { view, nowMs, newId, access: rootAccess() };
      const notes = misfitNotes(context, atOnce(planUndo(context, 'shop', {})).record);
      expect(notes.join().includes('no node has room')).to.equal(isDown);
    });

  it('leaves a job that never started out of the warnings of an undo', async () => {
    await stateAfter(15, 'deploy web:1');
    expect(await stateAfter(80, 'deploy hook:done,job,huge web:2')).to.equal('failed');
    await stateAfter(15, 'undo');
    expect(latest().notes.join()).to.not.include('hook');
  });

  it('can be cancelled during the pull', async () => {
    await stateAfter(15, 'deploy web:1,port=81');
    await stateAfter(5, rename.replace('NEW', 'large'));
    expect(await stateAfter(2, 'cancel')).to.equal('cancelled');
    expect(stage.run('tasks web')).to.equal('running');
  });
});
