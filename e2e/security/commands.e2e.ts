/** A developer with a token for one stack can reach that stack's database, and nobody else can. */
import { expect } from 'chai';
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { OutsideClient } from '../harness/outside-client.js';
import { postgresChanges, postgresClient, postgresRoot } from '../harness/postgres.js';

const project = `name: shop
services:
  db:
    image: shop_postgres
    volumes: [data:/data]
    environment: { PGUSER: postgres }
    secrets: [key]
    healthcheck: { test: psql -h /tmp -l, interval: 1s, start_period: 2m }
    deploy: { placement: { constraints: [node.hostname==node-2] } }
  echo:
    image: shop_postgres
    command: nc -ll -p 7000 -e cat
    stop_signal: SIGKILL
    deploy: { replicas: 0, labels: { enxame.scale: 0..1 } }
volumes: { data: {} }
secrets: { key: { file: key } }
`;

describe('exec, run, forward and private ports', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-commands', 2);
  const directory = mkdtempSync(join(tmpdir(), 'enxame-commands-'));
  const noise = randomBytes(12_000_000);
  const children: ChildProcess[] = [];
  type Caller = Record<string, string>;
  const callerOf = (name: string): Caller => ({
    DOCKER_CONFIG: join(directory, name),
    DOCKER_HOST: '',
    DOCKER_CONTEXT: '',
  });
  const [shop, blog, root] = [callerOf('shop'), callerOf('blog'), cluster.dockerEnvironment()];
  const inProject = (line: string): string[] => [
    '-o',
    'pipefail',
    '-c',
    `cd ${directory}; PATH=$PWD:$PATH; ${line}`,
  ];
  const attempt = (env: Caller, line: string): Promise<CommandResult> =>
    run('bash', inProject(line), { env, timeoutMs: 150_000 });
  async function shell(env: Caller, line: string): Promise<string> {
    const { code, stdout, stderr } = await attempt(env, line);
    expect(code, `${line}: ${stdout}${stderr}`).to.equal(0);
    return stdout.trim();
  }
  async function fails(env: Caller, line: string, code: number, message: string): Promise<void> {
    const result = await attempt(env, line);
    expect(result.stderr, line).to.include(message);
    expect(result.code, line).to.equal(code);
  }
  /** Resolves at the command's first output. */
  async function start(env: Caller, line: string) {
    const child = spawn('bash', inProject(`exec ${line}`), { env: { ...process.env, ...env } });
    children.push(child);
    const ended = Promise.all([once(child, 'exit'), buffer(child.stderr)]).then(
      ([[code], errors]) => `${errors}exit ${code}`,
    );
    const first = await Promise.race([once(child.stdout, 'data'), ended]);
    if (typeof first === 'string') throw new Error(first);
    return { child, ended, port: Number(/:(\d+)/.exec(String(first))?.[1]) };
  }
  const longRun = `enxame run db -- sh -c 'trap "exit 0" TERM; echo up; sleep 600 & wait'`;
  const noRunIsLeft = (): Promise<unknown> =>
    eventually('the run is gone', 60_000, async () => {
      const lists = await Promise.all([
        cluster.ask(1, 'GET', '/services'),
        cluster.ask(2, 'GET', '/containers/json?all=1'),
      ]);
      return lists.every(({ status, body }) => status === 200 && !JSON.stringify(body).includes('-run-'));
    });

  before(async () => {
    await cluster.up();
    const files = {
      'compose.yaml': project,
      key: 'hunter2',
      noise,
      'image.tar': postgresRoot(['pg_dump', 'psql']),
    };
    for (const [name, content] of Object.entries(files)) writeFileSync(join(directory, name), content);
    writeFileSync(join(directory, 'enxame'), `#!/bin/sh\nexec ${process.execPath} ${enxameMain} "$@"`, {
      mode: 0o755,
    });
    await shell(root, `docker import ${postgresChanges} image.tar shop_postgres`);
    for (const name of ['shop', 'blog']) {
      const token = await shell(root, `enxame token create ${name} --quiet --role deployer --stack ${name}`);
      await eventually('the login works', 30_000, () =>
        shell(callerOf(name), `echo ${token} | enxame login https://${cluster.addressOf(1)}:7443`),
      );
    }
    await shell(shop, 'enxame deploy --yes --resolve-image never');
    await eventually('the database answers', 30_000, () =>
      shell(
        shop,
        `echo "create table pets as select 'capybara'" | enxame exec db -- psql -v ON_ERROR_STOP=1 -h /tmp`,
      ),
    );
  });

  after(async () => {
    for (const child of children) child.kill('SIGKILL');
    await cluster.end();
    rmSync(directory, { recursive: true });
  });

  it("dumps the stack's database through forward and run, refuses another stack's token, and audits both", async () => {
    const { port } = await start(shop, 'enxame forward db 0:5432');
    expect(await shell({}, `${postgresClient('pg_dump')} -h 127.0.0.1 -p ${port} -U postgres`)).to.include(
      'capybara',
    );
    const dump = `enxame run db -- pg_dump -h db -Fc > dump && ${postgresClient('pg_restore')} -f - dump`;
    expect(await shell(shop, dump)).to.include('capybara');
    for (const line of ['forward db 0:5432', 'run db -- pg_dump -h db', 'exec db -- pg_dump'])
      await fails(blog, `enxame ${line}`, 1, 'service shop_db is outside that scope');
    const audit = await shell(root, 'enxame audit --json');
    for (const what of ['psql', 'pg_dump', 'port 5432'])
      expect(audit.split(`service shop_db: ${what}`), what).to.have.length(2);
    expect(audit.split('outside that scope')).to.have.length(4);
  });

  for (const verb of ['exec', 'run'])
    it(`${verb} passes bytes to a slow reader, the exit code and a terminal`, async () => {
      await shell(shop, `enxame ${verb} db -- sh -c 'echo aside >&2; cat' < noise | (sleep 2; cmp - noise)`);
      await fails(
        root,
        `enxame ${verb} -e 'A={{b}}' db -- sh -c 'echo $A $(cat /run/secrets/key) >&2; exit 7'`,
        7,
        '{{b}} hunter2',
      );
      await fails(root, `enxame ${verb} db -- absent`, 127, 'absent');
      await fails(root, `enxame ${verb} db -- echo lost > /dev/full`, 1, 'cannot write the output');
      const screen = await shell(
        shop,
        `script -qec 'stty rows 31 cols 97; enxame ${verb} db -- stty size; echo after; echo end' /dev/null`,
      );
      // `script` types an end-of-file character when its input ends, and a terminal may echo that at any point.
      expect(screen.replace(/\^[@D]/g, '')).to.include('31 97\r\nafter\r\nend');
    });

  it("tells the stack's token that it may not see the cluster's status, and reports no broken manager", () =>
    fails(
      shop,
      'enxame status',
      1,
      'limited to stack shop, and this command covers the whole cluster. To check',
    ));

  it("mounts the service's data read-only unless asked", async () => {
    await fails(shop, 'enxame run db -- touch /data/db/note', 1, 'Read-only file system');
    await shell(shop, 'enxame run --write db -- touch /data/db/note && enxame exec db -- rm /data/db/note');
    await noRunIsLeft();
    expect(JSON.stringify(await cluster.api('GET', '/enxame/v1/volumes')))
      .to.include('shop_data')
      .and.not.include('-run-');
  });

  it('wakes a sleeping service, and keeps a half-closed connection open', async () => {
    const { port } = await start(shop, 'enxame forward echo 0:7000');
    expect(await cluster.tasks('shop_echo')).to.deep.equal([]);
    expect((await buffer(connect(port, '127.0.0.1').end(noise))).equals(noise)).to.equal(true);
  });

  it('deploys beside a run, and ends commands whose client is killed', async () => {
    const clients = [
      await start(shop, longRun),
      await start(shop, `enxame exec db -- sh -c 'echo up; sleep 601 | cat' < noise`),
    ];
    expect(await shell(shop, 'enxame deploy --yes --prune --resolve-image never 2>&1')).to.not.include(
      '-run-',
    );
    for (const { child } of clients) expect(child.kill('SIGKILL')).to.equal(true);
    await noRunIsLeft();
    await eventually(
      'the exec has ended',
      30_000,
      async () => !(await shell(shop, 'enxame exec db -- ps')).includes('601'),
    );
  });

  it('fails a run that the cluster stops, even if the command exits with 0', async () => {
    const { ended } = await start(shop, longRun);
    await shell(root, 'docker service rm $(docker service ls -qf name=shop_db-run)');
    expect(await ended).to.match(/the cluster stopped the command.*\nexit 1$/);
  });

  it("ends a revoked token's run and forward", async () => {
    const [running, forward] = [await start(shop, longRun), await start(shop, 'enxame forward echo 0:7000')];
    const open = connect(forward.port, '127.0.0.1');
    open.write('hello');
    await once(open, 'data');
    await Promise.all([once(open, 'error'), shell(root, 'enxame token rm shop')]);
    expect(await running.ended).to.match(/was lost.*\nexit 1$/);
    await once(connect(forward.port, '127.0.0.1').resume(), 'error');
    expect(await forward.ended).to.match(/token is not valid.*\nexit 1$/);
    await noRunIsLeft();
  });

  it('lets only allowed clients reach a private port, and only at its bound addresses', async () => {
    const client = new OutsideClient(cluster.addressOf(1));
    const [v4, v6] = [cluster.addressOf(1).replace(/\d+$/, ''), 'fd98:c0::'];
    const adding = (host: number): string =>
      `ip addr replace ${v4}${host}/24 dev eth0 && ip addr add ${v6}${host}/64 dev eth0 nodad`;
    // Not node 1, which shares this machine's own network.
    const onNode = (node: 2 | 3, line: string): Promise<string> =>
      shell({}, `ip netns exec enxame-${cluster.name}-node-${node} sh -c '${line}'`);
    /** Returns each connection that works, as `CLIENT>NODE:PORT`, for IPv4 and for IPv6. */
    const openWays = (): Promise<string[]> =>
      Promise.all(
        [v4, v6].map(async (prefix) => {
          const host = prefix.includes(':') ? `[${prefix}$node]` : `${prefix}$node`;
          const script = `for from in 7 8; do for node in 3 2; do for port in 8001 8002 8003; do
            curl -sgf --noproxy '*' -m 10 -o /dev/null --interface ${prefix}$from "http://${host}:$port/passwd" && printf "$from>$node:$port "
          done; done; done`;
          return (await client.run('sh', ['-c', script])).stdout.trim();
        }),
      );
    const settlesAt = (...ways: string[]): Promise<unknown> =>
      eventually(`only ${JSON.stringify(ways)} are open`, 30_000, async () => {
        const open = await openWays();
        if (open.join() !== ways.join()) throw new Error(JSON.stringify(open));
        return true;
      });
    try {
      for (const node of [2, 3] as const) await onNode(node, adding(node));
      await client.run('sh', ['-c', `${adding(7)} && ${adding(8)}`]);
      const web = {
        image: 'shop_postgres',
        command: 'httpd -f -p 8000 -h /etc',
        stop_signal: 'SIGKILL',
        ports: [
          '8001:8000',
          { published: 8002, target: 8000, mode: 'host' },
          `${v4}3:8003:8000`,
          `[${v6}2]:8003:8000`,
        ],
        deploy: { placement: { constraints: ['node.hostname==node-2'] } },
      };
      writeFileSync(join(directory, 'vpn.json'), JSON.stringify({ name: 'vpn', services: { web } }));
      await shell(root, 'enxame deploy -f vpn.json --yes --resolve-image never');
      const allowed = ['7>3:8001 7>3:8003 7>2:8001 7>2:8002', '7>3:8001 7>2:8001 7>2:8002 7>2:8003'];
      await settlesAt(...allowed.map((ways) => `${ways} ${ways.replaceAll('7>', '8>')}`));
      const update = 'docker service update -d --no-resolve-image vpn_web --label-add enxame.ports.allow';
      await shell(root, `${update}='${v4}7, ${v4}5/30, ${v6.toUpperCase()}0:7, ::ffff:${v4}8'`);
      await settlesAt(...allowed);

      await shell(root, 'docker service rollback -d vpn_web');
      await start(root, `enxame exec shop_db -- sh -c 'echo up; sleep 602 | sleep 602'`);
      const agent = cluster.agentPid(2);
      process.kill(agent, 'SIGKILL');
      expect(await openWays()).to.deep.equal(allowed);
      await eventually(
        'the agent is back',
        60_000,
        async () => (await cluster.ask(2, 'GET', '/version')).status === 200,
      );
      expect(await openWays()).to.deep.equal(allowed);
      await eventually(
        'the new agent has ended the exec',
        60_000,
        async () => !(await shell(root, 'enxame exec shop_db -- ps -o args')).includes('sleep 602'),
      );

      await shell(root, `${update}=0.0.0.0/0`);
      await settlesAt(`${allowed[0]} ${allowed[0]?.replaceAll('7>', '8>')}`, '');
      await shell(root, 'docker service rm vpn_web');
      await eventually(
        'the rules are gone',
        30_000,
        async () => !/-relay|clients_/.test(await onNode(2, 'nft list ruleset')),
      );
    } finally {
      client.close();
    }
  });

  it('ends and removes a run whose manager is killed', async () => {
    const { ended } = await start(root, longRun);
    process.kill(cluster.managerPid(1), 'SIGKILL');
    expect(await ended).to.match(/was lost.*\nexit 1$/);
    await noRunIsLeft();
  });
});
