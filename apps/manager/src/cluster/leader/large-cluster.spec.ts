/**
 * Checks that a new leader of a large cluster yields to the event loop often, measured by the number of tasks that it
 * reads between yields.
 */
import type {
  ClusterStore,
  ClusterView,
  NodeId,
  RevisionId,
  ServiceId,
  Task,
  TaskId,
  TaskSpec,
} from '#libs/model';
import { planOrchestration, planVolumeLocations } from '#libs/orchestrator';
import { applyChanges, viewOf, type PlainObjects } from '#libs/store';
import { expect } from 'chai';
import { Dispatcher } from '../sessions/dispatcher.js';
import { Agenda } from './agenda.js';
import { LeaderLoops, tasksPerPassMax } from './leader-loops.js';

const size = { services: 100, tasksPerService: 100, nodes: 50 };
const taskCount = size.services * size.tasksPerService;

function largeCluster(taskTemplate: TaskSpec = {}): ClusterView {
  const ids = <Id extends string>(kind: string, count: number): Id[] =>
    Array.from({ length: count }, (_, index) => `${kind}${index}` as Id);
  const nodes = ids<NodeId>('node', size.nodes);
  const services = ids<ServiceId>('service', size.services);
  const revisionOf = (id: ServiceId): RevisionId => `${id}-1` as RevisionId;
  const objects: PlainObjects = {
    nodes: nodes.map((id, index) => ({
      id,
      index,
      spec: { Role: 'worker', Availability: 'active' },
      description: {
        hostname: id,
        platform: { os: 'linux', architecture: 'x86_64' },
        resources: { nanoCpus: 4e9, memoryBytes: 1000 },
        engine: { version: '', labels: {} },
      },
      status: { state: 'ready', message: '', address: `10.99.0.${index + 1}` },
    })),
    services: services.map((id) => ({
      id,
      revisionId: revisionOf(id),
      spec: { Name: id, TaskTemplate: {}, Mode: { Replicated: { Replicas: size.tasksPerService } } },
      endpoint: { mode: 'vip', virtualIps: [], ports: [] },
    })),
    revisions: services.map((serviceId) => ({
      id: revisionOf(serviceId),
      serviceId,
      serviceName: serviceId,
      serviceLabels: {},
      taskTemplate,
    })),
    tasks: services.flatMap((serviceId, at) =>
      ids<TaskId>(`${serviceId}-task`, size.tasksPerService).map((id, slot) => ({
        id,
        serviceId,
        revisionId: revisionOf(serviceId),
        slot: slot + 1,
        nodeId: nodes[(at + slot) % nodes.length]!,
        networks: [],
        desiredState: 'running' as const,
        cause: 'create' as const,
        status: { state: 'running' as const, atMs: 0, message: 'started' },
      })),
    ),
  };
  return viewOf(objects);
}

/** The store of an unchanging cluster, which counts the tasks that are read. */
class CountingStore implements ClusterStore {
  readonly #view: ClusterView;
  read = 0;

  constructor(view: ClusterView) {
    const count = <T>(found: readonly T[]): readonly T[] => {
      this.read += found.length;
      return found;
    };
    const all = (): Iterable<Readonly<Task>> => this.#each(view.tasks.all());
    const counted: Partial<ClusterView> = {
      tasks: {
        get: (id) => view.tasks.get(id),
        all,
        startingWith: (prefix) => count(view.tasks.startingWith(prefix)),
        size: view.tasks.size,
      },
      tasksOfService: (id) => count(view.tasksOfService(id)),
      tasksOfNode: (id) => count(view.tasksOfNode(id)),
    };
    this.#view = new Proxy(view, {
      get: (_, name: keyof ClusterView) => {
        const value: unknown = counted[name] ?? view[name];
        return typeof value === 'function' ? value.bind(view) : value;
      },
    });
  }

  *#each(tasks: Iterable<Readonly<Task>>): Iterable<Readonly<Task>> {
    for (const task of tasks) {
      this.read++;
      yield task;
    }
  }

  view(): ClusterView {
    return this.#view;
  }

  propose(): Promise<{ index: number }> {
    throw new Error('there is nothing to change');
  }

  watch(): () => void {
    return () => undefined;
  }
}

/**
 * Returns a leadership signal, which the code checks wherever it may yield. Each check records the number of tasks read
 * since the previous one.
 */
function observedLeadership(store: CountingStore): { signal: AbortSignal; runs: number[] } {
  const runs: number[] = [];
  const { signal } = new AbortController();
  Object.defineProperty(signal, 'aborted', {
    get: () => {
      runs.push(store.read);
      store.read = 0;
      return false;
    },
  });
  return { signal, runs };
}

const clock = { nowMs: () => 1_000_000 };

describe('a new leader of a large cluster', () => {
  const view = largeCluster();
  const tasksOfNodeMax = Math.max(...Array.from(view.nodes.all(), ({ id }) => view.tasksOfNode(id).length));

  it("computes its nodes' needs in steps of at most one service", async () => {
    const store = new CountingStore(view);
    const dispatcher = new Dispatcher({
      store,
      clock,
      log: () => undefined,
      isAgentAway: () => false,
      isUnheard: () => false,
      gateWaitMsMax: () => 0,
    });
    const { signal, runs } = observedLeadership(store);
    await dispatcher.start(1, signal);
    dispatcher.stop();
    expect(Math.max(...runs)).to.equal(size.tasksPerService);
    expect(runs.reduce((sum, run) => sum + run)).to.be.at.least(taskCount);
  });

  it('measures its nodes one by one, and plans some services at a time', async () => {
    const store = new CountingStore(view);
    const passes: ServiceId[][] = [];
    const loops = new LeaderLoops({
      store,
      clock,
      newId: () => {
        throw new Error('there is nothing to make');
      },
      log: (_level, message) => {
        throw new Error(message);
      },
      loops: [
        {
          name: 'observer',
          plan: ({ scope }) => {
            passes.push([...scope.services]);
            return { changes: [] };
          },
        },
      ],
    });
    const { signal, runs } = observedLeadership(store);
    await loops.start(1, signal);
    expect(Math.max(...runs)).to.equal(tasksOfNodeMax);
    const planned = (): number => passes.reduce((sum, { length }) => sum + length, 0);
    while (planned() < size.services) await new Promise((resolve) => setImmediate(resolve));
    await loops.stop();
    expect(new Set(passes.flat()).size, 'each service once').to.equal(size.services);
    const largest = Math.max(...passes.map(({ length }) => length * size.tasksPerService));
    expect(largest).to.be.within(1, tasksPerPassMax + size.tasksPerService);
  });
});

describe('a replacement in a large cluster whose services all write to one directory', () => {
  it("reads only its own service's tasks", () => {
    const Mounts = [{ Type: 'bind' as const, Source: '/var/log', Target: '/log' }];
    const before = largeCluster({ ContainerSpec: { Image: 'demo:1', Mounts }, RestartPolicy: { Delay: 0 } });
    const agenda = Agenda.of(before);
    const status = { state: 'failed', atMs: 1, message: 'failed' } as const;
    const failure = {
      op: 'patch',
      table: 'tasks',
      id: 'service7-task0' as TaskId,
      fields: { status },
    } as const;
    const { state, applied } = applyChanges(before, [failure], { index: 2, atMs: 1 });
    agenda.follow(state, applied);
    const store = new CountingStore(state);
    const [view, services] = [store.view(), ['service7' as ServiceId]];
    const { stoppingWriters } = agenda.due(state, 2);
    const input = {
      view,
      nowMs: 2,
      newId: () => 'new' as never,
      fitsInPlaceOf: () => false,
      planRollback: () => expect.fail('no update fails here'),
      stoppingWriters,
    };
    planVolumeLocations(view, services);
    const { changes } = planOrchestration(input, services);
    expect(changes).to.deep.include({
      op: 'patch',
      table: 'tasks',
      id: 'new',
      fields: { desiredState: 'running' },
    });
    // Each task is read three times: for the volumes, for the plan, and for the rollout, which has no record here.
    expect(store.read).to.be.at.most(3 * size.tasksPerService);
  });
});

describe('a leader with a planning backlog', () => {
  const view = largeCluster();

  function firstPassAfter(state: 'running' | 'failed', serviceIds: readonly string[]): readonly ServiceId[] {
    const agenda = Agenda.of(view);
    const fields = { status: { state, atMs: 1, message: state }, runningAtMs: 1 };
    const changes = serviceIds.map(
      (id) => ({ op: 'patch', table: 'tasks', id: `${id}-task0` as TaskId, fields }) as const,
    );
    const { state: after, applied } = applyChanges(view, changes, { index: 2, atMs: 1 });
    agenda.follow(after, applied);
    return agenda.due(after, 1, 2 * size.tasksPerService).services;
  }

  it('plans services in the order in which they became due', () => {
    expect(firstPassAfter('running', ['service99'])).to.deep.equal(['service0', 'service1']);
  });

  it('plans the service of a failed task first', () => {
    expect(firstPassAfter('failed', ['service99'])).to.deep.equal(['service0', 'service99']);
  });

  it('keeps planning the other services, however many fail', () => {
    const failing = ['service97', 'service98', 'service99'];
    expect(firstPassAfter('failed', failing)).to.deep.equal(['service0', 'service97', 'service98']);
  });
});
