import { containerIdOf } from '#libs/rpc';
import { eventually } from '#libs/concurrency/testing';
import { LastResort } from '#libs/faults/testing';
import type { Image } from '#libs/images';
import {
  EnxameError,
  type EndpointItem,
  type NodeId,
  type RevisionId,
  type RevisionItem,
  type ServiceId,
  type TaskId,
  type TaskItem,
  type TaskStatusReport,
} from '#libs/model';
import { type ContainerConfig, type ContainerExit, type ContainerRuntime } from '#libs/runtime';
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContainerCreateDto } from '../engine/containers/request/create-body.dto.js';
import { image, revision, taskOf } from './testing/example-task.js';
import { memoryPlugins } from './testing/memory-plugins.js';
import { portsOf, type Program } from './testing/memory-program.js';
import { MemoryRuntime } from './testing/memory-runtime.js';
import { TaskRecords } from './task-records.js';
import { TaskWorker } from './task-worker.js';

describe('tasks of a node', () => {
  let folder: string;
  let runtime: MemoryRuntime;
  let reports: TaskStatusReport[];
  let suspected: number;
  let withdrawn: string[];
  let connections: number;
  /** Connections that arrive right after the next count. */
  let arriving: number;
  let counted: number;
  let nowMs: () => number;
  let clockErrorMs: number;
  let settled: Promise<void>;
  let steps: string[];
  let local: boolean;
  let hasData: boolean;
  let networkMode: 'routed' | 'host';
  let pull: (reference: string, signal?: AbortSignal) => Promise<Image>;
  let pulled: object[];
  let worker: TaskWorker;
  let program: Program;
  /** The service's tasks that already serve. */
  let others: EndpointItem[];
  let draining: EndpointItem[];
  const { plugins, installed, pluginsChanged } = memoryPlugins();
  const knownToNameServer = new Set<string>();
  const lastResort = new LastResort();

  function startWorker(): TaskWorker {
    const made = new TaskWorker({
      node: { id: 'node1' as NodeId, hostname: 'host-1', os: 'linux', architecture: 'x86_64', cpus: 2 },
      runtime: runtime as unknown as ContainerRuntime,
      containers: {
        check: async () => undefined,
        create: async (body, { id = container, name = '' } = {}) => {
          const { Labels: labels, Healthcheck: health } = body as ContainerCreateDto;
          const mounts = [{ type: 'bind', source: '/srv/data', target: '/data', readOnly: !hasData }];
          const made = {
            id,
            name,
            labels,
            health,
            mounts,
            network: { mode: networkMode },
            image: { id: image.id, reference: 'demo:1' },
          };
          await runtime.create(made as unknown as ContainerConfig);
          return id;
        },
        remove: (id) => runtime.remove(id),
      },
      volumes: {
        findFault: async () => undefined,
        inherit: async (_task, create) => void (await create(new Map())),
        noteImage: async () => undefined,
        anonymousStatusOf: () => ({}),
        taskRemoved: () => undefined,
      },
      plugins,
      images: {
        find: () => undefined,
        pull: (reference, { auth, cluster, forTask, signal }) => {
          if (local) return Promise.resolve(image);
          pulled.push({ reference, forTask, asksCluster: cluster !== undefined, ...auth });
          return pull(reference, signal);
        },
      },
      network: {
        interfacesFor: () => [],
        rememberService: (containerId) => void knownToNameServer.add(containerId),
        isAheadOfStack: () => false,
        clusterNetworks: () => [],
        withdraw: async (taskId) => void withdrawn.push(taskId),
        countConnections: async () => {
          counted++;
          const active = connections;
          connections += arriving;
          arriving = 0;
          return { active, known: active, direct: [] };
        },
        requireFreePorts: async () => undefined,
      },
      serverSockets: async () => [],
      hasOpenPort: async () => false,
      ...portsOf(() => program),
      cluster: { locateImage: async () => undefined },
      networkSettled: () => settled,
      balanceOf: (id) => ({
        kind: 'balance',
        id,
        name: 'web',
        endpoint: { mode: 'vip', virtualIps: [], ports: [] },
        aliases: {},
        endpoints: others,
        inactive: draining,
      }),
      payload: () => undefined,
      records: new TaskRecords({ stateDir: folder, log: () => undefined }),
      startFailed: () => (suspected += 1),
      faults: lastResort.faults,
      report: (report, isStep) => {
        reports.push(report);
        if (isStep) steps.push(report.status.state);
      },
      nowMs: () => nowMs() + clockErrorMs,
      steadyNowMs: () => nowMs(),
      log: () => undefined,
    });
    made.start();
    return made;
  }

  const assign = (...tasks: TaskItem[]): void =>
    worker.assign({
      tasks: new Map(tasks.map((task) => [task.id, task])),
      revisions: new Map([[revision.id, revision]]),
    });
  const states = (): string[] => reports.map(({ status }) => status.state);
  const last = (): TaskStatusReport['status'] | undefined => reports.at(-1)?.status;
  const container = containerIdOf('t1' as TaskId);
  const running = (): Promise<true> => eventually('running', () => last()?.state === 'running');

  /**
   * From now on, the clock advances only when connections are counted, so that a stall cannot use up the grace period.
   */
  function moveClockByCounts(): void {
    const fromMs = Date.now();
    nowMs = () => fromMs + counted * 50;
  }

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-tasks-'));
    runtime = new MemoryRuntime();
    reports = [];
    withdrawn = [];
    suspected = 0;
    connections = 0;
    arriving = 0;
    counted = 0;
    [nowMs, clockErrorMs] = [Date.now, 0];
    settled = Promise.resolve();
    steps = [];
    local = true;
    hasData = false;
    networkMode = 'routed';
    pulled = [];
    program = { listeners: [], looks: 0 };
    others = [];
    draining = [];
    pull = () => Promise.resolve(image);
    worker = startWorker();
  });

  afterEach(() => {
    worker.close();
    rmSync(folder, { recursive: true });
  });

  it('starts a writer only after an unassigned task on the same data has exited', async () => {
    hasData = true;
    assign(taskOf('running'));
    await running();
    let letStop = (): void => undefined;
    const stopping = new Promise<void>((resolve) => (letStop = resolve));
    const stop = runtime.stop.bind(runtime);
    runtime.stop = (id) => stopping.then(() => stop(id));
    assign(taskOf('running', 't2'));
    await eventually('starting', () => last()?.state === 'starting');
    await new Promise((resolve) => setImmediate(resolve));
    expect(runtime.get(containerIdOf('t2' as TaskId))?.phase).to.equal('created');
    letStop();
    await eventually(
      'the successor runs',
      () => runtime.get(containerIdOf('t2' as TaskId))?.phase === 'running',
    );
  });

  it('starts a task on the host network once its predecessor has freed the ports, unless that waits for it', async () => {
    networkMode = 'host';
    const phaseOf = (id: string) => runtime.get(containerIdOf(id as TaskId))?.phase;
    assign(taskOf('running'));
    await running();
    const otherSlot = { ...taskOf('running', 't3'), slot: 2 };
    assign(taskOf('running'), taskOf('running', 't2'), otherSlot);
    await eventually('the other replica runs', () => phaseOf('t3') === 'running');
    expect(phaseOf('t2')).to.equal('created');
    assign(taskOf('shutdown'), taskOf('running', 't2'));
    await eventually('the successor runs', () => phaseOf('t2') === 'running');
    expect(phaseOf('t1')).to.equal('exited');
    assign({ ...taskOf('running', 't2'), revisionId: 'rev0' as RevisionId }, taskOf('running', 't4'));
    await eventually('a start-first update runs beside it', () => phaseOf('t4') === 'running');
  });

  it("reports a task's uptime on request, and up to its exit even if it notices the exit late", async () => {
    let clockMs = 1_000;
    nowMs = () => clockMs;
    assign({ ...taskOf('running'), reportAfterMs: [10, 60_000] });
    await running();
    expect(last()?.upMs).to.equal(undefined);
    clockMs += 15;
    await eventually('the first report', () => last()?.upMs === 15);
    expect(last()).to.include({ state: 'running', atMs: 1_000 });
    clockMs += 3_600_000;
    runtime.end(container, { exitCode: 1, finishedAtMs: 6_000 });
    await eventually('the exit', () => last()?.state === 'failed');
    expect(reports.flatMap(({ status }) => status.upMs ?? [])).to.deep.equal([15, 5_000]);
  });

  for (const jumpMs of [-600_000, 600_000])
    it(`does not count a clock's jump of ${jumpMs} ms as uptime`, async () => {
      let clockMs = 1_000_000;
      nowMs = () => clockMs;
      assign({ ...taskOf('running'), reportAfterMs: [10] });
      await running();
      [clockMs, clockErrorMs] = [clockMs + 15, jumpMs];
      await eventually('the report', () => last()?.upMs === 15);
      runtime.end(container, { exitCode: 1, finishedAtMs: clockMs + jumpMs });
      await eventually('the exit', () => last()?.state === 'failed');
      expect(last()?.upMs).to.equal(15);
    });

  it('ends its tasks as shut down when the machine stops, and starts no other', async () => {
    assign(taskOf('running'));
    await running();
    expect(worker.countServing()).to.equal(1);
    await worker.evictAll();
    assign(taskOf('running'), taskOf('running', 't2'));
    await eventually(() => worker.reports().filter(({ status }) => status.state === 'shutdown').length === 2);
    expect(runtime.list().map(({ phase }) => phase)).to.deep.equal(['exited']);
  });

  it('stops its writers before the node leaves, and starts no other task', async () => {
    hasData = true;
    assign(taskOf('running'));
    await running();
    await worker.stopWriters();
    assign(taskOf('running'), taskOf('running', 't2'));
    expect(runtime.list().map(({ phase }) => phase)).to.deep.equal(['exited']);
    expect(last()?.state).to.equal('running');
  });

  for (const [what, change] of [
    ['its program listens', () => program.listeners.push({ port: 80, isLoopback: false })],
    ['no other task serves or drains', () => draining.pop()],
  ] as const)
    it(`keeps a task without a health check starting until ${what}`, async () => {
      others = [{ taskId: 'old' as TaskId, nodeId: 'node2' as NodeId, slot: 1, networks: [] }];
      program.listeners = [{ port: 80, isLoopback: true }];
      assign({ ...taskOf('running'), awaitsPorts: true });
      await eventually('several looks', () => program.looks > 2);
      draining = others.splice(0);
      const { looks } = program;
      await eventually('more looks', () => program.looks > looks + 1);
      expect(last()?.state).to.equal('starting');
      change();
      await running();
    });

  it('keeps a sole task starting until it passes its check, and reports that it did', async () => {
    Object.assign(program, { listeners: [{ port: 80, isLoopback: false }], status: 500 });
    assign({ ...taskOf('running'), awaitsPorts: true, isUpdate: true });
    await eventually('several looks', () => program.looks > 2);
    expect(last()?.state).to.equal('starting');
    program.status = 200;
    await running();
    expect(last()).to.include({ isChecked: true }).and.not.have.property('portWait');
  });

  it('goes through every state to running', async () => {
    assign(taskOf('running'));
    await running();
    expect(states()).to.deep.equal(['accepted', 'preparing', 'ready', 'starting', 'running']);
    expect(steps).to.deep.equal(['accepted', 'preparing', 'ready', 'starting']);
    expect(last()).to.deep.include({ message: 'started', container: { id: container, pid: 100 } });
    expect(runtime.calls).to.deep.equal(['create', 'run']);
    expect(pulled).to.deep.equal([]);
  });

  it('stays ready until it is told to run', async () => {
    assign(taskOf('ready'));
    await eventually('ready', () => last()?.state === 'ready');
    // `ready` is not an intermediate state here, because the leader waits for it.
    expect(steps).not.to.include('ready');
    expect(runtime.calls).to.deep.equal(['create']);
    assign(taskOf('running'));
    await running();
    expect(runtime.calls).to.deep.equal(['create', 'run']);
  });

  it('retries its step if a callback throws', async () => {
    local = false;
    pull = () => {
      pull = () => Promise.resolve(image);
      setImmediate(() => {
        throw new Error('a bug');
      });
      return new Promise(() => undefined);
    };
    lastResort.begin();
    try {
      assign(taskOf('running'));
      await running();
    } finally {
      lastResort.end();
    }
    expect([lastResort.ended, lastResort.fatal]).to.deep.equal([['task: a bug'], []]);
    expect(states()).to.deep.equal(['accepted', 'preparing', 'ready', 'starting', 'running']);
    expect(runtime.calls).to.deep.equal(['create', 'run']);
    runtime.end(container, { exitCode: 1 });
    await eventually('failed', () => last()?.state === 'failed');
  });

  it('prepares the start while the network is being programmed, and stops without waiting for that', async () => {
    settled = new Promise(() => undefined);
    assign(taskOf('running'));
    await eventually('made ready', () => runtime.calls.includes('run'));
    expect(last()?.state).to.equal('starting');
    assign(taskOf('shutdown'));
    await eventually('shut down', () => last()?.state === 'shutdown');
    expect(runtime.calls).to.deep.equal(['create', 'run', 'stop']);
  });

  it('is running only once healthy, and fails when it becomes unhealthy', async () => {
    const checked = {
      ...revision,
      taskTemplate: { ContainerSpec: { Image: 'demo:1', Healthcheck: { Test: ['CMD', 'x'] } } },
    };
    worker.assign({
      tasks: new Map([['t1', taskOf('running')]]),
      revisions: new Map([[revision.id, checked]]),
    });
    await eventually('started', () => runtime.get(container)?.phase === 'running');
    expect(last()?.state).to.equal('starting');
    runtime.setHealth(container, 'healthy');
    await running();
    runtime.setHealth(container, 'unhealthy');
    await eventually('failed', () => last()?.state === 'failed');
    expect(last()?.error).to.equal('task: non-zero exit (143): dockerexec: unhealthy container');
    expect(last()?.failure).to.deep.equal({ kind: 'unhealthy', exitCode: 143 });
    expect(withdrawn).to.deep.equal(['t1']);
  });

  const exits: [what: string, exit: Partial<ContainerExit>, state: string, error?: string][] = [
    ['ends well', { exitCode: 0, finishedAtMs: Date.now() }, 'complete', undefined],
    ['has ended well before the machine started', { exitCode: 0, finishedAtMs: 2 }, 'shutdown', undefined],
    ['is killed', { exitCode: 137, signal: 9 }, 'failed', 'task: non-zero exit (137)'],
    [
      'runs out of memory',
      { exitCode: 137, signal: 9, oomKilled: true },
      'failed',
      'task: non-zero exit (137): killed by the kernel: out of memory',
    ],
  ];
  for (const [what, exit, state, error] of exits) {
    it(`withdraws from the balancer and reports ${state} when its process ${what}`, async () => {
      assign(taskOf('running'));
      await running();
      runtime.end(container, exit);
      await eventually('ended', () => last()?.state === state);
      expect(last()?.error).to.equal(error);
      expect(last()?.container?.exitCode).to.equal(exit.exitCode);
      expect(withdrawn).to.deep.equal(['t1']);
    });
  }

  it("installs a service's plugin, and removes it with the last task", async () => {
    const ofPlugin = (remote: string): RevisionItem => ({
      ...revision,
      taskTemplate: { Runtime: 'plugin', PluginSpec: { remote } },
    });
    const assignPlugin = (remote: string, ...tasks: TaskItem[]): void =>
      worker.assign({
        tasks: new Map(tasks.map((task) => [task.id, task])),
        revisions: new Map([[revision.id, ofPlugin(remote)]]),
      });
    installed.set('of-a-service-that-is-gone' as ServiceId, true);
    assignPlugin('store', taskOf('running'));
    await running();
    expect(states()).to.deep.equal(['accepted', 'preparing', 'ready', 'starting', 'running']);
    expect([...installed]).to.deep.equal([[revision.serviceId, true]]);
    installed.set(revision.serviceId, false);
    pluginsChanged();
    await eventually('failed', () => last()?.state === 'failed');
    expect(last()?.error).to.equal('the plugin was disabled');
    assignPlugin('store', taskOf('shutdown'), taskOf('running', 't2'));
    await eventually('the next', () => reports.at(-1)?.taskId === 't2' && last()?.state === 'running');
    assignPlugin('store', taskOf('running', 't2'));
    await eventually('removal of the first', () => worker.reports().length === 1);
    expect([...installed]).to.deep.equal([[revision.serviceId, true]]);
    assignPlugin('store');
    await eventually('removal', () => installed.size === 0);
    assignPlugin('broken', taskOf('running', 't3'));
    await eventually('rejected', () => last()?.state === 'rejected');
    expect(last()?.error).to.equal('no such plugin');
    expect(runtime.calls).to.deep.equal([]);
  });

  it("is rejected with the registry's error, after trying the peers", async () => {
    local = false;
    pull = () => Promise.reject(new EnxameError('not-found', 'manifest unknown: demo:1'));
    assign(taskOf('running'));
    await eventually('rejected', () => last()?.state === 'rejected');
    expect(last()?.error).to.equal('manifest unknown: demo:1');
    expect(last()?.failure).to.deep.equal({ kind: 'image' });
    expect(pulled).to.deep.equal([{ reference: 'demo:1', forTask: true, asksCluster: true }]);
    expect(runtime.calls).to.deep.equal([]);
  });

  it("sends the login only to the registry of the service's image", async () => {
    local = false;
    const Mounts = ['first.test/data', 'second.test/data'].map((Source) => ({
      Type: 'image' as const,
      Source,
      Target: `/${Source}`,
    }));
    const taskTemplate = { ContainerSpec: { Image: 'first.test/app', Mounts } };
    const task = taskOf('running');
    worker.assign({
      tasks: new Map([[task.id, task]]),
      revisions: new Map([
        [revision.id, { ...revision, taskTemplate, registryAuth: { password: 'secret' } }],
      ]),
    });
    await eventually('the pulls', () => pulled.length === 3);
    expect(pulled.map((each) => 'password' in each)).to.deep.equal([true, true, false]);
  });

  it('fails with the step the kernel refused', async () => {
    runtime.failRun = 'mount /proc: EPERM';
    assign(taskOf('running'));
    await eventually('failed', () => last()?.state === 'failed');
    expect(last()?.error).to.equal('mount /proc: EPERM');
    expect(suspected).to.equal(1);
  });

  it('cancels a pull when it is told to stop', async () => {
    local = false;
    pull = (_reference, signal) =>
      new Promise((_resolve, reject) =>
        signal?.addEventListener('abort', () => reject(new Error('aborted'))),
      );
    assign(taskOf('running'));
    await eventually('pulling', () => pulled.length === 1);
    assign(taskOf('shutdown'));
    await eventually('shut down', () => last()?.state === 'shutdown');
    expect(states()).to.deep.equal(['accepted', 'preparing', 'shutdown']);
  });

  it('lets open connections end before the stop signal, then keeps the container until the task is removed', async () => {
    assign(taskOf('running'));
    await running();
    moveClockByCounts();
    connections = 2;
    assign(taskOf('shutdown'));
    await new Promise<void>((resolve) => setImmediate(resolve));
    expect(runtime.calls).to.not.include('stop');
    connections = 0;
    await eventually('shut down', () => last()?.state === 'shutdown');
    expect(runtime.get(container)?.phase).to.equal('exited');
    assign();
    await eventually('removed', () => runtime.list().length === 0);
    expect(worker.reports()).to.deep.equal([]);
  });

  it('waits for a connection that was still in transit when the balancers removed the task', async () => {
    assign(taskOf('running'));
    await running();
    moveClockByCounts();
    arriving = 1;
    assign(taskOf('shutdown'));
    await eventually('more counts', () => counted >= 6);
    expect(runtime.calls).to.not.include('stop');
    connections = 0;
    await eventually('shut down', () => last()?.state === 'shutdown');
  });

  it('drains no longer than the grace period', async () => {
    assign(taskOf('running'));
    await running();
    connections = 1;
    assign(taskOf('shutdown'));
    await eventually('shut down', () => last()?.state === 'shutdown');
  });

  it('stops and removes tasks that are missing from a complete assignment', async () => {
    assign(taskOf('running'));
    await running();
    assign();
    await eventually('removed', () => runtime.list().length === 0);
    expect(runtime.calls).to.deep.equal(['create', 'run', 'stop', 'remove']);
  });

  it('adopts its containers after a restart, and starts nothing twice', async () => {
    assign(taskOf('running'));
    await running();
    worker.close();
    worker = startWorker();
    expect(worker.reports().map(({ status }) => status.state)).to.deep.equal(['running']);
    reports = [];
    assign(taskOf('running'));
    runtime.end(container, { exitCode: 1 });
    await eventually('failed', () => last()?.state === 'failed');
    expect(states()).to.deep.equal(['failed']);
    expect(runtime.calls).to.deep.equal(['create', 'run']);
  });

  it('tells the name server about a container that an earlier agent created', async () => {
    assign(taskOf('ready'));
    await eventually('ready', () => last()?.state === 'ready');
    worker.close();
    knownToNameServer.clear();
    worker = startWorker();
    assign(taskOf('running'));
    await running();
    expect([...knownToNameServer]).to.deep.equal([container]);
  });

  it('reports a container that exited while the agent was down', async () => {
    assign(taskOf('running'));
    await running();
    worker.close();
    runtime.end(container, { exitCode: 3 });
    worker = startWorker();
    assign(taskOf('running'));
    await eventually('failed', () => last()?.state === 'failed');
    expect(last()?.error).to.equal('task: non-zero exit (3)');
    expect(last()?.failure).to.deep.equal({ kind: 'exit', exitCode: 3 });
  });

  it('does not retry a rejected task after a restart', async () => {
    local = false;
    pull = () => Promise.reject(new EnxameError('not-found', 'manifest unknown'));
    assign(taskOf('running'));
    await eventually('rejected', () => last()?.state === 'rejected');
    worker.close();
    local = true;
    worker = startWorker();
    assign(taskOf('running'));
    expect(worker.reports().map(({ status }) => status.state)).to.deep.equal(['rejected']);
    await new Promise<void>((resolve) => setImmediate(resolve));
    expect(runtime.calls).to.deep.equal([]);
  });

  it('stops a task that was unassigned while the agent was down only once the kernel has the new rules', async () => {
    assign(taskOf('running'));
    await running();
    worker.close();
    let settle = (): void => undefined;
    settled = new Promise((resolve) => (settle = resolve));
    worker = startWorker();
    assign(taskOf('ready', 't2'));
    await eventually('the next task is prepared', () => last()?.state === 'ready');
    expect(runtime.calls).not.to.include('stop');
    settle();
    await eventually('removed', () => runtime.get(container) === undefined);
  });

  it('removes the containers of tasks that were unassigned while the agent was down, and no others', async () => {
    assign(taskOf('running'), taskOf('running', 't2'));
    await eventually('both', () => runtime.list().filter(({ phase }) => phase === 'running').length === 2);
    worker.close();
    worker = startWorker();
    assign(taskOf('running', 't2'));
    await eventually('one left', () => runtime.list().length === 1);
    expect(runtime.list()[0]?.config.id).to.equal(containerIdOf('t2' as TaskId));
  });
});
