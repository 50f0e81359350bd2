/** A simulated cluster for the tests of how rollouts judge ports. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { targetFor } from '#libs/gateway';
import {
  isTerminal,
  isWanted,
  reachablePorts,
  supportedFeatures,
  waitingForPorts,
  type AwaitedPorts,
  type CheckRequest,
  type CheckResult,
  type ListeningPort,
  type NodeId,
  type ServiceId,
  type ServiceSpec,
  type Task,
  type TaskStatus,
} from '#libs/model';
import { specHistory } from '#libs/orchestrator';
import { awaitsPorts } from '../../../../../libs/orchestrator/src/rollouts/status.js';
import { rootAccess } from '../../api/routing/access.js';
import { World } from '../../cluster/leader/testing/world.js';
import { balanceItem } from '../../cluster/sessions/assignment-items.js';
import { planRestore, rollbackTarget, type Restoration } from '../../objects/services/service-changes.js';
import { PortAdviser } from '../awaited-ports.js';
import { routedTargets } from '../entry-ports.js';
import { gatewayEndpoints } from '../gateway/gateway-endpoints.js';
import { PortWatch } from '../port-watch.js';

const web = 'web' as ServiceId;

export interface Options {
  replicas?: number;
  order?: 'start-first';
  failureAction?: 'continue';
  parallelism?: number;
  port?: number;
  protocol?: 'h2c';
  isPublished?: true;
  alsoPublishes?: number;
  hasVolume?: true;
  canSleep?: true;
  /** The port of a second route. */
  alsoRoutes?: number;
  strategy?: 'canary' | 'blue-green';
  isGlobal?: true;
  /** The cluster has the nodes n1 and n2. */
  hasTwoNodes?: true;
  constraint?: string;
  monitorS?: number;
  /** The value of `enxame.check`. */
  check?: string;
  deadline?: string;
  /** The nodes run version 0.9.0, which cannot send a check. */
  hasOldAgents?: true;
  /** Long waits pass in large steps. */
  hurries?: true;
}

export interface Events {
  newLeaderAtS?: number;
  silentForS?: number;
  /** The release is left as it is at this time. */
  untilS?: number;
  /** Node n1 is drained at this time. */
  drainAtS?: number;
  /** The spec is written as a rollback. */
  isUndo?: true;
  /** That rollback's verb, if it is not `docker service rollback`. */
  action?: Restoration['action'];
}

/** The real leader loops, watch and adviser, with nodes whose programs listen as their image's tag says. */
export class Cluster {
  readonly #world = new World({ prepareMs: () => 0, startMs: () => 1e9, stopMs: () => 0, lifeMs: () => 0 });
  readonly #started = new Map<string, { atMs: number; ports: AwaitedPorts }>();
  readonly #options: Options;
  #silentForS = 0;
  /** Every version answers 503, as when its database is down. */
  isBroken = false;
  /** In the last release: the seconds without a task that serves, and with one that takes connections but refuses them. */
  downS = 0;
  refusingS = 0;
  tookS = 0;
  /** The seconds in which the autoscaler may not scale down for the sake of a closed port. */
  awakeS = 0;
  /** The `PROTOCOL:PORT` that the gateways and published ports have connected to in the last release. */
  readonly routed = new Set<string>();
  /** The `TAG:PORT` that published ports have ever connected to. */
  readonly published = new Set<string>();
  /** The `TAG PROTOCOL:PORT` to which clients were ever sent in vain, although that task had served them before. */
  readonly cut = new Set<string>();
  /** The `TAG PATH` of every check that was sent. */
  readonly checks = new Set<string>();
  readonly #hasServed = new Set<string>();

  constructor(options: Options) {
    this.#options = options;
    for (const name of options.hasTwoNodes ? ['n1', 'n2'] : ['n1']) {
      const id = this.#world.addNode(name);
      const features = supportedFeatures.filter((each) => !options.hasOldAgents || each !== 'rollout-checks');
      this.#world.patchNode(id, {
        description: { ...this.#world.view.nodes.get(id)!.description, features },
      });
    }
    this.#world.checkers.push(() => this.#noteCuts());
    this.#world.tasksPerPassMax = 1_000;
    this.#beginWatch();
  }

  #beginWatch(): void {
    const watch = new PortWatch({
      listenersOf: async (task) => {
        if (this.tookS < this.#silentForS) throw new Error('the node is reconnecting');
        return this.#listeners(task);
      },
      sendCheck: async (task, request) => this.#check(task, request),
      replan: () => undefined,
      nowMs: () => this.#world.leaderMs,
    });
    this.#world.entrancesOf = (view, service) => watch.entrancesOf(view, service);
  }

  #tagOf({ revisionId }: Readonly<Task>): string {
    return this.#world.view.revisions.get(revisionId)!.taskTemplate.ContainerSpec!.Image!.split(':')[1]!;
  }

  #protocolOf(task: Readonly<Task>): string {
    return this.#tagOf(task).startsWith('grpc') ? 'h2c' : 'http';
  }

  /** The tag `loads20` listens at once, and answers 503 for 20 s. */
  #statusOf(task: Readonly<Task>): number {
    const loadMs = Number(/loads(\d+)/.exec(this.#tagOf(task))?.[1] ?? 0) * 1_000;
    const isLoading = loadMs > 0 && this.#world.nowMs - this.#started.get(task.id)!.atMs < loadMs;
    return isLoading || this.isBroken ? 503 : 200;
  }

  #check(task: Readonly<Task>, { path, protocol }: CheckRequest): CheckResult {
    this.checks.add(`${this.#tagOf(task)} ${path}`);
    if (protocol !== this.#protocolOf(task))
      return { passes: false, text: `GET ${path} got no ${protocol} response` };
    const status = path === '/typo' ? 404 : this.#statusOf(task);
    return { passes: status === 200, text: `GET ${path} got status ${status}` };
  }

  #alive(): Readonly<Task>[] {
    const { view } = this.#world;
    return view
      .tasksOfService(web)
      .filter(({ id, status }) => this.#started.has(id) && !isTerminal(status.state));
  }

  #listeners(task: Readonly<Task>): ListeningPort[] {
    const ageMs = this.#world.nowMs - (this.#started.get(task.id)?.atMs ?? Infinity);
    const at80 = (isOpen: boolean): ListeningPort[] => (isOpen ? [{ port: 80, isLoopback: false }] : []);
    switch (this.#tagOf(task).replace(/(\d+|-lives\d+s)$/, '')) {
      case 'local':
        return [{ port: 80, isLoopback: true }];
      case 'moved':
        return [{ port: 8080, isLoopback: false }];
      case 'both':
        return [...at80(true), { port: 8080, isLoopback: false }];
      case 'hung':
        return [];
      case 'mute':
        throw new Error('the node does not answer');
      case 'late':
        return at80(ageMs > 20_000 * task.slot);
      case 'patchy':
        return at80(task.slot !== 2);
      case 'elected':
        return at80(this.#alive()[0]?.id === task.id);
      case 'closes':
        return at80(ageMs < 3_000);
      default:
        return at80(true);
    }
  }

  #serves(task: Readonly<Task>, port = 80): boolean {
    return this.#tagOf(task) === 'mute' || reachablePorts(this.#listeners(task)).includes(port);
  }

  async #advanceStartingTasks(): Promise<void> {
    const world = this.#world;
    const adviser = new PortAdviser({
      view: () => world.view,
      listenersOf: async (task) => this.#listeners(task),
    });
    for (const task of world.view.tasksOfService(web)) {
      if (task.status.state !== 'starting' || !isWanted(task)) continue;
      const [known, answer] = [
        this.#started.get(task.id),
        await adviser.answer(task.nodeId!, { taskId: task.id, exposedPort: 0 }),
      ];
      if (known === undefined) this.#started.set(task.id, { atMs: world.nowMs, ports: answer });
      else if (known.ports.failsAfterMs > 0 || known.ports.check) known.ports = answer;
      const status = { ...this.#nextStatus(task), atMs: world.nowMs };
      if (status.message === task.status.message) continue;
      world.commit([{ op: 'patch', table: 'tasks', id: task.id, fields: { status } }]);
    }
  }

  /** As the agent's `PortWait`. */
  #nextStatus(task: Readonly<Task>): Omit<TaskStatus, 'atMs'> {
    const { atMs, ports } = this.#started.get(task.id)!;
    const { hasOldAgents } = this.#options;
    const isLate = this.#world.nowMs - atMs >= (ports.failsAfterMs || 120_000);
    const closed = ports.requiredPorts.filter((port) => !this.#serves(task, port));
    const message = `${waitingForPorts} port ${closed[0] ?? ports.check?.port}`;
    const check = hasOldAgents ? undefined : ports.check;
    if (closed.length > 0 && (!isLate || (check && ports.mustPass)))
      return { state: 'starting', message, ...(!hasOldAgents && { portWait: {} }) };
    if (check === undefined) return { state: 'running', message: 'started' };
    const { passes, text } = this.#check(task, check);
    return passes
      ? { state: 'running', message: 'started', isChecked: true }
      : { state: 'starting', message: `${message}: ${text}`, portWait: { checkFault: text } };
  }

  /** Returns how the release's rollout ended, once the service is at rest. */
  async release(tag: string, more: Options & Events = {}): Promise<string> {
    const world = this.#world;
    const {
      replicas = 1,
      order,
      failureAction,
      parallelism = 1,
      port = 80,
      protocol,
      isPublished,
      hasVolume,
      strategy,
      isGlobal,
      constraint,
      monitorS,
      check,
      deadline,
    } = { ...this.#options, ...more };
    const spec: ServiceSpec = {
      Name: web,
      Labels: isPublished
        ? {}
        : {
            'enxame.http': port ? `a.test:${port}` : 'a.test',
            ...(protocol && { 'enxame.http.protocol': protocol }),
          },
      Mode: isGlobal ? { Global: {} } : { Replicated: { Replicas: replicas } },
      UpdateConfig: {
        Order: order,
        Parallelism: parallelism,
        FailureAction: failureAction,
        Monitor: monitorS && monitorS * 1e9,
      },
      EndpointSpec: {
        Ports: isPublished
          ? [port, this.#options.alsoPublishes ?? []]
              .flat()
              .map((TargetPort, at) => ({ TargetPort, PublishedPort: 8100 + at }))
          : [],
      },
      TaskTemplate: {
        ...(constraint && { Placement: { Constraints: [constraint] } }),
        ContainerSpec: {
          Image: `demo:${tag}`,
          Mounts: hasVolume ? [{ Type: 'bind', Source: '/d', Target: '/d' }] : [],
        },
      },
    };
    if (more.alsoRoutes) spec.Labels!['enxame.http'] += `,b.test:${more.alsoRoutes}`;
    if (check) spec.Labels!['enxame.check'] = check;
    if (deadline) spec.Labels!['enxame.rollout.deadline'] = deadline;
    if (this.#options.canSleep) spec.Labels!['enxame.scale'] = '0..2';
    if (strategy)
      Object.assign(spec.Labels!, { 'enxame.rollout': strategy, 'enxame.rollout.step-time': '10s' });
    if (more.isUndo) this.#restore(spec, more.action);
    else if (world.view.services.get(web)) world.updateService(web, spec);
    else world.createService(spec);
    return this.follow(more);
  }

  /** As `docker service rollback`. */
  rollBack(): Promise<string> {
    this.#restore(rollbackTarget(this.#world.view, this.#world.service(web)).spec);
    return this.follow();
  }

  /** Crashes the newest task, if a rollout is still watching it. Returns how that rollout ended. */
  crash(): Promise<string> {
    const { id, state } = this.#world.service(web).rollouts!.at(-1)!;
    const task = this.#alive().findLast(({ rolloutId }) => rolloutId === id);
    if (task !== undefined && state === 'running') this.#world.failTask(task);
    this.#world.settle();
    return this.follow();
  }

  #restore(spec: ServiceSpec, action: Restoration['action'] = 'rollback'): void {
    const world = this.#world;
    const context = { view: world.view, access: rootAccess(), nowMs: world.nowMs, newId: world.newId };
    const { changes, refusals } = planRestore(context, world.service(web), { spec, action });
    expect(refusals).to.deep.equal([]);
    world.commit(changes);
    world.settle();
  }

  /** Lets the latest rollout go on, and returns how it ended. */
  async follow(more: Events = {}): Promise<string> {
    const world = this.#world;
    const latest = world.service(web).rollouts!.at(-1)!;
    // The leader may have rolled the change back already.
    const id = latest.author === 'enxame' ? (latest.undoes ?? latest.id) : latest.id;
    this.downS = this.refusingS = 0;
    this.#silentForS = more.silentForS ?? 0;
    this.routed.clear();
    for (this.tookS = 0; world.service(web).rollouts!.at(-1)!.state === 'running'; this.tookS++) {
      expect(this.tookS, 'the rollout ends').to.be.below(4_000);
      if (this.tookS === more.untilS) break;
      if (this.tookS === more.drainAtS)
        world.patchNode('n1' as NodeId, { spec: { Role: 'worker', Availability: 'drain' } });
      if (this.tookS === more.newLeaderAtS) {
        this.#beginWatch();
        world.changeLeader(0, 3_600_000);
      }
      this.#noteRouting();
      await this.#advanceStartingTasks();
      await nextTurn();
      world.replan(web);
      const running = this.#alive().filter((task) => isWanted(task) && task.status.state === 'running');
      const works = (task: Readonly<Task>): boolean => this.#serves(task) && this.#statusOf(task) === 200;
      if (!running.some(works)) this.downS++;
      if (!running.every(works)) this.refusingS++;
      if (awaitsPorts(world.service(web))) this.awakeS++;
      const skippedS = this.#options.hurries && this.tookS >= 15 ? 19 : 0;
      this.tookS += skippedS;
      world.runFor((1 + skippedS) * 1_000);
    }
    this.#noteRouting();
    const { state, reason, unconfirmed = [] } = world.service(web).rollouts!.find((each) => each.id === id)!;
    return [state, reason ?? [], unconfirmed].flat().join(': ');
  }

  /** Where the published ports and the gateways send clients now, and whether the task's program answers there. */
  #paths(): { task: Readonly<Task>; protocol: string; port: number; works: boolean }[] {
    const { view } = this.#world;
    const service = view.services.get(web);
    if (service === undefined) return [];
    const path = (taskId: Task['id'], protocol: string, port = 0) => {
      const task = view.tasks.get(taskId)!;
      const speaks = protocol === 'tcp' || protocol === this.#protocolOf(task);
      return {
        task,
        protocol,
        port,
        works: speaks && this.#statusOf(task) === 200 && this.#serves(task, port),
      };
    };
    const item = balanceItem(view, service);
    const published = (item?.endpoint.ports ?? []).flatMap(({ PublishedPort, TargetPort }) =>
      item!.endpoints.map(({ taskId, targetPorts }) =>
        path(taskId, 'tcp', targetPorts?.[`${PublishedPort}/tcp`] ?? TargetPort),
      ),
    );
    const routed = routedTargets(view, service).flatMap((target) =>
      gatewayEndpoints(view, web).map((endpoint) => {
        const { protocol, port } = targetFor(target, endpoint);
        return path(endpoint.taskId, protocol, port);
      }),
    );
    return [...published, ...routed];
  }

  #noteRouting(): void {
    for (const { task, protocol, port } of this.#paths()) {
      this.routed.add(`${protocol}:${port}`);
      if (protocol === 'tcp') this.published.add(`${this.#tagOf(task)}:${port}`);
    }
  }

  #noteCuts(): void {
    for (const { task, protocol, port, works } of this.#paths())
      if (works) this.#hasServed.add(task.id);
      else if (this.#hasServed.has(task.id)) this.cut.add(`${this.#tagOf(task)} ${protocol}:${port}`);
  }

  /** True if clients are sent to some task, and only to tasks that answer them. */
  get isServing(): boolean {
    const paths = this.#paths();
    return paths.length > 0 && paths.every(({ works }) => works);
  }

  async restartAll(seconds: number): Promise<void> {
    for (const task of this.#alive()) this.#world.failTask(task);
    this.#world.settle();
    for (const step of [7, seconds]) {
      this.wait(step);
      await this.#advanceStartingTasks();
    }
  }

  wait(seconds: number): void {
    this.#world.runFor(seconds * 1_000);
  }

  sleep(): void {
    const scaleDecisions = [{ from: 1, to: 0, reason: 'idle', atMs: this.#world.nowMs }];
    this.#world.commit([{ op: 'patch', table: 'services', id: web, fields: { scaleDecisions } }]);
    this.#world.settle();
    this.#world.runFor(5_000);
    expect(this.#alive()).to.deep.equal([]);
  }

  get history(): string[] {
    return specHistory(this.#world.view, this.#world.service(web)).map(({ outcome }) => outcome);
  }

  get evidence(): string | undefined {
    return this.#world.service(web).rollouts!.at(-1)!.evidence;
  }

  get taskIds(): string[] {
    return this.#alive().map(({ id }) => id);
  }

  get isStable(): boolean {
    const { revisionId, stableRevisionId } = this.#world.service(web);
    return revisionId === stableRevisionId;
  }
}

export async function running(tag: string, options: Options = {}): Promise<Cluster> {
  const cluster = new Cluster(options);
  expect(await cluster.release(tag)).to.equal('succeeded');
  return cluster;
}
