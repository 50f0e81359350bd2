import {
  type AwaitedPorts,
  type NodeId,
  type RevisionId,
  type ServiceId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { World } from '../cluster/leader/testing/world.js';
import { exampleObjects, plainTask } from '../cluster/sessions/testing/example-cluster.js';
import { planAutomaticRollback } from '../objects/services/service-changes.js';
import { PortAdviser } from './awaited-ports.js';

describe('the ports that a starting task waits for', () => {
  const update: Partial<Task> = { cause: 'update', revisionId: 'rev2' as RevisionId };
  /** The service has routes to ports 80 and 81, and publishes 5432 instead of 5000. */
  function ask(
    open: number[] | undefined,
    fields: Partial<Task>,
    oldState: 'running' | 'shutdown' = 'running',
    versions: { service?: string; running?: string } = {},
  ) {
    const objects = exampleObjects([
      {
        ...plainTask('old', 'a', oldState, oldState),
        ...(versions.running && { revisionId: versions.running as RevisionId }),
      },
      { ...plainTask('new', 'a', 'starting', 'running'), ...fields },
    ]);
    const web = objects.services![0]!;
    const Labels = { 'enxame.http': 'a.example.com:80,b.example.com:81' };
    const specWith = (TargetPort: number) => ({
      ...web.spec,
      Labels,
      EndpointSpec: { Ports: [{ TargetPort }] },
    });
    const view = viewOf({
      ...objects,
      services: [
        {
          ...web,
          revisionId: (versions.service as RevisionId) ?? fields.revisionId ?? web.revisionId,
          spec: specWith(5432),
          previousSpec: specWith(5000),
          rollouts: [
            {
              id: 'web.2',
              kind: 'update',
              state: 'running',
              stage: fields.revisionId ? 'replacing' : 'watching',
              startedAtMs: 0,
              to: { number: 2, revisionId: web.revisionId },
              servedPorts: {
                80: 'one',
                81: 'some',
                ...(open?.some((port) => port >= 5000 && port < 6000) && { 5432: 'one' }),
              },
            },
          ],
        },
      ],
    });
    const listenersOf = async () => open?.map((each) => ({ port: each, isLoopback: each === 2019 }));
    return new PortAdviser({ view: () => view, listenersOf }).answer('a' as NodeId, {
      taskId: 'new',
      exposedPort: 0,
    });
  }
  const table: [
    what: string,
    answer: () => Promise<AwaitedPorts>,
    entry: number[],
    other: number[],
    mayFail: boolean,
  ][] = [
    [
      'are those that the old task serves',
      () => ask([80, 5432, 9000, 2019, 40_000], update),
      [80, 5432],
      [9000],
      true,
    ],
    ['follow a published port that moves', () => ask([5000], update), [80, 5432], [], true],
    ['are required while another replica serves', () => ask([80], { ...update, slot: 2 }), [80], [], true],
    [
      "are required of the new version's second try",
      () => ask([80], { ...update, cause: 'restart' }),
      [80],
      [],
      true,
    ],
    ['are not required in a move', () => ask([80], { cause: 'drain' }), [80], [], false],
    ['are not required of an added replica', () => ask([80], { cause: 'scale', slot: 2 }), [80], [], false],
    [
      'are none for the old version if only the new one runs',
      () => ask([80, 5432], { cause: 'restart' }, 'running', { service: 'rev2', running: 'rev2' }),
      [],
      [],
      false,
    ],
    [
      "are the old version's own while it runs beside the new one",
      () => ask([5000], { cause: 'restart', slot: 2 }, 'running', { service: 'rev2' }),
      [5000],
      [],
      false,
    ],
    ['include a route that the old task does not serve', () => ask([], update), [80], [], true],
    ['are none if no other task runs', () => ask([80], update, 'shutdown'), [], [], false],
    [
      "include all published ports for a while if the old task's node does not answer",
      () => ask(undefined, update),
      [80],
      [5432],
      true,
    ],
  ];
  for (const [what, answer, entryPorts, otherPorts, mayFail] of table)
    it(what, async () =>
      expect(await answer()).to.deep.include({
        entryPorts,
        otherPorts,
        requiredPorts: entryPorts,
        failsAfterMs: mayFail ? 2 ** 31 - 1 : 0,
        check: undefined,
      }),
    );
});

describe('the ports that the task of an automatic rollback waits for', () => {
  const specOf = (tag: string, targets: number[]): ServiceSpec => ({
    Name: 'web',
    Mode: { Replicated: { Replicas: 2 } },
    UpdateConfig: { Order: 'start-first', Parallelism: 2, Monitor: 1e9, Delay: 60e9 },
    EndpointSpec: { Ports: targets.map((TargetPort, at) => ({ TargetPort, PublishedPort: 8100 + at })) },
    TaskTemplate: { ContainerSpec: { Image: `demo:${tag}` } },
  });
  const table: [failedVersion: string, targets: number[], open: number[]][] = [
    ['moved the target of a published port', [9090], [9090]],
    ['published another port', [8080, 9090], [8080, 9090]],
    ['opened a port for other containers', [8080], [8080, 9090]],
  ];
  for (const [failedVersion, targets, open] of table)
    it(`are its own if the version that failed ${failedVersion}`, async () => {
      const world = new World({ prepareMs: () => 0, startMs: () => 500, stopMs: () => 0, lifeMs: () => 0 });
      const web = 'web' as ServiceId;
      world.addNode('n1');
      world.createService(specOf('1', [8080]));
      world.runFor(10_000);
      world.updateService(web, specOf('2', targets));
      world.runFor(2_000);
      const context = { view: world.view, nowMs: world.nowMs, newId: world.newId };
      world.commit(planAutomaticRollback(context, world.service(web), { reason: 'a crash' }).changes);
      world.settle();
      const rollouts = world
        .service(web)
        .rollouts!.map((each) => ({ ...each, servedPorts: { 8080: 'every' as const } }));
      world.commit([{ op: 'patch', table: 'services', id: web, fields: { rollouts } }]);
      const { view } = world;
      const task = view
        .tasksOfService(web)
        .findLast(({ rolloutId }) => rolloutId === world.service(web).rollouts!.at(-1)!.id)!;
      const adviser = new PortAdviser({
        view: () => view,
        listenersOf: async () => open.map((port) => ({ port, isLoopback: false })),
      });
      expect(await adviser.answer(task.nodeId!, { taskId: task.id, exposedPort: 0 })).to.deep.include({
        entryPorts: [8080],
        otherPorts: [],
      });
    });
});
