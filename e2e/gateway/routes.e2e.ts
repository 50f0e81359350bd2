/** What users see of routes through the docker CLI and `enxame`, and which nodes serve them. */
import { expect } from 'chai';
import { eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';

describe('routes', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-routes', 1);
  const gateway = new GatewayClient(cluster);
  const enxame = (...args: string[]) =>
    run(process.execPath, [cluster.program, ...args], { env: cluster.dockerEnvironment() });
  const create = (name: string, ...labels: string[]) =>
    cluster.tryDocker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--name',
      name,
      ...labels.flatMap((label) => ['-l', label]),
      'enxame/demo:1',
    ]);
  const isClosed = (node: number) =>
    eventually(`node ${node} to stop listening`, 30_000, () =>
      gateway.send('http://a.localhost/', { node }).then(
        () => false,
        () => true,
      ),
    );

  before(async () => {
    await cluster.up();
    await cluster.loadDemo();
  });
  after(() => cluster.end());

  it("count Traefik's labels only once the cluster is told so", async () => {
    await create(
      'legacy',
      'traefik.enable=true',
      'traefik.http.routers.legacy.rule=Host(`legacy.localhost`)',
    );
    expect((await enxame('routes')).stdout).to.include('The Traefik labels of 1 service are ignored');
    await isClosed(1);
    expect((await enxame('gateway', 'enable', '--traefik-labels')).stdout).to.include(
      'Host(`legacy.localhost`)',
    );
    await gateway.until('http://legacy.localhost/');
  });

  it('report a taken name and a bad rule where the user looks, and leave the other routes alone', async () => {
    await create('first', 'enxame.http=a.localhost');
    const taken = 'a.localhost is already used by service first';
    expect((await create('second', 'enxame.http=a.localhost')).stderr).to.include(taken);
    const bad = await create('bad', 'traefik.enable=true', 'traefik.http.routers.bad.rule=Host(a.localhost)');
    expect(bad.stderr).to.include('expected a value in backticks');
    await gateway.until('https://a.localhost/');
    const { stdout } = await enxame('routes');
    expect(stdout)
      .to.match(/^a\.localhost +first +active \(1 task\) +cluster, expires \d{4}-/m)
      .and.include(taken);
    const status = await enxame('status');
    expect([status.code, status.stdout.replace(/\s+/g, ' ').includes(taken)]).to.deep.equal([1, true]);
  });

  it('are served only by the labelled nodes, and by none while the gateway is disabled', async () => {
    await cluster.docker(['node', 'update', '--label-add', 'enxame.gateway=true', 'node-2']);
    await isClosed(1);
    await gateway.until('https://a.localhost/', 200, { node: 2 });
    await cluster.docker(['node', 'update', '--label-rm', 'enxame.gateway', 'node-2']);
    await gateway.until('https://a.localhost/');
    await enxame('gateway', 'disable');
    await Promise.all([1, 2].map(isClosed));
  });
});
