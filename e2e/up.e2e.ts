/** `enxame up` and `enxame machine rm`: from bare machines to a cluster that answers, by ssh, and back. */
import { expect } from 'chai';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, run } from './harness/cluster.js';
import { MachineCluster } from './machines/cluster.js';
import { makePackage, relabelPackage } from './machines/installation.js';
import { layOutSsh } from './machines/ssh-stand-in.js';

const repository = fileURLToPath(new URL('../..', import.meta.url));
const program = join(repository, 'dist/programs/enxame.js');
const demo = join(repository, 'build/demo/enxame-demo-1.tar');

/** Until there is a file `end` in the folder. */
const requests = `while [ ! -e "$1/end" ]; do
  for machine in 1 2 3; do
    curl -sfm10 -o /dev/null "http://10.0.1.1$machine" && echo answered || echo "machine $machine failed"
  done
  sleep 0.05
done | sort | uniq -c`;

describe('machines by ssh', function () {
  this.timeout(400_000);
  const cluster = MachineCluster.ofThisRun('up');
  /** Of the laptop: its ssh and the docker command's contexts. */
  let packageFile: string;
  const home = mkdtempSync(join(tmpdir(), 'enxame-laptop-'));
  const env = { HOME: home, PATH: `${home}/bin:${process.env.PATH}` };

  before(async () => {
    packageFile = await makePackage();
    await cluster.bootWithout(3);
    await cluster.machine(2).sh('ufw default deny incoming && ufw allow 22/tcp && ufw --force enable');
    layOutSsh(
      `${home}/bin`,
      [1, 2, 3].map((number) => cluster.machine(number)),
    );
  });
  after(async () => {
    await cluster.end();
    rmSync(home, { recursive: true, force: true });
  });

  async function laptop(command: string, ...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await run(command, words, { env, timeoutMs: 300_000 });
    expect(code, `${words.join(' ')}\n${stdout}${stderr}`).to.equal(0);
    return stdout;
  }
  const enxame = (...words: string[]): Promise<string> => laptop(process.execPath, program, ...words);
  const docker = (...words: string[]): Promise<string> => laptop('docker', '--context', 'prod', ...words);
  const roles = async (): Promise<string[]> => {
    const nodes = await docker('node', 'ls', '--format', '{{.Hostname}} {{.Status}} {{.ManagerStatus}}');
    return nodes.trim().split(/ *\n/).sort();
  };
  const up = (...numbers: number[]): Promise<string> =>
    enxame('up', '--yes', '--name', 'prod', ...numbers.map((number) => `root@10.0.1.${10 + number}`));

  it('makes bare machines a cluster that answers through each of them', async () => {
    const words = await up(1, 2);
    expect(words).to.contain('machine-2   open 2377/tcp, 2378/tcp, 2378/udp, 4789/udp in ufw');
    expect(words).to.match(/Cluster "prod" is up: 2 machines, 1 manager\.\n {2}docker context use prod\n/);
    expect(await roles()).to.deep.equal(['machine-1 Ready Leader', 'machine-2 Ready']);

    // The context leads to the cluster: the new machine alone is named.
    expect(await up(3)).to.contain('Cluster "prod" is up: 3 machines, 3 managers, any one may fail.');
    const again = await up(1, 2, 3);
    expect(again).to.contain('Nothing is to be done.');
    expect(again).to.not.contain('Problems');

    await docker('load', '-i', demo);
    await docker('service', 'create', '--name', 'shop', '--replicas', '3', '-p', '80:8080', 'enxame/demo:1');
    for (const number of [1, 2, 3]) {
      await eventually(`an answer of machine ${number}`, 30_000, async () => {
        const { stdout } = await cluster.segment.fromClient('curl', '-sm2', `http://10.0.1.${10 + number}`);
        return stdout.includes('version 1') || Promise.reject(new Error(stdout));
      });
    }
  });

  it('gives all another version without a failed request, stops at a fault, goes on and leads back', async () => {
    const running = async (): Promise<string> => {
      const tasks = await docker('service', 'ps', '-q', '-f', 'desired-state=running', 'shop');
      const container = '{{.Status.ContainerStatus.ContainerID}} {{.Status.ContainerStatus.PID}}';
      return docker('inspect', '--type', 'task', '--format', container, ...tasks.trim().split('\n'));
    };
    const versions = async (): Promise<string[]> => {
      const nodes = await docker('node', 'ls', '--format', '{{.Hostname}} {{.EngineVersion}}');
      return nodes
        .trim()
        .split('\n')
        .sort()
        .map((line) => line.replace(/28.*enxame\./, ''));
    };
    // A busy machine takes longer than seconds to start an agent; a node that is down gives its tasks to others.
    await docker('swarm', 'update', '--dispatcher-heartbeat', '20s');
    const before = await running();
    const newer = await relabelPackage(packageFile, '9.0.0', home);
    const upgrade = ['upgrade', '--yes', '--name', 'prod'];
    const asked = run('ip', ['netns', 'exec', cluster.segment.client, 'sh', '-c', requests, 'sh', home], {
      timeoutMs: 300_000,
    });

    await cluster.machine(3).sh('apt-mark hold enxame');
    const held = await run(process.execPath, [program, ...upgrade, '--package', newer], {
      env,
      timeoutMs: 300_000,
    });
    expect(held.code, held.stdout).to.equal(1);
    expect(held.stderr).to.match(/machine-3 could not go from [^]*Held packages[^]*The same command goes on/);
    await cluster.machine(3).sh('apt-mark unhold enxame');
    const words = await enxame(...upgrade, '--package', newer);
    expect(words)
      .to.match(/^machine-3: .* to 9.0.0: done$/m)
      .and.not.match(/^machine-2: /m);
    expect(await versions()).to.deep.equal(['machine-1 9.0.0', 'machine-2 9.0.0', 'machine-3 9.0.0']);

    writeFileSync(join(home, 'end'), '');
    const { stdout } = await asked;
    expect(stdout).to.match(/^ *[1-9]\d+ answered\n$/);
    expect(await running()).to.equal(before);
  });

  it('takes one out again, demoted and drained, without a trace', async () => {
    const words = await enxame('machine', 'rm', '--yes', '--purge', '--name', 'prod', 'root@10.0.1.12');
    expect(words).to.contain('machine-2: go from the list of nodes: done');
    expect((await roles()).map((line) => line.split(' ')[0])).to.deep.equal(['machine-1', 'machine-3']);
    const left =
      'command -v enxame; ls /etc/enxame /var/lib/enxame/* 2>/dev/null; ufw status | grep -E "2377|2378|4789"; true';
    expect(await cluster.machine(2).sh(left)).to.equal('');
    const tasks = await docker(
      'service',
      'ps',
      '-f',
      'desired-state=running',
      '--format',
      '{{.Node}}',
      'shop',
    );
    expect(tasks).to.not.contain('machine-2');
  });
});
