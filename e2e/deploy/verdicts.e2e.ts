/** How visitors and unchanged services bear on a deployment, and who may undo it. The tests build on each other. */
import { expect } from 'chai';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { ProjectDirectory } from '../harness/project-directory.js';

/** The statuses of `/`, which the default check asks for, and of a page that only visitors ask for. */
function composeFile(home: number, cart: number): string {
  const page = (name: string, status: number): string =>
    `printf '%s\\n' '#!/bin/sh' 'printf "HTTP/1.0 ${status} Page\\r\\n\\r\\n"' > cgi-bin/${name}`;
  const common = { image: busyboxImage, stop_signal: 'SIGKILL' };
  const web = {
    ...common,
    command: [
      'sh',
      '-c',
      `mkdir -p /w/cgi-bin; cd /w; ${page('index.cgi', home)}; ${page('cart', cart)}; chmod +x cgi-bin/*; exec httpd -f`,
    ],
    deploy: { labels: { 'enxame.http': 'site.test:80' }, rollback_config: { monitor: '1s' } },
  };
  const worker = { ...common, command: 'sleep 1d', deploy: { restart_policy: { delay: '10m' } } };
  return JSON.stringify({ name: 'site', services: { web, worker } });
}

describe('the verdict of a deployment', function () {
  this.timeout(180_000);
  const cluster = new TestCluster('e2e-verdicts', 0);
  const gateway = new GatewayClient(cluster);
  const [home, cart] = ['https://site.test/', 'https://site.test/cgi-bin/cart'];
  let project: ProjectDirectory;

  const enxame = (line: string, env = cluster.dockerEnvironment(), input?: string) =>
    run(process.execPath, [enxameMain, ...line.split(' ')], { env, input, timeoutMs: 120_000 });
  const latestState = async (): Promise<string | undefined> => {
    const path = '/enxame/v1/stacks/site/deployments';
    return (await cluster.ask<{ items: { state: string }[] }>(1, 'GET', path)).body.items.at(-1)?.state;
  };

  async function deployWithVisitors(file: string, ...options: string[]): Promise<CommandResult> {
    project.write({ 'compose.yaml': file });
    const result = project.tryDeploy('--yes', ...options);
    do await gateway.send(cart);
    while ((await Promise.race([result, sleep(20)])) === undefined);
    return result;
  }

  before(async () => {
    project = new ProjectDirectory(cluster.dockerEnvironment());
    await cluster.up();
    await loadBusybox(cluster);
  });
  after(async () => {
    project.remove();
    await cluster.end();
  });

  it('names the default check in the plan, and the evidence in the result', async () => {
    project.write({ 'compose.yaml': composeFile(200, 200) });
    expect(await project.deploy('--yes'))
      .to.include('check web: GET /, expecting 200-499')
      .and.include('\nChecked: web\nOnly ran: worker.');
    await gateway.until(cart);
    expect((await enxame('gateway ca test')).stdout)
      .to.match(/^-----BEGIN CERT/)
      .and.not.equal((await enxame('gateway ca')).stdout);
  });

  it('takes back a version that passes its check, but fails its visitors', async () => {
    const { code, stdout, stderr } = await deployWithVisitors(composeFile(200, 500));
    expect(code, stdout + stderr).to.equal(1);
    expect(stdout).to.match(/rolled back: failed requests: .* got a 5xx status or no answer/);
    expect(stdout).to.include('add --allow-errors');
    await gateway.until(cart);
  });

  it('accepts a maintenance page with --allow-errors', async () => {
    const { code, stdout, stderr } = await deployWithVisitors(composeFile(500, 500), '--allow-errors');
    expect([code, await latestState()], stdout + stderr).to.deep.equal([0, 'succeeded']);
    await gateway.until(home, 500);
  });

  it('lets an operator undo, but not with data', async () => {
    const token = (await enxame('token create on-call --quiet --role operator')).stdout;
    const operator = { DOCKER_CONFIG: join(project.path, 'docker'), DOCKER_HOST: '', DOCKER_CONTEXT: '' };
    const login = `login https://${cluster.addressOf(1)}:7443`;
    await eventually('the login', 60_000, async () => (await enxame(login, operator, token)).code === 0);
    const refused = await enxame('stack undo site --with-data --yes', operator);
    expect(refused.stderr).to.include('needs the deployer role');
    expect(refused.code).to.equal(1);
    const { code, stdout, stderr } = await enxame('stack undo site --yes', operator);
    expect(code, stdout + stderr).to.equal(0);
    expect(stdout).to.include('site is back at deployment 1');
    await gateway.until(home);
  });

  it('exits 1 for an unchanged service that was failing before, but keeps the release', async () => {
    await cluster.docker(['kill', await cluster.docker(['ps', '-q', '-f', 'name=site_worker'])]);
    await eventually('the crash', 60_000, async () =>
      (await cluster.tasks('site_worker')).some(({ Status }) => Status.State === 'failed'),
    );
    project.write({ 'compose.yaml': composeFile(200, 404) });
    const { code, stdout, stderr } = await project.tryDeploy('--yes', '--on-failure', 'rollback');
    expect([code, await latestState()], stdout + stderr).to.deep.equal([1, 'succeeded']);
    expect(stdout + stderr).to.include('site_worker has 0/1 tasks running, as before this deployment');
    await gateway.until(cart, 404);
  });

  it('runs a script without "restart" once, but restarts a server that was told to stop', async () => {
    const seed = { image: busyboxImage, command: 'true' };
    const server = { image: busyboxImage, command: ['sh', '-c', 'trap "exit 0" TERM; sleep 1d & wait'] };
    project.write({ 'compose.yaml': JSON.stringify({ name: 'once', services: { seed, server } }) });
    await project.deploy('--yes');
    const statesOf = async (name: string) =>
      (await cluster.tasks(name)).map(({ Status }) => Status.State).sort();
    await cluster.docker(['stop', await cluster.docker(['ps', '-q', '-f', 'name=once_server'])]);

    await eventually(
      'a second task',
      60_000,
      async () => (await statesOf('once_server')).join() === 'running,shutdown',
    );
    expect(await statesOf('once_seed')).to.deep.equal(['complete']);
    expect((await enxame('stack status once')).code).to.equal(0);
  });

  it('waits until a dependency that has stopped first listens where its predecessor did', async () => {
    const common = {
      image: busyboxImage,
      stop_signal: 'SIGKILL',
      deploy: { update_config: { monitor: '1s' } },
    };
    const ports = async (): Promise<string> =>
      cluster.docker(['exec', await cluster.docker(['ps', '-q', '-f', 'name=data_db']), 'netstat', '-ltn']);
    const deploy = (startSeconds: number, mode = 'replicated'): Promise<string> => {
      const db = {
        ...common,
        deploy: { ...common.deploy, mode },
        command: ['sh', '-c', `sleep ${startSeconds}; exec httpd -f -p 5432`],
      };
      const app = { ...common, command: 'sleep 1d', depends_on: ['db'] };
      project.write({ 'compose.yaml': JSON.stringify({ name: 'data', services: { db, app } }) });
      return project.deploy('--yes');
    };
    await deploy(0);
    await eventually('the first version', 60_000, async () => (await ports()).includes(':5432'));
    expect(await deploy(6)).to.include('is down while its only task is replaced');
    expect(await ports()).to.include(':5432');
    await deploy(6, 'global');
    expect(await ports()).to.include(':5432');
  });
});
