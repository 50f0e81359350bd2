/** Previews of a shop whose PostgreSQL is under load, deployed with a token. The steps build on each other. */
import { expect } from 'chai';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { previewDomain, PreviewShop, shopImage } from '../harness/preview-shop.js';

const waitMs = 120_000;
/** pgbench adds each amount to all four tables in one transaction. */
const isBalanced = `select count(distinct sum) = 1 and (select count(*) > 0 from pgbench_history) from (select sum(abalance) from pgbench_accounts
  union all select sum(bbalance) from pgbench_branches union all select sum(tbalance) from pgbench_tellers union all select sum(delta) from pgbench_history) sums`;
const scrub = (sql: string): string =>
  `pg_ctl -w -D /volumes/db/db -o '-k /tmp' start && psql -h /tmp -c '${sql}' && pg_ctl -D /volumes/db/db stop`;

describe('previews', function () {
  this.timeout(400_000);
  const cluster = new TestCluster('e2e-previews', 0, 3);
  const shop = new PreviewShop(cluster);
  const { branch } = shop;
  const senders = new Set<string>();
  const mailServer = createServer((socket) =>
    socket.on('error', () => undefined).on('data', (text) => senders.add(String(text).split(' ')[0]!)),
  );
  const deploy = (name: string, ...more: string[]): Promise<string> =>
    branch.deploy(...shop.previewOptions(name), ...more);
  const list = (): Promise<string> => shop.admin('enxame preview ls');
  const untilListed = (words: RegExp): Promise<unknown> =>
    eventually(`${words} in the list`, waitMs, async () => words.test(await list()));
  const migration = (sql: string): void => branch.edit('compose.yaml', "select 'no migration'", sql);

  /** Whatever the cluster and its nodes have under a preview's names. */
  async function leftovers(): Promise<string[]> {
    const lists = [
      await shop.admin(
        'docker service ls; docker secret ls; docker network ls; enxame stack ls; enxame volume ls; enxame routes',
      ),
    ];
    for (const node of [1, 2, 3]) {
      for (const command of ['volume ls', 'images --digests', 'ps -a'])
        lists.push(await cluster.docker(command.split(' '), { node }));
      expect(
        await cluster.docker(['images', '-aq', '-f', 'label=com.enxame.preview'], { node }),
        'images',
      ).to.equal('');
      const state = `${cluster.stateDir}/node-${node}`;
      lists.push(
        (await run('grep', ['-rh', 'shop--', `${state}/log-history`, '--include=service.json'])).stdout,
      );
      lists.push(
        readdirSync(state, { recursive: true, encoding: 'utf8' })
          .filter((path) => path.startsWith('volumes'))
          .join('\n'),
      );
    }
    return lists.flatMap((text) => text.split('\n')).filter((line) => /shop--|preview\.example/.test(line));
  }

  async function killLeader(): Promise<void> {
    process.kill(
      cluster.managerPid(await eventually('a leader', waitMs, () => cluster.leader([1, 2, 3]))),
      'SIGKILL',
    );
  }

  before(async () => {
    await cluster.up(['--heartbeat-ms', '2000']);
    await once(mailServer.listen(0, cluster.addressOf(1)), 'listening');
    await shop.start(1, `${cluster.addressOf(1)} ${(mailServer.address() as AddressInfo).port}`);
    await shop.admin(
      `docker service create -d -q --no-resolve-image --init --name load --network shop_default ${shopImage} pgbench -n -h db -c 2 -R 50 -T 3600`,
    );
    await eventually('the load', waitMs, async () => (await shop.query('shop', isBalanced)) === 't');
  });
  afterEach(() => shop.writeFiles(branch));
  after(async () => {
    mailServer.close();
    shop.remove();
    await cluster.end();
  });

  it('refuses what is not its own, and leaves nothing after that or a dry run', async () => {
    for (const [from, to, words] of [
      ['[db:/data]', '[/etc:/data]', 'bind mount'],
      ['{db: {}}', '{db: {name: shop_db}}', 'shop_db'],
      ['{db: {}}', '{db: {driver_opts: {type: none, o: bind, device: /etc}}}', 'driver option'],
      ['{db: {}}', '{db: {}}\nnetworks: {default: {name: shop_default, external: true}}', 'external network'],
    ] as const)
      for (const directory of [branch, shop.project]) {
        directory.edit('compose.yaml', from, to);
        const { code, stderr } = await directory.tryDeploy(...shop.previewOptions('bad'));
        shop.writeFiles(directory);
        expect([code, stderr.includes(words)], stderr).to.deep.equal([1, true]);
      }
    expect(await deploy('dry', '--dry-run')).to.include('The copy has the database passwords of shop');
    expect([await list(), await leftovers()]).to.deep.equal([
      await shop.admin('enxame preview ls | grep "no previews"'),
      [],
    ]);
  });

  it('runs a destructive migration on a consistent copy, behind a password, and sends no mail', async () => {
    const image = await shop.admin('docker image inspect -f {{.Id}} shop_web');
    migration(
      'create table gone as select * from pgbench_accounts where aid > 10; delete from pgbench_accounts where aid > 10',
    );
    const output = await deploy('pr-1');
    expect(await shop.visit(output)).to.equal('pr-1 10');
    expect((await new GatewayClient(cluster).send(`https://web-pr-1.${previewDomain}`)).status).to.equal(401);
    expect(
      await shop.query('shop--pr-1', `insert into pgbench_accounts select * from gone; ${isBalanced}`),
    ).to.match(/\nt$/);
    expect(await shop.query('shop', 'select count(*) from pgbench_accounts')).to.equal('100000');
    expect(await shop.admin('docker image inspect -f {{.Id}} shop_web')).to.equal(image);
    expect([...senders]).to.deep.equal(['production']);
    expect(await deploy('pr-1')).to.include('3 unchanged');
  });

  it('keeps its rules in an update by hand, and its token sees nothing else', async () => {
    await shop.admin(
      'docker service update -d -q --replicas 5 --publish-add 18472:5432 --label-add enxame.http.auth=off --limit-memory 8g shop--pr-1_web',
    );
    const format =
      '{{.Spec.Mode.Replicated.Replicas}} {{len .Spec.EndpointSpec.Ports}} {{index .Spec.Labels "enxame.http.auth"}} {{.Spec.TaskTemplate.Resources.Limits.MemoryBytes}}';
    expect(await shop.admin(`docker service inspect -f '${format}' shop--pr-1_web`)).to.equal(
      `1 0 shop--pr-1_preview-password ${2 ** 30}`,
    );
    for (const change of [
      '--mount-add src=shop_db,dst=/x',
      '--network-add shop_default',
      '--label-add enxame.http=shop.example.test/x',
      '--label-rm com.docker.stack.namespace',
    ])
      expect(
        (await shop.tryAdmin(`docker service update -d ${change} shop--pr-1_web`)).stderr,
        change,
      ).to.include('a preview cannot use');
    expect(
      (
        await shop.withToken(
          'docker service ls --format {{.Name}}; docker secret ls --format {{.Name}}; enxame events',
        )
      ).stdout,
    ).to.not.match(/shop_|load/);
    for (const command of [
      'docker service logs shop_db',
      'enxame exec shop_db true',
      'enxame volume export shop_db -o /dev/null',
      'docker image inspect shop_web',
      'enxame stack undo -y shop',
      'enxame preview enable shop --domain a.test',
    ])
      expect((await shop.withToken(command)).code, command).to.equal(1);
    expect((await branch.tryDeploy('--yes', '-p', 'shop')).code).to.equal(1);
  });

  it('gets fresh data with a reset, also if the leader is killed meanwhile', async () => {
    await shop.query('shop', 'create table later (id int)');
    const reset = shop.withToken('enxame preview reset pr-1');
    await untilListed(/pr-1 +filling/);
    await killLeader();
    const { code, stdout, stderr } = await reset;
    expect(code, stdout + stderr).to.equal(0);
    expect([
      await shop.visit(stdout),
      await shop.query('shop--pr-1', 'select count(*) from later'),
    ]).to.deep.equal(['pr-1 10', '0']);
  });

  it('goes away whole, also if the leader is killed meanwhile', async () => {
    const removal = shop.withToken('enxame preview rm pr-1');
    await untilListed(/pr-1 +removing/);
    await killLeader();
    expect((await removal).stdout).to.include('Preview pr-1 is removed.');
    expect(await leftovers()).to.deep.equal([]);
  });

  it('stops a build when it is removed, and expires after its command was killed', async () => {
    branch.edit('Dockerfile', 'COPY', 'RUN sleep 600\nCOPY');
    const building = branch.tryDeploy(...shop.previewOptions('pr-2'));
    await eventually('the build', waitMs, async () =>
      (await cluster.docker(['ps', '--no-trunc'])).includes('sleep 600'),
    );
    await shop.admin('enxame preview rm pr-2');
    expect((await building).stderr).to.include('the preview was removed');
    shop.writeFiles(branch);
    const command = branch.start(...shop.previewOptions('pr-3'), '--expires', '15s');
    await untilListed(/pr-3 +(filling|open.*B )/);
    command.kill('SIGKILL');
    await untilListed(/no previews/);
    expect(await leftovers()).to.deep.equal([]);
  });

  it("runs the branch's scrub first, and never in production", async () => {
    await shop.admin(`enxame preview enable shop --domain ${previewDomain} --data-from shop --require-scrub`);
    expect((await branch.tryDeploy(...shop.previewOptions('pr-4'))).stderr).to.include('need a scrub');
    const service = {
      image: shopImage,
      volumes: ['db:/volumes/db'],
      labels: { 'enxame.preview.scrub': 'true' },
      command: ['sh', '-c', scrub('delete from pgbench_accounts where aid > 4')],
    };
    for (const directory of [branch, shop.project])
      directory.edit('compose.yaml', 'services:', `services:\n  scrub: ${JSON.stringify(service)}`);
    expect(await shop.visit(await deploy('pr-4'))).to.equal('pr-4 4');
    branch.edit('compose.yaml', 'aid > 4', 'aid > 3');
    for (const _time of [1, 2]) {
      const { stdout, stderr } = await branch.tryDeploy(...shop.previewOptions('pr-4'));
      expect(stderr).to.include('runs once for each copy');
      expect(await shop.visit(stdout)).to.equal('pr-4 4');
    }
    branch.edit('compose.yaml', '  scrub:', '  clean:');
    expect((await branch.tryDeploy(...shop.previewOptions('pr-4'))).stderr).to.include('in use already');
    expect(await shop.admin('docker service ps -q shop--pr-4_scrub | wc -l')).to.equal('1');
    expect(await shop.visit(await shop.admin('enxame preview reset pr-4'))).to.equal('pr-4 3');
    expect(await shop.project.deploy('--yes', '-p', 'shop', '--resolve-image', 'never')).to.not.include(
      'scrub',
    );
    await shop.admin('enxame preview rm pr-4');
  });

  it('serves no copy whose scrub has failed, and recovers from a removed stack', async () => {
    await shop.admin(`enxame preview enable shop --domain ${previewDomain} --data-from shop`);
    const service = { image: shopImage, labels: { 'enxame.preview.scrub': 'true' }, command: ['false'] };
    branch.edit('compose.yaml', 'services:', `services:\n  scrub: ${JSON.stringify(service)}`);
    expect((await branch.tryDeploy(...shop.previewOptions('pr-6'))).code).to.equal(1);
    shop.writeFiles(branch);
    expect((await branch.tryDeploy(...shop.previewOptions('pr-6'))).stderr).to.include('must succeed before');
    expect(
      await shop.admin('docker stack rm --detach=false shop--pr-6; enxame preview reset pr-6'),
    ).to.include('expires in 3 days');
    expect((await branch.tryDeploy(...shop.previewOptions('pr-6'))).stderr).to.include('need a scrub');
    await shop.admin('enxame preview rm pr-6');
  });

  it("keeps the token out until the policy's scrub has succeeded", async () => {
    const enable = (command: string): Promise<string> =>
      shop.admin(
        `enxame preview enable shop --domain ${previewDomain} --data-from shop --scrub-image ${shopImage} --scrub-volume db --scrub-command "${command}"`,
      );
    await enable('exit 1');
    expect((await branch.tryDeploy(...shop.previewOptions('pr-5'))).stderr).to.include(
      'the scrub has failed',
    );
    for (const command of [
      'enxame volume export shop--pr-5_db -o /dev/null',
      'docker service logs shop--pr-5_preview-scrub',
    ])
      expect((await shop.withToken(command)).stderr, command).to.match(/permission denied|no such/i);
    await shop.admin('enxame preview rm pr-5');
    await enable(scrub('delete from pgbench_accounts where aid > 5'));
    expect(await shop.visit(await deploy('pr-5'))).to.equal('pr-5 5');
  });

  it('waits for a node that is down before it is gone', async () => {
    const processes = [cluster.agentPid(2), cluster.managerPid(2)];
    for (const pid of processes) process.kill(pid, 'SIGSTOP');
    try {
      await eventually('node-2 to be down', waitMs, async () =>
        /node-2 +Down/.test(await cluster.docker(['node', 'ls'])),
      );
      expect(await shop.admin('enxame preview rm pr-5')).to.include(
        'a node that is down may still have its data',
      );
    } finally {
      for (const pid of processes) process.kill(pid, 'SIGCONT');
    }
    await untilListed(/no previews/);
    expect([await leftovers(), [...senders]]).to.deep.equal([[], ['production']]);
  });
});
