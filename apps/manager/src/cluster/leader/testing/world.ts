/**
 * A simulated cluster in virtual time, with the real store tables, the real loops and simulated agents. Nothing sleeps:
 * time jumps to the next event.
 */
import {
  isTerminal,
  objectIdFromBytes,
  taskStateOrder,
  type Change,
  type ClusterView,
  type IdSource,
  type Node,
  type NodeId,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { beginTerm, specCreation, specUpdate, type Term } from '#libs/orchestrator';
import { applyChanges } from '#libs/store';
import { planRebalance, type RebalancePlan } from '../../../scheduling/placement/plan-rebalance.js';
import { Agenda } from '../agenda.js';
import type { LoopInput, Scope } from '../loops.js';
import { leaderLoops } from '../loops.js';
import { planPass, type PassPlan } from '../pass.js';
import { Agents, containerOf, type AgentTimes } from './agents.js';
import { emptyCluster } from './empty-cluster.js';

/** More passes than this without an external event mean that the loops are fighting each other. */
const passesMax = 40;

export class World {
  view: ClusterView;
  nowMs = 1_000_000_000;
  readonly agents: Agents;
  /** Called with every state of the tables and the changes that led to it. */
  readonly checkers: ((before: ClusterView, after: ClusterView, changes: readonly Change[]) => void)[] = [];
  /**
   * Returns how many of a plan's changes are committed before the leader is lost. The next leader starts from scratch.
   */
  loseRest: (changes: number) => number = (changes) => changes;
  /** Limits each pass, leaving the rest to the next one, as in a large cluster. */
  tasksPerPassMax = Infinity;
  /** Whether each pass is compared with one over all services. That doubles the time, so long stories leave it to the simulations. */
  checksAgenda = true;
  /** Set it with `tasksPerPassMax`, because the answers change between two plans of one view. */
  entrancesOf: LoopInput['entrancesOf'];
  #agenda: Agenda;
  #rebalancing: RebalancePlan = { changes: [] };
  #checked: { view: ClusterView; atMs: number } | undefined;
  #ids = 0;
  #term: Term | undefined;
  /** How far the leader's clock is ahead of `nowMs`. */
  #skewMs = 0;

  constructor(times: AgentTimes) {
    this.agents = new Agents(times);
    this.view = emptyCluster(16);
    this.#agenda = Agenda.of(this.view);
  }

  /** Generates sequential IDs, so that runs with the same seed are identical. */
  readonly newId: IdSource = () => {
    const bytes = new Uint8Array(16);
    new DataView(bytes.buffer).setUint32(12, ++this.#ids);
    return objectIdFromBytes(bytes);
  };

  get leaderMs(): number {
    return this.nowMs + this.#skewMs;
  }

  /** `atMs` is the clock of the manager that proposes the changes. */
  commit(changes: readonly Change[], atMs = this.leaderMs): void {
    if (changes.length === 0) return;
    const before = this.view;
    const { state, applied } = applyChanges(before, changes, { index: before.index + 1, atMs });
    this.view = state;
    this.#agenda.follow(state, applied);
    for (const check of this.checkers) check(before, this.view, changes);
  }

  /** Runs the loops until they have nothing more to do. */
  settle(): void {
    let last: readonly Change[] = [];
    for (let pass = 0; pass < passesMax; pass++) {
      const scope = this.#agenda.due(this.view, this.leaderMs, this.tasksPerPassMax);
      const plan = this.#plan(scope);
      if (plan.changes.length === 0) {
        if (this.#agenda.isBehind || this.#rebalance()) continue;
        if ((this.#agenda.wakeAtMs ?? Infinity) <= this.leaderMs)
          throw new Error('the loops wake for nothing');
        this.agents.observe(this.view, this.nowMs);
        return;
      }
      last = plan.changes;
      const kept = this.loseRest(last.length);
      this.commit(last.slice(0, kept));
      if (kept < last.length) this.#agenda = Agenda.of(this.view);
    }
    throw new Error(`the loops still want changes after ${passesMax} passes: ${JSON.stringify(last)}`);
  }

  replan(id: ServiceId): void {
    this.#agenda.wake(id, this.leaderMs);
    this.settle();
  }

  /** True if it changed something. */
  #rebalance(): boolean {
    const [{ view, newId }, nowMs] = [this, this.leaderMs];
    this.#rebalancing = planRebalance({ view, nowMs, newId, restUntilMs: this.#rebalancing.restUntilMs });
    this.commit(this.#rebalancing.changes);
    return this.#rebalancing.changes.length > 0;
  }

  /** The cluster has no leader for a while. Then a new one starts from the store alone, with a clock of its own. */
  changeLeader(afterMs: number, skewMs = 0): void {
    this.nowMs += afterMs;
    this.#skewMs = skewMs;
    this.#term = beginTerm(this.view, this.leaderMs);
    this.#agenda = Agenda.of(this.view);
    this.#rebalancing = { changes: [] };
    this.settle();
  }

  /**
   * Plans both the agenda's services and all services, and checks that the plans are equal. The check is skipped if
   * passes are limited, or if it would repeat the last one.
   */
  #plan(scope: Scope): PassPlan {
    const isChecked =
      scope.services.length === 0 &&
      this.#checked?.view === this.view &&
      this.#checked.atMs === this.leaderMs;
    this.#checked = { view: this.view, atMs: this.leaderMs };
    if (!this.checksAgenda || this.tasksPerPassMax < Infinity || isChecked) {
      const part = this.#planScope(scope);
      this.#agenda.planned(scope, part);
      return part;
    }
    const firstId = this.#ids;
    const everything = Agenda.of(this.view);
    const all = everything.due(this.view, this.leaderMs);
    const whole = this.#planScope(all);
    everything.planned(all, whole);
    this.#ids = firstId;
    const plan = this.#planScope(scope);
    this.#agenda.planned(scope, plan);
    const results = [
      { changes: plan.changes, wakeAtMs: this.#agenda.wakeAtMs },
      { changes: whole.changes, wakeAtMs: everything.wakeAtMs },
    ].map((result) => JSON.stringify(result));
    if (results[0] !== results[1]) throw new Error(`the agenda misses something:\n${results.join('\n')}`);
    return plan;
  }

  #planScope(scope: Scope): PassPlan {
    const [{ view, newId, entrancesOf }, nowMs] = [this, this.leaderMs];
    return planPass(
      leaderLoops,
      { view, nowMs, term: this.#term, newId, scope, entrancesOf },
      (loop, cause) => {
        throw new Error(`the ${loop.name} failed`, { cause });
      },
    );
  }

  /** Jumps to the next event before `untilMs`. If there is none, advances to `untilMs` and returns false. */
  advance(untilMs: number): boolean {
    const next = Math.min(
      this.agents.nextAtMs() ?? Infinity,
      (this.#agenda.wakeAtMs ?? Infinity) - this.#skewMs,
      (this.#rebalancing.wakeAtMs ?? Infinity) - this.#skewMs,
    );
    if (next > untilMs) {
      this.nowMs = untilMs;
      return false;
    }
    this.nowMs = Math.max(this.nowMs, next);
    const changes = this.agents.due(this.nowMs).flatMap(({ taskId, state, error, upMs }): Change[] => {
      const task = this.view.tasks.get(taskId);
      if (task === undefined) return [];
      if (state === 'running' && task.status.state === 'running')
        return [{ op: 'patch', table: 'tasks', id: taskId, fields: { status: { ...task.status, upMs } } }];
      if (taskStateOrder[state] <= taskStateOrder[task.status.state]) return [];
      const status = {
        state,
        atMs: this.nowMs,
        message: state,
        ...(error && { error }),
        ...(upMs !== undefined && { upMs }),
        ...containerOf(this.view, task, state, this.agents.taggedImage),
      };
      return [{ op: 'patch', table: 'tasks', id: taskId, fields: { status } }];
    });
    this.commit(changes);
    this.settle();
    return true;
  }

  runFor(ms: number): void {
    const untilMs = this.nowMs + ms;
    while (this.advance(untilMs));
  }

  addNode(name: string, fields: { memoryBytes?: number } = {}): NodeId {
    const id = name as NodeId;
    this.commit([
      {
        op: 'put',
        table: 'nodes',
        object: {
          id,
          index: this.view.nodes.size + 1,
          spec: { Role: 'worker', Availability: 'active' },
          description: {
            hostname: name,
            platform: { os: 'linux', architecture: 'x86_64' },
            resources: { nanoCpus: 4e9, memoryBytes: fields.memoryBytes ?? 1000 * 2 ** 20 },
            engine: { version: '', labels: {} },
          },
          status: { state: 'ready', message: '', address: `10.99.0.${this.view.nodes.size + 1}` },
        },
      },
    ]);
    return id;
  }

  patchNode(id: NodeId, fields: Partial<Pick<Node, 'spec' | 'status' | 'description'>>): void {
    this.commit([{ op: 'patch', table: 'nodes', id, fields }]);
    this.settle();
  }

  /** The node's machine stops; the cluster notices when `declareDown` is called. */
  killNode(id: NodeId): void {
    this.agents.die(this.view, id);
  }

  declareDown(id: NodeId): void {
    const node = this.view.nodes.get(id);
    if (node !== undefined) this.patchNode(id, { status: { ...node.status, state: 'down' } });
  }

  reviveNode(id: NodeId): void {
    const node = this.view.nodes.get(id);
    this.agents.revive(id);
    if (node === undefined) return;
    const { stopping: _, ...status } = node.status;
    this.patchNode(id, { status: { ...status, state: 'ready' } });
  }

  createService(spec: ServiceSpec): ServiceId {
    const serviceId = spec.Name as ServiceId;
    const revisionId = this.newId<RevisionId>();
    this.commit([
      revision(revisionId, serviceId, spec),
      ...specCreation(serviceId, { spec, revisionId, author: 'root', atMs: this.nowMs }).changes,
    ]);
    this.settle();
    return serviceId;
  }

  service(id: ServiceId): Readonly<Service> {
    const service = this.view.services.get(id);
    if (service === undefined) throw new Error(`no service ${id}`);
    return service;
  }

  /** Updates a service as the API does. */
  updateService(id: ServiceId, spec: ServiceSpec): void {
    const service = this.service(id);
    const sameTemplate = JSON.stringify(spec.TaskTemplate) === JSON.stringify(service.spec.TaskTemplate);
    const revisionId = sameTemplate ? service.revisionId : this.newId<RevisionId>();
    this.commit([
      ...(sameTemplate ? [] : [revision(revisionId, id, spec)]),
      ...specUpdate(this.view, service, { spec, revisionId, author: 'root', atMs: this.nowMs }).changes,
    ]);
    this.settle();
  }

  removeService(id: ServiceId): void {
    this.commit([{ op: 'delete', table: 'services', id }]);
    this.settle();
  }

  /** Makes a running container exit successfully. */
  completeTask({ id }: Readonly<Task>): void {
    if (this.view.tasks.get(id)?.status.state !== 'running') return;
    const status = { state: 'complete', atMs: this.nowMs, message: 'finished' } as const;
    this.commit([{ op: 'patch', table: 'tasks', id, fields: { status } }]);
    this.settle();
  }

  /** Makes a running container crash. */
  failTask(task: Readonly<Task>): void {
    if (isTerminal(task.status.state)) return;
    const status = {
      ...(task.status.container && { container: task.status.container }),
      state: 'failed',
      atMs: this.nowMs,
      message: 'failed',
      error: 'exit code 137',
      upMs: this.agents.upMsOf(task.id, this.nowMs),
    } as const;
    this.commit([{ op: 'patch', table: 'tasks', id: task.id, fields: { status } }]);
    this.settle();
  }
}

function revision(id: RevisionId, serviceId: ServiceId, spec: ServiceSpec): Change {
  return {
    op: 'put',
    table: 'revisions',
    object: { id, serviceId, serviceName: spec.Name, serviceLabels: {}, taskTemplate: spec.TaskTemplate },
  };
}
