import { EnxameError, isEnxameError } from '#libs/model';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { planForgetting } from '../volumes/home-changes.js';
import { names, StandbyWorld } from './testing/standby-world.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 8);
const nodes = ['n1', 'n2', 'n3'];

/** Returns how often the volumes changed their home. */
async function simulate(seed: number): Promise<number> {
  const random = new SeededRandom(seed);
  const cluster = new StandbyWorld(nodes);
  const { world, machines } = cluster;
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)]!;
  const anyNode = (): string => pick([cluster.home, cluster.standby ?? 'n1', pick(nodes)]);
  const heal = (node: string): void => {
    if (world.view.nodes.get(node)!.status.state === 'down') cluster.revive(node);
    cluster.setAvailability(node, 'active');
    machines.get(node)!.freeBytes = 1e9;
  };
  const promote = (): void => {
    try {
      cluster.promote({ acceptsLoss: random.below(4) > 0, isOldNodeOff: true });
    } catch (error) {
      if (!isEnxameError(error)) throw error;
    }
  };
  const events = [
    () => cluster.kill(anyNode()),
    () => cluster.setAvailability(anyNode(), pick(['drain', 'drain', 'pause'] as const)),
    () => (machines.get(anyNode())!.freeBytes = 0),
    () => cluster.deploy({ 'enxame.standby': pick(['10s', '1m', '1m', 'off']) }),
    () => cluster.loseLeader(),
    () => heal(pick(nodes)),
    () => heal(pick(nodes)),
    () => nodes.forEach(heal),
    promote,
    promote,
    () => (cluster.kill(cluster.home), promote()),
  ];
  cluster.isSuccessorQuick = seed % 2 === 0;
  if (seed % 3 === 0) cluster.sentBytes = 1;
  cluster.deploy();
  world.runFor(5_000);
  cluster.commit([]);
  cluster.disturb = (step) => {
    const draw = random.below(60);
    if (draw === 0) pick(events)();
    if (draw === 1) cluster.loseLeader();
    if (draw === 2 && !step.endsWith('write'))
      throw new EnxameError('unavailable', 'the connection was lost');
  };
  let moves = 0;
  for (let step = 0; step < 30; step++) {
    const { home } = cluster;
    await cluster.runFor(pick([1, 20_000, 40_000, 40_000, step % 10 === 0 ? 400_000 : 1]));
    pick(events)();
    if (cluster.home !== home) moves++;
  }
  cluster.disturb = () => undefined;
  nodes.forEach(heal);
  cluster.deploy();
  await cluster.runFor(200_000);
  expect(cluster.places).to.deep.equal([cluster.home, cluster.home]);
  expect(cluster.findings.filter((text) => !text.includes('-diverged-'))).to.deep.equal([]);
  expect([...machines].flatMap(([name, { copies }]) => [...copies.keys()].map(() => name))).to.deep.equal([
    cluster.standby,
  ]);
  await editAfterLoss(cluster, random);
  return moves;
}

/** Whatever a user does to the services of a lost home, the copy stays, and nothing starts until the user chooses. */
async function editAfterLoss(cluster: StandbyWorld, random: SeededRandom): Promise<void> {
  const { world, home, standby } = cluster;
  const edits = [
    () => cluster.relabel({}),
    () => cluster.relabel({ 'enxame.standby': 'off' }),
    () => cluster.relabel({ 'enxame.volumes': 'per-node' }),
    () => cluster.relabel({ 'enxame.standby': '1m' }),
    () => cluster.removeServices(),
    () => cluster.deploy(),
    () => cluster.deploy({}),
    () => cluster.kill(home),
  ];
  cluster.silence(home);
  for (let step = 0; step < 8; step++) {
    edits[random.below(edits.length)]!();
    await cluster.runFor(random.below(3) * 20_000);
    expect([cluster.standby, cluster.busyNodes]).to.deep.equal([standby, []]);
  }
  cluster.kill(home);
  if (world.view.services.size === 0) cluster.deploy({});
  const forgets = random.below(2) === 0;
  if (forgets) for (const name of names) world.commit(planForgetting(world.view, name));
  else cluster.promote({ acceptsLoss: true, isOldNodeOff: true });
  await cluster.runFor(60_000);
  expect(cluster.places.join()).to.match(/^n\d,n\d$/);
  if (forgets) expect([...cluster.machines.get(standby!)!.volumes.keys()].join()).to.contain('rows-standby-');
  else expect(cluster.busyNodes).to.deep.equal([standby]);
}

describe('standbys in a simulated cluster', function () {
  this.timeout(120_000 + seeds * 10_000);

  it('promote only complete copies of one instant, lose no more than they report, and recover', async () => {
    let moves = 0;
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++)
      moves += await simulate(seed).catch((cause: Error) => {
        throw new Error(`SEED=${seed}: ${cause.message}`, { cause });
      });
    expect(moves, 'promotions').to.be.at.least(seeds - 1);
  });
});
