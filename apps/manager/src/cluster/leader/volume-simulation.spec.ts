import { expect } from 'chai';
import { isJob, isTerminal, isWanted, type Mount, type Node, type ServiceSpec } from '#libs/model';
import { isActiveMove, isHeldBy, referenceTo, volumeHomes, volumeMoves } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { relocate } from '../../data/transfers/commit.js';
import { isTold } from '../sessions/assignment-items.js';
import { allCheckers } from './testing/checkers.js';
import { SimulatedLoad } from './testing/simulated-load.js';
import { Disks } from './testing/volume-checkers.js';
import { World } from './testing/world.js';

const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 12);
const volumes = ['db', 'uploads', 'cache'];
const job = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };

/** Services of every kind on three shared volumes, and the things that users and machines do to them. */
class Project {
  readonly world: World;
  readonly load: SimulatedLoad;
  readonly disks = new Disks();
  readonly #random: SeededRandom;
  #names = 0;

  constructor(seed: number) {
    const random = new SeededRandom(seed);
    const upTo = (ms: number) => () => random.below(ms);
    this.#random = random;
    this.world = new World({
      prepareMs: upTo(3000),
      startMs: upTo(2000),
      stopMs: upTo(5000),
      lifeMs: upTo(20_000),
    });
    this.world.checkers.push(...allCheckers, this.disks.check);
    if (seed % 2 === 0)
      this.world.loseRest = (changes) => (random.chance(0.3) ? random.below(changes) : changes);
    for (const name of ['n1', 'n2', 'n3']) this.world.addNode(name);
    this.load = new SimulatedLoad(this.world);
  }

  step(): void {
    const random = this.#random;
    while (this.world.view.services.size < 3) this.world.createService(this.#drawSpec());
    if (random.chance(0.6)) this.#changeService();
    else this.#changeNode(random.pick([...this.world.view.nodes.all()]));
    this.load.runFor(random.below(8000));
    this.#finishMoves();
  }

  /** Brings all nodes back, and follows the advice to move volumes that are mounted together to one node. */
  heal(): void {
    const { world } = this;
    for (const { id, spec } of world.view.nodes.all()) {
      world.reviveNode(id);
      world.patchNode(id, { spec: { ...spec, Availability: 'active' } });
    }
    for (const { id, spec } of world.view.services.all()) {
      if (spec.Mode?.Replicated === undefined) world.removeService(id);
      else
        world.updateService(id, withImage({ ...spec, Labels: { 'enxame.volumes': 'pinned' } }, 'demo:last'));
    }
    for (let round = 0; round < 4; round++) {
      for (const { id } of volumeHomes.rows(world.view).all())
        this.#startMove(id, world.view.nodes.get('n1')!);
      world.runFor(90_000);
      this.#finishMoves();
    }
    world.runFor(90_000);
  }

  #drawSpec(): ServiceSpec {
    const random = this.#random;
    const replicated = { Replicated: { Replicas: 1 + random.below(3) } };
    const sources = [...new Set([random.pick(volumes), random.pick([...volumes, 'part-{{.Task.Slot}}'])])];
    const isPinned = sources.every((name) => volumeHomes.rows(this.world.view).get(name) !== undefined);
    const Mode: ServiceSpec['Mode'] = random.pick([
      replicated,
      replicated,
      job,
      isPinned ? { Global: {} } : replicated,
    ]);
    const Labels: Record<string, string> =
      isPinned && random.chance(0.6) ? {} : { 'enxame.volumes': 'pinned' };
    if (Mode === job && random.chance(0.6)) Labels['enxame.cron'] = '* * * * *';
    if (Mode === replicated && random.chance(0.4))
      Object.assign(Labels, {
        'enxame.scale': '0..4',
        'enxame.scale.requests': '10',
        'enxame.scale.idle': '20s',
      });
    const isStartFirst = Mode === replicated && random.chance(0.4);
    if (isStartFirst && random.chance(0.7))
      Object.assign(Labels, {
        'enxame.rollout': random.pick(['canary', 'blue-green']),
        'enxame.rollout.step-time': '3s',
      });
    const Mounts = sources.map(
      (Source, at): Mount => ({ Type: 'volume', Source, Target: `/${at}`, ReadOnly: random.chance(0.2) }),
    );
    const config = { Order: isStartFirst ? 'start-first' : 'stop-first' } as const;
    return {
      Name: `s${++this.#names}`,
      Mode,
      Labels,
      TaskTemplate: {
        ContainerSpec: {
          Image: Mode === job ? 'demo:done' : random.pick(['demo:1', 'demo:1', 'demo:bad']),
          Mounts,
        },
      },
      UpdateConfig: config,
      RollbackConfig: config,
    };
  }

  #changeService(): void {
    const { world } = this;
    const random = this.#random;
    const { id, spec } = random.pick([...world.view.services.all()]);
    const Name = `s${++this.#names}`;
    switch (random.pick(['remove', 'rename', 'release', 'hook', 'scale'] as const)) {
      case 'remove':
        return world.removeService(id);
      case 'rename':
        world.removeService(id);
        return void world.createService({ ...spec, Name });
      case 'release':
        return world.updateService(
          id,
          withImage(spec, `demo:${random.pick(['', '', 'bad', 'crash', 'flaky'])}${Name}`),
        );
      case 'hook':
        // A hook mounts the same volumes as its service, but may lack the service's labels.
        if (!isJob(spec))
          world.createService(withImage({ Name, TaskTemplate: spec.TaskTemplate, Mode: job }, 'demo:done'));
        return;
      case 'scale':
        this.load.loads.set(id, { open: random.pick([0, 35]), cpu: 0 });
        if (spec.Mode?.Replicated)
          world.updateService(id, { ...spec, Mode: { Replicated: { Replicas: random.below(4) } } });
    }
  }

  #changeNode(node: Readonly<Node>): void {
    const { world } = this;
    const action = this.#random.pick([
      'active',
      'active',
      'drain',
      'pause',
      'fail',
      'move',
      'move',
      'leader',
    ] as const);
    if (world.agents.isDead(node.id)) return world.reviveNode(node.id);
    if (action === 'move') return this.#startMove(this.#random.pick(volumes), node);
    if (action === 'leader') return world.changeLeader(1000);
    if (action !== 'fail') return world.patchNode(node.id, { spec: { ...node.spec, Availability: action } });
    world.killNode(node.id);
    world.declareDown(node.id);
  }

  #startMove(id: string, target: Readonly<Node>): void {
    const { world } = this;
    const { node: from, hasData } = volumeHomes.rows(world.view).get(id) ?? {};
    const last = volumeMoves.rows(world.view).get(id);
    if (!hasData || from === undefined || from.id === target.id || isActiveMove(last)) return;
    const row = {
      moveId: 'm',
      from,
      to: referenceTo(target),
      replace: true,
      state: 'stopping',
      copiedBytes: 0,
      totalBytes: 0,
    } as const;
    world.commit([last === undefined ? volumeMoves.put({ id, ...row }) : volumeMoves.patch(last, row)]);
    world.settle();
  }

  #finishMoves(): void {
    const { world } = this;
    for (const move of volumeMoves.rows(world.view).all()) {
      const isBusy = [...world.view.tasks.all()].some(
        (task) => isTold(task) && !isTerminal(task.status.state) && isHeldBy(world.view, task, move),
      );
      if (!isActiveMove(move) || isBusy) continue;
      if (this.disks.nodeOf.get(move.id) === move.from.id) this.disks.nodeOf.set(move.id, move.to.id);
      world.commit([volumeMoves.patch(move, { state: 'done' }), ...relocate(world.view, move)]);
      world.settle();
    }
  }
}

function withImage(spec: ServiceSpec, Image: string): ServiceSpec {
  return { ...spec, TaskTemplate: { ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Image } } };
}

describe('pinned volumes in a seeded simulation', () => {
  it('have one home, and no replica, job, cron run, hook or rollout starts without its data', function () {
    this.timeout(600_000);
    let reuses = 0;
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      const project = new Project(seed);
      try {
        for (let step = 0; step < 30; step++) project.step();
        project.heal();
        const waiting = [...project.world.view.tasks.all()].filter(
          (task) => isWanted(task) && task.status.state !== 'running',
        );
        expect(waiting, JSON.stringify(waiting)).to.deep.equal([]);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
      }
      reuses += project.disks.reuses;
    }
    expect(reuses).to.be.above(seeds);
  });
});
