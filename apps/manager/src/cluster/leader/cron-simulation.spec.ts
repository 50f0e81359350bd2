import { isTerminal, overlapPolicies, type ServiceId, type ServiceMode } from '#libs/model';
import { cronRuns, cronStarts, runsOf } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { allCheckers } from './testing/checkers.js';
import { runNow } from './testing/placement-actions.js';
import { World } from './testing/world.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 12);
const id = 'job' as ServiceId;
const modes: readonly ServiceMode[] = [
  { Replicated: { Replicas: 2 } },
  { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 3 } },
  { Global: {} },
  { GlobalJob: {} },
];

function worldOf(random: SeededRandom): World {
  const upTo = (ms: number) => () => random.below(ms);
  const world = new World({
    prepareMs: upTo(500),
    startMs: upTo(500),
    stopMs: upTo(2000),
    lifeMs: upTo(3000),
  });
  for (const name of ['n1', 'n2']) world.addNode(name);
  return world;
}

function simulate(seed: number): void {
  const random = new SeededRandom(seed);
  const world = worldOf(random);
  const overlap = overlapPolicies[seed % 3]!;
  world.loseRest = (changes) => (random.chance(0.2) ? random.below(changes) : changes);
  const created = new Set<string>();
  world.checkers.push(...allCheckers, (before, after) => {
    const running = runsOf(after, id).filter(({ state }) => state === 'running');
    if (overlap !== 'allow') expect(running.length, 'runs at once').to.be.at.most(1);
    for (const task of after.tasks.all()) {
      if (before.tasks.get(task.id) !== undefined) continue;
      expect(
        running.map(({ number }) => number),
        'a task belongs to a run',
      ).to.include(task.run);
      const seat = `${task.run} ${task.slot} ${seed % 4 >= 2 ? task.nodeId : ''}`;
      expect(created.has(seat), `task ${seat} is created once`).to.equal(false);
      created.add(seat);
    }
  });
  const startMs = world.nowMs;
  const Labels = { 'enxame.cron': '*/2 * * * * *', 'enxame.cron.overlap': overlap };
  const Mounts = overlap === 'allow' ? [] : [{ Type: 'volume' as const, Source: 'data', Target: '/data' }];
  const specOf = (Image: string) => ({
    Name: id,
    Labels,
    Mode: modes[seed % 4]!,
    TaskTemplate: { ContainerSpec: { Image, Mounts } },
  });
  world.createService(specOf('demo:done'));
  for (let step = 0; step < 6; step++) {
    const action = random.below(3);
    if (action === 0) world.changeLeader(random.below(7000));
    else if (action === 1) runNow(world, id);
    else world.updateService(id, specOf(`demo:${random.pick(['done', 'done', 'crash', 'bad'])}${step}`));
    world.runFor(random.below(4000));
  }
  const times = runsOf(world.view, id).flatMap((run) =>
    run.trigger === 'schedule' ? run.scheduledAtMs - startMs : [],
  );
  const count = Math.floor((world.nowMs - startMs) / 2000);
  expect(times).to.deep.equal(Array.from({ length: count }, (_, index) => 2000 * (index + 1)));
  world.removeService(id);
  world.runFor(10_000);
  const { view } = world;
  expect(
    view.tasks.size + view.revisions.size + cronRuns.rows(view).size + cronStarts.rows(view).size,
  ).to.equal(0);
}

describe('scheduled services in a seeded simulation', function () {
  this.timeout(60_000);

  it('record every time once, in every mode, through changes of leader and plans that are cut short', () => {
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      try {
        simulate(seed);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${(cause as Error).message}`, { cause });
      }
    }
  });

  it('keep a bounded number of records and tasks', () => {
    const world = worldOf(new SeededRandom(1));
    const Labels = { 'enxame.cron': '* * * * * *', 'enxame.cron.overlap': 'allow' };
    world.createService({ Name: id, Labels, TaskTemplate: { ContainerSpec: { Image: 'demo:done' } } });
    world.changeLeader(290_000);
    world.runFor(20_000);
    expect(runsOf(world.view, id).map(({ number }) => number)).to.deep.equal(
      Array.from({ length: 300 }, (_, index) => index + 11),
    );
    expect(world.view.tasksOfService(id).filter(({ status }) => isTerminal(status.state))).to.have.length(5);
  });
});
