/** `docker build` with the stock CLI and the classic builder: every instruction, the cache, and errors. */
import { chmodSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { expectBuildLimits } from '../harness/build-limits.js';
import { busyboxImage } from '../harness/busybox-image.js';
import { buildsOfSuite } from '../harness/builds.js';
import { removeCgroup } from '../harness/cgroups.js';
import { eventually, run } from '../harness/cluster.js';

describe('docker build', function () {
  this.timeout(120_000);
  const { cluster, folder, context, build, built, sh, configOf } = buildsOfSuite('e2e-build');

  it('runs commands, sets the configuration, and prints the same output as Docker', async () => {
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage}`,
        'ARG WORD=hello',
        'ENV GREETING="$WORD world" OTHER=${GREETING:-none}',
        'RUN echo "$GREETING" > /greeting && chmod 600 /greeting \\',
        '  # a comment inside',
        '  && mkdir -p /data/a && ln /greeting /data/link && rm /srv/of-the-image',
        'WORKDIR /data',
        'WORKDIR sub',
        'RUN ["/bin/sh", "-c", "pwd > where"]',
        'USER anna',
        'EXPOSE 80 53/udp',
        'VOLUME /var/lib/things',
        'LABEL a=b "c d"="e f"',
        'STOPSIGNAL SIGINT',
        'HEALTHCHECK --interval=5s --retries=2 CMD true',
        'SHELL ["/bin/sh", "-e", "-c"]',
        'ENTRYPOINT ["/bin/echo"]',
        'CMD ["x", "y"]',
      ].join('\n'),
    });
    const output = await built(path, '-t', 'first:1', '-t', 'first:2', '--build-arg', 'WORD=good');
    expect(output).to.match(
      /^Step 1\/16 : FROM enxame\/busybox:1\n ---> [0-9a-f]{12}\nStep 2\/16 : ARG WORD=hello\n/m,
    );
    expect(output).to.match(
      / ---> Running in [0-9a-f]{12}\n ---> Removed intermediate container [0-9a-f]{12}\n ---> /,
    );
    expect(output).to.match(
      /Successfully built [0-9a-f]{12}\nSuccessfully tagged first:1\nSuccessfully tagged first:2\n$/,
    );
    expect(await configOf('first:2')).to.deep.include({
      Env: ['PATH=/bin', 'GREETING=good world', 'OTHER=none'],
      WorkingDir: '/data/sub',
      User: 'anna',
      ExposedPorts: { '80/tcp': {}, '53/udp': {} },
      Volumes: { '/var/lib/things': {} },
      Labels: { a: 'b', 'c d': 'e f' },
      StopSignal: 'SIGINT',
      Shell: ['/bin/sh', '-e', '-c'],
      Entrypoint: ['/bin/echo'],
      Cmd: ['x', 'y'],
      Healthcheck: { Test: ['CMD-SHELL', 'true'], Interval: 5_000_000_000, Retries: 2 },
    });
    expect(await cluster.docker(['run', '--rm', '--network', 'none', 'first:1'])).to.equal('x y');
    const seen = await cluster.docker([
      'run',
      '--rm',
      '--network',
      'none',
      '--user',
      '0',
      '--entrypoint',
      '/bin/sh',
      'first:1',
      '-c',
      'cat /greeting; cat where; stat -c "%a %h" /greeting; ls /srv; ls -a /',
    ]);
    expect(seen.split('\n').slice(0, 3)).to.deep.equal(['good world', '/data/sub', '600 2']);
    expect(seen).not.to.include('of-the-image');
    const history = await cluster.docker(['history', '--no-trunc', '--format', '{{.CreatedBy}}', 'first:1']);
    expect(history.split('\n').slice(0, 2)).to.deep.equal([
      '/bin/sh -e -c #(nop)  CMD ["x" "y"]',
      '/bin/sh -e -c #(nop)  ENTRYPOINT ["/bin/echo"]',
    ]);
    expect(history).to.include('|1 WORD=good /bin/sh -c echo "$GREETING" > /greeting');
    expect(await cluster.docker(['ps', '-aq'])).to.equal('');
  });

  it("runs the image's CMD for an empty RUN", async () => {
    const path = context({
      Dockerfile: `FROM ${busyboxImage}\nCMD ["/bin/sh", "-c", "echo its own > /said"]\nRUN []\n`,
    });
    await built(path, '-t', 'own-command:1');
    expect(await cluster.docker(['run', '--rm', 'own-command:1', 'cat', '/said'])).to.equal('its own');
  });

  it('copies with patterns, owners, modes, links and archives', async () => {
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage}`,
        'RUN mkdir -p /srv/app && chmod 700 /srv/app && ln -s /srv/app /app && chmod 1777 /tmp',
        'COPY one.txt /app/',
        'COPY --chown=anna:audio --chmod=640 one.txt /tmp/renamed',
        'COPY *.txt docs /all/',
        'COPY docs /docs',
        'ADD packed.tar.gz /unpacked/',
        'COPY packed.tar.gz /kept.tgz',
        'COPY <<EOF /from-here',
        'home is $HOME-',
        'EOF',
        'RUN <<EOF',
        'echo script > /script',
        'EOF',
      ].join('\n'),
      '.dockerignore': 'Dockerfile\n.dockerignore\nsecret*\n!secret-not',
      'one.txt': 'one',
      'two.txt': 'two',
      'secret.txt': 'no',
      'docs/deep/three': 'three',
    });
    chmodSync(join(path, 'two.txt'), 0o755);
    symlinkSync('deep/three', join(path, 'docs/link'));
    writeFileSync(join(path, 'inner'), 'inside');
    const packed = await run('tar', [
      '-C',
      path,
      '--owner=7',
      '--group=8',
      '-cf',
      join(path, 'packed.tar'),
      'inner',
    ]);
    expect(packed.code).to.equal(0);
    const { readFileSync } = await import('node:fs');
    writeFileSync(join(path, 'packed.tar.gz'), gzipSync(readFileSync(join(path, 'packed.tar'))));
    rmSync(join(path, 'packed.tar'));
    await built(path, '-t', 'copies:1');
    const seen = await sh(
      'copies:1',
      `stat -c '%n %a %u %g' /srv/app /srv/app/one.txt /tmp /tmp/renamed /all/two.txt /unpacked/inner
       ls /all /docs /; readlink /docs/link; cat /docs/link; cat /from-here /script; test -s /kept.tgz && echo kept`,
    );
    expect(seen).to.include(
      [
        '/srv/app 700 0 0',
        '/srv/app/one.txt 644 0 0',
        '/tmp 1777 0 0',
        '/tmp/renamed 640 1000 29',
        '/all/two.txt 755 0 0',
        '/unpacked/inner 644 7 8',
      ].join('\n'),
    );
    expect(seen).to.include('deep/three\nthree');
    expect(seen).to.include('home is -\nscript\nkept');
    expect(seen).not.to.include('secret');
  });

  it("follows the classic builder's rules where BuildKit's differ", async () => {
    const path = context({
      Dockerfile: [
        `FROM ${busyboxImage}`,
        'ENV WHICH=env',
        'ARG WHICH=arg',
        'VOLUME /lost',
        'RUN echo x > /lost/file; echo $WHICH > /which',
        'USER anna',
        'WORKDIR /made',
      ].join('\n'),
    });
    await built(path, '-t', 'classic');
    expect(await sh('classic', 'cat /which; ls /lost; stat -c %u /made')).to.equal('env\n0');
  });

  it('builds in stages, copies between them, and stops at a target', async () => {
    const path = context({
      Dockerfile: [
        `ARG BASE=${busyboxImage}`,
        'FROM ${BASE} AS build',
        'RUN mkdir /out && echo made > /out/result && ln -s result /out/link',
        'FROM ${BASE} AS unused',
        'RUN false',
        'FROM scratch',
        'COPY --from=build /bin/busybox /bin/sh',
        'COPY --from=0 /out /result',
        `COPY --from=${busyboxImage} /etc/pass* /etc/`,
        'CMD ["/bin/sh", "-c", "echo *; echo /result/*; ls -l /bin/sh"]',
      ].join('\n'),
    });
    const failed = await build(path, '-t', 'stages:1');
    expect(failed.code).to.equal(1);
    expect(failed.stderr).to.include("The command '/bin/sh -c false' returned a non-zero code: 1");
    const output = await built(path, '--target', 'build', '-t', 'stages:build');
    expect(output).to.match(/Step 3\/3 : RUN mkdir/);
    writeFileSync(
      join(path, 'Dockerfile'),
      [
        `FROM ${busyboxImage} AS build`,
        'RUN mkdir /out && echo made > /out/result',
        'FROM scratch',
        'COPY --from=build /bin/sh /bin/sh',
        'COPY --from=build /out /result',
        `COPY --from=${busyboxImage} /etc/pass* /etc/`,
        'CMD ["/bin/sh", "-c", "echo /result/* /etc/passwd; read line < /result/result; echo $line"]',
      ].join('\n'),
    );
    await built(path, '-t', 'stages:2');
    expect(await cluster.docker(['run', '--rm', '--network', 'none', 'stages:2'])).to.equal(
      '/result/result /etc/passwd\nmade',
    );
  });

  it('builds an image without files, whose containers are empty too', async () => {
    const path = context({ Dockerfile: 'FROM scratch\nCMD ["/hello"]\n', word: 'put there' });
    await built(path, '-t', 'empty:1');
    const result = await cluster.tryDocker(['run', '--rm', '--network', 'none', 'empty:1']);
    expect([result.code, result.stderr]).to.satisfy(
      ([code, said]: [number, string]) => code === 127 && said.includes('/hello'),
    );
    await cluster.docker(['create', '--name', 'hollow', 'empty:1']);
    await cluster.docker(['cp', join(path, 'word'), 'hollow:/hello']);
    expect(await cluster.docker(['diff', 'hollow'])).to.equal('A /hello');
    await cluster.docker(['rm', 'hollow']);
  });

  it('uses the cache for unchanged steps, but not for steps after a change', async () => {
    const path = context({
      Dockerfile: `FROM ${busyboxImage}\nRUN cat /proc/sys/kernel/random/uuid > /first\nCOPY data /data\nRUN cat /proc/sys/kernel/random/uuid > /second\n`,
      data: 'one',
    });
    const idOf = (output: string): string => /Successfully built (\w+)/.exec(output)?.[1] ?? '';
    const first = await built(path, '-t', 'cached:1');
    const again = await built(path, '-t', 'cached:1');
    expect(idOf(again)).to.equal(idOf(first));
    expect(again.match(/ ---> Using cache/g)?.length).to.equal(3);
    const before = await sh('cached:1', 'cat /first /second');
    writeFileSync(join(path, 'data'), 'two');
    const changed = await built(path, '-t', 'cached:1');
    expect(changed.match(/ ---> Using cache/g)?.length).to.equal(1);
    const after = await sh('cached:1', 'cat /first /second');
    expect(after.split('\n')[0]).to.equal(before.split('\n')[0]);
    expect(after.split('\n')[1]).not.to.equal(before.split('\n')[1]);
    const fresh = await built(path, '--no-cache', '-t', 'cached:1');
    expect(fresh).not.to.include('Using cache');
    expect(await cluster.docker(['images', '-q', 'cached:1'])).to.match(/^[0-9a-f]{12}$/);
  });

  it('runs the triggers of a base image', async () => {
    const base = context({
      Dockerfile: `FROM ${busyboxImage}\nONBUILD RUN echo triggered > /triggered\nONBUILD ENV A=b`,
    });
    await built(base, '-t', 'trigger:1');
    const output = await built(
      context({ Dockerfile: 'FROM trigger:1\nRUN cat /triggered; echo $A' }),
      '-t',
      'trigger:2',
    );
    expect(output).to.include('# Executing 2 build triggers');
    expect(output).to.match(/triggered\nb\n/);
    expect(await configOf('trigger:2')).not.to.have.property('OnBuild');
  });

  it('finds a Dockerfile with a lowercase name', async () => {
    await built(context({ dockerfile: `FROM ${busyboxImage}\nLABEL a=b` }), '-t', 'small:1');
    expect(await configOf('small:1')).to.deep.include({ Labels: { a: 'b' } });
  });

  it('supports --quiet, --label and memory limits, and warns about unused build arguments', async () => {
    const path = context({
      Dockerfile: `FROM ${busyboxImage}\nRUN cat /sys/fs/cgroup/memory/memory.limit_in_bytes /sys/fs/cgroup/memory.max 2>/dev/null > /limit; true`,
    });
    const limits = ['--memory', '64m', '--cgroup-parent', 'e2e-build-given'];
    const id = await built(path, '-q', '--label', "who=it's $me", '-t', 'quiet:1', ...limits);
    expect(removeCgroup('e2e-build-given')).to.be.greaterThan(0);
    expect(id.trim()).to.match(/^sha256:[0-9a-f]{64}$/);
    expect(await configOf('quiet:1')).to.deep.include({ Labels: { who: "it's $me" } });
    const output = await built(path, '--build-arg', 'NOBODY=1');
    expect(output).to.include('[Warning] One or more build-args [NOBODY] were not consumed');
  });

  const mistakes: [what: string, dockerfile: string, words: RegExp][] = [
    [
      'an unknown instruction',
      'FROM x\n\nRUNN true',
      /dockerfile parse error on line 3: unknown instruction: RUNN/,
    ],
    ['no stage', 'RUN true', /no build stage in current context/],
    ['an empty file', '', /the Dockerfile \(Dockerfile\) cannot be empty/],
    [
      'a missing file',
      `FROM ${busyboxImage}\nCOPY nothing /`,
      /COPY failed: file not found in build context/,
    ],
    [
      'a way out',
      `FROM ${busyboxImage}\nCOPY ../../etc/passwd /`,
      /forbidden path outside the build context/,
    ],
    [
      'an unknown user',
      `FROM ${busyboxImage}\nCOPY --chown=nobodyhere Dockerfile /`,
      /no such user: nobodyhere/,
    ],
    [
      'a mount',
      `FROM ${busyboxImage}\nRUN --mount=type=nothing,target=/a true`,
      /line 2: .*unsupported mount type "nothing"/,
    ],
    ['a signal', `FROM ${busyboxImage}\nSTOPSIGNAL 99`, /invalid signal: 99/],
    ['a program of scratch', 'FROM scratch\nRUN true', /exec: "\/bin\/sh": stat \/bin\/sh: no such file/],
    [
      'an unknown stage',
      `FROM ${busyboxImage}\nCOPY --from=Nostage x /`,
      /invalid from flag value Nostage: /,
    ],
    [
      'a stage that copies from itself',
      `FROM ${busyboxImage}\nCOPY --from=0 x /`,
      /invalid from flag value 0: refers to current build stage/,
    ],
    [
      'a volume where a file is',
      `FROM ${busyboxImage}\nVOLUME /etc/passwd`,
      /cannot mount volume over existing file, file exists \/etc\/passwd/,
    ],
    ['a failing command', `FROM ${busyboxImage}\nRUN exit 3`, /returned a non-zero code: 3/],
    ['a missing program', `FROM ${busyboxImage}\nRUN ["/no/such"]`, /no such|not found/i],
  ];
  for (const [what, dockerfile, words] of mistakes) {
    it(`says what is wrong with ${what}`, async () => {
      const result = await build(context({ Dockerfile: dockerfile }), '--force-rm');
      expect(result.code).not.to.equal(0);
      expect(result.stderr + result.stdout).to.match(words);
    });
  }

  it('mounts caches, files of the context and other images, and tmpfs for a single command', async () => {
    const path = context({
      'data/word': 'of the context',
      Dockerfile: [
        '# syntax=docker/dockerfile:1',
        `FROM --platform=$BUILDPLATFORM ${busyboxImage} AS tools`,
        'RUN mkdir /out && echo of a stage > /out/word',
        `FROM ${busyboxImage}`,
        'ARG TARGETOS TARGETARCH',
        'WORKDIR /work',
        'RUN --mount=type=cache,id=e2e,target=/new/place,mode=0750 \\',
        '  --mount=type=bind,source=data,target=in,rw \\',
        '  --mount=from=tools,source=/out/word,target=/etc/stage \\',
        '  --mount=type=tmpfs,target=/quick --mount=type=secret,id=token --network=none <<EOF',
        '  echo x >> /new/place/runs && echo x > /quick/x && echo changed > in/new',
        '  (cat in/word; echo; cat /etc/stage; stat -c %a /new/place; wc -l < /new/place/runs) > /seen',
        '  echo $TARGETOS/$TARGETARCH >> /seen; ls /sys/class/net >> /seen',
        'EOF',
        'COPY --link --exclude=**/word --exclude=Dockerfile . /copied/',
      ].join('\n'),
    });
    writeFileSync(join(path, 'data/kept'), '');
    await built(path, '-t', 'mounts:1');
    const architecture = process.arch === 'arm64' ? 'arm64' : 'amd64';
    const seen = (runs: number): string =>
      `of the context\nof a stage\n750\n${runs}\nlinux/${architecture}\nlo`;
    expect(await sh('mounts:1', 'cat /seen')).to.equal(seen(1));
    expect(await sh('mounts:1', 'ls / /etc /work /copied/data')).not.to.match(/new|quick|stage|^in$|word/m);
    expect((await built(path)).match(/ ---> Using cache/g)?.length).to.equal(5);
    writeFileSync(join(path, 'data/other'), '');
    await built(path, '-t', 'mounts:2');
    expect(await sh('mounts:2', 'cat /seen')).to.equal(seen(2));
    const { BuildCache } = (
      await cluster.api<{ BuildCache: { ID: string; Type: string; Description: string; Size: number }[] }>(
        'GET',
        '/system/df',
      )
    ).body;
    const mounts = BuildCache.filter(({ Type }) => Type === 'exec.cachemount');
    expect(mounts.map(({ Description, Size }) => [Description, Size])).to.deep.equal([
      ['cache mount e2e', 4],
    ]);
    // Cache entries have no labels, so a prune with a label filter removes none of them.
    const kept = await cluster.docker(['system', 'prune', '--force', '--filter', 'label=none=such']);
    expect(kept).to.contain('Total reclaimed space: 0B');
    const pruned = await cluster.api<{ CachesDeleted: string[]; SpaceReclaimed: number }>(
      'POST',
      '/build/prune',
    );
    // The list shows exactly what a prune frees, which is more than the cache mount.
    expect(pruned.body.CachesDeleted).to.have.members(BuildCache.map(({ ID }) => ID));
    expect(pruned.body.SpaceReclaimed)
      .to.equal(BuildCache.reduce((sum, { Size }) => sum + Size, 0))
      .and.be.above(4);
  });

  it('does not mount a file of the node through a symbolic link in the context', async () => {
    const outside = join(context({ word: 'of the node' }), 'word');
    const path = context({ Dockerfile: `FROM ${busyboxImage}\nRUN --mount=source=lin*,target=/m cat /m\n` });
    symlinkSync(outside, join(path, 'link'));
    const { stdout, stderr } = await build(path);
    expect(stdout).not.to.include('of the node');
    expect(stderr).to.include('the mount source lin* is not a regular file or a directory');
  });

  it('mounts a file whatever its name', async () => {
    const Dockerfile = `FROM ${busyboxImage}\nRUN --mount=source=.wh.word,target=/m cat /m\n`;
    expect(await built(context({ Dockerfile, '.wh.word': 'of the context' }))).to.include('of the context');
  });

  for (const name of ['Dockerfile', '.dockerignore'])
    it(`refuses a ${name} that is too large`, async () => {
      const large = `#${'-'.repeat(1022)}\n`.repeat(2049);
      const { stderr } = await build(context({ Dockerfile: `FROM ${busyboxImage}\n`, [name]: large }));
      expect(stderr).to.include(`${name} is larger than the limit of 2 MiB`);
    });

  for (const [command, words] of [
    ['truncate -s 5M /etc/passwd', '/etc/passwd in the image is larger than the limit of 4 MiB'],
    ['rm -f /etc/group && mkfifo /etc/group', '/etc/group in the image is not a regular file'],
  ] as const)
    it(`refuses --chown if ${words}`, async () => {
      const Dockerfile = `FROM ${busyboxImage}\nRUN ${command}\nCOPY --chown=anna:anna Dockerfile /\n`;
      expect((await build(context({ Dockerfile }))).stderr).to.include(words);
    });

  it('is cancelled while a command runs, and leaves no container', async () => {
    const path = context({ Dockerfile: `FROM ${busyboxImage}\nRUN echo runs; sleep 300\n` });
    const archive = join(folder, 'cancelled.tar');
    await run('tar', ['-C', path, '-cf', archive, '.']);
    const building = run('curl', [
      '-sN',
      '--unix-socket',
      cluster.socket,
      '-X',
      'POST',
      '-H',
      'Content-Type: application/x-tar',
      '--data-binary',
      `@${archive}`,
      'http://node/build?buildid=long',
    ]);
    await eventually('the command', 20_000, async () => (await cluster.docker(['ps', '-q'])) !== '');
    await cluster.api('POST', '/build/cancel?id=long');
    expect((await building).stdout).to.include('the build was cancelled');
    await eventually('its container’s end', 20_000, async () => (await cluster.docker(['ps', '-q'])) === '');
  });

  it('takes steps from an image that --cache-from names, and from no other', async () => {
    const path = context({
      Dockerfile: `FROM ${busyboxImage}\nRUN cat /proc/sys/kernel/random/uuid > /first\nENV A=b\n`,
    });
    await built(path, '-t', 'source:1');
    const first = await sh('source:1', 'cat /first');
    const archive = join(folder, 'source.tar');
    await cluster.docker(['save', '-o', archive, 'source:1']);
    // This also removes its intermediate images, so the loaded image is like one that was built elsewhere.
    await cluster.docker(['rmi', 'source:1']);
    await cluster.docker(['load', '-q', '-i', archive]);
    const cached = await built(path, '--cache-from', 'source:1', '-t', 'taken:1');
    expect(cached.match(/ ---> Using cache/g)?.length).to.equal(2);
    expect(await sh('taken:1', 'cat /first')).to.equal(first);
    await built(path, '--cache-from', 'no/such:1', '-t', 'fresh:1');
    expect(await sh('fresh:1', 'cat /first')).not.to.equal(first);
  });

  it('prunes the intermediate images of untagged builds', async () => {
    await built(context({ Dockerfile: `FROM ${busyboxImage}\nENV LEADS=nowhere` }));
    const filters = ['--filter', 'type=image', '--filter', 'event=create'];
    const told = ['events', '--since', '10m', '--until', '0s', ...filters, '--format', '{{.Action}}'];
    await eventually('word of a new image', 10_000, async () =>
      (await cluster.docker(told)).includes('create'),
    );
    const pruned = await cluster.api<{ CachesDeleted: string[] }>('POST', '/build/prune');
    expect(pruned.body.CachesDeleted.length).to.be.greaterThan(0);
    expect(
      await cluster.docker(['run', '--rm', '--network', 'none', 'cached:1', '/bin/cat', '/data']),
    ).to.equal('two');
  });

  it('runs with a low CPU weight and a memory limit', () =>
    expectBuildLimits(cluster, (Dockerfile) => build(context({ Dockerfile }), '--force-rm')));
});
