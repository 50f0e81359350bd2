import { aboutService, problem, toObservation, type Identified } from '#libs/status';
import type { ServiceSpec, TaskState } from '#libs/model';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { managerId, MemoryStore, smallCluster, testTimeMs } from '../../api/testing/test-api.js';
import { WhyController } from './why.controller.js';
import type { ExplanationDto } from './why.dto.js';

const cluster = await smallCluster();

function task(state: TaskState, error?: string, fields: object = {}): object {
  const hasEnded = ['complete', 'failed', 'rejected'].includes(state);
  return {
    slot: 1,
    ...(state === 'pending' ? {} : { nodeId: managerId }),
    desiredState: hasEnded ? 'shutdown' : 'running',
    createdAtMs: testTimeMs - 2_000,
    status: { state, atMs: testTimeMs - 2_000, message: '', error, container: { id: 'c1', pid: 0 } },
    ...fields,
  };
}

interface Scene {
  spec?: Partial<ServiceSpec>;
  service?: object;
  healthLog?: object[];
  portConflicts?: object[];
  access?: object;
  observed?: Identified[];
}

function explain(tasks: object[], scene: Scene = {}): Promise<ExplanationDto> {
  const TaskTemplate = { ContainerSpec: { Image: 'shop:2' }, ...scene.spec?.TaskTemplate };
  const spec = { Name: 'shop_web', Mode: { Replicated: { Replicas: 1 } }, ...scene.spec, TaskTemplate };
  const common = { serviceId: 's', revisionId: 'r', networks: [], cause: 'create' };
  const store = new MemoryStore({
    ...cluster,
    services: [{ id: 's', revisionId: 'r', spec, ...scene.service }] as never,
    revisions: ['r', 'abandoned'].map((id) => ({ id, serviceId: 's', taskTemplate: TaskTemplate })) as never,
    tasks: tasks.map((fields, index) => ({ id: `t${index}`, ...common, ...fields })) as never,
  });
  const { healthLog: Log, portConflicts } = scene;
  const nodes = {
    call: async () => ({
      status: 200,
      body: { Config: { Tty: true }, State: { Health: { Log } }, portConflicts },
    }),
    open: async () => Object.assign([Buffer.from('starting\r\nno DATABASE_URL\r\n')], { statusCode: 200 }),
  };
  const controller = new WhyController(
    store,
    { nowMs: () => testTimeMs },
    nodes as never,
    { observations: async () => ({ findings: (scene.observed ?? []).map(toObservation), restarts: [] }) },
    { list: async () => [] },
  );
  return controller.explainService({ ...rootAccess(), ...scene.access }, 'shop_web');
}

const exit = (code: number, reason = ''): object => task('failed', `task: non-zero exit (${code})${reason}`);
const healthLog = [{ ExitCode: 7, Output: 'connection refused\n' }];
const constrained = { TaskTemplate: { Placement: { Constraints: ['node.labels.disk==ssd'] } } };
const publishing = {
  endpoint: { ports: [{ PublishedPort: 80, TargetPort: 80, Protocol: 'tcp' }], virtualIps: [] },
};
const conflict = { service: 'shop_web', port: 80, protocol: 'tcp', holder: 'nginx (pid 7)', isKept: true };
const rolledBack = { updateStatus: { state: 'rollback_completed', message: 'rollback completed' } };

describe('why a service is not as declared', () => {
  const cases: [string, object[], Scene, string[]][] = [
    ['nothing wrong', [task('running')], {}, []],
    [
      'a wrong image',
      [task('rejected', 'No such image: shop:2')],
      {},
      ['image: Task shop_web.1 could not get the image shop:2 on node-1: No such image: shop:2'],
    ],
    [
      'a wrong image whose error mentions a volume',
      [
        task('rejected', '', {
          status: {
            state: 'rejected',
            atMs: testTimeMs,
            error: 'no volume-backup:2',
            failure: { kind: 'image' },
          },
        }),
      ],
      {},
      ['image: Task shop_web.1 could not get the image shop:2 on node-1: no volume-backup:2'],
    ],
    ['a crash', [exit(3)], {}, ['exit: Task shop_web.1 exited with code 3 on node-1 2 seconds ago.']],
    [
      'too little memory',
      [exit(137, ': killed by the kernel: out of memory')],
      {},
      ['out-of-memory: Task shop_web.1 ran out of memory on node-1 and was killed.'],
    ],
    [
      'a failed health check',
      [exit(0, ': dockerexec: unhealthy container')],
      { healthLog },
      [
        'unhealthy: Task shop_web.1 was stopped on node-1 2 seconds ago because it was unhealthy.',
        'The health check exited with code 7: connection refused',
      ],
    ],
    [
      'a health check that fails after it had passed',
      [{ ...exit(0, ': dockerexec: unhealthy container'), runningAtMs: 1 }],
      { healthLog },
      [
        'unhealthy: Task shop_web.1 was stopped on node-1 2 seconds ago because it was unhealthy.',
        'The health check exited with code 7: connection refused',
        'The task had passed this check before.',
      ],
    ],
    [
      'a health check that has yet to pass',
      [task('starting')],
      { healthLog },
      [
        'unhealthy: Task shop_web.1 has not passed its health check yet on node-1.',
        'The health check exited with code 7: connection refused',
      ],
    ],
    [
      'no suitable node',
      [task('pending', 'no suitable node')],
      { spec: constrained },
      [
        'no-node: Task shop_web.1 cannot be scheduled: no suitable node',
        'node-1, node-2: it does not satisfy node.labels.disk==ssd',
      ],
    ],
    [
      'a global service without a node',
      [],
      { spec: { ...constrained, Mode: { Global: {} } } },
      [
        'no-node: No node can run this global service.',
        'node-1, node-2: it does not satisfy node.labels.disk==ssd',
      ],
    ],
    [
      'a taken host port',
      [task('failed', 'address already in use')],
      {},
      ['port: Task shop_web.1 could not start on node-1: address already in use'],
    ],
    [
      'a taken ingress port',
      [task('running')],
      { service: publishing, portConflicts: [conflict, { ...conflict, service: 'other', port: 81 }] },
      [
        'port: Port 80/tcp is taken on some nodes, so the service cannot publish it on those nodes.',
        'node-1: used by nginx (pid 7)',
        'node-2: used by nginx (pid 7)',
      ],
    ],
    [
      'a missing directory',
      [task('rejected', 'invalid mount config')],
      {},
      ['volume: Task shop_web.1 could not start on node-1: invalid mount config'],
    ],
    [
      'a slow pull',
      [task('preparing')],
      {},
      ['starting: Task shop_web.1 is pulling its image or preparing its container on node-1 (2s so far).'],
    ],
    [
      'an update that was rolled back',
      [{ ...exit(1), revisionId: 'abandoned' }, task('running')],
      { service: rolledBack },
      [
        'exit: Task shop_web.1 exited with code 1 on node-1 2 seconds ago.',
        'rollout: The last update was rolled back.',
      ],
    ],
    [
      'failing requests, but not those of another service',
      [task('running')],
      {
        observed: ['shop_web', 'blog'].map((name) =>
          aboutService('requests', name, problem(`${name} fails.`, 'enxame routes')),
        ),
      },
      ['requests: shop_web fails.'],
    ],
    [
      'a service that its deployment has stopped',
      [
        { ...exit(1), isHalted: true },
        task('shutdown', undefined, { desiredState: 'shutdown', isHalted: true }),
      ],
      { service: { haltedRevisionId: 'r' } },
      [
        'exit: Task shop_web.1 exited with code 1 on node-1 2 seconds ago.',
        'rollout: The service was stopped, because its deployment did not succeed.',
      ],
    ],
    [
      'an undo that has yet to replace the version that crashes',
      [{ ...exit(1), revisionId: 'abandoned' }, task('ready', undefined, { revisionId: 'abandoned' })],
      {
        service: {
          updateStatus: { state: 'rollback_started', message: 'manually requested rollback' },
          rollouts: [
            {
              id: 's.1',
              kind: 'rollback',
              state: 'running',
              to: { revisionId: 'r' },
              cause: 'undone by root',
            },
          ],
        },
      },
      [
        'exit: Task shop_web.1 exited with code 1 on node-1 2 seconds ago.',
        'rollout: The last update is being rolled back.',
        'undone by root',
      ],
    ],
    [
      'a service that an undo has stopped',
      [],
      { spec: { Labels: { 'com.enxame.stopped-by-undo': 'true' }, Mode: { Replicated: { Replicas: 0 } } } },
      ['rollout: A deployment or undo has stopped the service, and kept only its anonymous volumes.'],
    ],
    ['a rollback on request', [task('running')], { service: rolledBack }, []],
  ];
  for (const [what, tasks, scene, expected] of cases) {
    it(`explains ${what}`, async () => {
      const { causes, asDeclared } = await explain(tasks, scene);
      expect(
        causes.flatMap(({ kind, message, details }) => [`${kind}: ${message}`, ...details]),
      ).to.deep.equal(expected);
      for (const { command = '' } of causes.flatMap(({ suggestions }) => suggestions))
        expect(command, 'a placeholder').not.to.match(/\b([A-Z_]+|undefined)\b/);
      expect(asDeclared).to.equal(expected.length === 0);
      if (!asDeclared) expect(causes[0]!.suggestions).to.not.deep.equal([]);
    });
  }

  it('shows log lines only to roles that may read logs', async () => {
    const asOperator = await explain([exit(3)], { access: { role: 'operator' } });
    expect(asOperator.causes[0]!.logLines).to.deep.equal(['starting', 'no DATABASE_URL']);
    expect(JSON.stringify(await explain([exit(3)], { access: { role: 'viewer' } }))).to.not.contain(
      'DATABASE',
    );
  });

  it('keeps a token within its stacks', async () => {
    const spec = { Labels: { 'com.docker.stack.namespace': 'shop' } };
    const scene = { service: publishing, portConflicts: [conflict], spec };
    const own = await explain([task('running')], { ...scene, access: { stacks: ['shop'] } });
    expect(own.causes[0]!.details[0]).to.equal('node-1: used by another program');
    const refusal = await explain([], { access: { stacks: ['blog'] } }).catch(
      (error: Error) => error.message,
    );
    expect(refusal).to.contain('is outside that scope');
  });
});
