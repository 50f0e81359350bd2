/** Tests how routes appear in the docker CLI and `enxame`, and which nodes serve them. */
import { expect } from 'chai';
import { writeFileSync } from 'node:fs';
import { eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';

/** The password is "test". */
const htpasswd = 'test:$apr1$H6uskkkW$IgXLP6ewTrSuBkTrqE8wj/\n';
const login = { headers: { authorization: `Basic ${btoa('test:test')}` } };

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

  it("use Traefik's labels only once that is enabled", async () => {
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

  it("report a taken name and a bad rule in the CLI's output, and leave the other routes alone", async () => {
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

  it("keep Traefik's entry points and middlewares after its service is removed", async () => {
    const input = '[http.middlewares.login.basicAuth]\nusersFile = "/etc/users"\n';
    await cluster.docker(['config', 'create', 'dynamic.toml', '-'], { input });
    const traefik = `service create -d --no-resolve-image --name traefik --replicas 0 --config dynamic.toml
      -l traefik.http.middlewares.frames.headers.frameDeny=true traefik:3 --providers.file.filename=/dynamic.toml
      --entrypoints.plain.address=:80 --entrypoints.plain.http.redirections.entrypoint.to=tls
      --entrypoints.tls.address=:443 --entrypoints.tls.http.tls --entrypoints.tls.http.middlewares=login@file,frames@swarm`;
    await cluster.docker(traefik.split(/\s+/));
    const enable = async (...more: string[]) =>
      (await enxame('gateway', 'enable', '--traefik-labels', ...more)).stdout;
    expect(await enable('--dry-run')).to.match(/^Not served: service legacy.*the file is unknown/m);
    expect((await enxame('gateway', 'traefik')).stdout).to.include('No Traefik options');
    writeFileSync(`${cluster.stateDir}/users`, htpasswd);
    expect(await enable('--traefik-config', `${cluster.stateDir}/users`)).to.match(/ legacy +HTTPS$/m);
    await cluster.docker(['service', 'rm', 'traefik']);
    await gateway.until('http://legacy.localhost/', 301);
    await gateway.until('https://legacy.localhost/', 401);
    expect(
      (await gateway.until('https://legacy.localhost/', 200, login)).headers['x-frame-options'],
    ).to.equal('DENY');
    const changed = await enxame('gateway', 'traefik', '--set', 'entryPoints.tls.http.middlewares=frames');
    expect(changed.stdout).to.include('usersFiles.users=(hidden)');
    await gateway.until('https://legacy.localhost/');
  });

  it('serve an ordinary site from labels alone, and stay closed without their secret', async () => {
    const options = [
      'auth=users',
      'allow=0.0.0.0/0',
      'hsts=true',
      'compress=true',
      'redirect-from=www.site.localhost',
    ];
    const sites = 'enxame.http=site.localhost:8080,shut.localhost:1,*';
    const created = await create('site', sites, ...options.map((option) => `enxame.http.${option}`));
    expect(created.stderr).to.include('secret users does not exist');
    expect((await gateway.until('https://www.site.localhost/x', 301)).headers.location).to.equal(
      'https://site.localhost/x',
    );
    await gateway.until('https://site.localhost/', 404);
    await cluster.docker(['secret', 'create', 'users', '-'], { input: htpasswd });
    await gateway.until('https://site.localhost/', 401);
    const { headers } = await gateway.until('https://site.localhost/json', 200, {
      headers: { ...login.headers, 'accept-encoding': 'gzip' },
    });
    expect(headers).to.include({
      'content-encoding': 'gzip',
      'strict-transport-security': 'max-age=31536000',
    });
    await gateway.until('https://unknown.localhost/', 200, login);
    await gateway.until('https://shut.localhost/', 502, { ...login, node: 1 });
    expect((await enxame('routes', 'site')).stdout).to.match(/^\* +site +active/m);
    await cluster.docker(['secret', 'rm', 'users']);
    await gateway.until('https://site.localhost/', 404, login);
  });

  it('are not created by labels on containers, which cause a warning', async () => {
    for (const command of [
      'create --label',
      'service create -d --no-resolve-image --replicas 0 --container-label',
    ]) {
      const { stderr } = await cluster.tryDocker([
        ...command.split(' '),
        'enxame.http=c.localhost',
        'enxame/demo:1',
      ]);
      expect(stderr, command).to.match(/enxame\.http.*container|container.*enxame\.http/);
    }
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
