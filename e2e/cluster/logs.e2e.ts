/** `enxame logs`: what a task printed is still there after the task, its service and the nodes' processes are gone. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

describe('log history', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-logs', 1);
  const clientConfig = mkdtempSync(join(tmpdir(), 'enxame-logs-'));
  const enxame = (args: string[], env = cluster.dockerEnvironment(), input?: string) =>
    run(process.execPath, [enxameMain, ...args], { env, input });
  const textsOf = (output: string): string[] =>
    output.split('\n').flatMap((line) => line.split(' | ')[1] ?? []);
  async function logs(...args: string[]): Promise<string[]> {
    const { code, stdout, stderr } = await enxame(['logs', ...args]);
    expect(code, stderr).to.equal(0);
    return textsOf(stdout);
  }
  async function create(
    name: string,
    stack: string,
    node: number,
    script: string,
    ...options: string[]
  ): Promise<void> {
    await cluster.docker([
      'service',
      'create',
      '-d',
      '--no-resolve-image',
      '--name',
      name,
      '--restart-condition',
      'none',
      '--label',
      `com.docker.stack.namespace=${stack}`,
      '--constraint',
      `node.hostname==node-${node}`,
      '--stop-signal',
      'KILL',
      ...options,
      busyboxImage,
      'sh',
      '-c',
      script,
    ]);
  }
  const all = ['listening', 'panic: order "17" is lost', 'from a terminal'];

  before(async () => {
    await cluster.up();
    for (const node of [1, 2]) await loadBusybox(cluster, node);
  });
  after(async () => {
    await cluster.end();
    rmSync(clientConfig, { recursive: true });
  });

  it('follows a stack, with the services that join it', async () => {
    await create('shop_web', 'shop', 1, 'echo listening; sleep 999');
    const follower = spawn(process.execPath, [enxameMain, 'logs', '-f', 'shop'], {
      env: { ...process.env, ...cluster.dockerEnvironment() },
    });
    let output = '';
    follower.stdout.on('data', (data) => (output += data));
    const printed = (count: number) =>
      eventually(`${count} lines`, 60_000, async () => textsOf(output).length >= count);
    try {
      await printed(1);
      await create('shop_worker', 'shop', 2, `echo '${all[1]}' >&2; exit 3`);
      await printed(2);
      await create('console', 'shop', 1, String.raw`printf '\033[31mfrom a terminal\n'`, '--tty');
      await printed(3);
    } finally {
      follower.kill();
    }
    expect(textsOf(output)).to.deep.equal(all);
    expect(output).to.match(/^\S+Z shop_worker\.1\.\w{6}@node-2 \| panic/m);
  });

  it('has the logs of removed services after a restart of all nodes', async () => {
    await create(
      'shop_bank',
      'bank',
      1,
      'echo private',
      '--container-label',
      'com.docker.stack.namespace=shop',
    );
    await eventually('its line', 60_000, async () => (await logs('bank')).length === 1);
    await cluster.docker(['service', 'rm', 'shop_web', 'shop_worker', 'console', 'shop_bank']);
    for (const node of [1, 2])
      await eventually(
        'no container',
        60_000,
        async () => (await cluster.docker(['ps', '-aq'], { node })) === '',
      );
    await cluster.down();
    await cluster.start();
    expect(await eventually('both nodes', 60_000, () => logs('shop', '--since', '3d'))).to.deep.equal(all);
    expect(await logs('shop_worker')).to.deep.equal([all[1]]);
    expect(await logs('shop', '-i', '--grep', 'ORDER "17"')).to.deep.equal([all[1]]);
    expect(await logs('shop', '--tail', '1')).to.deep.equal([all[2]]);
    expect(await logs('shop', '--since', new Date().toISOString())).to.deep.equal([]);
    expect((await enxame(['logs', 'shpo'])).stderr).to.include('there is no service or stack named shpo');
    expect((await enxame(['logs', 'shop', '--since', '3'])).stderr).to.include('It must be a duration');
  });

  it('shows a token the removed services of its own stack only', async () => {
    const env = { DOCKER_CONFIG: clientConfig, DOCKER_HOST: '', DOCKER_CONTEXT: '' };
    const token = await enxame([
      'token',
      'create',
      'ops',
      '--quiet',
      '--role',
      'operator',
      '--stack',
      'shop',
    ]);
    const login = ['login', `https://${cluster.addressOf(1)}:7443`];
    await eventually('the login', 60_000, async () => (await enxame(login, env, token.stdout)).code === 0);
    expect(textsOf((await enxame(['logs', 'shop'], env)).stdout)).to.deep.equal(all);
    for (const name of ['bank', 'shop_bank'])
      expect((await enxame(['logs', name], env)).stderr).to.include('is limited to stack shop');
  });

  it("prints the other nodes' logs, names the silent node and exits 1", async () => {
    const agent = cluster.agentPid(2);
    process.kill(agent, 'SIGSTOP');
    const { code, stdout, stderr } = await enxame(['logs', 'shop']).finally(() =>
      process.kill(agent, 'SIGCONT'),
    );
    expect(stderr).to.include('logs from node-2 are missing');
    expect([code, textsOf(stdout)]).to.deep.equal([1, [all[0], all[2]]]);
  });
});
