/** A simulated cluster with users, visitors and faults. Users' changes take the API's own path, including admission. */
import {
  emptyTraffic,
  isEnxameError,
  serviceLabels,
  wantedReplicas,
  type Label,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type ServiceTraffic,
} from '#libs/model';
import { comparisonOf, countRequests, isOnTrial, isScheduled, withReplicas } from '#libs/orchestrator';
import type { SeededRandom } from '#libs/sim';
import { rootAccess } from '../../../api/routing/access.js';
import { abortTarget, undoTarget } from '../../../releases/rollouts/rollout-commands.js';
import {
  planCreate,
  planRestore,
  planUpdate,
  rollbackTarget,
  type WriteContext,
} from '../../../objects/services/service-changes.js';
import { allCheckers } from './checkers.js';
import { drawLabels, drawService, withImage } from './drawn-services.js';
import { runNow } from './placement-actions.js';
import { promote } from './rollout-actions.js';
import { failureOf, ServingVersions } from './serving-versions.js';
import { SimulatedLoad } from './simulated-load.js';
import { World } from './world.js';

const { http, rollout, scale, cron } = serviceLabels;
/** The services and their main features. The labels' samples refer to these names. */
const favouredLabels: Record<string, readonly Label[]> = {
  db: [],
  migrate: [cron.schedule],
  cache: [http.sites, scale.range, scale.idleMs],
  web: [http.sites, rollout.strategy, rollout.stepTimeMs],
};
const drawsMax = 50;

export class BusyCluster {
  readonly world: World;
  /** The actions so far, for the failure message. */
  readonly diary: string[] = [];
  readonly #random: SeededRandom;
  readonly #load: SimulatedLoad;
  readonly #versions = new ServingVersions();
  #images = 1;

  constructor(random: SeededRandom) {
    // With whole seconds many events share a pass of the leader, which keeps the simulation quick.
    const upTo = (ms: number) => () => 1_000 * random.below(ms / 1_000);
    this.#random = random;
    this.world = new World({
      prepareMs: upTo(3000),
      startMs: upTo(2000),
      stopMs: upTo(5000),
      lifeMs: upTo(20_000),
    });
    this.#load = new SimulatedLoad(this.world);
    this.world.checkers.push(...allCheckers);
    for (const name of ['n1', 'n2', 'n3']) this.world.addNode(name);
  }

  createServices(): void {
    for (const [name, favoured] of Object.entries(favouredLabels)) {
      for (let draws = 0; draws < drawsMax && !this.world.view.serviceByName(name); draws++) {
        const spec = drawService(this.#random, name, favoured);
        this.world.commit(planCreate(this.#context(), name as ServiceId, spec).changes);
      }
      this.#note(`create ${JSON.stringify(this.world.service(name as ServiceId).spec)}`);
    }
    this.world.settle();
  }

  runFor(seconds: number): void {
    for (let passed = 0; passed < seconds; passed++) {
      this.#load.runFor(1_000);
      for (const { id } of this.world.view.services.all()) this.#serve(this.world.service(id));
      this.#versions.check(this.world.view);
    }
  }

  /** One random action of a user or of a service's visitors. */
  act(): void {
    const [random, { world }] = [this.#random, this];
    const service = random.pick([...world.view.services.all()]);
    const { id } = service;
    const spec = withReplicas(service.spec, wantedReplicas(service));
    const updated = () =>
      withImage(spec, `demo:${random.pick(['', '', 'errors', 'crash', 'bad'])}${++this.#images}`);
    const relabelled = (base: ServiceSpec) => ({ ...base, Labels: drawLabels(random, favouredLabels[id]!) });
    switch (random.below(10)) {
      case 0:
        return this.#update(service, relabelled(spec));
      case 1:
        return this.#update(service, relabelled(updated()));
      case 2:
        return this.#update(service, withReplicas(spec, spec.Mode?.Replicated && random.below(4)));
      case 3:
        return this.#rollBack(service);
      case 4:
        this.#note(`promote or run ${id}`);
        if (isScheduled(world.view, service)) return runNow(world, id);
        if (!isOnTrial(service)) return;
        this.#versions.noteInsistence(service);
        return promote(world, id);
      case 5:
        return this.visit(random.pick([0, 0, 2]));
      default:
        return this.#update(service, updated());
    }
  }

  /** Gives every service this many open requests, and the load that they cause. */
  visit(open: number): void {
    this.#note(`${open} open requests`);
    for (const { id } of this.world.view.services.all())
      this.#load.loads.set(id, { open, cpu: 1_000 * open, value: open });
  }

  /** One random fault, or the end of one. */
  disturb(): void {
    const [random, { world }] = [this.#random, this];
    const { id, spec } = random.pick([...world.view.nodes.all()]);
    const faults = {
      drain: () =>
        world.patchNode(id, { spec: { ...spec, Availability: random.pick(['drain', 'pause'] as const) } }),
      partition: () => {
        world.agents.disconnect(world.view, id);
        this.runFor(random.below(10));
        world.declareDown(id);
      },
      reboot: () => {
        world.killNode(id);
        world.reviveNode(id);
      },
      election: () => this.#changeLeader(1_000 * random.below(3)),
      blackout: () => {
        for (const node of world.view.nodes.all()) world.killNode(node.id);
        this.#changeLeader(1_000 * random.below(3_600));
        this.heal();
      },
      repair: () => this.heal(),
    };
    const [name, fault] = random.pick(Object.entries(faults));
    this.#note(`${name} ${id}`);
    fault();
  }

  heal(): void {
    for (const { id, spec } of this.world.view.nodes.all()) {
      this.world.reviveNode(id);
      this.world.patchNode(id, { spec: { ...spec, Availability: 'active' } });
    }
  }

  #changeLeader(afterMs: number): void {
    this.#load.changeLeader();
    this.world.changeLeader(afterMs);
  }

  #update(service: Readonly<Service>, spec: ServiceSpec): void {
    const { world } = this;
    const { changes } = planUpdate(this.#context(), service, spec, { version: service.version });
    if (changes.length === 0) return;
    const labels = spec.Labels === service.spec.Labels ? '' : JSON.stringify(spec.Labels);
    this.#note(
      `update ${service.id} ${spec.TaskTemplate.ContainerSpec?.Image} x${spec.Mode?.Replicated?.Replicas} ${labels}`,
    );
    world.commit(changes);
    this.#versions.noteUpdate(world.view, service, world.service(service.id));
    world.settle();
  }

  #rollBack(service: Readonly<Service>): void {
    const { world } = this;
    const choose = this.#random.pick([abortTarget, undoTarget, rollbackTarget]);
    try {
      world.commit(planRestore(this.#context(), service, choose(world.view, service)).changes);
    } catch (error) {
      if (isEnxameError(error) && error.code === 'failed-precondition') return;
      throw error;
    }
    const restored = world.service(service.id);
    this.#note(`${choose.name} ${service.id} ${restored.spec.TaskTemplate.ContainerSpec?.Image}`);
    if (choose !== abortTarget) this.#versions.noteInsistence(restored);
    world.settle();
  }

  /** Runs of a schedule end, and versions on trial answer requests. Without visitors, a single test request reaches the new version. */
  #serve(service: Readonly<Service>): void {
    const { world } = this;
    const running = world.view.tasksOfService(service.id).filter(({ status }) => status.state === 'running');
    for (const task of running)
      if (task.run !== undefined && this.#random.chance(0.1)) world.completeTask(task);
    if (service.rollout === undefined) return;
    const hasVisitors = Boolean(this.#load.loads.get(service.id)?.open);
    const isTested = comparisonOf(world.view, service).new.requests > 0;
    if (isTested && !(hasVisitors && this.#random.chance(0.2))) return;
    const report: ServiceTraffic['revisions'] = {};
    for (const { revisionId } of running) {
      const requests = hasVisitors ? 100 : Number(revisionId === service.revisionId);
      const fails = failureOf(world.view.revisions.get(revisionId)?.taskTemplate) !== undefined;
      report[revisionId] = { ...emptyTraffic(), requests, errors: fails ? requests : 0 };
    }
    if (report[service.revisionId] === undefined) return;
    world.commit(countRequests(world.view, service, [report]));
    world.settle();
  }

  #context(): WriteContext {
    const { view, nowMs, newId } = this.world;
    return { view, nowMs, newId, access: rootAccess() };
  }

  #note(text: string): void {
    this.diary.push(`${this.world.nowMs} ${text}`);
  }
}
