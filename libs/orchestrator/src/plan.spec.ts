import type {
  Change,
  NetworkId,
  NodeId,
  RevisionId,
  Rollout,
  ServiceId,
  ServiceSpec,
  Task,
  TaskId,
  TaskSpec,
  TaskStatus,
} from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { planOrchestration } from './plan.js';

const nowMs = 1_000_000;
const second = 1_000_000_000;
const net = 'net' as NetworkId;
const endpoint = { mode: 'vip' as const, virtualIps: [{ networkId: net, address: '10.0.0.2' }], ports: [] };

const created: Rollout = {
  id: 's.1',
  kind: 'create',
  state: 'succeeded',
  stage: 'watching',
  to: { number: 1, revisionId: 'r' as RevisionId },
  author: 'root',
  startedAtMs: 0,
};

interface Given {
  template?: TaskSpec;
  spec?: Partial<ServiceSpec>;
  /** The service has a virtual IP on the network `net`, the only one there is. */
  hasVirtualIp?: boolean;
  historyLimit?: number;
  tasks?: (Omit<Partial<Task>, 'id'> & { id: string; state?: TaskStatus['state'] })[];
  nodes?: Record<string, 'ready' | 'down' | 'disconnected' | 'unknown'>;
  drained?: string;
  /** The node that cannot start containers. */
  faulty?: string;
  withoutService?: boolean;
}

/** Plans for one service `s` with revision `r` on the given nodes. The default is one ready node, `n1`. */
function planOf(given: Given) {
  const { template = {}, historyLimit = 5, nodes = { n1: 'ready' } } = given;
  let ids = 0;
  const view = viewOf({
    cluster: {
      id: 'c' as never,
      spec: { Orchestration: { TaskHistoryRetentionLimit: historyLimit } },
      joinTokens: { worker: '', manager: '' },
      rootCa: { certificatePem: '', keyPem: '' },
      addressPools: [],
      subnetSize: 24,
      dataPathPort: 4789,
    },
    nodes: Object.entries(nodes).map(([id, state], index) => ({
      id: id as NodeId,
      index: index + 1,
      spec: { Role: 'worker', Availability: id === given.drained ? 'drain' : 'active' },
      description: {
        hostname: id,
        platform: { os: 'linux', architecture: 'x86_64' },
        resources: { nanoCpus: 0, memoryBytes: 0 },
        engine: { version: '', labels: {} },
      },
      status: {
        state,
        message: '',
        address: '',
        ...(id === given.faulty ? { startFault: true } : {}),
      },
    })),
    services: given.withoutService
      ? []
      : [
          {
            id: 's' as ServiceId,
            revisionId: 'r' as RevisionId,
            stableRevisionId: 'r' as RevisionId,
            rollouts: [created],
            spec: { Name: 's', TaskTemplate: template, Mode: { Replicated: { Replicas: 1 } }, ...given.spec },
            ...(given.hasVirtualIp ? { endpoint } : {}),
          },
        ],
    networks: [{ id: net, spec: { Name: 'net' }, blocks: {} }],
    revisions: [
      {
        id: 'r' as RevisionId,
        serviceId: 's' as ServiceId,
        serviceName: 's',
        serviceLabels: {},
        taskTemplate: template,
      },
    ],
    tasks: (given.tasks ?? []).map(({ state = 'running', ...task }) => ({
      serviceId: 's' as ServiceId,
      revisionId: 'r' as RevisionId,
      slot: 1,
      nodeId: 'n1' as NodeId,
      networks: [],
      desiredState: 'running',
      cause: 'create',
      createdAtMs: nowMs - 60_000,
      updatedAtMs: nowMs,
      status: { state, atMs: nowMs, message: '' },
      ...task,
      id: task.id as TaskId,
    })),
  });
  return planOrchestration({
    planRollback: () => expect.fail('no update fails here'),
    view,
    nowMs,
    newId: <Id>() => `new-${++ids}` as Id,
    fitsInPlaceOf: () => false,
  });
}

/** Renders changes, one per line. */
function linesOf(changes: readonly Change[]): string[] {
  return changes.map((change) => {
    if (change.op === 'delete') return `delete ${change.table} ${change.id}`;
    if (change.op === 'patch') return `patch ${change.table} ${change.id} ${JSON.stringify(change.fields)}`;
    if (change.table !== 'tasks') return `put ${change.table} ${change.object.id}`;
    const { id, slot, cause, desiredState, startGate } = change.object;
    return `put tasks ${id} slot ${slot} ${cause} ${desiredState} ${JSON.stringify(startGate ?? {})}`;
  });
}

const runOnce: TaskSpec = { RestartPolicy: { Condition: 'none' } };
const noDelay: TaskSpec = { RestartPolicy: { Delay: 0 } };

describe('planning what tasks should exist', () => {
  const cases: { what: string; given: Given; changes: string[]; wakeAtMs?: number }[] = [
    { what: 'a service that is as it should be needs nothing', given: { tasks: [{ id: 'a' }] }, changes: [] },
    {
      what: 'a failed task gets a successor that starts after the default delay of five seconds',
      given: { tasks: [{ id: 'a', state: 'failed' }] },
      changes: [
        'put tasks new-1 slot 1 restart ready {"notBeforeMs":1005000}',
        'patch tasks a {"desiredState":"shutdown"}',
      ],
      wakeAtMs: 1_005_000,
    },
    {
      what: 'without a delay the successor starts at once',
      given: { template: noDelay, tasks: [{ id: 'a', state: 'failed' }] },
      changes: ['put tasks new-1 slot 1 restart running {}', 'patch tasks a {"desiredState":"shutdown"}'],
    },
    {
      what: 'a task that could not be prepared is tried again when the delay is over, and keeps its slot until then',
      given: { tasks: [{ id: 'a', state: 'rejected' }] },
      changes: [],
      wakeAtMs: 1_005_000,
    },
    {
      what: 'a program that keeps exiting is slowed down even without a delay',
      given: {
        template: noDelay,
        tasks: ['a', 'b', 'c', 'd'].map((id, index) => ({
          id,
          cause: 'restart' as const,
          state: 'failed' as const,
          createdAtMs: nowMs - 5000 + index,
          desiredState: id === 'd' ? ('running' as const) : ('shutdown' as const),
        })),
      },
      changes: [
        'put tasks new-1 slot 1 restart ready {"notBeforeMs":1001000}',
        'patch tasks d {"desiredState":"shutdown"}',
      ],
      wakeAtMs: 1_001_000,
    },
    {
      what: 'condition none leaves the slot finished',
      given: { template: { RestartPolicy: { Condition: 'none' } }, tasks: [{ id: 'a', state: 'failed' }] },
      changes: ['patch tasks a {"desiredState":"shutdown"}'],
    },
    {
      what: 'a drain stops a task that must not be repeated, and starts no other',
      given: { template: runOnce, nodes: { n1: 'ready', n2: 'ready' }, drained: 'n1', tasks: [{ id: 'a' }] },
      changes: ['patch tasks a {"desiredState":"shutdown","isFinal":true}'],
    },
    {
      what: 'nor does one start after it has stopped',
      given: {
        template: runOnce,
        tasks: [{ id: 'a', state: 'shutdown', desiredState: 'shutdown', isFinal: true }],
      },
      changes: [],
    },
    {
      what: 'such a task is awaited while its node is down',
      given: { template: runOnce, nodes: { n1: 'down', n2: 'ready' }, tasks: [{ id: 'a' }] },
      changes: [],
    },
    {
      what: 'scaling down removes a replica that has just crashed, although it runs again',
      given: {
        tasks: [
          { id: 'a', state: 'failed', desiredState: 'shutdown', createdAtMs: nowMs - 70_000 },
          { id: 'b', cause: 'restart' },
          { id: 'c', slot: 2 },
        ],
      },
      changes: [
        'patch tasks a {"desiredState":"remove"}',
        'patch tasks b {"desiredState":"remove"}',
        'delete tasks a',
      ],
    },
    {
      what: 'a finished slot is not filled again, and its last task is kept',
      given: {
        template: { RestartPolicy: { Condition: 'none' } },
        historyLimit: 0,
        tasks: [{ id: 'a', state: 'complete', desiredState: 'shutdown' }],
      },
      changes: [],
    },
    {
      what: 'attempts outside the window do not count',
      given: {
        template: { RestartPolicy: { Delay: 0, MaxAttempts: 1, Window: 10 * second } },
        tasks: [
          {
            id: 'a',
            state: 'failed',
            cause: 'restart',
            desiredState: 'shutdown',
            createdAtMs: nowMs - 30_000,
          },
          { id: 'b', state: 'failed', cause: 'restart', createdAtMs: nowMs - 20_000 },
        ],
      },
      changes: ['put tasks new-1 slot 1 restart running {}', 'patch tasks b {"desiredState":"shutdown"}'],
    },
    {
      what: 'attempts inside it do',
      given: {
        template: { RestartPolicy: { Delay: 0, MaxAttempts: 1, Window: 10 * second } },
        tasks: [{ id: 'b', state: 'failed', cause: 'restart', createdAtMs: nowMs - 5000 }],
      },
      changes: ['patch tasks b {"desiredState":"shutdown"}'],
    },
    {
      what: 'a task on a down node is replaced at once, whatever the delay',
      given: {
        template: { RestartPolicy: { Condition: 'on-failure' } },
        nodes: { n1: 'down', n2: 'ready' },
        tasks: [{ id: 'a' }],
      },
      changes: ['put tasks new-1 slot 1 drain running {}', 'patch tasks a {"desiredState":"shutdown"}'],
    },
    {
      what: 'a node that has only lost its session keeps its tasks',
      given: { nodes: { n1: 'disconnected' }, tasks: [{ id: 'a' }] },
      changes: [],
    },
    {
      what: 'a task whose network was removed moves, and serves until its successor runs',
      given: { tasks: [{ id: 'a', networks: [{ networkId: 'gone' as NetworkId, address: '10.0.0.3' }] }] },
      changes: ['put tasks new-1 slot 1 drain running {}'],
      wakeAtMs: 1_060_000,
    },
    {
      what: "so does a task on its node's bridge alone once its service has a virtual IP",
      given: { hasVirtualIp: true, tasks: [{ id: 'a' }] },
      changes: ['put tasks new-1 slot 1 drain running {}'],
      wakeAtMs: 1_060_000,
    },
    {
      what: 'a task on the network of the virtual IP stays',
      given: {
        hasVirtualIp: true,
        tasks: [{ id: 'a', networks: [{ networkId: net, address: '10.0.0.3' }] }],
      },
      changes: [],
    },
    {
      what: "a global service's task whose network was removed makes room for its successor",
      given: {
        spec: { Mode: { Global: {} } },
        tasks: [{ id: 'a', slot: 0, networks: [{ networkId: 'gone' as NetworkId, address: '10.0.0.3' }] }],
      },
      changes: [
        'patch tasks a {"desiredState":"shutdown"}',
        'put tasks new-1 slot 0 scale ready {"afterTask":"a"}',
      ],
      wakeAtMs: 1_070_000,
    },
    {
      what: 'tasks of a node that left the cluster go with their records',
      given: {
        nodes: { n2: 'ready' },
        tasks: [{ id: 'a' }, { id: 'old', state: 'running', desiredState: 'shutdown' }],
      },
      changes: [
        'put tasks new-1 slot 1 drain running {}',
        'patch tasks a {"desiredState":"remove"}',
        'delete tasks old',
        'delete tasks a',
      ],
    },
    {
      what: 'history beyond the limit goes, oldest first; what still runs is not history',
      given: {
        historyLimit: 2,
        tasks: [
          { id: 'a', state: 'shutdown', desiredState: 'shutdown', createdAtMs: 1 },
          { id: 'b', state: 'running', desiredState: 'shutdown', createdAtMs: 2 },
          { id: 'c', state: 'shutdown', desiredState: 'shutdown', createdAtMs: 3 },
          { id: 'd', createdAtMs: 4 },
        ],
      },
      changes: ['delete tasks a', 'delete tasks c'],
    },
    {
      what: 'tasks of a deleted service stop, those that have stopped go, and a template nobody needs goes last',
      given: {
        withoutService: true,
        tasks: [
          { id: 'a' },
          { id: 'b', state: 'shutdown' },
          { id: 'c', state: 'pending', nodeId: undefined },
        ],
      },
      changes: ['patch tasks a {"desiredState":"remove"}', 'delete tasks b', 'delete tasks c'],
    },
    {
      what: 'an update of a global service leaves its task on a node that cannot start containers',
      given: {
        spec: { Mode: { Global: {} } },
        nodes: { n1: 'ready' },
        faulty: 'n1',
        tasks: [{ id: 'a', slot: 0, revisionId: 'old' as RevisionId }],
      },
      changes: [],
    },
    {
      what: 'a template without a service or a task goes',
      given: { withoutService: true },
      changes: ['delete revisions r'],
    },
    {
      what: 'a gate opens when its time has come and the awaited task has stopped',
      given: {
        tasks: [
          { id: 'a', state: 'shutdown', desiredState: 'shutdown', createdAtMs: 1 },
          {
            id: 'b',
            state: 'ready',
            desiredState: 'ready',
            startGate: { afterTask: 'a' as TaskId, notBeforeMs: nowMs },
          },
        ],
      },
      changes: ['patch tasks b {"desiredState":"running"}'],
    },
    {
      what: 'a gate stays shut while the awaited task stops, but not for ever',
      given: {
        tasks: [
          { id: 'a', desiredState: 'shutdown', createdAtMs: 1 },
          { id: 'b', state: 'ready', desiredState: 'ready', startGate: { afterTask: 'a' as TaskId } },
        ],
      },
      changes: [],
      wakeAtMs: nowMs + 70_000,
    },
  ];
  for (const { what, given, changes, wakeAtMs } of cases) {
    it(what, () => {
      const plan = planOf(given);
      expect(linesOf(plan.changes)).to.deep.equal(changes);
      expect(plan.wakeAtMs).to.equal(wakeAtMs);
    });
  }

  const job = (MaxConcurrent: number, TotalCompletions: number): Partial<ServiceSpec> => ({
    Mode: { ReplicatedJob: { MaxConcurrent, TotalCompletions } },
  });
  const jobTask = (id: string, slot: number, state: TaskStatus['state'], more: Partial<Task> = {}) => ({
    slot,
    state,
    desiredState: 'complete' as const,
    ...more,
    id,
  });
  const jobs: [what: string, given: Given, changes: string[]][] = [
    [
      'begins with as many tasks as may run at once, from slot 0',
      { spec: job(2, 3) },
      ['put tasks new-1 slot 0 create complete {}', 'put tasks new-2 slot 1 create complete {}'],
    ],
    [
      'goes on in the next slot where a task is done',
      { spec: job(2, 3), tasks: [jobTask('a', 0, 'complete'), jobTask('b', 1, 'running')] },
      ['put tasks new-1 slot 2 create complete {}'],
    ],
    [
      'stays as it is when it is done, also on nodes that are down since',
      { spec: job(1, 1), nodes: { n1: 'down', n2: 'ready' }, tasks: [jobTask('a', 0, 'complete')] },
      [],
    ],
    [
      'tries again where a task failed',
      { spec: job(1, 1), template: noDelay, tasks: [jobTask('a', 0, 'failed')] },
      ['put tasks new-1 slot 0 restart complete {}', 'patch tasks a {"desiredState":"shutdown"}'],
    ],
    [
      'leaves a slot that has failed for good, and does the others',
      { spec: job(1, 2), tasks: [jobTask('a', 0, 'failed', { desiredState: 'shutdown' })] },
      ['put tasks new-1 slot 1 create complete {}'],
    ],
    [
      'runs again with another revision; what still runs of the last one goes',
      {
        spec: job(1, 2),
        tasks: [
          jobTask('a', 0, 'complete', { revisionId: 'old' as RevisionId }),
          jobTask('b', 1, 'running', { revisionId: 'old' as RevisionId }),
        ],
      },
      [
        'patch tasks a {"desiredState":"shutdown"}',
        'patch tasks b {"desiredState":"remove"}',
        'put tasks new-1 slot 0 create complete {}',
      ],
    ],
    [
      'stops on a drained node before it goes on elsewhere',
      {
        spec: job(1, 1),
        nodes: { n1: 'ready', n2: 'ready' },
        drained: 'n1',
        tasks: [jobTask('a', 0, 'running')],
      },
      ['put tasks new-1 slot 0 drain ready {"afterTask":"a"}', 'patch tasks a {"desiredState":"shutdown"}'],
    ],
    [
      'runs once on every node that is there, where it is global',
      {
        spec: { Mode: { GlobalJob: {} } },
        nodes: { n1: 'ready', n2: 'ready', n3: 'down' },
        tasks: [jobTask('a', 0, 'complete')],
      },
      ['put tasks new-1 slot 0 create complete {}'],
    ],
  ];
  for (const [what, given, changes] of jobs) {
    it(`a job ${what}`, () => expect(linesOf(planOf(given).changes)).to.deep.equal(changes));
  }
});

describe('a very large service', () => {
  it('gets its slots in steps, the lowest first', () => {
    const spec = { Mode: { Replicated: { Replicas: 2_500 } } };
    const slotsAfter = (length: number): unknown[] => {
      const tasks = Array.from({ length }, (_, at) => ({ id: `t${at}`, slot: at + 1 }));
      const slots = linesOf(planOf({ spec, tasks }).changes).map((line) => Number(line.split(' ')[4]));
      return [slots[0], slots.at(-1), slots.length];
    };
    expect([slotsAfter(0), slotsAfter(2_000)]).to.deep.equal([
      [1, 2_000, 2_000],
      [2_001, 2_500, 500],
    ]);
  });
});
