/** A cluster leaves nothing behind, however it is stopped. Two clusters do not interfere with each other. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { expect } from 'chai';
import { containerPrefix, overlayPrefix } from '../../libs/network/src/kernel/names.js';
import { enxame, enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

interface Picture {
  links: string[];
  routes: string[];
  rules: string[];
  tables: string[];
  namespaces: string[];
  mounts: string[];
  cgroups: string[];
  processes: string[];
  sockets: string[];
}

async function lines(command: string, ...args: string[]): Promise<string[]> {
  return (await run(command, args)).stdout.split('\n').filter(Boolean).sort();
}

/** Returns the command line of every process, with the arguments separated by spaces. */
function commandLines(): { pid: number; line: string }[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    try {
      const line = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
      return [{ pid: Number(pid), line }];
    } catch {
      // The process has exited.
      return [];
    }
  });
}

const ours = 'e2e-left';
const claims = '/var/lib/enxame/.index';

/** Matches lines about other local clusters on this machine, which may come and go while this test runs. */
function foreignLines(): RegExp {
  const parts = ['a line of nobody'];
  for (const entry of existsSync(claims) ? readdirSync(claims) : []) {
    const index = Number(entry);
    if (readFileSync(`${claims}/${entry}`, 'utf8').startsWith(ours)) continue;
    const tag = `d${index}n1`;
    const mark = (0x0e0 + index) << 20;
    parts.push(
      `\\benx${index}(br|n\\d+)\\b`,
      `${overlayPrefix(tag)}|${containerPrefix(tag)}|enxame_${tag}\\b|enxame_dev_${index}\\b`,
      `\\b10\\.98\\.${index}\\.|\\b169\\.254\\.1\\.${index + 1}\\b`,
      `metric (${mark}|${mark + 1})\\b|dport ${4810 + index}\\b|fwmark 0x${(mark >>> 20).toString(16)}`,
    );
  }
  return new RegExp(parts.join('|'));
}

/**
 * Takes a snapshot of everything on the machine where a cluster could leave something. Links, routes, rules and tables
 * do not carry the cluster's name, so all are included except those of other clusters. Of the rest, only what belongs
 * to this test's clusters is included.
 */
async function picture(): Promise<Picture> {
  const foreign = foreignLines();
  const own = (found: string[]): string[] => found.filter((line) => !foreign.test(line));
  const names = (folder: string): string[] => (existsSync(folder) ? readdirSync(folder).sort() : []);
  return {
    links: own((await lines('ip', '-o', 'link')).map((line) => line.split(':')[1]!.trim())),
    routes: own(await lines('ip', 'route', 'show', 'table', 'all')),
    rules: own(await lines('ip', 'rule')),
    tables: own(await lines('nft', 'list', 'tables')),
    namespaces: names('/run/netns').filter((name) => name.startsWith('enxame-e2e-left')),
    mounts: readFileSync('/proc/self/mountinfo', 'utf8')
      .split('\n')
      .filter((line) => /enxame[-/]e2e-left/.test(line)),
    cgroups: names('/sys/fs/cgroup').flatMap((controller) =>
      names(`/sys/fs/cgroup/${controller}/enxame`)
        .filter((name) => name.startsWith('e2e-left'))
        .map((name) => `${controller}/${name}`),
    ),
    processes: commandLines()
      .map(({ line }) => line)
      .filter((line) => /\/(var\/lib|run)\/enxame\/e2e-left/.test(line)),
    sockets: names('/run/enxame').filter((name) => name.startsWith('e2e-left')),
  };
}

describe('leaving nothing behind', function () {
  this.timeout(240_000);
  const cluster = new TestCluster('e2e-left');
  let before: Picture;

  const work = async (): Promise<void> => {
    await cluster.up();
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')]);
    await cluster.serveDemo('web', { port: 18_083, replicas: 4, options: ['--restart-delay', '0s'] });
  };

  beforeEach(async () => {
    await cluster.down('--purge');
    before = await picture();
  });
  after(() => cluster.end());

  it('after dev down, even if a second dev up was refused before', async () => {
    await work();
    const second = await enxame('dev', 'up', '--name', 'e2e-left', '--workers', '2', '--detach');
    expect(second.code).to.equal(1);
    expect(second.stderr).to.match(
      /already running \(process \d+\)\. Stop it with: npx enxame dev down --name e2e-left/,
    );
    await cluster.allRunning('web', 4);
    await cluster.down('--purge');
    expect(await picture()).to.deep.equal(before);
  });

  it('after the supervisor and every daemon were killed with -9', async () => {
    await work();
    const supervisor = Number(readFileSync('/run/enxame/e2e-left/supervisor.pid', 'utf8'));
    process.kill(supervisor, 'SIGKILL');
    const daemon = /(programs\/(agent|manager)\.js|enxame-launcher).*\/enxame\/e2e-left\//;
    const killed = commandLines().filter(({ line }) => daemon.test(line));
    for (const { pid } of killed) process.kill(pid, 'SIGKILL');
    // Three agents, three launchers and one manager.
    expect(killed).to.have.length(7);
    await cluster.down('--purge');
    expect(await picture()).to.deep.equal(before);
  });

  it('after Ctrl-C of a cluster in the foreground', async () => {
    const child = spawn(process.execPath, [enxameMain, 'dev', 'up', '--name', 'e2e-left', '--workers', '2'], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let screen = '';
    child.stdout.on('data', (chunk: Buffer) => (screen += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (screen += chunk.toString()));
    const ended = once(child, 'exit') as Promise<[number | null]>;
    await eventually(
      'the screen',
      90_000,
      async () => screen.includes('is up') && screen.includes('Try next'),
    );
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')]);
    await cluster.serveDemo('web', { port: 18_083, replicas: 4 });
    child.kill('SIGINT');
    const [code] = await ended;
    expect(code, screen).to.equal(0);
    expect(screen).to.include('Stopping ...');
    expect(await picture()).to.deep.equal(before);
  });

  it('lets two clusters run side by side, and start again with their state', async () => {
    const other = new TestCluster('e2e-left-2', 1);
    const begin = async (): Promise<void> => {
      await other.up();
      await other.docker(['load', '-q', '-i', other.demoImage('2')]);
      await other.serveDemo('web', { port: 18_084, replicas: 2, version: '2' });
    };
    try {
      await Promise.all([work(), begin()]);
      const version = async (port: number): Promise<string> =>
        String(
          JSON.parse(
            (await run('curl', ['-s', '-H', 'Accept: application/json', `http://127.0.0.1:${port}/`])).stdout,
          ).version,
        );
      expect(await version(18_083)).to.equal('1');
      expect(await version(18_084)).to.equal('2');
    } finally {
      await other.end();
    }
    await cluster.allRunning('web', 4);
    const stopped = await enxame('dev', 'down', '--name', 'e2e-left');
    expect(stopped.code, stopped.stderr).to.equal(0);
    const again = await enxame('dev', 'up', '--name', 'e2e-left', '--workers', '2', '--detach');
    expect(again.code, again.stdout + again.stderr).to.equal(0);
    await cluster.allRunning('web', 4);
  });
});
