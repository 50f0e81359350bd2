/** Upgrades a cluster in place from the previous release, one node at a time, and downgrades it again. */
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { eventually, readProcessFile, run, TestCluster, type ApiNode } from '../harness/cluster.js';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { earlierVersion, install, ownTree, previousRelease } from '../harness/earlier-version.js';
import { LoadClient } from '../harness/load.js';

const port = 18_490;
const buildMsMax = 600_000;
/** Long enough for a machine that is busy with other tests. */
const restartMsMax = 90_000;

describe(`an upgrade in place from ${previousRelease.commit}`, function () {
  this.timeout(400_000);
  const cluster = new TestCluster('e2e-upgrade', 0, 3);
  const managers = [1, 2, 3] as const;
  const programs = mkdtempSync(join(tmpdir(), 'enxame-programs-'));
  let earlier: string;
  let earlierEngine: string | undefined;
  let running: string[];

  before(async function () {
    this.timeout(buildMsMax);
    earlier = earlierVersion();
    install(earlier, programs);
    cluster.program = join(programs, 'dist/programs/enxame.js');
    // A busy machine needs more than a few seconds to start an agent, and a node that is down loses its tasks.
    await cluster.up(['--heartbeat-ms', '20000']);
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')]);
    await cluster.serveDemo('web', { port, replicas: 6 });
    await cluster.docker(['run', '-d', '--name', 'alone', 'enxame/demo:1'], { node: 2 });
    await cluster.docker(['network', 'create', '--subnet', '10.78.0.0/24', 'old'], { node: 2 });
    await cluster.docker(
      ['run', '-d', '--name', 'before', '--network', 'old', '--ip', '10.78.0.10', 'enxame/demo:1'],
      { node: 2 },
    );
    running = await containers();
    earlierEngine = (await engineVersions()).get('node-1');
  });
  after(async () => {
    await cluster.end();
    rmSync(programs, { recursive: true, force: true });
  });

  /** Returns every container with its PID, which would change if the container were restarted. */
  async function containers(): Promise<string[]> {
    const tasks = await cluster.allRunning('web', 6, 60_000);
    const alone = await cluster.docker(['inspect', '--format', '{{.Id}} {{.State.Pid}}', 'alone'], {
      node: 2,
    });
    const ofTasks = tasks.map(
      ({ Status }) => `${Status.ContainerStatus!.ContainerID} ${Status.ContainerStatus!.PID}`,
    );
    return [...ofTasks, alone].sort();
  }

  const engineVersions = async (): Promise<Map<string, string>> => {
    const { body } = await cluster.ask<(ApiNode & EngineOfNode)[]>(1, 'GET', '/nodes');
    return new Map(body.map(({ Description }) => [Description.Hostname, Description.Engine.EngineVersion]));
  };

  /**
   * Does what `systemctl restart enxame` does: the agent and its manager exit, while the launcher and shims keep
   * running.
   */
  async function restart(node: number, expected: 'earlier' | 'own'): Promise<void> {
    const pid = cluster.agentPid(node);
    process.kill(pid, 'SIGTERM');
    await eventually(`node ${node} with the ${expected} version`, restartMsMax, async () => {
      if (cluster.agentPid(node) === pid) return false;
      const engine = (await engineVersions()).get(`node-${node}`);
      return engine !== undefined && (engine === earlierEngine) === (expected === 'earlier');
    });
    await cluster.allReachable(managers, 3, restartMsMax);
  }

  function launcherPid(node: number): number {
    const socket = `/run/enxame/${cluster.name}/node-${node}/launcher.sock`;
    const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
    const isIt = (pid: string): boolean =>
      readProcessFile(Number(pid), 'cmdline').startsWith(`enxame-launcher ${socket}`);
    return Number(pids.find(isIt));
  }

  /** Checks that the node can start a container, which uses the launcher of the agent's own version. */
  async function startsContainers(node: number): Promise<void> {
    const name = `new-${node}`;
    await cluster.docker(['run', '-d', '--name', name, 'enxame/demo:1'], { node });
    await cluster.docker(['exec', name, '/demo', 'healthcheck'], { node });
    await cluster.docker(['rm', '-f', name], { node });
  }

  /** Returns the requests that failed. */
  async function underTraffic(work: () => Promise<void>): Promise<readonly string[]> {
    const targets = managers.map((node) => ({ host: cluster.addressOf(node), port }));
    const load = new LoadClient(targets, 6, 5).start();
    const result = await work().then(
      () => load.stop(),
      async (error: unknown) => {
        await load.stop();
        throw error;
      },
    );
    console.log(`      ${result.sent} requests, ${result.failed} failed`);
    expect(await containers()).to.deep.equal(running);
    return result.failures;
  }

  it('upgrades node by node without a failed request or a restarted container', async () => {
    const failures = await underTraffic(async () => {
      install(ownTree, programs);
      for (const node of [2, 3, 1]) {
        await restart(node, 'own');
        await startsContainers(node);
      }
    });
    expect(failures).to.deep.equal([]);
    await cluster.docker(['exec', 'alone', '/demo', 'healthcheck'], { node: 2 });
    const usage = ['stats', '--no-stream', '--format', '{{.Name}} {{.MemUsage}}', 'alone'];
    expect(await cluster.docker(usage, { node: 2 })).to.match(/^alone [1-9][\d.]*[KM]iB \/ [1-9][\d.]*GiB/);
    expect(new Set((await engineVersions()).values())).to.have.lengthOf(1);
    await cluster.scale('web', 7);
    await cluster.scale('web', 6);
    running = await containers();
  });

  it('keeps old and new containers on a bridge network connected', async () => {
    const docker = (...args: string[]): Promise<string> => cluster.docker(args, { node: 2 });
    await loadBusybox(cluster, 2);
    await docker(
      'run',
      '-d',
      '--name',
      'after',
      '--network',
      'old',
      busyboxImage,
      'httpd',
      '-f',
      '-h',
      '/srv',
    );
    const get = ['timeout', '10', 'wget', '-q', '-O', '-'];
    expect(await docker('exec', 'after', ...get, 'http://before:8080/json')).to.include('"version"');
    const inOld = ['run', '--rm', '--network', 'container:before', busyboxImage];
    expect(await docker(...inOld, ...get, 'http://after/of-the-image')).to.equal('from the image');
    await docker('rm', '-f', 'after');
  });

  it('sends no tasks to a node that cannot start containers, until it can again', async () => {
    const launcher = join(programs, 'libs/runtime/native/build/enxame-launcher');
    const status = async (): Promise<string> => {
      const { body } = await cluster.ask<(ApiNode & StatusOfNode)[]>(1, 'GET', '/nodes');
      const broken = body.find(({ Description }) => Description.Hostname === 'node-3');
      return `${broken?.Status.State} ${broken?.Status.Message ?? ''}`;
    };
    renameSync(launcher, `${launcher}.away`);
    process.kill(launcherPid(3), 'SIGKILL');
    const place = ['--constraint', 'node.hostname==node-3', '--restart-delay', '1s'];
    await cluster.docker(['service', 'create', '--detach', '--name', 'there', ...place, 'enxame/demo:1']);
    await eventually('the reason', 30_000, async () =>
      (await status()).startsWith('unknown this node cannot start containers: '),
    );
    await eventually('the reason of a task that waits', 30_000, async () =>
      (await cluster.tasks('there')).some(({ Status }) =>
        Status.Err?.includes('containers cannot start on 1 node'),
      ),
    );
    expect(await cluster.docker(['info', '--format', '{{.Swarm.Error}}'], { node: 3 })).to.include(
      'cannot start',
    );
    renameSync(`${launcher}.away`, launcher);
    await cluster.allRunning('there', 1, 60_000);
    expect(await status()).to.equal('ready ');
  });

  it('downgrades node by node without a restarted container', async () => {
    await underTraffic(async () => {
      install(earlier, programs);
      for (const node of [2, 3, 1]) {
        await restart(node, 'earlier');
        await startsContainers(node);
      }
    });
    for (const node of managers) {
      const url = `http://${cluster.addressOf(node)}:${port}/`;
      await eventually(`an answer of ${url}`, 20_000, async () => {
        const { code } = await run('curl', ['-sS', '--max-time', '2', url]);
        return code === 0;
      });
    }
  });
});

interface StatusOfNode {
  Status: { State: string; Message?: string };
}

interface EngineOfNode {
  Description: { Engine: { EngineVersion: string } };
}
