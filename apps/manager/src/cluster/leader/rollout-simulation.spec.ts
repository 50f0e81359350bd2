import {
  isEnxameError,
  isWanted,
  wantedReplicas,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { findRollout, isOnTrial, latestRollout } from '#libs/orchestrator';
import { SeededRandom } from '#libs/sim';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/access.js';
import { abortTarget, undoTarget } from '../../releases/rollouts/rollout-commands.js';
import {
  planCreate,
  planRemoval,
  planRestore,
  planUpdate,
  rollbackTarget,
  type ServiceWrite,
  type WriteContext,
} from '../../objects/services/service-changes.js';
import { imageVolume } from './testing/agents.js';
import { allCheckers, exclusiveVolumesHaveOneWriter, serving } from './testing/checkers.js';
import { withImage } from './testing/drawn-services.js';
import { promote } from './testing/rollout-actions.js';
import { StackUsers } from './testing/stack-users.js';
import { TrueOutcomes } from './testing/true-outcomes.js';
import { World } from './testing/world.js';

const second = 1_000_000_000;
const firstSeed = Number(process.env['SEED'] ?? 1);
const seeds = Number(process.env['SEEDS'] ?? 6);
const skewsMs = [0, 50, -50, 5_000, -5_000, 60_000, -60_000, 86_400_000, -86_400_000];

/** Users who update a few services and deploy a stack through managers with different clocks, while leaders and nodes fail. */
class Users {
  readonly world: World;
  readonly stack: StackUsers;
  readonly truth = new TrueOutcomes();
  readonly #random: SeededRandom;
  #count = 0;

  constructor(random: SeededRandom) {
    const upTo = (seconds: number) => () => 1_000 * random.below(seconds);
    this.#random = random;
    this.world = new World({ prepareMs: upTo(3), startMs: upTo(2), stopMs: upTo(3), lifeMs: upTo(20) });
    this.world.tasksPerPassMax = 1_000;
    this.world.checkers.push(...allCheckers, exclusiveVolumesHaveOneWriter, (_, view) =>
      this.truth.check(view),
    );
    this.stack = new StackUsers(this.world, random);
    for (const name of ['n2', 'n3']) this.world.addNode(name);
  }

  /** The services outside the stack. */
  get services(): Readonly<Service>[] {
    return [...this.world.view.services.all()].filter(({ spec }) => !spec.Name.startsWith('shop_'));
  }

  changeLeader(): void {
    this.stack.changeLeader(this.#random.below(30), this.#random.pick(skewsMs));
  }

  act(): void {
    const [random, { world }] = [this.#random, this];
    if (random.chance(0.3)) return this.stack.act(random.pick(skewsMs));
    if (this.services.length < 2) return this.#create();
    const service = random.pick(this.services);
    const { spec } = service;
    const node = random.pick([...world.view.nodes.all()]);
    const newVersion = () => this.update(service, { ...withImage(spec, this.#image()), ...this.#port() });
    const actions = [
      newVersion,
      newVersion,
      newVersion,
      () => this.update(service, spec),
      () =>
        spec.Mode?.Replicated &&
        this.update(service, { ...spec, Mode: { Replicated: { Replicas: random.below(4) } } }),
      () => this.goBack(service, random.pick([abortTarget, undoTarget, rollbackTarget])),
      () => (isOnTrial(service) ? promote(world, service.id) : random.chance(0.2) && this.#remove(service)),
      () => this.changeLeader(),
      () =>
        world.patchNode(node.id, {
          spec: { ...node.spec, Availability: random.pick(['drain', 'active'] as const) },
        }),
      // The node's tasks keep running and crashing, and the leader learns of that late.
      () => world.agents.disconnect(world.view, node.id),
      () => (world.agents.isDead(node.id) ? world.declareDown(node.id) : world.killNode(node.id)),
      () => this.heal(),
      () => this.heal(),
    ];
    random.pick(actions)();
  }

  heal(): void {
    for (const { id, spec } of this.world.view.nodes.all()) {
      this.world.reviveNode(id);
      this.world.patchNode(id, { spec: { ...spec, Availability: 'active' } });
    }
  }

  update(service: Readonly<Service>, spec: ServiceSpec): string | undefined {
    return this.#write((context) => planUpdate(context, service, spec, { version: service.version }));
  }

  goBack(service: Readonly<Service>, choose: typeof abortTarget): string | undefined {
    try {
      return this.#write((context) => planRestore(context, service, choose(context.view, service)));
    } catch (error) {
      if (isEnxameError(error) && error.code === 'failed-precondition') return undefined;
      throw error;
    }
  }

  #create(): void {
    const random = this.#random;
    const config = {
      Parallelism: random.below(3),
      Order: random.pick(['stop-first', 'start-first'] as const),
      Delay: random.pick([0, 0, 3, 12]) * second,
      Monitor: random.pick([2, 5, 10]) * second,
      FailureAction: random.pick(['pause', 'continue', 'rollback', 'rollback'] as const),
    };
    const name = `s${++this.#count}`;
    const canary = {
      'enxame.rollout': 'canary',
      'enxame.rollout.step-time': '2s',
      'enxame.rollout.deadline': '100h',
    };
    const hasVolume = random.chance(0.4);
    const volume = random.pick([
      { Env: [imageVolume] },
      { Mounts: [{ Type: 'volume' as const, Source: `${name}-{{.Task.Slot}}`, Target: '/data' }] },
    ]);
    const spec: ServiceSpec = {
      Name: name,
      Labels: hasVolume ? { 'enxame.volumes.exclusive': 'true' } : random.chance(0.35) ? canary : {},
      Mode: random.chance(0.25) ? { Global: {} } : { Replicated: { Replicas: 1 + random.below(3) } },
      TaskTemplate: {
        ContainerSpec: { Image: this.#image(), ...(hasVolume && volume) },
        RestartPolicy: { Delay: 2 * second },
      },
      UpdateConfig: config,
      RollbackConfig: config,
      ...this.#port(),
    };
    this.#write((context) => planCreate(context, name as ServiceId, spec));
  }

  #remove(service: Readonly<Service>): void {
    this.#write((context) => ({ changes: planRemoval(context, service) }));
  }

  #image(): string {
    const tag = this.#random.pick([
      '',
      '',
      '',
      '',
      'bad',
      'crash',
      'lives1.5s',
      'lives4s',
      'lives8s',
      'lives30s',
    ]);
    return `demo:${tag}${++this.#count}`;
  }

  /** Draws from only a few ports, so that services compete for a port that another has just released. */
  #port(): Pick<ServiceSpec, 'EndpointSpec'> {
    return { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8_000 + this.#random.below(4) }] } };
  }

  #write(plan: (context: WriteContext) => Pick<ServiceWrite, 'changes' | 'rolloutId'>): string | undefined {
    const { view, newId } = this.world;
    const nowMs = this.world.nowMs + this.#random.pick(skewsMs);
    const { changes, rolloutId } = plan({ view, newId, nowMs, access: rootAccess() });
    this.world.commit(changes, nowMs);
    this.world.settle();
    return rolloutId;
  }
}

/** Returns the outcomes of the rollouts and deployments. */
function simulate(seed: number): (string | undefined)[] {
  const random = new SeededRandom(seed);
  const users = new Users(random);
  try {
    play(users, random, seed);
  } catch (error) {
    console.log(users.stack.log.filter(Boolean).slice(-40).join('\n'));
    throw error;
  }
  return [...users.truth.outcomes, ...users.stack.outcomes];
}

function play(users: Users, random: SeededRandom, seed: number): void {
  const { world, stack } = users;
  if (seed % 3 === 0) world.loseRest = (changes) => (random.chance(0.2) ? random.below(changes) : changes);
  for (let round = 0; round < 70; round++) {
    users.act();
    stack.runFor(random.pick([0, 1, 3, 8, 25]));
  }
  users.heal();
  const hasEnded = () => users.truth.outcomes.every((outcome) => outcome !== undefined);
  stack.runUntil(400, () => hasEnded() && stack.latest?.state !== 'running');
  expect(stack.latest?.state, 'every deployment ends').to.not.equal('running');
  // An update by hand waits for as long as a service that it depends on is broken.
  const waits = [...world.view.tasks.all()].some(
    (task) => isWanted(task) && task.waitsFor?.startsWith('waiting for service'),
  );
  expect(waits || hasEnded(), 'every rollout ends').to.equal(true);

  stack.expectRecovery(() => users.changeLeader());
  stack.runUntil(400, hasEnded);
  expect(hasEnded(), 'every rollout ends once its dependencies work').to.equal(true);
  const outcomeOf = (rolloutId: string | undefined): string | undefined => {
    const stateOf = () => findRollout(world.view, rolloutId!)?.state;
    stack.runUntil(150, () => stateOf() !== 'running');
    return stateOf();
  };
  for (const { id } of users.services) {
    const deploy = (image: string): string | undefined => {
      const { spec } = world.service(id);
      const Mode = spec.Mode?.Replicated ? { Replicated: { Replicas: 2 } } : spec.Mode;
      const rolloutId = users.update(world.service(id), { ...withImage(spec, image), Mode });
      return outcomeOf(rolloutId);
    };
    expect([deploy('demo:good'), deploy('demo:better')]).to.deep.equal(['succeeded', 'succeeded']);
    const undo = users.goBack(world.service(id), undoTarget);
    users.changeLeader();
    outcomeOf(undo);
    world.runFor(10_000);
    const service = world.service(id);
    expect(latestRollout(service)).to.include({ id: undo, state: 'succeeded' });
    expect(service.spec.TaskTemplate.ContainerSpec?.Image).to.equal('demo:good');
    expect(serving(world.view, id)).to.equal(wantedReplicas(service) ?? 3);
  }
}

describe('rollouts and deployments in a seeded simulation with different clocks', function () {
  this.timeout(300_000);
  const seen = new Set<string | undefined>();

  for (let seed = firstSeed; seed < firstSeed + seeds; seed++)
    it(`each end with one outcome, which matches the facts: SEED=${seed}`, () => {
      for (const outcome of simulate(seed)) seen.add(outcome);
    });

  const rareCases = {
    87: 'keep the latest crash, although an earlier leader gave later times to older tasks',
    199: 'go back to a port that another service has reserved again after releasing it',
    360: 'start one writer when an update meets a move that has not started',
    412: 'keep the port of the stable version while a rollback leaves it',
  };
  for (const [seed, title] of Object.entries(rareCases)) it(title, () => void simulate(Number(seed)));

  it('reach every possible outcome', () => {
    const ofRollouts = ['succeeded', 'failed', 'rolled-back', 'superseded', 'untried'];
    const outcomes = [...ofRollouts, 'deploy succeeded', 'deploy failed', 'undo succeeded'];
    for (let seed = 1; outcomes.some((outcome) => !seen.has(outcome)) && seed <= 10; seed++)
      for (const outcome of simulate(seed)) seen.add(outcome);
    expect([...seen]).to.include.members(outcomes);
  });
});
