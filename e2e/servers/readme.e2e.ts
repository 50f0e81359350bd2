/** Runs the commands of the README and the tutorial as they are written: in a fresh clone, and then on bare servers. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, run, type CommandResult } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { Laptop } from '../machines/laptop.js';
import { followTutorialLocally, followTutorialOnServers } from './tutorial.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const readme = readFileSync(join(repository, 'README.md'), 'utf8');
/** Cross-compiling takes minutes. */
const buildsArm = process.env['ENXAME_TEST_ARM64'] === '1';
/** Diagrams are indented; commands are not. */
const commands = [...readme.matchAll(/^```\n([^]*?)^```/gm)]
  .flatMap(([, block = '']) => block.split('\n'))
  .filter((line) => /^[a-z]/.test(line))
  .map((line) => line.replace(/\s+#.*/, ''));

/** How each command of the README begins. A new command must be added here, and run below. */
const beginnings = {
  clone: 'git clone',
  start: 'npm start',
  test: 'npm test',
  slow: 'npm run test:slow',
  package: 'npm run package',
  client: 'npm install -g',
  nodes: 'docker node ls',
  create: 'docker service create',
  update: 'docker service update',
  deploy: 'docker stack deploy',
  status: 'enxame status',
  apt: 'apt install',
  init: 'docker swarm init',
  up: 'enxame up',
};
const all = (name: keyof typeof beginnings): string[] =>
  commands.filter((line) => line.startsWith(beginnings[name]));
function command(name: keyof typeof beginnings): string {
  expect(all(name), beginnings[name]).to.not.deep.equal([]);
  return all(name).join(' && ');
}

describe('the commands of the README', function () {
  this.timeout(1_500_000);
  const directory = mkdtempSync(join(tmpdir(), 'enxame-readme-'));
  const clone = join(directory, 'enxame');
  const packages = join(clone, 'build/package');
  const servers = MachineCluster.ofThisRun('readme');
  let laptop: Laptop | undefined;

  function trySh(script: string, prefix: string[] = []): Promise<CommandResult> {
    const [program = '', ...args] = [
      ...prefix,
      'sh',
      '-c',
      `cd ${directory}; cd enxame 2> /dev/null; ${script}`,
    ];
    return run(program, args, { timeoutMs: 1_200_000 });
  }

  async function sh(script: string, prefix: string[] = []): Promise<string> {
    const { code, stdout, stderr } = await trySh(script, prefix);
    if (code !== 0) throw new Error(`${script} exited with code ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  before(async () => {
    await sh(command('clone').replace('REPOSITORY', repository));
    // Tests uncommitted changes too. The copies only save the time of npm and the TypeScript compiler.
    await sh(`set -e
      git -C ${repository} ls-files -z --cached --others --exclude-standard |
        tar -C ${repository} --null -T - --ignore-failed-read -c 2> /dev/null | tar -x
      git -C ${repository} diff -z --name-only --no-renames --diff-filter=D HEAD | xargs -0r rm
      cp -a ${repository}/dist .
      cp -al ${repository}/node_modules . 2> /dev/null || cp -a ${repository}/node_modules .`);
  });
  after(async () => {
    await servers.end();
    laptop?.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  it('are all known to this test', () => {
    const known = Object.values(beginnings);
    expect(commands.filter((line) => !known.some((beginning) => line.startsWith(beginning)))).to.deep.equal(
      [],
    );
    // The test scripts would run this file again, so only check that they exist.
    const { scripts } = JSON.parse(readFileSync(join(clone, 'package.json'), 'utf8')) as { scripts: object };
    for (const line of [...all('test'), ...all('slow')])
      expect(scripts).to.have.property(line.split(' ').at(-1)!);
  });

  it('start a local cluster, deploy to it and stop it', async function () {
    // A developer's own "dev" cluster would use the same cgroups.
    if (existsSync('/run/enxame/dev')) this.skip();
    const isolate = `mkdir -p ../state /var/lib/enxame && mount --bind ../state /var/lib/enxame &&
      mount -t tmpfs none /run && ip link set lo up`;
    // Set-up may need the network, which the cluster's namespace does not have.
    await sh('npm run setup');
    const start = spawn(
      'unshare',
      ['--mount', '--net', 'sh', '-c', `${isolate} && exec ${command('start')}`],
      {
        cwd: clone,
        detached: true,
      },
    );
    const exited = once(start, 'close');
    let screen = '';
    for (const stream of [start.stdout, start.stderr]) stream.on('data', (text: Buffer) => (screen += text));
    try {
      await eventually(
        'the cluster',
        600_000,
        async () => screen.includes('Ctrl-C') || start.exitCode !== null,
      );
      const exportHost = /export DOCKER_HOST=\S+/.exec(screen)?.[0];
      expect(exportHost, screen).to.be.a('string');
      const enter = ['nsenter', '--mount', '--net', '--target', `${start.pid}`];
      const inside = (script: string): Promise<string> => sh(`${exportHost}; ${script}`, enter);
      writeFileSync(
        join(clone, 'compose.yml'),
        'version: "3.8"\nservices:\n  web:\n    image: enxame/demo:1\n',
      );
      expect(await inside(command('nodes'))).to.contain('node-3');
      await inside(`${command('create')} && ${command('update')} && ${command('deploy')}`);
      expect(await inside('curl -sk https://web.localhost')).to.contain('version 2');
      expect(await inside('curl -sk https://demo.localhost')).to.contain('version 1');
      await eventually('a healthy cluster', 120_000, () => inside(`npx ${command('status')}`));
      await followTutorialLocally((script) => trySh(script, enter), [...all('clone'), ...all('start')]);
    } finally {
      if (start.exitCode === null) process.kill(-start.pid!, 'SIGINT');
      await exited;
    }
  });

  it('build the packages', async () => {
    // HAProxy for amd64 comes from the cache that set-up filled, and the one for arm64 never runs here.
    await sh(`export ENXAME_HAPROXY_UNOPTIMIZED=arm64; ${command('package')}${buildsArm ? '' : ' -- amd64'}`);
    const count = (pattern: RegExp): number =>
      readdirSync(packages).filter((name) => pattern.test(name)).length;
    expect(count(/^haproxy-source_/)).to.equal(buildsArm ? 2 : 1);
    expect(count(/\.(deb|tar\.gz|tgz)$/)).to.equal(buildsArm ? 5 : 3);
    if (!buildsArm) return;
    // Byte 18 of an ELF file names its machine; 183 is AArch64.
    const foreign = await sh(`cd build/package/arm64/files/usr/lib/enxame
      for file in bin/node bin/docker bin/haproxy bin/restic libs/*/native/build/*; do od -An -j18 -N1 -tu1 "$file"; done | sort -u`);
    expect(foreign.trim()).to.equal('183');
  });

  it('install on one server, and make a cluster of three from a laptop', async () => {
    const first = await servers.bootWithout(3);
    laptop = new Laptop(servers.segment);
    for (const number of [1, 2, 3]) await laptop.authorize(servers.machine(number));
    await servers.machine(2).sh('ufw default deny incoming && ufw allow 22/tcp && ufw --force enable');
    for (const name of readdirSync(packages).filter((file) => file.endsWith('amd64.deb')))
      copyFileSync(join(packages, name), join(first.rootPath, 'root', name));
    expect(await first.sh(`cd /root; ${command('apt')} < /dev/null`, 600_000)).to.contain('Self-test passed');
    await first.sh(command('init'));
    const output = await laptop.sh(`cd ${packages} && ${command('client')} && ${command('up')} --yes`);
    expect(output).to.contain('3 machines, 3 managers');
    const nodes = await laptop.sh(`DOCKER_CONTEXT=enxame ${command('nodes')}`);
    expect(nodes.match(/Ready/g)).to.have.length(3);
  });

  it('follow the tutorial on those servers until HTTPS works', async () => {
    await followTutorialOnServers(servers, laptop!, clone, [
      ...all('package'),
      ...all('client'),
      ...all('up'),
    ]);
  });
});
