import { rollbackAction, undoAction } from '#libs/orchestrator';
import { expect } from 'chai';
import { Cluster, running, type Events, type Options } from './testing/listening-cluster.js';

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
  'code and its protocol': { change: ['grpc', { protocol: 'h2c' }], works: true, needsRoute: true },
  'a wrong port': { change: ['both', { port: 81 }], works: false },
  'code that leaves the port': { change: ['moved', {}], works: false },
  'code and a wrong port': { change: ['both2', { port: 81 }], works: false },
  'a constraint and a wrong port': { change: ['both', { ...off, port: 81 }], works: false },
  'a wrong protocol': { change: ['both', { protocol: 'h2c' }], works: false, needsRoute: true },
  'code and a wrong protocol': { change: ['both2', { protocol: 'h2c' }], works: false, needsRoute: true },
  'a constraint and a wrong protocol': {
    change: ['both', { ...off, protocol: 'h2c' }],
    works: false,
    needsRoute: true,
  },
  'code that hangs': { change: ['loads9999', {}], works: false, needsRoute: true },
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

describe('a task that serves and then stops', () => {
  const lapses = {
    hangs: /a program that hangs: task web.\w+ has stopped answering on port 80/,
    closes: /a closed port: task web.\w+ has stopped listening on port 80/,
  };
  for (const [how, reason] of Object.entries(lapses)) {
    for (const [kind, service] of Object.entries(services)) {
      it(`is rolled back within seconds if it ${how} in ${kind}`, async () => {
        const cluster = await running('both', service);
        if (service.canSleep) cluster.sleep();
        expect(await cluster.release(`${how}3`, { monitorS: 600 }))
          .to.match(reason)
          .and.match(/^rolled-back/);
        expect(cluster.tookS).to.be.below(45);
        expect(cluster.isServing).to.equal(true);
      });

      it(`succeeds if it ${how} only to reload in ${kind}`, async () => {
        const cluster = await running('both', service);
        if (service.canSleep) cluster.sleep();
        expect(await cluster.release(`${how}3-8`)).to.equal('succeeded');
      });
    }

    it(`is rolled back if it ${how} just before the end of its monitor time, also under a new leader`, async () => {
      for (const newLeaderAtS of [undefined, 16]) {
        const cluster = await running('both', { order: 'start-first', monitorS: 15 });
        expect(await cluster.release(`${how}14`, { newLeaderAtS }))
          .to.match(reason)
          .and.match(/^rolled-back/);
      }
    });

    it(`fails a first version if it ${how}`, async () => {
      const cluster = new Cluster({ replicas: 2 });
      expect(await cluster.release(`${how}3`))
        .to.match(reason)
        .and.match(/^failed/);
      expect(cluster.tookS).to.be.below(30);
    });

    for (const hasVolume of [undefined, true] as const)
      it(`fails each repetition of a success if it ${how} later${hasVolume ? ', and writes data' : ''}`, async () => {
        const cluster = await running(`${how}60`, { hasVolume });
        cluster.wait(100);
        for (const _ of ['first', 'again']) {
          expect(await cluster.release(`${how}60`))
            .to.match(reason)
            .and.match(/^failed/);
          expect(cluster.tookS).to.be.below(30);
        }
      });

    it(`keeps a sole writer's hour if it ${how}, and is not rolled back`, async () => {
      const cluster = await running('both', { hasVolume: true, hurries: true });
      expect(await cluster.release(`${how}3-600`)).to.equal('succeeded');
      expect(await cluster.release(`${how}3`))
        .to.match(reason)
        .and.match(/^failed/);
    });
  }

  it('is rolled back within seconds if it closes a published port', async () => {
    const cluster = await running('both', { isPublished: true, replicas: 3 });
    expect(await cluster.release('closes3'))
      .to.match(lapses.closes)
      .and.match(/^rolled-back/);
    expect(cluster.tookS).to.be.below(45);
  });
});

describe('a sole task that listens on a new port instead of the one that was served', () => {
  it('is rolled back after half a minute', async () => {
    const cluster = await running('good');
    expect(await cluster.release('moved')).to.match(/^rolled-back: .* on 8080, but not on port 80/);
    expect(cluster.downS).to.be.within(30, 35);
  });
});

describe('going back from a version that works', () => {
  for (const action of [undoAction, rollbackAction])
    for (const order of ['start-first', undefined] as const)
      it(`keeps requests from a version that hangs, when ${action} ${order ?? 'stop-first'}`, async () => {
        const cluster = await running('both', { replicas: 3, order, hurries: true });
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
