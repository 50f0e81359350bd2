import { expect } from 'chai';
import { running, type Cluster, type Events, type Options } from './testing/listening-cluster.js';

/** Every service begins as `both`, which serves plain HTTP on ports 80 and 8080, with its clients sent to port 80. */
type Change = [tag: string, Options & Events];
const off = { constraint: 'node.hostname!=n2' };

const services: Record<string, Options> = {
  'one replica': {},
  'one replica that starts first': { order: 'start-first' },
  'three replicas': { replicas: 3 },
  'two replicas that start first': { replicas: 2, order: 'start-first' },
  'a canary': { replicas: 2, strategy: 'canary' },
  'blue-green': { strategy: 'blue-green' },
  'a global service': { isGlobal: true },
  'a sleeping service': { canSleep: true },
};

const changes: Record<string, { change: Change; works: boolean; needsRoute?: true }> = {
  'a port': { change: ['both', { port: 8080 }], works: true },
  'code and its port': { change: ['moved', { port: 8080 }], works: true },
  'a constraint and a port': { change: ['both', { ...off, port: 8080 }], works: true },
  'code and its protocol': {
    change: ['grpc', { protocol: 'h2c', check: '/' }],
    works: true,
    needsRoute: true,
  },
  'a wrong port': { change: ['both', { port: 81 }], works: false },
  'code that leaves the port': { change: ['moved', {}], works: false },
  'code and a wrong port': { change: ['both2', { port: 81 }], works: false },
  'a constraint and a wrong port': { change: ['both', { ...off, port: 81 }], works: false },
  'a wrong protocol': { change: ['both', { protocol: 'h2c', check: '/' }], works: false, needsRoute: true },
  'code and a wrong protocol': {
    change: ['both2', { protocol: 'h2c', check: '/' }],
    works: false,
    needsRoute: true,
  },
  'a constraint and a wrong protocol': {
    change: ['both', { ...off, protocol: 'h2c', check: '/' }],
    works: false,
    needsRoute: true,
  },
  'code that fails its check': { change: ['loads9999', { check: '/' }], works: false, needsRoute: true },
};

/** Each returns the outcome of the rollout that should bring the change. */
const courses: Record<string, (cluster: Cluster, change: Change, service: Options) => Promise<string>> = {
  alone: (cluster, change) => cluster.release(...change),
  'with a drain': (cluster, [tag, more]) =>
    cluster.release(tag, { ...more, ...(!more.constraint && { drainAtS: 1 }) }),
  'with scaling': async (cluster, [tag, more], { replicas = 1 }) => {
    await cluster.release(tag, { ...more, untilS: 1 });
    return cluster.release(tag, { ...more, replicas: replicas + 1 });
  },
  'after other code': async (cluster, change) => {
    await cluster.release('both2', { untilS: 3 });
    return cluster.release(...change);
  },
  'after its own code': async (cluster, [tag, more]) => {
    await cluster.release(tag, { constraint: more.constraint, untilS: 3 });
    return cluster.release(tag, more);
  },
  'after a typo': async (cluster, [tag, more]) => {
    await cluster.release(tag, { ...more, port: 82, untilS: 1 });
    return cluster.release(tag, more);
  },
  'retried after a crash': async (cluster, [tag, more]) => {
    await cluster.release(tag, { constraint: more.constraint, parallelism: 2, untilS: 3 });
    await cluster.release(tag, { ...more, untilS: 0 });
    await cluster.crash();
    return cluster.release(tag, more);
  },
  'after a crash': async (cluster, [tag, more]) => {
    await cluster.release(tag, { constraint: more.constraint, parallelism: 2, untilS: 3 });
    await cluster.crash();
    return cluster.release(tag, more);
  },
  // A rollback does not wake a service to try its code.
  'as an undo': (cluster, [tag, more], { canSleep }) =>
    cluster.release(tag, { ...more, ...((tag === 'both' || !canSleep) && { isUndo: true }) }),
  'after a rollback': async (cluster, change) => {
    await cluster.release(change[0], { ...change[1], untilS: 1 });
    await cluster.rollBack();
    return cluster.release(...change);
  },
};

/** All combinations take minutes. The stride shares no factor with the tables' sizes, so the sample is spread over them. */
const stride = process.env['ENXAME_TEST_RELEASE'] ? 1 : 23;

describe('every change of a port', () => {
  let count = 0;
  for (const isPublished of [undefined, true] as const)
    for (const [kind, service] of Object.entries(services))
      for (const [what, { change, works, needsRoute }] of Object.entries(changes))
        for (const [how, course] of isPublished && needsRoute ? [] : Object.entries(courses))
          if (count++ % stride === 0)
            it(`keeps ${isPublished ? 'a published port' : 'a route'} of ${kind} true through ${what}, ${how}`, async () => {
              const cluster = await running('both', {
                ...service,
                isPublished,
                hasTwoNodes: true,
                hurries: true,
              });
              if (service.canSleep) cluster.sleep();
              const outcome = await course(cluster, change, service);
              expect([...cluster.cut], outcome).to.deep.equal([]);
              expect(outcome).to.match(works ? /^succeeded$/ : /^rolled-back/);
              expect(cluster.isServing, outcome).to.equal(true);
              if (!works) return;
              expect(await cluster.release('both', { isUndo: true })).to.equal('succeeded');
              expect([cluster.isServing, ...cluster.cut]).to.deep.equal([true]);
            });

  for (const isPublished of [undefined, true] as const)
    for (const [what, { change, works, needsRoute }] of Object.entries(changes))
      if (!(isPublished && needsRoute))
        it(`leaves ${what} untried for ${isPublished ? 'a published port' : 'a route'} with 0 replicas`, async () => {
          const [tag, more] = change;
          const cluster = await running('both', { isPublished, hasTwoNodes: true, hurries: true });
          await cluster.release('both', { replicas: 0 });
          expect(await cluster.release(tag, { ...more, replicas: 0 })).to.match(/^untried/);
          const outcome = await cluster.release(tag, more);
          expect([outcome === 'succeeded', cluster.isServing], outcome).to.deep.equal([works, works]);
        });
});

describe('going back from a version that works', () => {
  for (const action of ['undo', 'rollback'] as const)
    for (const order of ['start-first', undefined] as const)
      it(`keeps requests from a version that fails its check, when ${action} ${order ?? 'stop-first'}`, async () => {
        const cluster = await running('both', { replicas: 3, order, check: '/', hurries: true });
        const outcome = await cluster.release('loads9999', { isUndo: true, action, untilS: 10 });
        expect([outcome, cluster.isServing]).to.deep.equal(['running', true]);
        expect(await cluster.follow()).to.match(/^rolled-back/);
        expect([cluster.isServing, cluster.isStable]).to.deep.equal([true, true]);
      });
});

describe('an undo that only moves a published port', () => {
  it('keeps the working target while an added replica is still monitored', async () => {
    const cluster = await running('both', { isPublished: true });
    await cluster.release('both', { replicas: 2, untilS: 2 });
    expect(await cluster.release('both', { replicas: 2, port: 81, isUndo: true })).to.match(/^rolled-back/);
    expect([cluster.isServing, ...cluster.cut]).to.deep.equal([true]);
  });
});
