import { expect } from 'chai';
import { Cluster, running } from './testing/listening-cluster.js';

describe("the ports in a rollout's proof", () => {
  const faults = {
    local: /a closed port: task web.\d listens on port 80 only on localhost/,
    moved: /a closed port: task web.\d listens on 8080, but not on port 80/,
    hung: /a closed port: task web.\d did not listen on port 80 within 10m/,
  };
  for (const [tag, reason] of Object.entries(faults)) {
    it(`fail a first version that is ${tag}, and its retry`, async () => {
      const cluster = new Cluster({ hurries: true });
      for (const _ of ['first', 'retry'])
        expect(await cluster.release(tag))
          .to.match(reason)
          .and.match(/^failed/);
      expect(cluster.isStable).to.equal(false);
      expect(await cluster.release('good')).to.equal('succeeded');
    });

    for (const options of [
      {},
      { order: 'start-first' },
      { replicas: 2 },
      { replicas: 3, order: 'start-first' },
    ] as const)
      it(`roll back an update that is ${tag}, with ${JSON.stringify(options)}`, async () => {
        const cluster = await running('good', { ...options, hurries: true });
        expect(await cluster.release(tag))
          .to.match(reason)
          .and.match(/^rolled-back/);
        expect(cluster.isStable).to.equal(true);
        if ('replicas' in options) expect([cluster.downS, cluster.refusingS]).to.deep.equal([0, 0]);
        else if ('order' in options) expect(cluster.downS).to.equal(0);
      });
  }

  for (const options of [{}, { isPublished: true }] as const)
    for (const seconds of [6, 25])
      it(`roll back a version that exits after ${seconds} s without listening, with ${JSON.stringify(options)}`, async () => {
        const cluster = await running('good', options);
        expect(await cluster.release(`hung-lives${seconds}s`)).to.match(
          /^rolled-back: .* before it was seen to serve/,
        );
      });

  it('fail such a version although the failure action is continue', async () => {
    const cluster = await running('good', { failureAction: 'continue' });
    expect(await cluster.release('hung-lives7s')).to.match(/^failed/);
  });

  it('keep a new service awake until its port is judged', async () => {
    const cluster = new Cluster({});
    await cluster.release('local');
    expect(cluster.awakeS).to.be.within(50, 60);
  });

  for (const options of [{}, { isPublished: true, replicas: 2, hasVolume: true }] as const)
    it(`roll back a change of the port alone, with ${JSON.stringify(options)}`, async () => {
      const cluster = await running('good', options);
      for (const _ of ['first', 'again']) {
        expect(await cluster.release('good', { port: 81 })).to.match(
          /^rolled-back: .* on 80, but not on port 81/,
        );
        expect(cluster.tookS).to.be.below(10);
      }
      expect(await cluster.release('good')).to.equal('succeeded');
    });

  it('roll back an update that closes one of two published ports', async () => {
    const cluster = await running('both', { isPublished: true, alsoPublishes: 8080, replicas: 2 });
    expect(await cluster.release('moved')).to.match(/^rolled-back: a closed published port: .* port 80\b/);
    expect(cluster.downS).to.equal(0);
  });

  it('fail a route that has no port, and keep the task that served', async () => {
    expect(await new Cluster({ port: 0 }).release('good')).to.match(/^failed: a route without a port/);
    const cluster = await running('good', { order: 'start-first' });
    expect(await cluster.release('good2', { port: 0 })).to.match(/^rolled-back: a route without a port/);
    expect(cluster.downS).to.equal(0);
  });

  it('keep an update whose route was closed before, and call it failed', async () => {
    const cluster = new Cluster({});
    await cluster.release('local');
    expect(await cluster.release('local2')).to.match(/^failed/);
  });

  it('want every replica to listen if every old one did', async () => {
    const cluster = await running('good', { replicas: 3 });
    expect(await cluster.release('patchy')).to.match(/^rolled-back: .* web.2 did not listen/);
    expect(cluster.refusingS).to.equal(0);
  });

  it('do not count a silent node as an open port', async () => {
    expect(await new Cluster({}).release('mute')).to.match(/^failed: no answer from node n1/);
  });

  it('give a sole writer time, and do not roll it back', async () => {
    const cluster = await running('good', { hasVolume: true });
    expect(await cluster.release('hung')).to.match(/^failed: .* within 10m/);
  });

  for (const options of [{ order: 'start-first' }, { replicas: 2 }] as const)
    it(`roll back although the failure action is continue, with ${JSON.stringify(options)}`, async () => {
      const cluster = await running('good', { ...options, failureAction: 'continue' });
      expect(await cluster.release('local')).to.match(/^rolled-back: a closed port/);
      expect(cluster.downS).to.equal(0);
    });

  it('remember what was served before an update that did not succeed', async () => {
    const cluster = await running('good', { isPublished: true });
    expect(await cluster.release('hung', { untilS: 10 })).to.equal('running');
    expect(await cluster.release('local')).to.match(/^rolled-back: a closed published/);
  });

  it('wait for a node that is reconnecting, before its old task is stopped', async () => {
    const cluster = await running('good', { isPublished: true });
    expect(await cluster.release('local', { silentForS: 5 })).to.match(/^rolled-back: a closed published/);
  });

  for (const newLeaderAtS of [0, 2, 3, 5])
    it(`reach the same verdict if the leader changes after ${newLeaderAtS} s`, async () => {
      const options = { replicas: 2, isPublished: true } as const;
      const [all, one] = [await running('good', options), await running('elected', options)];
      expect(await all.release('patchy', { newLeaderAtS })).to.match(/^rolled-back: .* web.2 did not/);
      expect(await one.release('elected2', { newLeaderAtS })).to.equal('succeeded');
    });

  it('tell a new leader which published ports were served', async () => {
    const cluster = await running('good', { isPublished: true });
    expect(await cluster.release('moved', { newLeaderAtS: 3 })).to.match(/^rolled-back: a closed published/);
  });

  it('roll back a task that closes its port within its monitor time', async () => {
    const cluster = await running('good', { deadline: '30s' });
    expect(await cluster.release('closes')).to.match(/^rolled-back: .* did not listen on port 80 within 30s/);
  });

  it('survive a new leader', async () => {
    const cluster = await running('good');
    expect(await cluster.release('local', { newLeaderAtS: 15 })).to.match(/^rolled-back/);
  });

  for (const options of [{ replicas: 2 }, { replicas: 3, order: 'start-first' }] as const)
    it(`let only an elected replica listen, with ${JSON.stringify(options)}`, async () => {
      const cluster = await running('elected', options);
      expect(await cluster.release('elected2')).to.equal('succeeded');
      expect(cluster.tookS).to.be.below(20);
      expect(await cluster.release('hung')).to.match(/^rolled-back/);
    });

  it('only note a published port that was never open', async () => {
    const cluster = new Cluster({ isPublished: true, order: 'start-first' });
    const facts = {
      moved: 'listens on 8080, but not on port 80',
      local: 'listens on port 80 only on localhost',
      hung: 'did not listen on port 80. It may still be starting',
    };
    for (const [tag, fact] of Object.entries(facts))
      for (const _ of ['release', 'unchanged']) {
        expect(await cluster.release(tag)).to.equal(
          `succeeded: a published port was closed: task web.1 ${fact}`,
        );
        expect(cluster.tookS).to.be.below(10);
      }
    expect(await cluster.release('good')).to.equal('succeeded');
  });

  it('send no request to a port or in a protocol that a label names, until it is seen to work', async () => {
    const cluster = await running('both');
    for (const mistake of [
      { port: 81 },
      { protocol: 'h2c', check: '/' },
      { port: 81, replicas: 2 },
    ] as const) {
      expect(await cluster.release('both', mistake)).to.match(/^rolled-back/);
      expect([...cluster.routed]).to.deep.equal(['http:80']);
    }
    // The added replica is still being monitored.
    expect(await cluster.release('both', { port: 8080, replicas: 3, untilS: 4 })).to.equal('running');
    expect([...cluster.routed]).to.deep.equal(['http:80', 'http:8080']);
  });

  for (const [options, before] of [
    [{}, 'http:80'],
    [{ isPublished: true }, 'tcp:80'],
  ] as const)
    it(`wake a service to try a new port, with ${JSON.stringify(options)}`, async () => {
      const cluster = await running('both', { ...options, canSleep: true });
      cluster.sleep();
      expect(await cluster.release('both', { port: 81 })).to.match(/^rolled-back: a closed/);
      expect([...cluster.routed]).to.deep.equal([before]);
      cluster.sleep();
      expect(await cluster.release('both', { port: 8080 })).to.equal('succeeded');
      cluster.sleep();
      expect(await cluster.release('both', { port: 8080 })).to.match(/^untried/);
    });

  for (const silentForS of [20, 200])
    it(`keep a route's port while the node is silent for ${silentForS} s, and roll a wrong one back`, async () => {
      const cluster = await running('good');
      expect(await cluster.release('good', { port: 81, silentForS })).to.match(/^rolled-back/);
      expect([...cluster.routed]).to.deep.equal(['http:80']);
    });

  it('wake a service to try a new route, and again to retry one that failed', async () => {
    const cluster = await running('both', { canSleep: true });
    for (const _ of ['first', 'retry']) {
      cluster.sleep();
      expect(await cluster.release('both', { alsoRoutes: 81 })).to.match(/^failed: a closed port/);
      expect(cluster.history).to.deep.equal(['succeeded', 'failed']);
    }
    cluster.sleep();
    expect(await cluster.release('both', { alsoRoutes: 8080 })).to.equal('succeeded');
    cluster.sleep();
    expect(await cluster.release('both', { alsoRoutes: 80 })).to.match(/^untried/);
  });

  it('wake a service to retry a first version that failed', async () => {
    const cluster = new Cluster({ canSleep: true });
    expect(await cluster.release('local')).to.match(/^failed/);
    cluster.sleep();
    expect(await cluster.release('local')).to.match(/^failed/);
  });

  for (const [tag, port, outcome] of [
    ['good', 80, /^succeeded/],
    ['good', 81, /^rolled-back/],
    ['good', 82, /^rolled-back/],
    ['good2', 81, /^rolled-back/],
  ] as const)
    it(`keep the proven port if ${tag} on port ${port} follows a port that is still untried`, async () => {
      const cluster = await running('good', { order: 'start-first' });
      expect(await cluster.release('good', { port: 81, silentForS: 20, untilS: 3 })).to.equal('running');
      expect(cluster.history).to.deep.equal(['succeeded', 'in-progress']);
      expect(await cluster.release(tag, { port })).to.match(outcome);
      expect([...cluster.routed]).to.deep.equal(['http:80']);
    });

  it('keep the proven port if a wrong one is set while an added replica is monitored', async () => {
    const cluster = await running('good');
    expect(await cluster.release('good', { replicas: 2, untilS: 3 })).to.equal('running');
    expect(await cluster.release('good', { replicas: 2, port: 81 })).to.match(/^rolled-back/);
    expect([...cluster.routed]).to.deep.equal(['http:80']);
  });

  it("send a published port's connections to each task's own target", async () => {
    const cluster = await running('good', { isPublished: true, replicas: 3 });
    expect(await cluster.release('moved', { port: 8080 })).to.equal('succeeded');
    expect([...cluster.published]).to.deep.equal(['good:80', 'moved:8080']);
  });

  it('keep the proven port if a change returns to the code that the tasks still run', async () => {
    const cluster = await running('both', { order: 'start-first' });
    for (const [port, outcome] of [
      [81, /^rolled-back: a closed port/],
      [8080, /^succeeded/],
    ] as const) {
      expect(await cluster.release('hung', { untilS: 3 })).to.equal('running');
      expect(await cluster.release('both', { port })).to.match(outcome);
      expect([...cluster.routed]).to.deep.equal(port === 81 ? ['http:80'] : ['http:80', 'http:8080']);
    }
  });

  it('send no connection to the new target of a published port, until a task serves it', async () => {
    const cluster = await running('both', { isPublished: true, order: 'start-first' });
    expect(await cluster.release('both', { port: 81 })).to.match(/^rolled-back/);
    expect([...cluster.routed]).to.deep.equal(['tcp:80']);
    expect(await cluster.release('hung', { port: 81 })).to.match(/^rolled-back/);
    expect([...cluster.routed]).to.deep.equal(['tcp:80']);
    for (const [tag, port] of [
      ['both', 8080],
      ['good', 80],
    ] as const) {
      expect(await cluster.release(tag, { port })).to.equal('succeeded');
      expect([...cluster.routed].at(-1)).to.equal(`tcp:${port}`);
    }
  });

  it('fail an update that closes the published port, and its retry', async () => {
    const cluster = await running('good', { isPublished: true, hasVolume: true });
    for (const _ of ['update', 'retry'])
      expect(await cluster.release('local')).to.match(/^failed: a closed published port/);
  });

  for (const parallelism of [1, 3])
    it(`keep connections from slow replicas that stop first, ${parallelism} at a time`, async () => {
      const cluster = await running('good', { replicas: 3, parallelism });
      expect(await cluster.release('late')).to.equal('succeeded');
      expect(cluster.refusingS).to.equal(0);
    });

  it('do not mistake a replica that has just restarted for one that has lost an election', async () => {
    const cluster = await running('good', { replicas: 3 });
    await cluster.release('late1');
    await cluster.restartAll(45);
    expect([await cluster.release('late2'), cluster.downS]).to.deep.equal(['succeeded', 0]);
  });

  it('let restarted replicas that hold an election be updated', async () => {
    const cluster = await running('elected1', { replicas: 3 });
    await cluster.restartAll(125);
    expect(await cluster.release('elected2')).to.equal('succeeded');
  });
});

describe('a check in a rollout', () => {
  const failed = /a check that failed for 1m: task web.1 listens on port 80, but GET \/ got status 503/;

  it('is never sent unless the spec names it', async () => {
    const cluster = await running('good', { replicas: 2 });
    expect([await cluster.release('loads9999'), cluster.evidence]).to.deep.equal(['succeeded', 'ran']);
    expect([...cluster.checks]).to.deep.equal([]);
  });

  it('keeps connections from a task until it passes', async () => {
    const cluster = await running('good', { order: 'start-first', check: '/' });
    expect([await cluster.release('loads40'), cluster.evidence]).to.deep.equal(['succeeded', 'checked']);
    expect([cluster.downS, cluster.refusingS]).to.deep.equal([0, 0]);
  });

  it('fails a first version after a minute', async () => {
    const cluster = new Cluster({ check: '/' });
    expect(await cluster.release('loads9999'))
      .to.match(failed)
      .and.match(/^failed/);
    expect(cluster.tookS).to.be.within(60, 65);
    expect(await cluster.release('good')).to.equal('succeeded');
  });

  for (const options of [{}, { order: 'start-first' }, { replicas: 2 }, { strategy: 'canary' }] as const)
    for (const newLeaderAtS of [undefined, 30])
      it(`rolls an update back, with ${JSON.stringify({ ...options, newLeaderAtS })}`, async () => {
        const cluster = await running('good', { ...options, check: '/' });
        expect(await cluster.release('loads9999', { newLeaderAtS }))
          .to.match(failed)
          .and.match(/^rolled-back/);
        expect(cluster.tookS - (newLeaderAtS ?? 0)).to.be.within(60, 75);
        expect([cluster.isServing, cluster.refusingS]).to.deep.equal([true, 0]);
      });

  it('pauses the update of a sole writer', async () => {
    const cluster = await running('good', { hasVolume: true, check: '/' });
    expect(await cluster.release('loads9999'))
      .to.match(failed)
      .and.match(/^failed/);
  });

  it('does not hold up an automatic rollback', async () => {
    const cluster = await running('good', { check: '/' });
    cluster.isBroken = true;
    expect(await cluster.release('good2')).to.match(/^rolled-back/);
    cluster.isBroken = false;
    expect([cluster.isStable, cluster.isServing]).to.deep.equal([true, true]);
  });

  it('replaces no task when it is added, and is taken back within seconds if it fails', async () => {
    const cluster = await running('good', { replicas: 2 });
    const { taskIds } = cluster;
    expect(await cluster.release('good', { check: '/typo' })).to.match(
      /^rolled-back: a failed check: .* status 404/,
    );
    expect(cluster.tookS).to.be.below(12);
    for (const _ of ['added', 'unchanged'])
      expect([await cluster.release('good', { check: '/' }), cluster.evidence]).to.deep.equal([
        'succeeded',
        'checked',
      ]);
    cluster.isBroken = true;
    expect([await cluster.release('good', { check: '/' }), cluster.evidence]).to.deep.equal([
      'succeeded',
      'ran',
    ]);
    expect(cluster.taskIds).to.deep.equal(taskIds);
  });

  it('can be corrected while a task waits for it', async () => {
    const cluster = await running('good', { order: 'start-first' });
    expect(await cluster.release('good2', { check: '/typo', untilS: 10 })).to.equal('running');
    expect(await cluster.release('good2', { check: '/' })).to.equal('succeeded');
  });

  it('needs only an open port on a node of the previous release', async () => {
    const cluster = await running('good', {
      order: 'start-first',
      check: '/',
      hasOldAgents: true,
      hurries: true,
    });
    expect([await cluster.release('loads9999'), cluster.evidence]).to.deep.equal(['succeeded', 'ran']);
    expect(await cluster.release('local')).to.match(/^rolled-back: a closed port/);
    expect([...cluster.checks]).to.deep.equal([]);
  });
});
