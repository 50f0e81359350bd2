/**
 * `docker build` as most people use it: with the buildx plugin, which speaks BuildKit's protocol. Also covers Compose
 * builds.
 */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { chmodSync, readFileSync, readdirSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { buildRules, contextFiles, rulesDockerfile, rulesIn, rulesScript } from '../harness/build-rules.js';
import { expectBuildLimits } from '../harness/build-limits.js';
import { busyboxImage } from '../harness/busybox-image.js';
import { buildsOfSuite } from '../harness/builds.js';
import { clientsFolder, configWithPlugins, missing, useNewestDocker } from '../harness/clients.js';
import { testOutputs } from '../harness/buildx-outputs.js';
import { eventually, run, type CommandResult } from '../harness/cluster.js';
import { GitServer } from '../harness/git-server.js';

const debiansPackages = join(clientsFolder, '../machine/opt/docker.io');

describe('docker buildx', function () {
  this.timeout(120_000);
  useNewestDocker();
  const { cluster, folder, context, sh, configOf } = buildsOfSuite('e2e-buildkit');
  let config: string;

  before(function () {
    const why = missing('cli-plugins');
    if (why !== undefined) {
      console.log(`      not installed: ${why}`);
      return this.skip();
    }
    config = configWithPlugins(folder);
  });

  const docker = (args: readonly string[], options: { input?: string } = {}): Promise<CommandResult> =>
    run('docker', ['--config', config, ...args], {
      env: cluster.dockerEnvironment(),
      timeoutMs: 60_000,
      ...options,
    });
  const build = (...args: string[]): Promise<CommandResult> =>
    docker(['buildx', 'build', '--progress', 'plain', ...args]);
  async function built(...args: string[]): Promise<string> {
    const result = await build(...args);
    expect(result.code, result.stderr).to.equal(0);
    return result.stderr;
  }

  testOutputs({ cluster, folder, context, sh, build, built });

  it('shows the line of a Dockerfile that cannot be split into instructions, and keeps running', async () => {
    const agent = cluster.agentPid(1);
    const { code, stderr } = await build(
      context({ Dockerfile: `FROM ${busyboxImage}\nRUN <<END\necho hello\nEND \n` }),
    );
    expect(code).to.not.equal(0);
    expect(stderr)
      .to.include('unterminated heredoc')
      .and.match(/2 \| >>> RUN <<END/);
    expect(cluster.agentPid(1)).to.equal(agent);
  });

  it('builds an image, shows its steps, and caches them', async () => {
    const path = context({
      Dockerfile: [
        '# syntax=docker/dockerfile:1',
        `FROM ${busyboxImage}`,
        'ARG WORD=hello',
        'COPY --chmod=640 src/ /srv/',
        'RUN echo "$WORD to you"; echo "$WORD" > /greeting',
        'CMD ["cat", "/greeting"]',
      ].join('\n'),
      'src/a.txt': 'a',
      'src/b.txt': 'b',
      'src/left.out': 'x',
      'unused/big': Buffer.alloc(20_000_000),
      '.dockerignore': '**/*.out\n',
    });
    const idFile = join(folder, 'id');
    const args = ['-t', 'kit:1', '-t', 'kit:2', '--build-arg', 'WORD=good', '--label', 'a=b', path];
    const first = await built('--iidfile', idFile, ...args);
    expect(first).to.match(/#\d+ \[2\/3\] COPY --chmod=640 src\/ \/srv\/\n#\d+ DONE/);
    expect(first).to.match(/#\d+ \[3\/3\] RUN echo .*\n(?:#\d+ \d.*\n)*#\d+ [\d.]+ good to you\n/);
    expect(first).to.match(
      /#\d+ writing image sha256:[0-9a-f]{64} done\n#\d+ naming to docker.io\/library\/kit:1 done/,
    );
    // Only the files that a step uses are sent.
    expect(first).to.match(/transferring context: \d+B/);
    expect(await built(...args)).to.match(/\[3\/3\] RUN .*\n#\d+ CACHED/);
    expect(await sh('kit:2', 'cat /greeting; ls /srv; stat -c %a /srv/a.txt')).to.equal(
      'good\na.txt\nb.txt\nof-the-image\n640',
    );
    expect(await configOf('kit:1')).to.deep.include({ Labels: { a: 'b' }, Cmd: ['cat', '/greeting'] });
    const history = ['history', '--no-trunc', '--format', '{{.CreatedBy}}', 'kit:1'];
    expect((await cluster.docker(history)).split('\n').slice(1, -1)).to.deep.equal([
      'CMD ["cat" "/greeting"]',
      'RUN |1 WORD=good /bin/sh -c echo "$WORD to you"; echo "$WORD" > /greeting # buildkit',
      'COPY --chmod=640 src/ /srv/ # buildkit',
      'ARG WORD=good',
    ]);
    const id = await cluster.docker(['image', 'inspect', '--format', '{{.Id}}', 'kit:1']);
    expect(readFileSync(idFile, 'utf8')).to.equal(id);
  });

  it("follows BuildKit's rules for every instruction", async () => {
    const path = context({ ...contextFiles, Dockerfile: rulesDockerfile(), packed: 'packed' });
    chmodSync(join(path, 'packed'), 0o640);
    const owners = ['--owner=7', '--group=8'];
    const packed = await run('tar', ['-C', path, ...owners, '-cf', join(path, 'files.tar'), 'packed']);
    expect(packed.code, packed.stderr).to.equal(0);
    const args = ['--build-arg', 'http_proxy=proxy:1', '--build-arg', 'GIVEN=given'];
    await built('-t', 'rules', ...args, path);
    const expected = Object.fromEntries(Object.entries(buildRules).map(([rule, { out }]) => [rule, out]));
    expect(rulesIn(await sh('rules', rulesScript))).to.deep.equal(expected);
  });

  it('reports a finished build to a client that asks for its status late', async () => {
    const path = context({ Dockerfile: `FROM ${busyboxImage}\nRUN echo once > /once\n` });
    await built(path);
    const results = await Promise.all(Array.from({ length: 8 }, () => build(path)));
    expect(results.filter(({ code }) => code !== 0).map(({ stderr }) => stderr)).to.deep.equal([]);
  });

  it('reads files in different encodings and line endings', async () => {
    const text = `FROM ${busyboxImage}\nCOPY . /all\nENV WHO="José"\n`;
    const utf16 = (content: string): Buffer => Buffer.from(`\uFEFF${content}`, 'utf16le');
    const path = context({
      Dockerfile: utf16(text.replaceAll('\n', '\r\n')),
      'mac.Dockerfile': text.replaceAll('\n', '\r'),
      'latin.Dockerfile': Buffer.from(text, 'latin1'),
      '.dockerignore': utf16('*Dockerfile\r\n.dockerignore\r\n'),
      word: '',
    });
    for (const file of ['Dockerfile', 'mac.Dockerfile']) {
      await built('-t', 'saved', '-f', join(path, file), path);
      expect(await sh('saved', 'ls -A /all; echo $WHO')).to.equal('word\nJosé');
    }
    const refused = await build('-f', join(path, 'latin.Dockerfile'), path);
    expect(refused.stderr).to.include('latin.Dockerfile is not valid UTF-8 in line 3');
  });

  it('takes steps from images that --cache-from names', async () => {
    const word = 'RUN cat /proc/sys/kernel/random/uuid >';
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage} AS made`,
        `${word} /made`,
        `FROM ${busyboxImage}`,
        `${word} /first`,
        'COPY --from=made /made /made',
        'CMD ["x"]',
      ].join('\n'),
    });
    await built('-t', 'cache:1', '--cache-to', 'type=inline', path);
    const words = await sh('cache:1', 'cat /first /made');
    const archive = join(folder, 'cache.tar');
    await cluster.docker(['save', '-o', archive, 'cache:1']);
    await cluster.docker(['rmi', 'cache:1']);
    await cluster.docker(['builder', 'prune', '-af']);
    await cluster.docker(['load', '-q', '-i', archive]);
    await built('-t', 'cached', '--cache-from', '127.0.0.1:1/none', '--cache-from', 'cache:1', path);
    expect(await sh('cached', 'cat /first /made')).to.equal(words);
  });

  it('checks a Dockerfile without building it', async () => {
    const path = context({ Dockerfile: 'FROM scratch\nCMD one two\n' });
    const checked = await build('--check', path);
    expect(checked.stdout).to.match(/WARNING: JSONArgsRecommended[^]*Dockerfile:2\n[^]*>>> CMD one two/);
    const warned = await built(path);
    expect(warned).to.match(/1 warning found[^]* - JSONArgsRecommended: .*\(line 2\)/);
    const described = context({ Dockerfile: '# WORD to say\nARG WORD=hi\nFROM scratch-$WORD AS last\n' });
    expect((await build('--call=outline', described)).stdout).to.match(
      /TARGET: +last\n[^]*WORD +hi +to say\n/,
    );
  });

  it('receives only the changed files of a context', async () => {
    const big = Buffer.alloc(40_000_000, 'x');
    const path = context({ Dockerfile: `FROM ${busyboxImage}\nCOPY . /all/\n`, big, word: 'one' });
    const sentFor = async (): Promise<string | undefined> =>
      /load build context\n(?:#.*\n)*?#\d+ transferring context: (\S+) .*done/.exec(
        await built('-t', 'sent', path),
      )?.[1];
    expect(await sentFor()).to.match(/^40(?:\.\d+)?MB$/);
    writeFileSync(join(path, 'word'), 'second');
    expect(await sentFor()).to.equal('6B');
    expect(await sh('sent', 'cat /all/word; echo; wc -c < /all/big; tr -d x < /all/big | wc -c')).to.equal(
      'second\n40000000\n0',
    );
    // If a power cut has truncated the stored context, everything is sent again.
    const [index = ''] = (await run('find', [cluster.stateDir, '-name', 'content-*'])).stdout.split('\n');
    truncateSync(index, 1000);
    writeFileSync(join(path, 'word'), 'third');
    expect(await sentFor()).to.match(/^40(?:\.\d+)?MB$/);
    expect(await sh('sent', 'cat /all/word; echo; wc -c < /all/big')).to.equal('third\n40000000');
  });

  it('builds only the stages that are needed, and supports named contexts', async () => {
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage} AS extra`,
        'RUN false',
        `FROM ${busyboxImage} AS made`,
        'RUN echo made > /made',
        'FROM base',
        'COPY --from=made /made /made',
        'COPY --from=extra /deep/file /file',
        'COPY --from=0 /deep/* /more/',
      ].join('\n'),
    });
    // The named context replaces the stage. Only the files that are copied are sent.
    const extra = context({
      'deep/file': 'from elsewhere',
      'deep/left': 'out',
      '.dockerignore': '**/left',
      unused: Buffer.alloc(5_000_000),
    });
    const said = await built(
      '-t',
      'stages',
      '--build-context',
      `extra=${extra}`,
      '--build-context',
      `base=docker-image://${busyboxImage}`,
      path,
    );
    expect(await sh('stages', 'cat /made /file; ls /more')).to.equal('made\nfrom elsewherefile');
    expect(said).to.match(/transferring extra: \d+B/);
    const layout = join(folder, 'layout');
    await built('--target', 'made', '--output', `type=oci,dest=${layout},tar=false`, path);
    const onLayout = context({ Dockerfile: 'FROM base\nRUN test "$(cat /made)" = made && ls -l /bin/ls\n' });
    await built('--build-context', `base=oci-layout://${layout}`, onLayout);
  });

  it('runs a step with all capabilities where the client allows it', async () => {
    const steps = ['RUN --security=insecure mount -t tmpfs none /srv', 'RUN ! mount -t tmpfs none /srv'];
    const path = context({ Dockerfile: [`FROM ${busyboxImage}`, ...steps].join('\n') });
    expect((await build(path)).stderr).to.include('security.insecure is not allowed');
    await built('--allow', 'security.insecure', path);
  });

  it('hands secrets and SSH agents to the commands that ask for them, and keeps neither', async () => {
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage}`,
        'RUN --mount=type=secret,id=token,required --mount=type=secret,id=word,env=WORD \\',
        '  stat -c %a /run/secrets/token > /seen; cat /run/secrets/token | wc -c >> /seen; echo "${#WORD}" >> /seen',
        'RUN --mount=type=ssh test -S "$SSH_AUTH_SOCK"',
      ].join('\n'),
      token: 'very secret',
    });
    const agent = join(folder, 'agent');
    const server = createServer((socket) => socket.destroy()).listen(agent);
    const ssh = ['--ssh', `default=${agent}`];
    try {
      const given = [
        '--secret',
        `id=token,src=${join(path, 'token')}`,
        '--secret',
        `id=word,src=${join(path, 'token')}`,
      ];
      await built('-t', 'secrets', ...ssh, ...given, path);
      expect(await sh('secrets', 'cat /seen; ls /run/secrets /run/buildkit 2>/dev/null | wc -l')).to.equal(
        '400\n11\n11\n0',
      );
      const without = await build('--no-cache', ...ssh, path);
      expect([without.code, without.stderr]).to.deep.include(1);
      expect(without.stderr).to.include('secret token: not found');
    } finally {
      server.close();
    }
  });

  it('writes files instead of an image', async () => {
    const path = context({
      Dockerfile: 'FROM scratch\nCOPY tree /\n',
      'tree/a/b.txt': 'here',
      'tree/big': Buffer.alloc(300_000, 1),
    });
    const out = join(folder, 'out');
    await built('--output', `type=local,dest=${out}`, path);
    expect(readdirSync(out).sort()).to.deep.equal(['a', 'big']);
    expect(readFileSync(join(out, 'a/b.txt'), 'utf8')).to.equal('here');
    expect(readFileSync(join(out, 'big')).equals(Buffer.alloc(300_000, 1))).to.equal(true);
    const archive = join(folder, 'out.tar');
    await built('--output', `type=tar,dest=${archive}`, path);
    const listed = await run('tar', ['-tf', archive]);
    expect(listed.stdout.split('\n')).to.include.members(['a/', 'a/b.txt', 'big']);
  });

  it('takes a Dockerfile, or all files, from standard input', async () => {
    const path = context({ word: 'from the folder' });
    const text = `FROM ${busyboxImage}\nCOPY word /\n`;
    const piped = await docker(['buildx', 'build', '-q', '-t', 'piped', '-f', '-', path], { input: text });
    expect(piped.code, piped.stderr).to.equal(0);
    expect(await sh('piped', 'cat /word')).to.equal('from the folder');
    const all = context({ Dockerfile: text, word: 'from an archive' });
    const script = `tar -c -C "$0" . | docker --config "$1" buildx build -t archive -`;
    const sent = await run('sh', ['-c', script, all, config], { env: cluster.dockerEnvironment() });
    expect(sent.code, sent.stderr).to.equal(0);
    expect(await sh('archive', 'cat /word')).to.equal('from an archive');
  });

  it('reports errors, and leaves nothing behind', async () => {
    const cases: readonly [string, RegExp][] = [
      [
        'RUN echo before; exit 3',
        /process "\/bin\/sh -c echo before; exit 3" did not complete .*exit code: 3/,
      ],
      ['COPY nowhere /', /COPY failed: "\/nowhere": not found/],
      ['RUNN true', /unknown instruction: RUNN/i],
    ];
    for (const [line, message] of cases) {
      const result = await build(context({ Dockerfile: `FROM ${busyboxImage}\n${line}\n` }));
      expect(result.code).to.equal(1);
      expect(result.stderr).to.match(message);
      expect(result.stderr).to.include(`2 | >>> ${line}\n`);
    }
    expect(await cluster.docker(['ps', '-aq'])).to.equal('');
  });

  it('ends a build when its client is killed, leaves no container, and stores no secrets', async () => {
    const mount = '--mount=type=secret,id=word,env=WORD';
    const path = context({
      Dockerfile: `FROM ${busyboxImage}\nRUN ${mount} test "$WORD" && exec sleep 1000\n`,
    });
    const args = ['--config', config, 'buildx', 'build', '--secret', 'id=word,env=SECRET', path];
    const client = spawn('docker', args, {
      env: { ...process.env, ...cluster.dockerEnvironment(), SECRET: 'never-on-disk' },
      stdio: 'ignore',
    });
    const commandOf = ['ps', '-q', '--no-trunc'];
    await eventually('the command', 20_000, async () => (await cluster.docker(commandOf)) !== '');
    const id = await cluster.docker(commandOf);
    expect((await cluster.docker(['top', id])).split('\n')).to.have.lengthOf(2);
    expect(await cluster.docker(['inspect', id])).not.to.include('never-on-disk');
    const found = await run('grep', ['-rl', '--exclude-dir=layers', 'never-on-disk', cluster.stateDir]);
    expect([found.code, found.stdout]).to.deep.equal([1, '']);
    client.kill('SIGKILL');
    // The plugin is a separate process, which exits with the docker command.
    await eventually('its end', 20_000, async () => (await cluster.docker(['ps', '-aq'])) === '');
  });

  it('lists the builder, and prunes its cache', async () => {
    const listed = await docker(['buildx', 'ls']);
    expect(listed.stdout).to.match(/default.*\n.*default.*running.*linux\/amd64/);
    const pruned = await docker(['buildx', 'prune', '--force']);
    expect(pruned.code, pruned.stderr).to.equal(0);
    expect(pruned.stdout).to.match(/Total:/);
  });

  it('bakes several images, one from the other', async () => {
    const path = context({
      'docker-bake.json': JSON.stringify({
        group: { default: { targets: ['base', 'app'] } },
        target: {
          base: { dockerfile: 'base.Dockerfile', tags: ['baked/base'] },
          app: { dockerfile: 'app.Dockerfile', tags: ['baked/app'], contexts: { below: 'target:base' } },
        },
      }),
      'base.Dockerfile': `FROM ${busyboxImage}\nENV WHO=base\nRUN echo below > /below\n`,
      'app.Dockerfile': 'FROM below\nRUN echo "$WHO" > /who\n',
    });
    const script = 'cd "$0" && docker --config "$1" buildx bake';
    const baked = await run('sh', ['-c', script, path, config], { env: cluster.dockerEnvironment() });
    expect(baked.code, baked.stderr).to.equal(0);
    expect(await sh('baked/app', 'cat /below /who')).to.equal('below\nbase');
    expect(await sh('baked/base', 'cat /below')).to.equal('below');
  });

  it('bakes a repository', async () => {
    const server = new GitServer();
    const url = await server.start();
    try {
      const target = { context: './app', tags: ['baked/far'] };
      const files = context({
        'docker-bake.json': JSON.stringify({ target: { default: target } }),
        'app/Dockerfile': `FROM ${busyboxImage}\nCOPY word /word\n`,
        'app/word': 'of the repository',
      });
      await server.add('baked', files);
      const args = ['--config', config, 'buildx', 'bake', `${url}/smart/baked.git`];
      const baked = await run('docker', args, { env: cluster.dockerEnvironment() });
      expect(baked.code, baked.stderr).to.equal(0);
      expect(await sh('baked/far', 'cat /word')).to.equal('of the repository');
    } finally {
      server.stop();
    }
  });

  it("builds for Debian's docker CLI, which has no buildx: from a directory, an archive, and an archive in the request", async () => {
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage}`,
        'ARG WORD',
        'COPY file /',
        'RUN --mount=type=secret,id=s echo "$WORD $(cat /run/secrets/s)" > /said',
      ].join('\n'),
      file: 'x',
      secret: 'hidden',
    });
    const unpack = `dpkg-deb --fsys-tarfile "$1"/docker.io_*.deb | tar -x -C "$2" ./usr/bin/docker`;
    const unpacked = await run('sh', ['-c', unpack, 'sh', debiansPackages, folder]);
    expect(unpacked.code, unpacked.stderr).to.equal(0);
    const environment = {
      ...cluster.dockerEnvironment(),
      DOCKER_CONFIG: folder,
      OLD: join(folder, 'usr/bin/docker'),
    };
    const inFolder = (script: string): Promise<CommandResult> =>
      run('sh', ['-c', `cd ${path} && ${script}`], { env: environment });
    const built = await inFolder('$OLD build -t old:1 --build-arg WORD=a --secret id=s,src=secret .');
    expect(built.code, built.stderr).to.equal(0);
    expect(built.stderr).to.match(/naming to docker.io\/library\/old:1 done/);
    expect(await sh('old:1', 'cat /said')).to.equal('a hidden');
    const quiet = await inFolder('tar c . | $OLD build -q -t old:2 --build-arg WORD=b -');
    expect(quiet.stdout.trim()).to.equal(
      await cluster.docker(['image', 'inspect', '--format', '{{.Id}}', 'old:2']),
    );
    const failed = await inFolder(`printf 'FROM ${busyboxImage}\nRUN exit 3' | $OLD build -`);
    expect(failed.code).to.equal(1);
    expect(failed.stderr).to.match(
      /\nprocess "\/bin\/sh -c exit 3" did not complete successfully: exit code: 3\n$/,
    );
    const socket = cluster.socket;
    const raw = await inFolder(
      `tar c . | curl -s --unix-socket ${socket} --data-binary @- 'http://engine/build?version=2&t=old:3'`,
    );
    expect(raw.stdout).to.match(/"moby.buildkit.trace"[^]*"id":"moby.image.id","aux":\{"ID":"sha256:/);
    expect(await sh('old:3', 'cat /file')).to.equal('x');
  });

  it('builds for docker compose', async () => {
    const path = context({
      'compose.yml': 'services:\n  web:\n    build: web\n    command: cat /word\n',
      'web/Dockerfile': `FROM ${busyboxImage}\nCOPY word /\n`,
      'web/word': 'composed',
    });
    const compose = ['compose', '-f', join(path, 'compose.yml'), '-p', 'kit'];
    const up = await docker([...compose, 'up', '--build']);
    expect(up.code, up.stderr).to.equal(0);
    expect(up.stdout).to.match(/web-1.*composed/);
    await docker([...compose, 'down']);
  });

  it('runs with a low CPU weight and a memory limit', () =>
    expectBuildLimits(cluster, (Dockerfile) =>
      run('docker', ['buildx', 'build', context({ Dockerfile })], {
        env: { ...cluster.dockerEnvironment(), DOCKER_CONFIG: config },
      }),
    ));
});
