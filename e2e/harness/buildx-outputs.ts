/**
 * Tests what `docker buildx build` writes outside the node: caches, images in registries, and archives. The calling
 * suite provides the node.
 */
import { expect } from 'chai';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxImage } from './busybox-image.js';
import type { Builds } from './builds.js';
import { run, type CommandResult } from './cluster.js';
import { TestRegistry } from './registry.js';

export interface BuildxSuite extends Pick<Builds, 'cluster' | 'folder' | 'context' | 'sh'> {
  build(...args: string[]): Promise<CommandResult>;
  /** Returns the build's output. Throws if the build fails. */
  built(...args: string[]): Promise<string>;
}

export function testOutputs({ cluster, folder, context, sh, build, built }: BuildxSuite): void {
  const registry = new TestRegistry('127.0.0.1', 15_088);
  before(() => registry.start());
  after(() => registry.stop());

  const uuid = 'RUN cat /proc/sys/kernel/random/uuid >';
  const twoStages = [
    `FROM ${busyboxImage} AS made`,
    `${uuid} /of-stage`,
    `FROM ${busyboxImage}`,
    'ENV A=b',
    'COPY --from=made /of-stage /',
    `${uuid} /second`,
  ].join('\n');

  it('exports caches to directories and registries, and reuses their steps', async () => {
    const path = context({ Dockerfile: twoStages });
    const caches = [
      {
        to: `type=local,dest=${join(folder, 'cache')},mode=max`,
        from: `type=local,src=${join(folder, 'cache')}`,
      },
      { to: `type=registry,ref=${registry.name}/cache,image-manifest=true`, from: `${registry.name}/cache` },
    ];
    await built('-t', 'caching', ...caches.flatMap(({ to }) => ['--cache-to', to]), path);
    const first = await sh('caching', 'cat /of-stage /second');
    for (const { from } of caches) {
      await cluster.docker(['rmi', 'caching']);
      await cluster.docker(['builder', 'prune', '-af']);
      await built('-t', 'caching', '--cache-from', from, path);
      expect(await sh('caching', 'cat /of-stage /second'), from).to.equal(first);
    }
    const refused = await build('--cache-to', 'type=s3,region=a,bucket=b', path);
    expect(refused.stderr).to.include('the cache type s3 is not available in this version');
    const without = await built(
      '--cache-from',
      'type=s3,region=a,bucket=b',
      '--no-cache-filter',
      'made',
      path,
    );
    expect(without).to.include('the cache type s3 is not available in this version');
  });

  it('builds the same image again when SOURCE_DATE_EPOCH is set', async () => {
    const path = context({ Dockerfile: 'FROM scratch\nCOPY a /new/\nWORKDIR /new/er\nLABEL a=b\n', a: 'a' });
    const ids: string[] = [];
    for (const name of ['first', 'second']) {
      const file = join(folder, name);
      await built('--build-arg', 'SOURCE_DATE_EPOCH=1000000000', '--no-cache', '--iidfile', file, path);
      ids.push(readFileSync(file, 'utf8'));
    }
    expect(ids[0]).to.equal(ids[1]);
    const created = await cluster.docker(['image', 'inspect', '--format', '{{.Created}}', ids[0] ?? '']);
    expect(created).to.match(/^2001-09-09T01:46:40/);
  });

  it('builds for several platforms, with an attestation for each', async () => {
    const path = context({
      Dockerfile: [
        `FROM --platform=$BUILDPLATFORM ${busyboxImage} AS made`,
        'ARG TARGETARCH',
        'RUN echo made on $(uname -m) > /for-$TARGETARCH',
        'FROM scratch',
        'COPY --from=made /for-* /',
      ].join('\n'),
      'foreign.Dockerfile': 'FROM scratch\nCOPY sh /bin/sh\nRUN true\n',
    });
    const other = process.arch === 'arm64' ? 'amd64' : 'arm64';
    const platforms = ['--platform', 'linux/amd64,linux/arm64'];
    const name = `${registry.name}/several:1`;
    await built(...platforms, '-t', name, '--push', path);
    const index = JSON.parse(
      (await run('skopeo', ['inspect', '--raw', '--tls-verify=false', `docker://${name}`])).stdout,
    );
    const listed = index.manifests.map(
      (entry: { platform: Record<string, string> }) => entry.platform['architecture'],
    );
    expect(listed).to.deep.equal(['amd64', 'arm64', 'unknown', 'unknown']);
    const files = join(folder, 'platforms');
    // File outputs may target platforms that this node cannot run.
    await built('--platform', 'linux/amd64,darwin/arm64', '--output', `type=local,dest=${files}`, path);
    const found = await run('sh', ['-c', `cd ${files} && ls *_*`]);
    expect(found.stdout).to.equal('darwin_arm64:\nfor-arm64\n\nlinux_amd64:\nfor-amd64\n');
    const archive = join(folder, 'platforms.tar');
    await built(...platforms, '--provenance=false', '--output', `type=oci,dest=${archive}`, path);
    const copied = await run('skopeo', [
      'copy',
      '--all',
      `oci-archive:${archive}`,
      `dir:${join(folder, 'copied')}`,
    ]);
    expect(copied.code, copied.stderr).to.equal(0);
    // On the node too, the image name refers to all of its platforms.
    await cluster.docker(['create', '--platform', `linux/${other}`, '--name', 'other', name, 'x']);
    await cluster.docker(['cp', `other:/for-${other}`, join(folder, 'of-other')]);
    await cluster.docker(['rm', 'other']);
    writeFileSync(join(path, 'sh'), programFor(other), { mode: 0o755 });
    const refused = await build('--platform', `linux/${other}`, '-f', join(path, 'foreign.Dockerfile'), path);
    expect(refused.stderr).to.match(
      new RegExp(`cannot run programs for linux/${other}. Install qemu-user-static`),
    );
  });
}

/** Returns the minimal program that the kernel inspects: an ELF header and one segment. */
function programFor(architecture: 'amd64' | 'arm64'): Buffer {
  const bytes = Buffer.alloc(136);
  bytes.write('\x7fELF\x02\x01\x01', 'latin1');
  bytes.writeUInt16LE(2, 16);
  bytes.writeUInt16LE(architecture === 'arm64' ? 183 : 62, 18);
  bytes.writeUInt32LE(1, 20);
  bytes.writeBigUInt64LE(64n, 32);
  for (const [value, at] of [
    [64, 52],
    [56, 54],
    [1, 56],
    [1, 64],
    [5, 68],
  ] as const)
    bytes.writeUInt16LE(value, at);
  return bytes;
}
