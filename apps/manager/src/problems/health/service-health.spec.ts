import {
  machineRestarted,
  type ServiceHealth,
  type ServiceSpec,
  type Task,
  type TaskState,
} from '#libs/model';
import { expect } from 'chai';
import { managerId, MemoryStore, smallCluster, testTimeMs, workerId } from '../../api/testing/test-api.js';
import { serviceHealth } from './service-health.js';

const cluster = await smallCluster();

/** A task of slot 1 on node-1 that reached its state some seconds ago. */
function task(
  state: TaskState,
  desiredState: Task['desiredState'],
  secondsAgo: number,
  fields: object = {},
  error?: string,
): object {
  const atMs = testTimeMs - secondsAgo * 1000;
  return {
    slot: 1,
    nodeId: managerId,
    desiredState,
    createdAtMs: atMs,
    status: { state, atMs, message: '', error },
    ...fields,
  };
}

function judge(
  tasks: object[],
  spec: Partial<ServiceSpec> = {},
  nodes = cluster.nodes,
  fields = {},
): ServiceHealth {
  const { TaskTemplate = {} } = spec;
  const common = { serviceId: 's', revisionId: 'r', networks: [], cause: 'create' };
  const view = new MemoryStore({
    ...cluster,
    nodes,
    services: [
      { id: 's', revisionId: 'r', spec: { Name: 'web', TaskTemplate, ...spec }, ...fields },
    ] as never,
    revisions: [{ id: 'r', serviceId: 's', taskTemplate: TaskTemplate }] as never,
    tasks: tasks.map((fields, index) => ({ id: `t${index}`, ...common, ...fields })) as never,
  }).view();
  return serviceHealth(view, view.serviceByName('web')!, testTimeMs);
}

const failed = (secondsAgo: number, error = 'exit'): object =>
  task('failed', 'shutdown', secondsAgo, {}, error);
const running = task('running', 'running', 1);
const job = { Mode: { ReplicatedJob: {} } };

describe('health of a service', () => {
  const cases: [string, object[], Partial<ServiceSpec>, string][] = [
    ['a replica that recovered', [failed(9), running], {}, ''],
    ['a replica that waits for its restart', [failed(2), task('ready', 'ready', 1)], {}, 'failed'],
    ['a failure that the leader has yet to handle', [task('failed', 'running', 0)], {}, 'failed'],
    [
      'a command that exits at once',
      [task('complete', 'shutdown', 2), task('ready', 'ready', 1)],
      {},
      'complete',
    ],
    ['a crash loop', [failed(30), failed(20), failed(10), running], {}, 'looping failed'],
    [
      'a crash loop of an earlier revision that is still wanted',
      [failed(30), failed(20), failed(10), running].map((each) => ({ ...each, revisionId: 'old' })),
      {},
      'looping failed',
    ],
    ['a crash loop that is over', [failed(90), failed(80), failed(70), running], {}, ''],
    ['three reboots', [...[30, 20, 10].map((ago) => failed(ago, machineRestarted)), running], {}, ''],
    [
      'an old failure before an update',
      [failed(99), task('shutdown', 'shutdown', 5), task('preparing', 'running', 4)],
      {},
      'preparing',
    ],
    [
      'an old failure before a task that ran until its node was lost',
      [failed(420), task('running', 'shutdown', 410), task('pending', 'running', 4)],
      {},
      'pending',
    ],
    [
      'a failure after a task that ran until its node was lost',
      [task('running', 'shutdown', 410), failed(9), task('ready', 'ready', 4)],
      {},
      'failed',
    ],
    ['a one-time task that completed', [failed(9), task('complete', 'shutdown', 2)], {}, 'completed'],
    ...[{ Labels: { 'enxame.http': 'a.test' } }, { EndpointSpec: { Ports: [{ TargetPort: 80 }] } }].map(
      (spec): (typeof cases)[number] => [
        `a server with ${Object.keys(spec).join()} that exited with code 0`,
        [task('complete', 'shutdown', 2)],
        spec,
        'abandoned complete',
      ],
    ),
    ['a one-time task that failed', [failed(2)], {}, 'abandoned failed'],
    [
      'a job that completed on its fourth try',
      [failed(9), failed(8), failed(7), task('complete', 'complete', 2)],
      job,
      'completed',
    ],
    [
      'a job whose earlier run failed',
      [task('failed', 'shutdown', 9, { revisionId: 'old', slot: 2 }), task('complete', 'complete', 2)],
      job,
      'completed',
    ],
    [
      'a global task on a node that is now excluded',
      [failed(2)],
      { Mode: { Global: {} }, TaskTemplate: { Placement: { Constraints: ['node.role==worker'] } } },
      '',
    ],
  ];
  for (const [what, tasks, spec, expected] of cases) {
    it(`classifies ${what}`, () => {
      const health = judge(tasks, spec);
      const words = [
        health.completed && 'completed',
        health.abandoned && 'abandoned',
        health.isCrashLooping && 'looping',
        ...health.tasks.map(({ state }) => state),
      ];
      expect(words.filter(Boolean).join(' ')).to.equal(expected);
    });
  }

  it('counts the downtime of an update from the first attempt that never ran', () => {
    const served = { status: { state: 'shutdown', atMs: 0, message: '', upMs: 5_000 }, revisionId: 'good' };
    const tasks = [
      task('shutdown', 'shutdown', 900, served),
      task('shutdown', 'shutdown', 50, { revisionId: 'bad1' }),
      task('shutdown', 'shutdown', 30, { revisionId: 'bad2' }),
      task('starting', 'running', 10),
    ];
    const { duringUpdate } = judge(tasks, {}, cluster.nodes, { updateStatus: { state: 'updating' } });
    expect(duringUpdate?.replacingMs).to.equal(50_000);
  });

  it('says why each node refuses a task', () => {
    const pending = task('pending', 'running', 1, { nodeId: undefined }, 'no suitable node');
    const refusals = (TaskTemplate: ServiceSpec['TaskTemplate']) =>
      judge([pending], { TaskTemplate }).tasks[0]?.refusals;
    expect(
      refusals({ Placement: { Constraints: ['node.platform.os==linux', 'node.labels.disk==ssd'] } })?.[0],
    ).to.deep.equal({
      hostname: 'node-1',
      reason: 'it does not satisfy node.labels.disk==ssd',
    });
    expect(
      refusals({ Resources: { Reservations: { NanoCPUs: 2.5e9, MemoryBytes: 2 ** 33 } } })?.[1],
    ).to.deep.equal({
      hostname: 'node-2',
      reason:
        'the task reserves 2.5 CPUs, 2 available; the task reserves 8192 MiB of memory, 3814 MiB available',
    });
  });

  it('blames a lost node for a task that fits only there, unless the task was created long afterwards', () => {
    const nodes = cluster.nodes!.map((node) =>
      node.id === workerId
        ? { ...node, updatedAtMs: testTimeMs - 3_600_000, status: { ...node.status, state: 'down' as const } }
        : node,
    );
    const pending = (secondsAgo: number) =>
      task('pending', 'running', secondsAgo, { nodeId: undefined }, 'no suitable node');
    const former = task('shutdown', 'shutdown', 3_600, { nodeId: workerId, slot: 2 });
    const spec = { TaskTemplate: { Placement: { Constraints: ['node.role==worker'] } } };
    expect(
      [[pending(3_590)], [pending(10)], [former, pending(10)]].map(
        (tasks) => judge(tasks, spec, nodes).lostNode,
      ),
    ).to.deep.equal(['node-2', undefined, 'node-2']);
  });

  it('says why no node runs a global service, if it takes requests', () => {
    const noNode = (constraint: string, Labels = {}) =>
      judge([], {
        Labels,
        Mode: { Global: {} },
        TaskTemplate: { Placement: { Constraints: [constraint] } },
      }).noNode?.map(({ hostname }) => hostname);
    const route = { 'enxame.http': 'a.test' };
    expect([
      noNode('node.labels.z==1', route),
      noNode('node.role==worker', route),
      noNode('node.labels.z==1'),
    ]).to.deep.equal([['node-1', 'node-2'], undefined, undefined]);
  });

  it('names the node that has all replicas only if they could be spread', () => {
    const both = [running, { ...running, slot: 2 }];
    expect(judge(both).onlyNode).to.equal('node-1');
    expect(judge([running, { ...running, slot: 2, nodeId: workerId }]).onlyNode).to.equal(undefined);
    expect(
      judge(both, { TaskTemplate: { Placement: { Constraints: ['node.role==manager'] } } }).onlyNode,
    ).to.equal(undefined);
  });
});
