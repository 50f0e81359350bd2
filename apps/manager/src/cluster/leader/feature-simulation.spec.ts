import { declaredLabels, type ClusterView } from '#libs/model';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { BusyCluster } from './testing/busy-cluster.js';
import { drawLabels } from './testing/drawn-services.js';
import { isExplained } from './testing/stated-reasons.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 12);
/** Longer than the slowest rollout that the labels' samples allow. */
const restSecondsMax = 30 * 60;

function* featuresAtWork(view: ClusterView): Iterable<string> {
  for (const { id, traffic, scaleDecisions, release } of view.services.all()) {
    if (traffic !== undefined) yield 'rollout';
    if (release?.author === 'enxame') yield 'automatic rollback';
    if (scaleDecisions !== undefined) yield 'scaling';
    if (view.tasksOfService(id).some(({ run }) => run !== undefined)) yield 'cron';
  }
}

function comeToRest(cluster: BusyCluster): void {
  const { world } = cluster;
  cluster.heal();
  cluster.runFor(30);
  const open = new Set(Array.from(world.view.services.all(), ({ id }) => id));
  for (let seconds = 0; open.size > 0 && seconds < restSecondsMax; seconds += 7) {
    cluster.runFor(7);
    for (const id of open) if (isExplained(world.view, world.service(id), world.nowMs)) open.delete(id);
  }
  for (const id of open) {
    const facts = JSON.stringify({ ...world.service(id), tasks: world.view.tasksOfService(id) });
    throw new Error(`a service is not as declared, and nothing says why: ${facts}`);
  }
}

/** Returns the features that had something to do. */
function simulate(seed: number): Set<string> {
  const random = new SeededRandom(seed);
  const cluster = new BusyCluster(random);
  const { world } = cluster;
  // With a limit the world plans each pass once, instead of comparing it with a plan for everything.
  if (seed % 4 !== 0) world.tasksPerPassMax = 1_000;
  if (seed % 3 === 0) world.loseRest = (changes) => (random.chance(0.2) ? random.below(changes) : changes);
  const seen = new Set<string>();
  try {
    cluster.createServices();
    cluster.runFor(15);
    for (let round = 0; round < 40; round++) {
      cluster.act();
      if (random.chance(0.3)) cluster.disturb();
      for (const feature of featuresAtWork(world.view)) seen.add(feature);
      cluster.runFor(random.pick([0, 1, 2, 5, 15]));
    }
    comeToRest(cluster);
  } catch (cause) {
    throw new Error(
      `${cause instanceof Error ? cause.message : String(cause)}\n${cluster.diary.join('\n')}`,
      { cause },
    );
  }
  return seen;
}

describe('all features together in a seeded simulation', function () {
  this.timeout(60_000);
  const seen = new Set<string>();

  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    it(`always keep a version serving, and converge or report why not: SEED=${seed}`, () => {
      for (const feature of simulate(seed)) seen.add(feature);
    });
  }

  it('are actually exercised by the simulation', () => {
    const features = ['rollout', 'automatic rollback', 'scaling', 'cron'];
    for (let seed = 1; seen.size < features.length && seed <= 10; seed++)
      for (const feature of simulate(seed)) seen.add(feature);
    expect([...seen]).to.have.members(features);
  });

  it('are generated from every declared label', () => {
    const random = new SeededRandom(1);
    const drawn = new Set(Array.from({ length: 500 }, () => Object.keys(drawLabels(random, []))).flat());
    expect([...drawn]).to.have.members(declaredLabels.map(({ name }) => name));
  });
});
