/** A CI job that has only a token: `enxame login`, then the stock docker CLI, through a manager that is not the leader. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';

describe('API tokens', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-tokens', 0, 3);
  const managers = [1, 2, 3];
  const directory = mkdtempSync(join(tmpdir(), 'enxame-ci-'));
  let follower = 0;
  let other = 0;

  /** A user with their own home directory and no access to any socket. */
  class Client {
    readonly env: Record<string, string>;

    constructor(readonly name: string) {
      this.env = {
        DOCKER_CONFIG: join(directory, name),
        DOCKER_HOST: '',
        DOCKER_CONTEXT: '',
        NO_PROXY: '*',
        no_proxy: '*',
      };
    }

    async login(node: number, ...options: string[]): Promise<void> {
      const input = await asRoot('token', 'create', this.name, '--quiet', ...options);
      await eventually('the port is open', 30_000, () => isOpen(node));
      succeeded(await this.enxame(['login', urlOf(node)], input));
    }

    enxame(args: string[], input?: string): Promise<CommandResult> {
      return run(process.execPath, [enxameMain, ...args], { env: this.env, input });
    }

    try(args: string[], input?: string): Promise<CommandResult> {
      return run('docker', args, { env: { ...this.env, DOCKER_BUILDKIT: '0' }, input });
    }

    async docker(...args: string[]): Promise<string> {
      return succeeded(await this.try(args));
    }

    async refused(reason: string, args: string[], input?: string): Promise<void> {
      const { code, stdout, stderr } = await this.try(args, input);
      expect(stdout + stderr, args.join(' ')).to.include(reason);
      expect(code).to.not.equal(0);
    }
  }
  const [ci, operator, admin] = [new Client('ci'), new Client('on-call'), new Client('boss')];
  const viewer = new Client('guest');

  function succeeded({ code, stdout, stderr }: CommandResult): string {
    if (code !== 0) throw new Error(`exited with code ${code}: ${stdout}${stderr}`);
    return stdout.trim();
  }
  const asRoot = async (...args: string[]): Promise<string> =>
    succeeded(await run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment() }));
  const urlOf = (node: number): string => `https://${cluster.addressOf(node)}:7443`;
  async function isOpen(node: number): Promise<boolean> {
    const socket = connect(7443, cluster.addressOf(node));
    return once(socket, 'connect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy());
  }

  const deploy = ['stack', 'deploy', '--detach=true', '--resolve-image=never', '-c', '-', 'shop'];
  function stack(web: object = {}, top: object = {}): string {
    return JSON.stringify({
      version: '3.9',
      services: {
        web: {
          image: busyboxImage,
          command: ['sh', '-c', 'echo started $$RELEASE; sleep 600'],
          environment: { RELEASE: 'first', PASSWORD: 'hunter2' },
          stop_grace_period: '1s',
          secrets: ['key'],
          volumes: ['data:/data'],
          deploy: { placement: { constraints: [`node.hostname==node-${other}`] } },
          ...web,
        },
      },
      secrets: { key: { file: join(directory, 'key') } },
      volumes: { data: {} },
      ...top,
    });
  }
  async function containerOf(service: string): Promise<string> {
    const [task] = await cluster.allRunning(service, 1, 90_000);
    return task?.Status.ContainerStatus?.ContainerID ?? '';
  }
  const logged = (text: string): Promise<boolean> =>
    eventually(text, 90_000, async () => (await ci.docker('service', 'logs', 'shop_web')).includes(text));

  before(async () => {
    await cluster.up();
    await cluster.allReachable(managers, 3, 90_000);
    const leader = await cluster.leader(managers);
    [follower = 0, other = 0] = managers.filter((node) => node !== leader);
    for (const node of [follower, other]) await loadBusybox(cluster, node);
    writeFileSync(join(directory, 'key'), 'the key');
  });
  after(async () => {
    await cluster.end();
    rmSync(directory, { recursive: true, force: true });
  });

  it('keep port 7443 closed until the first one exists, then open it on every manager', async () => {
    for (const node of managers) expect(await isOpen(node)).to.equal(false);
    await ci.login(follower, '--role', 'deployer', '--stack', 'shop', '--expires', '1h30m');
    for (const node of managers) await eventually(`node ${node} listens`, 30_000, () => isOpen(node));
    expect(await asRoot('token', 'ls')).to.match(/^ci +deployer +shop /m);
  });

  it('are not sent to a server with another CA', async () => {
    const printed = await asRoot('token', 'create', 'reader', '--role', 'viewer');
    const [token, fingerprint = ''] = [/ENXTKN\S+/, /sha256:\S+/].map(
      (pattern) => pattern.exec(printed)?.[0],
    );
    const reader = new Client('reader');
    const login = (pin: string) => reader.enxame(['login', urlOf(other), '--fingerprint', pin], token);
    expect((await login(`sha256:${'0'.repeat(64)}`)).stderr).to.include('the token was not sent');
    expect(succeeded(await login(fingerprint))).to.include('as reader (viewer)');
    expect(await reader.docker('node', 'ls', '-q')).to.have.length(3 * 26 - 1);
    expect((await reader.try(['swarm', 'join-token', '-q', 'manager'])).stdout).to.not.include('SWMTKN');
    expect((await reader.enxame(['token', 'ls'])).stderr).to.include('needs the admin role');
  });

  it('let a CI job deploy and update its stack, and exec into it on another node', async () => {
    succeeded(await ci.try(deploy, stack()));
    await logged('started first');
    succeeded(await ci.try(deploy, stack({ environment: { RELEASE: 'second', PASSWORD: 'hunter2' } })));
    await logged('started second');
    const container = await containerOf('shop_web');
    const exec = await ci.try(
      ['exec', '-i', container, 'sh', '-c', 'cat - /run/secrets/key; exit 7'],
      'stdin and ',
    );
    expect([exec.stdout, exec.code]).to.deep.equal(['stdin and the key', 7]);
    expect(await ci.docker('logs', container)).to.equal('started second');
    expect(await ci.docker('stack', 'ps', 'shop')).to.include(`node-${other}`);
  });

  it('refuse, with the reason, settings that would give the job root on a node', async () => {
    const host = { networks: { outside: { external: true, name: 'host' } } };
    const bound = { volumes: { data: { driver_opts: { type: 'none', o: 'bind', device: directory } } } };
    for (const [reason, file] of [
      ['may not use a bind mount', stack({ volumes: [`${directory}:/host`] })],
      ['may not use the volume driver option', stack({}, bound)],
      [
        'may not use the setting Privileged in the label com.enxame.host-config',
        stack({ labels: { 'com.enxame.host-config': '{"Privileged":true}' } }),
      ],
      ['may not use the added capability CAP_SYS_ADMIN', stack({ cap_add: ['SYS_ADMIN'] })],
      ['may not use the network host', stack({ networks: ['outside'] }, host)],
      ['may not use the sysctl', stack({ sysctls: { 'kernel.msgmax': '1' } })],
      ['may not publish port 80', stack({ ports: ['80:8080'] })],
      ['may not use the log driver', stack({ logging: { driver: 'syslog' } })],
    ] as const)
      await ci.refused(`permission denied: token ci (deployer) ${reason}`, deploy, file);
    await ci.refused('privileged exec', ['exec', '--privileged', await containerOf('shop_web'), 'true']);
    await ci.refused('needs the admin role', ['run', '--rm', busyboxImage, 'true']);
    await ci.refused('needs the admin role', ['volume', 'create', 'shop_x']);
    await ci.refused('needs the admin role', ['plugin', 'ls']);
    await ci.refused('limited to stack shop', [...deploy.slice(0, -1), 'blog'], stack());
  });

  it('refuse on the node a volume that already has driver options there', async () => {
    const options = ['-o', 'type=none', '-o', 'o=bind', '-o', `device=${directory}`];
    await cluster.docker(['volume', 'create', ...options, 'shop_bound'], { node: other });
    const create = 'service create -d --no-resolve-image --name shop_bound --restart-condition none'.split(
      ' ',
    );
    await ci.docker(
      ...create,
      '--network=shop_default',
      '--constraint',
      `node.hostname==node-${other}`,
      '--mount',
      'src=shop_bound,dst=/d',
      busyboxImage,
      'true',
    );
    const error = await eventually(
      'the task fails',
      60_000,
      async () => (await cluster.tasks('shop_bound'))[0]?.Status.Err,
    );
    expect(error).to.include('only an admin may deploy');
    await ci.docker('service', 'rm', 'shop_bound');
  });

  it("let the job build its stack's images, without the node's network or another stack's images", async () => {
    const build = ['build', '-t', 'shop_web:2', '-'];
    succeeded(await ci.try(build, `FROM ${busyboxImage}\nRUN echo built > /built\n`));
    await ci.refused(
      '--network=host needs the admin role',
      build,
      `FROM ${busyboxImage}\nRUN --network=host true\n`,
    );
    await ci.refused(
      'ADD from a URL needs the admin role',
      build,
      `FROM ${busyboxImage}\nADD ${urlOf(other)}/_ping /x\n`,
    );
    await asRoot('token', 'create', 'blog-ci', '--role', 'deployer', '--stack', 'blog');
    await cluster.docker(['tag', busyboxImage, 'blog_web'], { node: follower });
    await ci.refused('belongs to stack blog', build, 'FROM scratch\nCOPY --from=blog_web /bin /bin\n');
  });

  it("keep the job's layers out of other people's builds", async () => {
    const dockerfile = `FROM ${busyboxImage}\nRUN echo "proxy=$http_proxy" > /seen\n`;
    const build = ['build', '-t', 'shop_layer', '--build-arg', 'http_proxy=http://127.0.0.1:1', '-'];
    succeeded(await ci.try(build, dockerfile));
    expect(succeeded(await ci.try(build, dockerfile))).to.include('Using cache');
    await admin.login(follower, '--role', 'admin');
    succeeded(await admin.try(['build', '-t', 'layer', '-'], dockerfile));
    expect(await admin.docker('run', '--rm', 'layer', 'cat', '/seen')).to.equal('proxy=');
  });

  it("show a viewer everything but variables, driver options and a health check's output", async () => {
    await viewer.login(other, '--role', 'viewer');
    await ci.docker(
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--name=shop_sick',
      '--network=shop_default',
      '--env=PASSWORD=hunter2',
      '--mount=src=shop_sick,dst=/d',
      '--log-driver=json-file',
      '--log-opt=tag=hunter2',
      '--container-label=com.enxame.host-config={"ShmSize":1048576}',
      '--health-cmd=echo $PASSWORD; exit 1',
      '--health-interval=200ms',
      '--health-retries=1',
      '--restart-condition=none',
      '--stop-grace-period=100ms',
      busyboxImage,
      'sleep',
      '300',
    );
    const task = await eventually('the failed task', 90_000, async () =>
      (await cluster.tasks('shop_sick')).find(({ Status }) => Status.State === 'failed'),
    );
    const why = async (user: Client) => (await user.enxame(['why', 'shop_sick'])).stdout;
    expect(await why(ci)).to.include('exited with code 1: hunter2');
    expect(await why(viewer))
      .to.include('health check exited with code 1.')
      .and.not.include('hunter2');
    const shown = [
      await viewer.docker(
        'container',
        'inspect',
        task.Status.ContainerStatus?.ContainerID ?? '',
        await containerOf('shop_web'),
      ),
      await viewer.docker('service', 'inspect', 'shop_sick', 'shop_web'),
      await viewer.docker('inspect', '--type=task', task.ID),
      await viewer.docker('network', 'inspect', 'shop_default'),
    ].join();
    expect(shown).to.not.include('hunter2');
    const hidden = new Set(
      Array.from(shown.matchAll(/"([^"]+)": \[?\s*"(?:<|\\u003c)hidden/g), ([, name]) => name),
    );
    expect([...hidden]).to.have.members([
      'Output',
      'tag',
      'com.enxame.host-config',
      'com.docker.network.driver.overlay.vxlanid_list',
    ]);
    await ci.docker('service', 'rm', 'shop_sick');
  });

  it('let an operator scale, restart and roll back without seeing or losing the environment', async () => {
    await operator.login(other, '--role', 'operator');
    const environment = ['service', 'inspect', '-f', '{{.Spec.TaskTemplate.ContainerSpec.Env}}', 'shop_web'];
    expect(await operator.docker(...environment)).to.equal('[PASSWORD=<hidden> RELEASE=<hidden>]');
    const container = await containerOf('shop_web');
    expect(await operator.docker('inspect', container))
      .to.include('PASSWORD')
      .and.not.include('hunter2');
    expect(await operator.docker('ps', '-q', '--no-trunc')).to.equal(container);
    // During an update, the rollback would undo that update instead of the scaling.
    const state = ['service', 'inspect', 'shop_web'];
    await eventually('no update', async () => !(await cluster.docker(state)).includes('"updating"'));
    await operator.docker('service', 'scale', '-d', 'shop_web=2');
    await operator.docker('service', 'rollback', '-d', 'shop_web');
    await operator.docker('service', 'update', '-d', '--force', 'shop_web');
    await operator.refused('may only scale', ['service', 'update', '-d', '--env-add', 'A=1', 'shop_web']);
    await operator.refused('needs the deployer role', ['exec', container, 'true']);
    expect(await cluster.docker(environment)).to.equal('[PASSWORD=hunter2 RELEASE=second]');
    await eventually('the restart', 90_000, async () => (await containerOf('shop_web')) !== container);
  });

  it('let an admin do everything, also with the enxame command', async () => {
    expect(
      await admin.docker('run', '--rm', '-v', `${directory}:/d`, busyboxImage, 'cat', '/d/key'),
    ).to.equal('the key');
    const audit = succeeded(await admin.enxame(['audit', '--token', 'ci']));
    expect(audit).to.match(/ ci +10\.98\.\S+ +POST \/services\/create +service shop_web +ok/);
    expect(audit).to.include('403 may not use a bind mount').and.not.include('hunter2');
  });

  it('are named as the author on every manager, also of a request that passes through the agent', async () => {
    await admin.docker('network', 'create', '--driver', 'overlay', 'authored');
    await admin.docker('network', 'rm', 'authored');
    expect(await asRoot('events'))
      .to.include('Network authored was created by token boss.')
      .and.include('Network authored was removed by token boss.');
  });

  it('lose their open streams when another manager removes them', async () => {
    const container = await containerOf('shop_web');
    const commands = [
      ['service', 'logs', '-f', 'shop_web'],
      ['logs', '-f', container],
      ['exec', '-i', container, 'sh', '-c', 'echo open; cat'],
    ];
    const streams = commands.map((args) => spawn('docker', args, { env: { ...process.env, ...ci.env } }));
    try {
      await Promise.all(streams.map(({ stdout }) => once(stdout, 'data')));
      const ended = Promise.all(streams.map((child) => once(child, 'exit')));
      expect((await cluster.ask(other, 'DELETE', '/enxame/v1/tokens/ci')).status).to.equal(204);
      const removedAtMs = performance.now();
      await ended;
      console.log(`      streams ended ${Math.round(performance.now() - removedAtMs)} ms after the removal`);
    } finally {
      for (const child of streams) child.kill();
    }
    await ci.refused('the API token is not valid', ['service', 'ls']);
  });

  it('survive a restart of the manager', async () => {
    const pid = cluster.managerPid(follower);
    process.kill(pid, 'SIGKILL');
    await eventually('a new manager process', 60_000, async () => cluster.managerPid(follower) !== pid);
    await eventually('the token works again', 60_000, () => admin.docker('stack', 'ls'));
    expect(succeeded(await admin.enxame(['token', 'rm', 'reader']))).to.equal('reader');
  });
});
