import { expect } from 'chai';
import type { NodeId, ServiceId, TransferFacts } from '#libs/model';
import {
  dataPlacementOf,
  dataWarningOf,
  locationsOfVolume,
  planVolumeLocations,
  volumeMoves,
} from '#libs/orchestrator';
import { World } from '../../cluster/leader/testing/world.js';
import { relocate } from '../transfers/commit.js';
import { checkNotDisplaced } from './archive-nodes.js';
import { checkTarget, checkVolumes, type MoveRequest } from './move-rules.js';
import { planRemoval } from './removed-volumes.js';

const node = (name: string) => ({ id: name as NodeId, hostname: name });
const moveOf = (id: string): MoveRequest => ({
  id,
  moveId: 'm1',
  from: node('n1'),
  to: node('n2'),
  replace: false,
});

describe('the volumes of a service on n1', () => {
  let world: World;
  const db = 'db' as ServiceId;
  const task = () =>
    world.view.tasksOfService(db).findLast(({ desiredState }) => desiredState !== 'shutdown')!;
  const places = (volume: string): string[] =>
    locationsOfVolume(world.view, volume).map(
      (location) => `${location.node.id} ${location.standIn?.id ?? '-'}`,
    );
  const facts = (volume?: Partial<NonNullable<TransferFacts['volume']>>): TransferFacts => ({
    freeBytes: 5e6,
    ...(volume && {
      volume: {
        name: 'a',
        driver: 'local',
        isLocal: true,
        users: [],
        labels: {},
        createdAtMs: 0,
        diskBytes: 1e6,
        isEmpty: false,
        ...volume,
      },
    }),
  });

  function commit(changes: Parameters<World['commit']>[0]): void {
    world.commit(changes);
    world.settle();
    world.runFor(5_000);
  }

  function finishMove(volume: string): void {
    const move = volumeMoves.rows(world.view).get(volume)!;
    commit([volumeMoves.patch(move, { state: 'done' }), ...relocate(world.view, move)]);
  }

  const startMove = (volume: string): void =>
    commit([volumeMoves.put({ ...moveOf(volume), state: 'stopping', copiedBytes: 0, totalBytes: 0 })]);

  beforeEach(() => {
    world = new World({ prepareMs: () => 100, startMs: () => 100, stopMs: () => 100, lifeMs: () => 100 });
    for (const name of ['n1', 'n2', 'n3']) world.addNode(name);
    const Mounts = ['a', 'b'].map((Source) => ({ Type: 'volume' as const, Source, Target: `/${Source}` }));
    const Placement = { Constraints: ['node.id!=n3'] };
    world.createService({
      Name: 'db',
      TaskTemplate: { ContainerSpec: { Image: 'demo:1', Mounts }, Placement },
    });
    world.runFor(5_000);
  });

  it('hold their task from the first move until both have moved', () => {
    startMove('a');
    expect(world.view.tasksOfService(db).map(({ status }) => status.state)).to.deep.equal([
      'shutdown',
      'pending',
    ]);
    expect(task().status.error).to.contain('volume a is being moved to n2');
    finishMove('a');
    expect(task().status.error).to.contain('enxame volume move b --to n2');
    startMove('b');
    finishMove('b');
    expect([task().status.state, task().nodeId, dataWarningOf(world.view, task())]).to.deep.equal([
      'running',
      'n2',
      undefined,
    ]);
  });

  it('cannot start a move that would fail', () => {
    const own = { name: 'db.1', isRunning: true, taskId: task().id };
    const cases: [source: TransferFacts, target: TransferFacts, refusal: string | undefined][] = [
      [facts({ users: [own, { name: 'old', isRunning: false }] }), facts({ isEmpty: true }), undefined],
      [facts({}), facts({ moveId: 'm1' }), undefined],
      [facts(), facts(), 'node n1 has no volume named a'],
      [facts({ isLocal: false }), facts(), 'uses a volume driver'],
      [facts({ users: [{ name: 'backup', isRunning: true }] }), facts(), 'in use by container backup'],
      [facts({}), facts({ moveId: 'earlier' }), 'Use --replace'],
      [facts({ diskBytes: 6e6 }), facts(), 'needs 6 MB, and 5 MB are free'],
    ];
    for (const [source, target, refusal] of cases) {
      const check = () => checkVolumes(world.view, moveOf('a'), { source, target });
      if (refusal === undefined) expect(check).to.not.throw();
      else expect(check).to.throw(refusal);
    }
    const excluded = { ...moveOf('a'), to: node('n3') };
    expect(() => checkTarget(world.view, excluded, world.view.nodes.get('n3')!)).to.throw(
      'its constraints (node.id!=n3)',
    );
  });

  it('are recorded on the stand-in node when the original copy is removed', () => {
    world.patchNode(node('n1').id, { spec: { Role: 'worker', Availability: 'drain' } });
    world.runFor(5_000);
    expect(places('a')).to.deep.equal(['n1 n2']);
    commit([...planRemoval(world.view, 'a', node('n1').id), ...planRemoval(world.view, 'b', node('n3').id)]);
    expect([places('a'), places('b')]).to.deep.equal([['n2 -'], ['n1 n2']]);
  });

  it('need a choice of node for an export while their task runs elsewhere', () => {
    const check = (): void => checkNotDisplaced(world.view, 'a');
    expect(check).to.not.throw();
    world.patchNode(node('n1').id, { spec: { Role: 'worker', Availability: 'drain' } });
    world.runFor(5_000);
    expect(check).to.throw(/is on n1, but service db runs on n2.*--node/);
  });

  it('are found on a machine that has rejoined with another id', () => {
    const { version: _, ...old } = world.view.nodes.get('n1')!;
    world.commit([
      { op: 'delete', table: 'nodes', id: old.id },
      { op: 'put', table: 'nodes', object: { ...old, id: 'again' as NodeId } },
    ]);
    expect(dataPlacementOf(world.view, task())?.nodeIds).to.deep.equal(['again']);
  });

  it('are forgotten if their node reports them as shared', () => {
    const container = { id: 'c' as never, pid: 1, sharedVolumes: ['a'] };
    world.commit([
      { op: 'patch', table: 'tasks', id: task().id, fields: { status: { ...task().status, container } } },
    ]);
    world.commit(planVolumeLocations(world.view, [db]));
    expect(planVolumeLocations(world.view, [db])).to.deep.equal([]);
    expect([places('a'), places('b')]).to.deep.equal([[], ['n1 -']]);
  });
});
