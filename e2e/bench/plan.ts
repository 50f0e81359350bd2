/**
 * `npm run bench -- plan`: measures what planning costs the leader, without Raft or nodes. It runs the real leader
 * loops on the real tables, and tasks run as soon as they are placed. `PLAN=1000x100` sets the sizes: nodes, and tasks
 * per node.
 */
import {
  objectIdFromBytes,
  type Change,
  type ClusterView,
  type IdSource,
  type Mount,
  type NodeId,
  type RevisionId,
  type ServiceId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { applyChanges, encodeChanges, type StoreState } from '#libs/store';
import { Agenda } from '../../apps/manager/src/cluster/leader/agenda.js';
import { leaderLoops } from '../../apps/manager/src/cluster/leader/loops.js';
import { planPass } from '../../apps/manager/src/cluster/leader/pass.js';
import { emptyCluster } from '../../apps/manager/src/cluster/leader/testing/empty-cluster.js';
import { summarize } from './figures.js';
import { measureStored } from './stored.js';

const sizesDefault = '100x10,100x100,1000x10,1000x100';
const replicas = 100;
const replacements = 200;

/** With `PLAN_VOLUMES=1` every service has a named volume. */
function mountsOf(Source: string): { Mounts?: Mount[] } {
  return process.env['PLAN_VOLUMES'] === '1' ? { Mounts: [{ Type: 'volume', Source, Target: '/data' }] } : {};
}

export function benchPlan(): void {
  const sizes = (process.env['PLAN'] ?? sizesDefault).split(',').map((size) => size.split('x').map(Number));
  for (const [nodes = 0, tasksPerNode = 0] of sizes) benchSize(nodes, tasksPerNode);
}

function benchSize(nodeCount: number, tasksPerNode: number): void {
  const leader = new PlanningLeader(nodeCount);
  const services = Math.ceil((nodeCount * tasksPerNode) / replicas);
  const placing: number[] = [];
  for (let i = 0; i < services; i++)
    placing.push(timed(() => leader.createService(`service-${i}`, replicas)));
  const tenth = Math.max(1, Math.floor(services / 10));
  const ratesOf = (times: readonly number[]): string =>
    ((times.length * replicas) / (times.reduce((sum, ms) => sum + ms, 0) / 1000)).toFixed(0);

  const { logBytes } = leader;

  const planning: number[] = [];
  for (let i = 0; i < replacements; i++) planning.push(leader.replaceTask(`service-${i % services}`));
  const { median, p99 } = summarize(planning);
  const lostMs = timed(() => leader.loseNode('node-1'));
  const say = (what: string, value: string): void =>
    console.log(`${nodeCount} nodes x ${tasksPerNode} tasks: ${what}: ${value}`);
  say(
    'placements/s, first and last tenth',
    `${ratesOf(placing.slice(0, tenth))} and ${ratesOf(placing.slice(-tenth))}`,
  );
  say('a replacement planned, median and p99', `${median.toFixed(2)} and ${p99.toFixed(2)} ms`);
  say(`${tasksPerNode} tasks of a lost node planned and placed`, `${lostMs.toFixed(0)} ms`);
  const tasks = nodeCount * tasksPerNode;
  const stored = measureStored(leader.state);
  say('bytes of the log for each task until it runs', (logBytes / tasks).toFixed(0));
  say(
    'snapshot',
    `${stored.snapshotMegabytes.toFixed(1)} MB, ${stored.writingMs.toFixed(0)} ms of processor time to write and ${stored.readingMs.toFixed(0)} ms to read`,
  );
  say('heap for each task', `${((stored.heapMegabytes * 1000) / tasks).toFixed(2)} kB`);
  say('memory', `${(process.memoryUsage().rss / 2 ** 20).toFixed(0)} MB`);
}

function timed(work: () => void): number {
  const fromMs = performance.now();
  work();
  return performance.now() - fromMs;
}

class PlanningLeader {
  #view: ClusterView;
  #state: StoreState | undefined;
  logBytes = 0;
  #agenda: Agenda;
  #ids = 0;
  /** Tasks that have been placed but not yet reported as running. */
  readonly #placed: Readonly<Task>[] = [];

  constructor(nodeCount: number) {
    this.#view = emptyCluster(9);
    this.#agenda = Agenda.of(this.#view);
    this.#commit(Array.from({ length: nodeCount }, (_, i) => nodeChange(i + 1)));
    this.#settle();
  }

  get state(): StoreState {
    if (this.#state === undefined) throw new Error('the cluster is empty');
    return this.#state;
  }

  createService(name: string, count: number): void {
    const [id, revisionId] = [name as ServiceId, this.#newId<RevisionId>()];
    const spec: ServiceSpec = {
      Name: name,
      TaskTemplate: {
        ContainerSpec: { Image: 'demo:1', ...mountsOf(name) },
        RestartPolicy: { Condition: 'any', Delay: 0 },
      },
      Mode: { Replicated: { Replicas: count } },
    };
    const revision = { id: revisionId, serviceId: id, serviceName: name, serviceLabels: {} };
    this.#commit([
      { op: 'put', table: 'revisions', object: { ...revision, taskTemplate: spec.TaskTemplate } },
      { op: 'put', table: 'services', object: { id, spec, revisionId } },
    ]);
    this.#settle();
  }

  /** Fails one task of the service, and returns the milliseconds that it takes to plan the replacement. */
  replaceTask(service: string): number {
    const task = [...this.#view.tasksOfService(service as ServiceId)].find(
      ({ status }) => status.state === 'running',
    );
    if (task === undefined) throw new Error(`no task of ${service} runs`);
    const status = { state: 'failed', atMs: 1, message: '', error: 'exit code 137' } as const;
    this.#commit([{ op: 'patch', table: 'tasks', id: task.id, fields: { status } }]);
    let changes: Change[] = [];
    const planningMs = timed(() => (changes = this.#plan()));
    this.#commit(changes);
    this.#settle();
    return planningMs;
  }

  loseNode(id: string): void {
    const node = this.#view.nodes.get(id as NodeId)!;
    const status = { ...node.status, state: 'down' } as const;
    this.#commit([{ op: 'patch', table: 'nodes', id: node.id, fields: { status } }]);
    this.#settle();
  }

  /** Plans and commits until nothing is left to plan and every placed task is running. */
  #settle(): void {
    for (;;) {
      const changes = this.#plan();
      const running =
        changes.length > 0
          ? []
          : this.#placed.splice(0).map(({ id }): Change => {
              const status = { state: 'running', atMs: 1, message: '' } as const;
              return { op: 'patch', table: 'tasks', id, fields: { status } };
            });
      if (changes.length + running.length === 0) return;
      this.#commit([...changes, ...running]);
    }
  }

  #plan(): Change[] {
    const scope = this.#agenda.due(this.#view, 1);
    const input = { view: this.#view, nowMs: 1, newId: this.#newId, scope };
    const plan = planPass(leaderLoops, input, (loop, cause) => {
      throw new Error(`the ${loop.name} failed`, { cause });
    });
    this.#agenda.planned(scope, plan);
    return plan.changes;
  }

  #commit(changes: readonly Change[]): void {
    const { state, applied } = applyChanges(this.#view, changes, { index: this.#view.index + 1, atMs: 1 });
    this.logBytes += encodeChanges(changes).length;
    this.#view = this.#state = state;
    this.#agenda.follow(state, applied);
    for (const { table, after } of applied) {
      if (table === 'tasks' && after?.status.state === 'assigned') this.#placed.push(after);
    }
  }

  readonly #newId: IdSource = () => {
    const bytes = new Uint8Array(16);
    new DataView(bytes.buffer).setUint32(12, ++this.#ids);
    return objectIdFromBytes(bytes);
  };
}

export function nodeChange(index: number): Change {
  const object = {
    id: `node-${index}` as NodeId,
    index,
    spec: { Role: 'worker', Availability: 'active' },
    description: {
      hostname: `node-${index}`,
      platform: { os: 'linux', architecture: 'x86_64' },
      resources: { nanoCpus: 4e9, memoryBytes: 2 ** 34 },
      engine: { version: '', labels: {} },
    },
    status: {
      state: 'ready',
      message: '',
      address: `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}`,
    },
  } as const;
  return { op: 'put', table: 'nodes', object };
}
