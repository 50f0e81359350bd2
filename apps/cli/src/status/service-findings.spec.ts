import type { NodeId, ServiceHealth, TaskTrouble } from '#libs/model';
import {
  composeAdvice,
  forLogin,
  ignoredTraefikLabels,
  replicasOnOneNode,
  serviceStates,
  type ClusterFacts,
  type ServiceFacts,
} from '#libs/status';
import { expect } from 'chai';
import { findingLines } from './screen.js';

const task = (fields: Partial<TaskTrouble>): TaskTrouble => ({
  name: 'web.1',
  state: 'failed',
  sinceMs: 12_000,
  node: { id: 'n2' as NodeId, hostname: 'm2' },
  ...fields,
});
const unplaced = task({
  state: 'pending',
  error: 'no suitable node',
  refusals: [{ hostname: 'm1', reason: 'its state is down' }],
});

/** The lines of the findings, without their commands. */
function shown(service: Partial<ServiceFacts>, health: Partial<ServiceHealth>): string[] {
  const whole = { name: 'web', completed: 0, abandoned: 0, isCrashLooping: false, tasks: [], ...health };
  const facts = {
    services: [{ name: 'web', running: 0, wanted: 1, health: whole, ...service }],
  } as ClusterFacts;
  return forLogin([...serviceStates(facts), ...replicasOnOneNode(facts)], 'root')
    .flatMap((finding) => findingLines({ ...finding, commands: [] }))
    .map((line) => line.trim());
}

const down = 'Service web has 0/1 replicas running.';
const cases: [string, Partial<ServiceFacts>, Partial<ServiceHealth>, string[]][] = [
  [
    'a crash, without the control characters in its log',
    {},
    {
      tasks: [task({ error: 'task: non-zero exit (3)', lastLogLine: '\u001b[31mno\rdatabase\u001b[0m' })],
    },
    [down, 'Task web.1 exited with code 3 on m2 12 seconds ago.', 'Last log line: no database'],
  ],
  [
    'a task that ran out of memory',
    {},
    { tasks: [task({ error: 'task: non-zero exit (137): out of memory' })] },
    [down, 'Task web.1 exited with code 137 on m2 12 seconds ago: out of memory'],
  ],
  [
    'a failing health check',
    {},
    {
      tasks: [
        task({
          error: 'task: non-zero exit (143): dockerexec: unhealthy container',
          healthCheck: { exitCode: 1, output: '503' },
        }),
      ],
    },
    [
      down,
      'Task web.1 was stopped on m2 12 seconds ago because it was unhealthy.',
      'Health check exited with code 1: 503',
    ],
  ],
  [
    'a missing image',
    {},
    { tasks: [task({ state: 'rejected', error: 'No such image: shop:9' })] },
    [down, 'Task web.1 could not start on m2 12 seconds ago: No such image: shop:9'],
  ],
  [
    'a task that fits nowhere',
    {},
    { tasks: [unplaced] },
    [down, 'Task web.1 cannot be scheduled: no suitable node', 'm1: its state is down'],
  ],
  [
    'a slow start',
    {},
    { tasks: [task({ state: 'preparing' })] },
    [down, 'Task web.1 has been in state "preparing" on m2 for 12 seconds.'],
  ],
  [
    'a crash loop between two crashes',
    { running: 1 },
    { isCrashLooping: true },
    ['Service web has 1/1 replicas running and keeps restarting.'],
  ],
  ['a one-time task that completed', {}, { completed: 1 }, []],
  [
    'a one-time task that failed',
    {},
    { abandoned: 1 },
    ['Service web has 0/1 replicas running: 1 failed and will not be restarted.'],
  ],
  [
    'a global service that failed on one node',
    { isGlobal: true, running: 2, wanted: 2 },
    { abandoned: 1 },
    ['Service web has 2/3 replicas running: 1 failed and will not be restarted.'],
  ],
  ['a job that completed', { isJob: true }, { completed: 1 }, []],
  ['a job that is starting', { isJob: true }, { tasks: [task({ state: 'preparing' })] }, []],
  [
    'a job that failed',
    { isJob: true },
    { abandoned: 1 },
    ['Job web failed: 1 of its tasks failed and will not be retried.'],
  ],
  ['a job that is retried', { isJob: true }, { isCrashLooping: true }, ['Job web keeps failing.']],
  [
    'an update that has just begun to wait',
    { updateState: 'updating' },
    { tasks: [{ ...unplaced, sinceMs: 500 }] },
    [],
  ],
  [
    'an update that is stuck',
    { updateState: 'updating' },
    { tasks: [unplaced] },
    [
      'The update of service web is waiting for a suitable node.',
      'Task web.1 cannot be scheduled: no suitable node',
      'm1: its state is down',
    ],
  ],
  [
    'the short gap of a stop-first update',
    { updateState: 'updating' },
    { duringUpdate: { lost: 0, replacingMs: 29_000 } },
    [],
  ],
  [
    'a slow rolling update',
    { updateState: 'updating', running: 1, wanted: 2 },
    { duringUpdate: { lost: 0, replacingMs: 600_000 } },
    [],
  ],
  [
    'an update that keeps most replicas down',
    { updateState: 'updating', running: 1, wanted: 3 },
    { duringUpdate: { lost: 0, replacingMs: 30_000 } },
    ['Service web has 1/3 replicas running during its update.'],
  ],
  [
    'an update that keeps the service down',
    { updateState: 'updating' },
    { duringUpdate: { lost: 0, replacingMs: 30_000 } },
    ['Service web has 0/1 replicas running during its update.'],
  ],
  [
    'a replica that is lost during a rollback',
    { updateState: 'rollback_started', running: 1, wanted: 2 },
    { duringUpdate: { lost: 1, replacingMs: 0 } },
    ['Service web has 1/2 replicas running during its rollback.'],
  ],
  [
    'an outage behind a paused update',
    { updateState: 'paused' },
    {},
    [`${down} The update of service web is paused.`],
  ],
  [
    'a global service without a node',
    { wanted: 0, isGlobal: true },
    { noNode: unplaced.refusals },
    ['Service web is down, because no node can run it.', 'm1: its state is down'],
  ],
  [
    'replicas on one node',
    { running: 3, wanted: 3 },
    { onlyNode: 'm1' },
    ['All 3 replicas of service web run on m1, so the service goes down if that node fails.'],
  ],
];

describe('status findings for services', () => {
  it("gives the Compose file's line for a fix to a stack's service", () => {
    const lines = [
      '--limit-memory 32M shop_web   # raise the limit',
      '--label-add enxame.http.port=8080 shop_web',
      '--publish-rm target=80 --publish-add published=8081,target=80 shop_web',
      '--force shop_web',
      '--limit-memory 32M shop_db',
    ].map(
      (words) => composeAdvice('shop_web', 'shop', [`docker service update ${words}`])[0]?.split('under ')[1],
    );
    expect(lines).to.deep.equal([
      'services.web in the Compose file: set deploy.resources.limits.memory: 32M',
      'services.web in the Compose file: set enxame.http.port: "8080" in deploy.labels',
      'services.web in the Compose file: publish port 80 as 8081 in ports',
      undefined,
      undefined,
    ]);
    expect(composeAdvice('web', undefined, ['docker service update --limit-memory 32M web'])).to.deep.equal(
      [],
    );
  });

  it("mentions ignored Traefik labels, unless the user's own proxy may read them", () => {
    const kindsWith = (PublishedPort: number): string[] => {
      const facts = { routes: { ignoredTraefikServices: 2 }, services: [{ ports: [{ PublishedPort }] }] };
      return ignoredTraefikLabels(facts as ClusterFacts).map(({ kind }) => kind);
    };
    expect([kindsWith(8080), kindsWith(443)]).to.deep.equal([['advice'], []]);
  });

  it('advises no rollback of a service that may be a migration', () => {
    const commandsOf = (mayRunOnce?: true): string => {
      const services = [{ name: 'init', running: 0, wanted: 1, updateState: 'paused', mayRunOnce }];
      return serviceStates({ services } as unknown as ClusterFacts)[0]!.commands.join();
    };
    expect(commandsOf()).to.include('docker service rollback init');
    expect(commandsOf(true)).to.include('enxame why init').and.not.include('rollback');
  });

  it("sets a problem's severity by the number of working replicas", () => {
    const severityOf = (running: number, unsteady = 0): unknown => {
      const health = { completed: 0, abandoned: 0, isCrashLooping: unsteady > 0, unsteady, tasks: [] };
      const services = [
        { name: 'web', running, wanted: 3, updateState: unsteady ? undefined : 'paused', health },
      ];
      return serviceStates({ services } as unknown as ClusterFacts)[0]!.severity;
    };
    expect([severityOf(3), severityOf(2), severityOf(1), severityOf(0), severityOf(3, 3)]).to.deep.equal([
      undefined,
      'degraded',
      'critical',
      'down',
      'down',
    ]);
  });

  for (const [what, service, health, lines] of cases) {
    it(`gives the findings for ${what}`, () => expect(shown(service, health)).to.deep.equal(lines));
  }
});

describe('the advice for a job that has failed', () => {
  for (const [name, command] of [
    ['shop_migrate', 'docker service update --force shop_migrate'],
    ['shop_web-pre-start', 'enxame deploy -p shop'],
  ] as const)
    it(`is "${command}" for ${name}`, () => {
      const health = { name, completed: 0, abandoned: 1, isCrashLooping: false, tasks: [task({})] };
      const services = [{ name, stack: 'shop', isJob: true, running: 0, wanted: 1, health }];
      const [finding] = serviceStates({ services } as unknown as ClusterFacts);
      expect(finding!.commands!.at(-1)).to.include(command);
    });
});
