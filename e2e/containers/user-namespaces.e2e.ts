/** Tests a node whose containers run in a user namespace (`usernsRemap`), through the stock docker CLI. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { busyboxArchive } from '../harness/busybox-image.js';
import { eventually, run, TestCluster } from '../harness/cluster.js';

const image = 'busybox:latest';
const firstId = 300_000;

describe('a node that remaps the users of containers', function () {
  this.timeout(60_000);
  const cluster = new TestCluster('e2e-userns', 0);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-userns-'));
  const docker = (...args: string[]): Promise<string> => cluster.docker(args);
  const sh = (script: string, ...options: string[]): Promise<string> =>
    docker('run', '--rm', ...options, image, 'sh', '-c', script);

  before(async () => {
    await cluster.up(['--userns-remap', `${firstId}-${firstId + 65_535}`]);
    const archive = join(folder, 'busybox.tar');
    writeFileSync(archive, await busyboxArchive(image));
    await docker('load', '-q', '-i', archive);
  });
  after(async () => {
    await cluster.end();
    rmSync(folder, { recursive: true, force: true });
  });

  it('reports the remapping, and lets a container opt out with --userns=host', async () => {
    expect(await docker('info', '--format', '{{json .SecurityOptions}}')).to.contain('"name=userns"');
    const ids = 'awk "{print \\$2}" /proc/self/uid_map';
    expect(await sh(ids)).to.equal(String(firstId));
    expect(await sh(ids, '--userns=host')).to.equal('0');
    await docker('create', '--name', 'plain', '--userns=host', image);
    expect(await docker('inspect', '--format', '{{.HostConfig.UsernsMode}}', 'plain')).to.equal('host');
    await docker('rm', 'plain');
  });

  it('refuses options that are incompatible with user namespaces', async () => {
    const refused: [string[], RegExp][] = [
      [['--privileged'], /privileged mode is incompatible with user namespaces/],
      [['--network=host'], /cannot share the host's network namespace when user namespaces are enabled/],
      [['--pid=host'], /cannot share the host PID namespace when user namespaces are enabled/],
    ];
    for (const [options, words] of refused) {
      const result = await cluster.tryDocker(['run', '--rm', ...options, image, 'true']);
      expect([result.code, words.test(result.stderr)], result.stderr).to.deep.equal([125, true]);
      await docker('run', '--rm', '--userns=host', ...options, image, 'true');
    }
  });

  it('copies files into and out of a running container with their owners', async () => {
    const file = join(folder, 'file');
    writeFileSync(file, 'from outside');
    await docker(
      'run',
      '-d',
      '--name',
      'files',
      '-v',
      '/volume',
      '--tmpfs',
      '/memory',
      image,
      'sleep',
      '300',
    );
    try {
      for (const place of ['/etc', '/volume']) {
        await docker('cp', file, `files:${place}/`);
        const owners = `chown 5:6 ${place}/file && mkdir ${place}/of-root && stat -c %u:%g ${place}/*`;
        expect((await docker('exec', 'files', 'sh', '-c', owners)).split('\n')).to.include.members([
          '5:6',
          '0:0',
        ]);
        const listing = `docker cp files:${place}/file - | tar -tv --numeric-owner`;
        const { stdout } = await run('sh', ['-c', listing], { env: cluster.dockerEnvironment() });
        expect(stdout).to.match(/^-rw\S+ +5\/6 +12 /);
      }
      const intoMemory = await cluster.tryDocker(['cp', file, 'files:/memory/']);
      expect(intoMemory.stderr).to.contain(
        'cannot copy files into a tmpfs mount, because the container uses a user namespace',
      );
      expect(await docker('diff', 'files')).to.contain('A /etc/of-root');
    } finally {
      await docker('rm', '-f', '-v', 'files');
    }
  });

  it('builds and commits the same images as a node without remapping', async () => {
    const context = join(folder, 'context');
    mkdirSync(context);
    writeFileSync(join(context, 'copied'), 'x');
    writeFileSync(
      join(context, 'Dockerfile'),
      [
        `FROM ${image}`,
        'COPY --chown=7:8 copied /copied',
        'RUN touch /made && chown 5:6 /made && id -u > /who',
        'RUN --mount=type=cache,target=/cache,uid=9 test $(stat -c %u /cache) = 9 && echo kept > /cache/file',
        'RUN --mount=type=cache,target=/cache,uid=9 --mount=target=/context cat /cache/file /context/copied > /both',
      ].join('\n'),
    );
    const env = { ...cluster.dockerEnvironment(), DOCKER_BUILDKIT: '0' };
    const build = await run('docker', ['build', '-q', '-t', 'built', context], { env });
    expect(build.code, build.stderr).to.equal(0);
    await docker('run', '--name', 'changed', 'built', 'sh', '-c', 'touch /more; chown 9 /more');
    await docker('commit', 'changed', 'committed');
    await docker('rm', 'changed');
    const owners = ['run', '--rm', 'committed', 'stat', '-c', '%u:%g', '/copied', '/made', '/more', '/bin'];
    const expected = '7:8\n5:6\n9:0\n0:0';
    expect(await docker(...owners)).to.equal(expected);
    expect(await docker('run', '--rm', '--userns=host', ...owners.slice(2))).to.equal(expected);
    expect(await docker('run', '--rm', 'built', 'cat', '/both')).to.equal('kept\nx');
    const bound = ['run', '--rm', '-v', `${context}:/bound:idmap`, image, 'stat', '-c', '%u', '/bound'];
    expect(await docker(...bound)).to.equal('0');
  });

  it('runs services with secrets, health checks and published ports', async () => {
    const secret = join(folder, 'secret');
    writeFileSync(secret, 'of the cluster');
    await docker('secret', 'create', 'word', secret);
    const serve = 'cat /run/secrets/word > /tmp/index.html; exec httpd -f -p 8080 -h /tmp';
    const options =
      '--secret source=word,uid=1000,mode=0400 --user 1000 --publish 18090:8080 --health-cmd /bin/true --health-interval 1s';
    await docker('service', 'create', '-d', '--name', 'web', ...options.split(' '), image, 'sh', '-c', serve);
    const page = await eventually('the secret', 30_000, async () => {
      const answer = await fetch('http://127.0.0.1:18090/');
      return answer.ok && answer.text();
    });
    expect(page).to.equal('of the cluster');
    await docker('service', 'rm', 'web');
  });
});

describe('containers with their own user namespace, on a node that does not remap by default', function () {
  this.timeout(60_000);
  const cluster = new TestCluster('e2e-userns-auto', 0);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-userns-'));
  const docker = (...args: string[]): Promise<string> => cluster.docker(args);
  const own = ['--security-opt', 'userns=auto'];
  const firstIdOf = async (name: string): Promise<number> =>
    Number((await docker('exec', name, 'cat', '/proc/self/uid_map')).trim().split(/ +/)[1]);
  const start = async (name: string, ...options: string[]): Promise<number> => {
    await docker('run', '-d', '--name', name, ...options, image, 'sleep', '300');
    return firstIdOf(name);
  };

  before(async () => {
    await cluster.up(['--bare']);
    const archive = join(folder, 'busybox.tar');
    writeFileSync(archive, await busyboxArchive(image));
    await docker('load', '-q', '-i', archive);
  });
  after(async () => {
    await cluster.end();
    rmSync(folder, { recursive: true, force: true });
  });

  it('get distinct ID ranges, even after the agent is killed, and can still share volumes', async () => {
    expect(await start('plain')).to.equal(0);
    const volume = ['-v', 'shared:/shared'];
    const one = await start('one', ...own, ...volume);
    const two = await start('two', ...own, ...volume);
    process.kill(cluster.agentPid(1), 'SIGKILL');
    await eventually('the next agent', 30_000, async () => (await cluster.tryDocker(['ps'])).code === 0);
    const three = await start('three', ...own);
    expect([two - one, three - two]).to.deep.equal([65_536, 65_536]);
    await docker('exec', 'one', 'sh', '-c', 'echo of one > /shared/file; chmod 600 /shared/file');
    expect(await docker('exec', 'two', 'cat', '/shared/file')).to.equal('of one');
    await docker('rm', '-f', 'one', 'three');
    const sized = ['--security-opt', 'userns=auto:size=2000,uidmapping=1000:1234:1'];
    expect(await start('four', ...sized)).to.equal(one);
    expect(await docker('exec', 'four', 'cat', '/proc/self/uid_map')).to.match(/ 1000 +1234 +1\n/);
    await docker('rm', '-f', '-v', 'plain', 'two', 'four');
  });

  it('can be copied from and to, committed, exported and measured like other containers', async () => {
    await start('all', ...own);
    const file = join(folder, 'file');
    writeFileSync(file, 'x');
    await docker('cp', file, 'all:/file');
    await docker('exec', 'all', 'chown', '5:6', '/file');
    await docker('commit', 'all', 'committed');
    expect(await docker('run', '--rm', 'committed', 'stat', '-c', '%u:%g', '/file', '/bin')).to.equal(
      '5:6\n0:0',
    );
    const listing = 'docker export all | tar -tv --numeric-owner file';
    const { stdout } = await run('sh', ['-c', listing], { env: cluster.dockerEnvironment() });
    expect(stdout).to.match(/^-rw\S+ +5\/6 +1 /);
    expect(await docker('stats', '--no-stream', '--format', '{{.PIDs}}', 'all')).to.equal('1');
    const options = await docker('inspect', '--format', '{{.HostConfig.SecurityOpt}}', 'all');
    expect(options).to.equal('[userns=auto]');
    await docker('rm', '-f', 'all');
  });
});
