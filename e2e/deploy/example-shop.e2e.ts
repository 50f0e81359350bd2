/** `deploy/examples/shop` on three nodes, with stand-ins for its public images. The steps build on each other. */
import { expect } from 'chai';
import { eventually, TestCluster } from '../harness/cluster.js';
import { copyExample, importExampleImages } from '../harness/example-images.js';
import { GatewayClient, type GatewayAnswer } from '../harness/gateway.js';
import { ProjectDirectory } from '../harness/project-directory.js';

describe('the example shop', function () {
  this.timeout(400_000);
  const cluster = new TestCluster('e2e-shop');
  const gateway = new GatewayClient(cluster);
  const url = 'https://shop.localhost/';
  let project: ProjectDirectory;
  let ca: string;
  const page = async (): Promise<unknown> => JSON.parse((await gateway.send(url, { ca })).body);

  before(async () => {
    project = new ProjectDirectory(cluster.dockerEnvironment());
    copyExample(project.path);
    project.write({ '.env': 'DB_PASSWORD=correct-horse\n' });
    await cluster.up();
    await importExampleImages(cluster);
  });
  after(async () => {
    project.remove();
    await cluster.end();
  });

  it('goes from its sources to HTTPS on every node', async () => {
    const output = await project.deploy('--yes');
    expect(output).to.match(/^shop: 1 to build, 5 to create\n/);
    expect(output).to.match(/\nshop is up: https:\/\/shop\.localhost\/?\n$/);
    ca = (await cluster.ask<{ certificate: string }>(1, 'GET', '/enxame/v1/gateway/ca')).body.certificate;
    await gateway.until(url, 200, { ca });
    expect((await gateway.send(`${url}orders`, { ca, method: 'POST' })).status).to.equal(201);
    await eventually(
      'the worker ships the order',
      60_000,
      async () => ((await page()) as { shipped: number }).shipped === 1,
    );
    expect(await project.deploy()).to.match(/^shop: 5 unchanged\nshop is up/);
  });

  it('keeps the old version when a migration fails, and shows its log', async () => {
    project.edit('app/server.js', 'Welcome to the shop', 'Welcome back');
    project.write({ 'app/migrations/002-notes.sql': 'alter table oders add column note text;\n' });
    const { code, stdout } = await project.tryDeploy('--yes');
    expect(code).to.equal(1);
    expect(stdout).to.include('002-notes.sql: relation "oders" does not exist');
    expect(stdout).to.include('Failed: migrate\nLeft as they were: web, worker\n');
    expect(await page()).to.deep.equal({ greeting: 'Welcome to the shop', orders: 1, shipped: 1 });
  });

  it('updates the app and the config of nginx without a failed request', async () => {
    project.edit('app/migrations/002-notes.sql', 'oders', 'orders');
    project.edit('nginx.conf', 'gzip on;', 'add_header X-Release 2;');
    const answers: (GatewayAnswer | Error)[] = [];
    let isDeploying = true;
    const clients = gateway.nodes.map(async (node) => {
      for (let turn = 0; isDeploying; turn++) {
        const sent =
          turn % 2 === 0
            ? gateway.send(url, { node, ca })
            : gateway.send(`${url}orders`, { node, ca, method: 'POST' });
        answers.push(await sent.catch((error: Error) => error));
      }
    });
    const output = await project.deploy('--yes').finally(() => (isDeploying = false));
    await Promise.all(clients);
    expect(output)
      .to.include('web       build ./app; update (image)')
      .and.include('nginx     update (config ./nginx.conf)');
    console.log(`      ${answers.length} requests`);
    expect(answers.filter((answer) => answer instanceof Error || answer.status >= 300)).to.deep.equal([]);
    const orders = 1 + (answers as GatewayAnswer[]).filter(({ status }) => status === 201).length;
    expect(await page()).to.include({ greeting: 'Welcome back', orders });
    expect((await gateway.send(url, { ca })).headers['x-release']).to.equal('2');
  });
});
