/** No request fails while replicas are added, removed, killed and moved. */
import { readFileSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { LoadClient, type LoadResult } from '../harness/load.js';
import { OutsideClient } from '../harness/outside-client.js';

const port = 18_081;
const requestsMin = 20_000;

describe('traffic during change', function () {
  this.timeout(240_000);
  const cluster = new TestCluster('e2e-traffic');
  let targets: { host: string; port: number }[] = [];

  before(async () => {
    await cluster.up();
    await cluster.loadDemo();
    const nodes = (await cluster.api<{ Status: { Addr: string } }[]>('GET', '/nodes')).body;
    targets = nodes
      .map((node) => ({ host: node.Status.Addr, port }))
      .sort((a, b) => a.host.localeCompare(b.host))
      .slice(0, 2);
    await cluster.docker([
      'service',
      'create',
      '--name',
      'web',
      '--replicas',
      '6',
      '--publish',
      `${port}:8080`,
      '--stop-grace-period',
      '4s',
      '--restart-delay',
      '0s',
      '--update-parallelism',
      '2',
      '--update-monitor',
      '1s',
      '--update-failure-action',
      'rollback',
      '--rollback-parallelism',
      '2',
      '--rollback-monitor',
      '1s',
      'enxame/demo:1',
    ]);
  });
  after(() => cluster.end());

  function report(what: string, result: LoadResult): void {
    const versions = [...result.versions].map(([version, count]) => `v${version}: ${count}`).join(', ');
    console.log(
      `      ${what}: ${result.sent} requests, ${result.failed} failed, slowest ${result.slowestMs.toFixed(0)} ms (${versions})`,
    );
    for (const line of result.failures) console.log(`        ${line}`);
  }

  async function enough(load: LoadClient): Promise<LoadResult> {
    await eventually(`${requestsMin} requests`, 120_000, async () => load.sent >= requestsMin);
    return load.stop();
  }

  for (const [order, image, version] of [
    ['start-first', 'enxame/demo:2', '2'],
    ['stop-first', 'enxame/demo:1', '1'],
  ] as const) {
    it(`fails no request in a ${order} update of 6 replicas, 2 at a time`, async () => {
      const load = new LoadClient(targets).start();
      const startedAt = performance.now();
      const output = await cluster.docker(
        ['service', 'update', '--update-order', order, '--image', image, 'web'],
        { timeoutMs: 180_000 },
      );
      expect(output).to.include('converged');
      const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
      const result = await enough(load);
      report(`${order} update in ${seconds} s`, result);
      expect(result.failed).to.equal(0);
      expect(result.versions.get(version)).to.be.greaterThan(0);
      const tasks = await cluster.allRunning('web', 6);
      expect(tasks.every((task) => task.Spec.ContainerSpec.Image.startsWith(image))).to.equal(true);
    });
  }

  it('rolls a bad version back while the old one serves', async () => {
    const load = new LoadClient(targets).start();
    await cluster.tryDocker(
      ['service', 'update', '--update-order', 'start-first', '--image', 'enxame/demo:bad', 'web'],
      { timeoutMs: 180_000 },
    );
    await eventually('rollback_completed', 120_000, async () => {
      const service = await cluster.api<{ UpdateStatus?: { State: string } }>('GET', '/services/web');
      return service.body.UpdateStatus?.State === 'rollback_completed';
    });
    const result = await load.stop();
    report('rollback of a bad version', result);
    expect(result.failed).to.equal(0);
    await cluster.allRunning('web', 6);
  });

  it('moves the tasks of a drained node without a failed request', async () => {
    const load = new LoadClient(targets).start();
    await cluster.docker(['node', 'update', '--availability', 'drain', 'node-2']);
    const nodes = (await cluster.api<{ ID: string; Description: { Hostname: string } }[]>('GET', '/nodes'))
      .body;
    const drained = nodes.find((node) => node.Description.Hostname === 'node-2')!.ID;
    await eventually('6 running tasks off node-2', 60_000, async () => {
      const running = (await cluster.tasks('web')).filter(
        (task) => task.DesiredState === 'running' && task.Status.State === 'running',
      );
      return running.length === 6 && running.every((task) => task.NodeID !== drained);
    });
    await eventually(
      'the end of the containers on node-2',
      60_000,
      async () => (await cluster.docker(['ps', '-q'], { node: 2 })) === '',
    );
    const result = await load.stop();
    report('drain', result);
    expect(result.failed).to.equal(0);
    await cluster.docker(['node', 'update', '--availability', 'active', 'node-2']);
  });

  it('replaces a container killed with -9, and soon stops sending it requests', async () => {
    const times: number[] = [];
    const lastFailures: number[] = [];
    let failed = 0;
    let slowestFailureMs = 0;
    for (let round = 0; round < 5; round++) {
      const before = await cluster.allRunning('web', 6);
      const victim = before.find(
        (task) => containerPid(task.Status.ContainerStatus!.ContainerID) !== undefined,
      )!;
      const load = new LoadClient(targets, 4, 2, 'all new').start();
      await eventually('requests', 10_000, async () => load.sent > 50);
      const startedAt = performance.now();
      process.kill(containerPid(victim.Status.ContainerStatus!.ContainerID)!, 'SIGKILL');
      await eventually('the replacement', 10_000, async () => {
        const tasks = await cluster.tasks('web');
        const running = tasks.filter(
          (task) => task.Status.State === 'running' && task.DesiredState === 'running',
        );
        return running.length === 6 && !running.some((task) => task.ID === victim.ID);
      });
      times.push(performance.now() - startedAt);
      const sentBefore = load.sent;
      await eventually('more requests', 10_000, async () => load.sent > sentBefore + 200);
      const result = await load.stop();
      failed += result.failed;
      slowestFailureMs = Math.max(slowestFailureMs, result.slowestFailureMs);
      for (const line of result.failures) console.log(`        ${line}`);
      lastFailures.push(Math.max(0, ...result.failedAtMs.map((atMs) => atMs - startedAt)));
    }
    console.log(`      kill -9 to the replacement running: ${figures(times)}`);
    console.log(
      `      last new connection to the dead container, after the kill: ${figures(lastFailures)} (${failed} failed in 5 kills, the slowest after ${slowestFailureMs.toFixed(0)} ms)`,
    );
    // When the load exceeds the number of processors, everything is slower by that factor.
    const crowding = Math.max(1, loadavg()[0]! / availableParallelism());
    expect(median(times)).to.be.lessThan(1_000 * crowding);
    // Requests in flight die with the container. Requests succeed again once all load balancers know of its death. That
    // takes about 30 ms on an idle machine, and the limit leaves room for a busy one.
    expect(median(lastFailures)).to.be.lessThan(250 * crowding);
    // The kernel of the dead container's node refuses new connections, so no client waits for a timeout.
    expect(slowestFailureMs).to.be.lessThan(1_000 * crowding);
  });

  it('shows every task the address of a client outside, through every node', async () => {
    const outside = new OutsideClient(targets[0]!.host);
    try {
      const nodes = (await cluster.api<{ Status: { Addr: string } }[]>('GET', '/nodes')).body;
      const placed = await cluster.allRunning('web', 6);
      expect(new Set(placed.map((task) => task.NodeID)).size).to.be.greaterThan(1);
      for (const { Status } of nodes) {
        const answers = await outside.answers(`http://${Status.Addr}:${port}/json`, 24);
        const clients = new Set(answers.map((answer) => answer.client.split(':')[0]));
        expect([...clients], `through ${Status.Addr}`).to.deep.equal([outside.address]);
        expect(new Set(answers.map((answer) => answer.task)).size, `tasks behind ${Status.Addr}`).to.equal(6);
      }
    } finally {
      outside.close();
    }
  });

  it('resolves service names inside containers', async () => {
    await loadBusybox(cluster);
    await cluster.docker(['network', 'create', '-d', 'overlay', 'inside']);
    const create = ['service', 'create', '-d', '--network', 'inside'];
    const hostname = ['--hostname', 'api-{{.Task.Slot}}'];
    await cluster.docker([...create, '--name', 'api', '--replicas', '3', ...hostname, 'enxame/demo:1']);
    await cluster.docker([...create, '--name', 'look', '--mode', 'global', busyboxImage, 'sleep', '1000']);
    await cluster.allRunning('api', 3);
    await cluster.allRunning('look', 3);
    const service = await cluster.api<{ Endpoint: { VirtualIPs: { Addr: string }[] } }>(
      'GET',
      '/services/api',
    );
    const addresses = service.body.Endpoint.VirtualIPs.map(({ Addr }) => Addr.split('/')[0]!);
    for (const node of [1, 2, 3]) {
      const id = await cluster.docker(['ps', '-q', '--filter', 'label=com.docker.swarm.service.name=look'], {
        node,
      });
      const lookup = await cluster.docker(['exec', id, 'nslookup', 'api'], { node });
      expect(
        addresses.some((address) => lookup.includes(address)),
        lookup,
      ).to.equal(true);
      const answer = await cluster.docker(['exec', id, 'wget', '-q', '-O', '-', 'http://api:8080/json'], {
        node,
      });
      expect(JSON.parse(answer)).to.have.property('version', '1');
      const third = await cluster.docker(['exec', id, 'wget', '-q', '-O', '-', 'http://api-3:8080/json'], {
        node,
      });
      expect(JSON.parse(third)).to.have.property('node', 'api-3');
    }
    await cluster.docker(['service', 'rm', 'look', 'api']);
  });

  /**
   * Returns the host PID of the container's first process. It is found through the container's cgroup, on whichever
   * node it runs.
   */
  function containerPid(containerId: string): number | undefined {
    for (const node of [1, 2, 3]) {
      for (const controller of ['pids/', '']) {
        try {
          const folder = `/sys/fs/cgroup/${controller}enxame/e2e-traffic/node-${node}/${containerId}`;
          const pid = readFileSync(`${folder}/cgroup.procs`, 'utf8').split('\n')[0];
          if (pid) return Number(pid);
        } catch {
          // Not on that node, or not in that hierarchy.
        }
      }
    }
    return undefined;
  }
});

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[values.length >> 1]!;
}

function figures(values: readonly number[]): string {
  const [min, middle, max] = [Math.min(...values), median(values), Math.max(...values)];
  return `min ${min.toFixed(0)} / median ${middle.toFixed(0)} / max ${max.toFixed(0)} ms`;
}
