import { isWanted, type NodeId, type ServiceSpec } from '#libs/model';
import { findMoves } from '#libs/scheduler';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { allCheckers, serving } from '../../cluster/leader/testing/checkers.js';
import { rebalance } from '../../cluster/leader/testing/placement-actions.js';
import { World } from '../../cluster/leader/testing/world.js';
import { selectServices } from './movable.js';
import { movesIn, rebalanceState } from './rebalance-tables.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 5);
const gib = 2 ** 30;

function addNode(world: World, name: string, zone: string, memoryBytes = 8 * gib): void {
  world.patchNode(world.addNode(name, { memoryBytes }), {
    spec: { Role: 'worker', Availability: 'active', Labels: { zone } },
  });
}

const byZone = { Preferences: [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }] };

function drawSpec(random: SeededRandom, Name: string): ServiceSpec {
  const Mounts = random.chance(0.2) ? [{ Type: 'volume' as const, Target: '/data' }] : [];
  return {
    Name,
    Mode: { Replicated: { Replicas: 1 + random.below(5) } },
    TaskTemplate: {
      ContainerSpec: { Image: 'demo:1', Mounts },
      Placement: random.pick([{}, {}, byZone, { Constraints: ['node.labels.zone==a'] }]),
      Resources: { Reservations: { MemoryBytes: random.pick([0, 0, gib / 4]) } },
    },
  };
}

function simulate(seed: number): number {
  const random = new SeededRandom(seed);
  const upTo = (ms: number) => () => random.below(ms);
  const world = new World({
    prepareMs: upTo(3000),
    startMs: upTo(2000),
    stopMs: upTo(5000),
    lifeMs: upTo(1),
  });
  addNode(world, 'n1', 'a');
  const specs = ['a', 'b', 'c', 'd'].map((name) => drawSpec(random, name));
  for (const spec of specs) world.createService(spec);
  world.runFor(10_000);
  for (const name of ['n2', 'n3', 'n4'])
    addNode(world, name, random.pick(['a', 'b']), random.pick([gib / 2, 8 * gib]));
  const replicas = specs.reduce((sum, { Mode }) => sum + Mode!.Replicated!.Replicas!, 0);
  world.checkers.push(...allCheckers, (_, after) => {
    for (const { id, spec } of after.services.all()) {
      expect(serving(after, id), `${id} serves`).to.be.at.least(spec.Mode!.Replicated!.Replicas!);
      if (spec.TaskTemplate.ContainerSpec!.Mounts!.length > 0)
        expect(
          after.tasksOfService(id).every(({ nodeId }) => nodeId === 'n1'),
          `${id} stays`,
        ).to.equal(true);
    }
    expect([...after.tasks.all()].filter(isWanted).length, 'one at a time').to.be.at.most(replicas + 1);
  });
  world.loseRest = (changes) => (random.chance(0.3) ? random.below(changes) : changes);
  rebalance(world, 'now');
  for (let step = 0; step < 100 && rebalanceState(world.view)!.requestedAfter !== undefined; step++) {
    world.runFor(random.below(10_000));
    world.changeLeader(0);
  }
  const moves = movesIn(world.view);
  expect(rebalanceState(world.view)!.requestedAfter, 'it ends').to.equal(undefined);
  expect(moves.filter(({ state }) => state !== 'done')).to.deep.equal([]);
  rebalance(world, 'now');
  expect(movesIn(world.view), 'a second run').to.have.length(moves.length);
  return moves.length;
}

describe('rebalancing', function () {
  this.timeout(60_000);

  it('keeps every replica serving, moves one at a time and ends, through changes of leader', () => {
    let moves = 0;
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      try {
        moves += simulate(seed);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${(cause as Error).message}`, { cause });
      }
    }
    expect(moves).to.be.above(seeds);
  });

  it('evens out the branches of a spread preference before the nodes, as its dry run says', () => {
    const world = new World({ prepareMs: () => 1, startMs: () => 1, stopMs: () => 1, lifeMs: () => 1 });
    addNode(world, 'n1', 'a');
    const TaskTemplate = { ContainerSpec: { Image: 'demo:1' }, Placement: byZone };
    world.createService({ Name: 'web', Mode: { Replicated: { Replicas: 8 } }, TaskTemplate });
    world.runFor(100);
    addNode(world, 'n2', 'a');
    addNode(world, 'n3', 'b');
    const planned = Array.from(
      findMoves(world.view, selectServices(world.view).movable, () => true),
      ({ reason }) => reason,
    );
    rebalance(world, 'now');
    world.runFor(1000);
    expect(movesIn(world.view).map(({ reason }) => reason)).to.deep.equal(planned);
    const counts = ['n1', 'n2', 'n3'].map(
      (id) => world.view.tasksOfNode(id as NodeId).filter(isWanted).length,
    );
    expect(counts).to.deep.equal([2, 2, 4]);
  });
});
