/** Real managers of 0.2.0, which exit on an entry for an unknown table, beside new ones. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { earlierVersion, install, lastWithoutFeatures, ownTree } from '../harness/earlier-version.js';

const restartMsMax = 90_000;

describe(`a cluster with managers of ${lastWithoutFeatures}`, function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-mixed', 1, 3);
  const managers = [1, 2, 3];
  const programs = mkdtempSync(join(tmpdir(), 'enxame-programs-'));

  before(async () => {
    install(earlierVersion(lastWithoutFeatures), programs);
    cluster.program = join(programs, 'dist/programs/enxame.js');
    await cluster.up(['--heartbeat-ms', '20000']);
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')]);
    install(ownTree, programs);
  });
  after(async () => {
    await cluster.end();
    rmSync(programs, { recursive: true, force: true });
  });

  async function upgrade(node: number): Promise<void> {
    process.kill(cluster.agentPid(node), 'SIGTERM');
    const version = ['node', 'inspect', '--format', '{{.Description.Engine.EngineVersion}}', `node-${node}`];
    await eventually(
      `node ${node} upgraded`,
      restartMsMax,
      async () => !(await cluster.docker(version)).includes('+enxame.0.2.0'),
    );
    await cluster.allReachable(managers, 4, restartMsMax);
  }

  const createToken = (): Promise<CommandResult> =>
    run(process.execPath, [enxameMain, 'token', 'create', 'ci', '--role', 'viewer', '--quiet'], {
      env: cluster.dockerEnvironment(2),
    });

  it('says that a command needs an upgrade', async () => {
    const { stderr } = await run(process.execPath, [enxameMain, 'logs', 'web'], {
      env: cluster.dockerEnvironment(),
    });
    expect(stderr).to.contain('this command needs a newer Enxame on the cluster');
  });

  it('refuses a token and names the manager that is behind, while services with volumes still run', async () => {
    await upgrade(2);
    await upgrade(3);
    const oldManager = cluster.managerPid(1);
    const { code, stderr } = await createToken();
    expect(stderr).to.include('manager node-1 does not support it yet');
    expect(code).to.equal(1);
    const volume = ['--mount', 'type=volume,source=data,target=/data', '--no-resolve-image'];
    await cluster.docker(['service', 'create', '-d', '--name', 'db', ...volume, 'enxame/demo:1'], {
      node: 2,
    });
    await cluster.allRunning('db', 1, 60_000);
    expect(cluster.managerPid(1)).to.equal(oldManager);
  });

  it('creates the token once the last manager is upgraded', async () => {
    await upgrade(1);
    await eventually('the token', 30_000, async () => (await createToken()).code === 0);
    const { body } = await cluster.ask<{ items: object[] }>(1, 'GET', '/enxame/v1/features');
    expect(body.items).to.deep.include({
      name: 'api-tokens',
      since: '0.3.0',
      used: true,
      managersBehind: [],
    });
  });

  it('then refuses an old node as a manager, by promotion or by joining', async () => {
    const refusal =
      /node node-4 cannot be a manager: this cluster uses .*api-tokens \(Enxame 0\.3\.0 or newer\)/;
    expect((await cluster.tryDocker(['node', 'promote', 'node-4'])).stderr).to.match(refusal);
    await cluster.docker(['swarm', 'leave'], { node: 4 });
    const token = await cluster.docker(['swarm', 'join-token', '-q', 'manager']);
    const address = await cluster.docker([
      'node',
      'inspect',
      '--format',
      '{{.ManagerStatus.Addr}}',
      'node-1',
    ]);
    const joined = await cluster.tryDocker(['swarm', 'join', '--token', token, address], { node: 4 });
    expect(joined.stderr).to.match(refusal);
  });
});
