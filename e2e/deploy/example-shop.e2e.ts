/** `deploy/examples/shop` on three nodes, with stand-ins for its public images. The steps build on each other. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { copyExample, importExampleImages } from '../harness/example-images.js';
import { GatewayClient, type GatewayAnswer } from '../harness/gateway.js';
import { ProjectDirectory } from '../harness/project-directory.js';

describe('the example shop', function () {
  this.timeout(400_000);
  const cluster = new TestCluster('e2e-shop', 0, 3);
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
    expect(await project.deploy()).to.match(/^shop: 5 unchanged\n( {2}check .*\n){2}shop is up/);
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

  it('brings back every row and the old version after a bad release, without its client and its leader', async () => {
    const enxame = (node: number, ...args: string[]) =>
      run(process.execPath, [enxameMain, ...args], {
        env: cluster.dockerEnvironment(node),
        timeoutMs: 200_000,
      });
    const query = async (service: string, statement: string): Promise<Record<string, unknown>[]> => {
      const program = `import('/app/db.js').then(async ({ sql }) => { console.log(JSON.stringify(await sql\`${statement}\`)); await sql.end(); })`;
      const { code, stdout, stderr } = await enxame(1, 'exec', service, '--', 'node', '-e', program);
      expect(code, stderr).to.equal(0);
      return JSON.parse(stdout) as Record<string, unknown>[];
    };
    const orders = () => query('shop_web', 'select * from orders order by id');
    const images = () =>
      cluster.docker([
        'service',
        'inspect',
        '-f',
        '{{.Spec.TaskTemplate.ContainerSpec.Image}}',
        'shop_web',
        'shop_worker',
      ]);
    const rows = await eventually('every order is shipped', 60_000, async () => {
      const all = await orders();
      return all.every((row) => row['shipped_at'] !== null) && all;
    });
    const [before, oldImages] = [await page(), await images()];

    project.write({
      'app/migrations/003-drop.sql': 'alter table orders drop column shipped_at;\n',
      'app/server.js': "throw new Error('the new shop is broken');\n",
      // It would damage the restored data if it ever saw it. Its slow end leaves time to kill the leader.
      'app/worker.js': `import { sql } from './db.js';
process.on('SIGTERM', () => setTimeout(process.exit, 4000));
setInterval(() => sql\`alter table orders drop column if exists shipped_at\`.catch(() => {}), 100);
`,
    });
    expect(await project.deploy('--dry-run')).to.include('Job migrate will run, and may change the data');
    const failed = await project.tryDeploy('--yes', '--snapshot');
    expect(failed.code).to.equal(1);
    expect(failed.stdout).to.match(/volume shop_db +snapshot taken[^]*enxame stack undo shop --with-data\n/);
    expect((await orders())[0]).to.not.have.property('shipped_at');
    await query('shop_web', 'insert into orders default values');

    const unconfirmed = await enxame(1, 'stack', 'undo', 'shop', '--with-data');
    expect(unconfirmed.stdout).to.match(/That sets aside \d+ (second|minute)s? of writes/);
    expect(unconfirmed.stderr).to.include('add --yes');

    const leader = await cluster.leader([1]);
    const [other, pid] = [(leader % 3) + 1, cluster.managerPid(leader)];
    const client = spawn(process.execPath, [enxameMain, 'stack', 'undo', 'shop', '--with-data', '--yes'], {
      env: { ...process.env, ...cluster.dockerEnvironment(other) },
    });
    let output = '';
    await new Promise<void>((resolve, reject) => {
      client.stderr.on('data', (text) => (output += text));
      client.stdout.on('data', (text) => (output += text).includes('stopping the services') && resolve());
      client.once('close', () => reject(new Error(output)));
    });
    // Stopped first, because a killed manager may be restarted in time to win the election.
    process.kill(pid, 'SIGSTOP');
    client.kill('SIGKILL');
    await eventually(
      'another manager leads',
      60_000,
      async () => (await cluster.leader([other])) !== leader,
    ).finally(() => process.kill(pid, 'SIGKILL'));
    const { code, stdout, stderr } = await enxame(other, 'stack', 'status', 'shop', '--watch');
    expect(code, stdout + stderr).to.equal(0);
    expect(stdout).to.match(/The replaced data of shop_db is kept as volume shop_db-replaced-\d+ on node-\d/);
    await cluster.allReachable([1, 2, 3], 3, 60_000);
    expect(await orders()).to.deep.equal(rows);
    expect([await page(), await images()]).to.deep.equal([before, oldImages]);

    expect((await enxame(1, 'stack', 'undo', 'shop', '--with-data', '--dry-run')).stdout).to.include(
      'has already restored the data',
    );
    expect((await enxame(1, 'stack', 'history', 'shop')).stdout).to.match(
      /Snapshots:\n.* shop_db-snapshot-\d+ on node-\d \(\d/,
    );
    const { body } = await cluster.ask<{ copies: { role: string; sizeBytes: number }[] }>(
      1,
      'GET',
      '/enxame/v1/volumes/shop_db/data',
    );
    expect(body.copies.map(({ role, sizeBytes }) => [role, sizeBytes > 1e6])).to.deep.equal([
      ['current', true],
      ['replaced', true],
      ['snapshot', true],
    ]);
    expect(await project.deploy('--dry-run')).to.match(/migrate .*create job/);
  });
});
