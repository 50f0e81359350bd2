import {
  isJob,
  isTerminal,
  wantedReplicas,
  type Mount,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
  type UpdateConfig,
} from '#libs/model';
import { isOnTrial, pastSpecs, requestCounts } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { promote, reportRequests } from './testing/rollout-actions.js';
import { allCheckers, dependenciesComeFirst, serving } from './testing/checkers.js';
import { SimulatedLoad } from './testing/simulated-load.js';
import { World } from './testing/world.js';

const second = 1_000_000_000;
const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 12);

function worldFor(random: SeededRandom, nodes: number): World {
  const upTo = (ms: number) => () => random.below(ms);
  const world = new World({
    prepareMs: upTo(3000),
    startMs: upTo(2000),
    stopMs: upTo(5000),
    lifeMs: upTo(20_000),
  });
  world.checkers.push(...allCheckers);
  for (let i = 1; i <= nodes; i++) world.addNode(`n${i}`);
  return world;
}

function drawUpdateConfig(random: SeededRandom): UpdateConfig {
  return {
    Parallelism: random.below(4),
    Order: random.pick(['stop-first', 'start-first'] as const),
    Delay: random.below(3) * second,
    Monitor: (1 + random.below(5)) * second,
    FailureAction: random.pick(['pause', 'continue', 'rollback'] as const),
    MaxFailureRatio: random.pick([0, 0, 0.3]),
  };
}

function drawSpec(random: SeededRandom, name: string): ServiceSpec {
  return {
    Name: name,
    Mode: random.chance(0.25) ? { Global: {} } : { Replicated: { Replicas: 1 + random.below(6) } },
    TaskTemplate: {
      ContainerSpec: { Image: 'demo:1' },
      RestartPolicy: {
        Condition: random.pick(['any', 'any', 'on-failure', 'none'] as const),
        Delay: random.below(3) * second,
        MaxAttempts: random.pick([0, 0, 2]),
      },
      ...(random.chance(0.3)
        ? { Resources: { Reservations: { MemoryBytes: (100 + random.below(300)) * 2 ** 20 } } }
        : {}),
    },
    UpdateConfig: drawUpdateConfig(random),
    RollbackConfig: drawUpdateConfig(random),
  };
}

function withImage(spec: ServiceSpec, image: string): ServiceSpec {
  return {
    ...spec,
    TaskTemplate: {
      ...spec.TaskTemplate,
      ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Image: image },
    },
  };
}

/** Applies one random action of users, machines or programs. */
function disturb(world: World, random: SeededRandom, version: number): void {
  const services = [...world.view.services.all()];
  const nodes = [...world.view.nodes.all()];
  const node = random.pick(nodes);
  const service = services.length === 0 ? undefined : random.pick(services);
  const tag = random.pick(['', '', '', 'bad', 'crash', 'flaky', 'done', 'slow']);
  switch (random.below(9)) {
    case 0:
      if (services.length < 4) world.createService(drawSpec(random, `s${version}`));
      return;
    case 1:
      if (service !== undefined && random.chance(0.3)) world.removeService(service.id);
      return;
    case 2:
    case 3:
      if (service !== undefined)
        world.updateService(service.id, withImage(service.spec, `demo:${tag}${version}`));
      return;
    case 4:
      if (service?.spec.Mode?.Replicated === undefined) return;
      world.updateService(service.id, {
        ...service.spec,
        Mode: { Replicated: { Replicas: random.below(8) } },
      });
      return;
    case 5: {
      const Availability = random.pick(['active', 'active', 'drain', 'pause'] as const);
      world.patchNode(node.id, { spec: { ...node.spec, Availability } });
      return;
    }
    case 6:
      if (world.agents.isDead(node.id)) world.reviveNode(node.id);
      else world.killNode(node.id);
      return;
    case 7:
      if (world.agents.isDead(node.id)) world.declareDown(node.id);
      return;
    case 8: {
      const running = [...world.view.tasks.all()].filter(({ status }) => status.state === 'running');
      if (running.length > 0) world.failTask(random.pick(running));
      return;
    }
  }
}

function heal(world: World, version: number): void {
  for (const node of world.view.nodes.all()) {
    world.reviveNode(node.id);
    world.patchNode(node.id, { spec: { ...node.spec, Availability: 'active' } });
  }
  for (const service of world.view.services.all()) {
    const spec = withImage(service.spec, `demo:${version}`);
    const { Resources: _, ...template } = spec.TaskTemplate;
    world.updateService(service.id, { ...spec, TaskTemplate: template });
  }
}

function expectConverged(world: World): void {
  const { view } = world;
  for (const service of view.services.all()) {
    const { Mode } = service.spec;
    const wanted = Mode?.Global === undefined ? (wantedReplicas(service) ?? 1) : view.nodes.size;
    expect(serving(view, service.id), `${service.id} serves`).to.equal(wanted);
    const live = view.tasksOfService(service.id).filter(({ status }) => !isTerminal(status.state));
    expect(live.length, `${service.id} runs nothing else`).to.equal(wanted);
    for (const task of live) expect(task.revisionId).to.equal(service.revisionId);
    expect(service.updateStatus?.state ?? 'completed').to.equal('completed');
  }
  for (const task of view.tasks.all()) {
    expect(view.services.get(task.serviceId), `service of ${task.id}`).to.not.equal(undefined);
  }
}

/** A service of any mode on data that other services use too. */
function drawWriter(random: SeededRandom, name: string): ServiceSpec {
  const spec = drawSpec(random, name);
  const mount = random.pick<Mount>([
    { Type: 'bind', Source: '/srv/data', Target: '/data' },
    { Type: 'volume', Source: 'data', Target: '/data' },
    { Type: 'volume', Source: 'data-{{.Task.Slot}}', Target: '/data' },
  ]);
  const job = random.pick([{ ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } }, { GlobalJob: {} }]);
  return {
    ...spec,
    ...(random.chance(0.2) ? { Mode: job } : {}),
    TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { Image: 'demo:1', Mounts: [mount] } },
    UpdateConfig: { ...spec.UpdateConfig, Order: random.chance(0.15) ? 'start-first' : 'stop-first' },
  };
}

/** Applies a random action that makes one task succeed another. These are the actions that `disturb` lacks. */
function disturbWriters(world: World, random: SeededRandom, version: number): void {
  const node = random.pick([...world.view.nodes.all()]);
  const service = random.pick([...world.view.services.all()]);
  const { id, spec } = service;
  switch (random.below(8)) {
    case 0:
      world.removeService(id);
      world.createService({ ...spec, Name: `w${version}` });
      return;
    case 1:
      if (spec.Mode?.Replicated === undefined) return;
      world.updateService(id, { ...spec, Mode: { Replicated: { Replicas: 0 } } });
      return world.updateService(id, spec);
    case 2: {
      const Placement = { Constraints: [`node.hostname${random.pick(['==', '!='])}${node.id}`] };
      return world.updateService(id, { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement } });
    }
    case 3:
      if (service.previousSpec !== undefined) world.updateService(id, service.previousSpec);
      return;
    case 4:
      world.agents.disconnect(world.view, node.id);
      world.declareDown(node.id);
      world.runFor(random.below(5000));
      return world.reviveNode(node.id);
    case 5:
      if (world.view.nodes.size < 3) return;
      world.agents.disconnect(world.view, node.id);
      world.commit([{ op: 'delete', table: 'nodes', id: node.id }]);
      return world.settle();
    case 6:
      return world.patchNode(node.id, { status: { ...node.status, stopping: 'reboot' } });
    case 7:
      // Longer than the leader waits for a task without data to stop.
      return world.runFor(90_000);
  }
}

function drawCanary(random: SeededRandom, name: string): ServiceSpec {
  const Labels = {
    'enxame.rollout': random.pick(['canary', 'blue-green']),
    'enxame.rollout.step-time': `${1 + random.below(10)}s`,
    'enxame.rollout.promote': random.pick(['auto', 'manual']),
    'enxame.rollout.deadline': '40s',
  };
  return { ...drawSpec(random, name), Labels };
}

function disturbCanaries(world: World, random: SeededRandom): void {
  for (const { id } of world.view.services.all()) {
    const errors = random.pick([0, 0, 0, 50]);
    reportRequests(world, id, { old: { requests: 400, errors: 0 }, new: { requests: 400, errors } });
    if (random.chance(0.3) && isOnTrial(world.service(id))) promote(world, id);
  }
}

describe('the control plane in a seeded simulation', function () {
  this.timeout(600_000);

  it('finishes canary and blue-green rollouts through failures and changes of leader', () => {
    for (let seed = firstSeed; seed < firstSeed + seeds / 2; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 3);
      if (seed % 2 === 0)
        world.loseRest = (changes) => (random.chance(0.3) ? random.below(changes) : changes);
      try {
        let version = 2;
        for (; version < 30; version++) {
          if (world.view.services.size < 2) world.createService(drawCanary(random, `c${version}`));
          disturb(world, random, version);
          disturbCanaries(world, random);
          world.runFor(random.below(8000));
        }
        // Nobody promotes from here on.
        for (const { id, spec } of world.view.services.all())
          world.updateService(id, { ...spec, Labels: { 'enxame.rollout': 'canary' } });
        heal(world, version);
        world.runFor(10 * 60_000);
        expectConverged(world);
        for (const { id, traffic } of world.view.services.all()) {
          expect(traffic, `the split of ${id}`).to.equal(undefined);
          world.removeService(id);
        }
        expect(pastSpecs.rows(world.view).size + requestCounts.rows(world.view).size).to.equal(0);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
      }
    }
  });

  it('keeps one of two replicas serving when updates, scaling and drains interrupt an update', () => {
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 3);
      const drawMode = () => ({ Replicated: { Replicas: 2 + random.below(3) } });
      const TaskTemplate = { ContainerSpec: { Image: 'demo:1' } };
      const id = world.createService({ Name: 'web', Mode: drawMode(), TaskTemplate });
      world.runFor(20_000);
      world.checkers.push((_, view) => void expect(serving(view, id), `seed ${seed}`).to.be.above(0));
      for (let version = 2; version < 40; version++) {
        const { spec } = world.service(id);
        const nodes = [...world.view.nodes.all()];
        const drained = nodes.find((each) => each.spec.Availability === 'drain');
        const node = drained ?? random.pick(nodes);
        if (random.chance(0.2))
          world.patchNode(node.id, { spec: { ...node.spec, Availability: drained ? 'active' : 'drain' } });
        else
          world.updateService(
            id,
            random.pick([withImage(spec, `demo:${version}`), { ...spec, Mode: drawMode() }]),
          );
        world.runFor(random.below(5000));
      }
      world.runFor(120_000);
      expectConverged(world);
    }
  });

  for (const [FailureAction, state, image] of [
    ['rollback', 'rollback_completed', 'demo:1'],
    ['pause', 'paused', 'demo:bad'],
  ] as const) {
    it(`ends a bad update as ${state}, although the service is scaled and labelled during it`, () => {
      for (const Replicas of [1, 3]) {
        const world = worldFor(new SeededRandom(firstSeed), 3);
        const id = world.createService({
          Name: 'web',
          Mode: { Replicated: { Replicas } },
          TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
          UpdateConfig: { Parallelism: 1, FailureAction },
        });
        world.runFor(20_000);
        const bad = withImage(world.service(id).spec, 'demo:bad');
        const scaled = { ...bad, Mode: { Replicated: { Replicas: 4 } } };
        for (const spec of [bad, scaled, { ...scaled, Labels: { team: 'blue' } }])
          world.updateService(id, spec);
        world.runFor(120_000);
        const { updateStatus, spec, previousSpec = spec } = world.service(id);
        expect([updateStatus?.state, spec.TaskTemplate.ContainerSpec?.Image]).to.deep.equal([state, image]);
        expect(previousSpec).to.deep.equal(withImage(scaled, 'demo:1'));
      }
    });
  }

  it('keeps access restrictions that were added during an update that then fails', () => {
    const world = worldFor(new SeededRandom(firstSeed), 3);
    const id = world.createService({
      Name: 'web',
      Labels: { 'enxame.http': 'example.com' },
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
      UpdateConfig: { Parallelism: 1, FailureAction: 'rollback' },
    });
    world.runFor(20_000);
    const { spec } = world.service(id);
    const Labels = { ...spec.Labels, 'enxame.http.allow': '10.0.0.0/8', 'enxame.http.auth': 'users' };
    for (const each of [spec, { ...spec, Labels }]) world.updateService(id, withImage(each, 'demo:bad'));
    world.runFor(120_000);
    expect(world.service(id).spec).to.deep.equal({ ...spec, Labels });
  });

  it('never runs two writers, by whichever path one task follows another', () => {
    for (let seed = firstSeed; seed < firstSeed + 2 * seeds; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 4);
      if (seed % 2 === 0)
        world.loseRest = (changes) => (random.chance(0.3) ? random.below(changes) : changes);
      try {
        let version = 2;
        for (; version < 30; version++) {
          while (world.view.services.size < 2)
            world.createService(drawWriter(random, `d${version}-${world.view.services.size}`));
          (random.chance(0.5) ? disturb : disturbWriters)(world, random, version);
          world.runFor(random.below(8000));
        }
        for (const { id, spec } of world.view.services.all()) {
          if (isJob(spec)) world.removeService(id);
          else world.updateService(id, { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: {} } });
        }
        heal(world, version);
        world.runFor(10 * 60_000);
        expectConverged(world);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
      }
    }
  });

  it('autoscales through failures and changes of leader, and stabilizes under a steady load', () => {
    const downAfterMs = 20_000;
    const Labels = { 'enxame.scale': '0..6', 'enxame.scale.down-after': '20s', 'enxame.scale.idle': '20s' };
    for (let seed = firstSeed; seed < firstSeed + seeds / 3; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 3);
      const load = new SimulatedLoad(world);
      const target = random.pick<Record<string, string>>([
        { 'enxame.scale.cpu': '10' },
        { 'enxame.scale.requests': '10' },
      ]);
      const spec = {
        ...drawSpec(random, 'web'),
        Mode: { Replicated: { Replicas: 1 } },
        Labels: { ...Labels, ...target },
      };
      const id = world.createService(spec);
      let ledSinceMs = world.nowMs;
      world.checkers.push((before, after) => {
        const decision = after.services.get(id)?.scaleDecisions?.at(-1);
        const earlier = before.services.get(id);
        if (decision === undefined || decision.atMs === earlier?.scaleDecisions?.at(-1)?.atMs) return;
        if (decision.to >= decision.from) return;
        expect(world.nowMs - ledSinceMs, `seed ${seed}: a new leader waits`).to.be.at.least(downAfterMs);
        expect(earlier?.updateStatus?.state, `seed ${seed}`).to.not.be.oneOf([
          'updating',
          'rollback_started',
        ]);
        if (decision.to === 0)
          expect(load.isGatewaySilent || !!load.loads.get(id)?.open, `seed ${seed}`).to.equal(false);
      });
      let version = 2;
      for (; version < 20; version++) {
        const open = random.pick([0, 0, 5, 25, 90]);
        load.loads.set(id, { open, cpu: 10 * open });
        load.isGatewaySilent = random.chance(0.2);
        if (random.chance(0.2)) {
          load.changeLeader();
          ledSinceMs = world.nowMs;
        }
        if (random.chance(0.5)) disturb(world, random, version);
        load.runFor(random.below(30_000));
      }
      load.isGatewaySilent = false;
      load.loads.set(id, { open: 38, cpu: 380 });
      heal(world, version);
      load.runFor(180_000);
      const atRest = world.view.services.get(id)?.scaleDecisions;
      load.runFor(60_000);
      expectConverged(world);
      expect(world.view.services.get(id)?.scaleDecisions, `seed ${seed}`).to.equal(atRest);
      if (world.view.services.get(id)) expect(serving(world.view, id), `seed ${seed}`).to.equal(4);
    }
  });

  it('starts services in the order of their dependencies, whatever fails', () => {
    for (let seed = firstSeed; seed < firstSeed + seeds / 3; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 3);
      world.checkers.push(dependenciesComeFirst);
      if (seed % 2 === 0)
        world.loseRest = (changes) => (random.chance(0.3) ? random.below(changes) : changes);
      const needs = { web: 'api:healthy,db', api: 'db:healthy', db: '' };
      const createMissing = (): void => {
        for (const [name, label] of Object.entries(needs))
          if (!world.view.serviceByName(name))
            world.createService({ ...drawSpec(random, name), Labels: { 'enxame.depends-on': label } });
      };
      try {
        createMissing();
        let version = 2;
        for (; version < 25; version++) {
          disturb(world, random, version);
          world.runFor(random.below(8000));
        }
        createMissing();
        for (const { id, spec } of world.view.services.all())
          if (spec.Mode?.Replicated)
            world.updateService(id, { ...spec, Mode: { Replicated: { Replicas: 2 } } });
        heal(world, version);
        world.runFor(10 * 60_000);
        expectConverged(world);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
      }
    }
  });

  it('keeps its invariants through failures, and converges when they end', () => {
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 2 + random.below(4));
      try {
        let version = 2;
        for (; version < 40; version++) {
          disturb(world, random, version);
          world.runFor(random.below(15_000));
        }
        heal(world, version);
        world.runFor(10 * 60_000);
        expectConverged(world);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
      }
    }
  });

  it('finishes a plan whose second half was lost with its leader, even if each pass defers most of the work', () => {
    for (let seed = firstSeed; seed < firstSeed + 2 * seeds; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 3);
      world.loseRest = (changes) => (random.chance(0.3) ? random.below(changes) : changes);
      if (seed >= firstSeed + seeds) world.tasksPerPassMax = 1;
      try {
        let version = 2;
        for (; version < 25; version++) {
          disturb(world, random, version);
          world.runFor(random.below(15_000));
        }
        heal(world, version);
        world.runFor(10 * 60_000);
        expectConverged(world);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause });
      }
    }
  });

  it('never takes down more slots than a rollout or a drain allows', () => {
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
      const random = new SeededRandom(seed);
      const world = worldFor(random, 3);
      const replicas = 1 + random.below(8);
      const config = { ...drawUpdateConfig(random), Parallelism: 1 + random.below(3) };
      const drawn = drawSpec(random, 'web');
      const spec: ServiceSpec = {
        ...drawn,
        Mode: { Replicated: { Replicas: replicas } },
        TaskTemplate: { ...drawn.TaskTemplate, Resources: {} },
        UpdateConfig: config,
      };
      const id = world.createService(spec) as ServiceId;
      world.runFor(60_000);
      const least = config.Order === 'start-first' ? replicas : Math.max(0, replicas - config.Parallelism);
      let leastSeen = replicas;
      world.checkers.push((_, after) => {
        leastSeen = Math.min(leastSeen, serving(after, id));
      });
      // A drain must cause no downtime, even during a rollout, unless the tasks must not be repeated.
      if (random.chance(0.5) && spec.TaskTemplate.RestartPolicy?.Condition !== 'none') {
        const node = world.view.nodes.get('n2');
        if (node !== undefined)
          world.patchNode('n2' as NodeId, { spec: { ...node.spec, Availability: 'drain' } });
        world.runFor(random.below(3000));
      }
      world.updateService(id, withImage(spec, random.chance(0.2) ? 'demo:bad2' : 'demo:2'));
      world.runFor(2 * 60_000);
      expect(leastSeen, `seed ${seed}: ${JSON.stringify(config)} of ${replicas}`).to.be.at.least(least);
      expect(serving(world.view, id), `seed ${seed}`).to.equal(replicas);
    }
  });
});
