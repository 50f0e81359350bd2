/** Managers of 0.6.0, which keep no rollout records, are upgraded one by one while canaries wait for a promotion. */
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rolloutReaches } from '../harness/canary-rollouts.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { earlierVersion, install, lastWithoutRecords, ownTree } from '../harness/earlier-version.js';

const restartMsMax = 90_000;

describe(`canaries that began on ${lastWithoutRecords}`, function () {
  this.timeout(600_000);
  const cluster = new TestCluster('e2e-rollout-up', 0, 3);
  const managers = [1, 2, 3];
  const programs = mkdtempSync(join(tmpdir(), 'enxame-programs-'));
  const services = ['promoted-early', 'aborted-early', 'promoted-late', 'aborted-late'];

  before(async () => {
    install(earlierVersion(lastWithoutRecords), programs);
    cluster.program = join(programs, 'dist/programs/enxame.js');
    await cluster.up(['--heartbeat-ms', '20000']);
    await cluster.loadDemo();
    install(ownTree, programs);
    const labels = ['rollout=canary', 'rollout.steps=50', 'rollout.step-time=1s', 'rollout.promote=manual'];
    const options = [
      ...'-d --no-resolve-image --update-monitor 1s --rollback-monitor 1s'.split(' '),
      ...labels.flatMap((label) => ['-l', `enxame.${label}`]),
    ];
    for (const name of services)
      await cluster.docker(['service', 'create', ...options, '--name', name, 'enxame/demo:1']);
    for (const name of services) {
      await cluster.allRunning(name, 1, 60_000);
      await cluster.docker([
        'service',
        'update',
        '-d',
        '--no-resolve-image',
        '--image',
        'enxame/demo:2',
        name,
      ]);
    }
    for (const name of services) await rolloutReaches(cluster, name, 'waiting');
  });
  after(async () => {
    await cluster.end();
    rmSync(programs, { recursive: true, force: true });
  });

  const rollout = (...args: string[]) =>
    run(process.execPath, [enxameMain, 'rollout', ...args], {
      env: cluster.dockerEnvironment(2),
      timeoutMs: 120_000,
    });

  async function upgrade(node: number): Promise<void> {
    process.kill(cluster.agentPid(node), 'SIGTERM');
    const version = ['node', 'inspect', '--format', '{{.Description.Engine.EngineVersion}}', `node-${node}`];
    await eventually(
      `node ${node} upgraded`,
      restartMsMax,
      async () => !(await cluster.docker(version)).includes('+enxame.0.6.0'),
    );
    await cluster.allReachable(managers, 3, restartMsMax);
  }

  async function decide(verb: 'promote' | 'abort', name: string): Promise<void> {
    const { record } = JSON.parse((await rollout('status', '--json', name)).stdout) as {
      record: { id: string };
    };
    const { code, stderr } = await rollout(verb, '--id', record.id, name);
    expect(code, stderr).to.equal(0);
    const watched = await rollout('status', '--watch', '--id', record.id, name);
    expect(watched.code, watched.stdout + watched.stderr).to.equal(verb === 'promote' ? 0 : 1);
    const images = ['service', 'ps', '-f', 'desired-state=running', '--format', '{{.Image}}', name];
    expect(await cluster.docker(images)).to.equal(verb === 'promote' ? 'enxame/demo:2' : 'enxame/demo:1');
  }

  it('are promoted and aborted through a new manager while the others are old', async () => {
    await upgrade(2);
    await decide('promote', 'promoted-early');
    await decide('abort', 'aborted-early');
  });

  it('are promoted and aborted once all are upgraded', async () => {
    await upgrade(3);
    await upgrade(1);
    await decide('promote', 'promoted-late');
    await decide('abort', 'aborted-late');
    expect((await rollout('undo', 'promoted-early')).code).to.equal(0);
  });
});
