/** A fixture for the tests of `docker build`: a node with the busybox image, and directories to build from. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { busyboxArchive } from './busybox-image.js';
import { run, TestCluster, type CommandResult } from './cluster.js';

export interface Builds {
  cluster: TestCluster;
  /** A temporary directory that is removed, with its contents, after the suite. */
  folder: string;
  /** Creates a directory with these files, and returns its path. */
  context(files: Record<string, string | Buffer>): string;
  build(path: string, ...args: string[]): Promise<CommandResult>;
  /** Returns the build's output. Throws if the build fails. */
  built(path: string, ...args: string[]): Promise<string>;
  /** Runs a script in a container of the image, and returns its output. */
  sh(image: string, script: string): Promise<string>;
  configOf(image: string): Promise<Record<string, unknown>>;
}

/** Sets up the fixture before the suite's tests, and removes it after them. `name` is the cluster's name. */
export function buildsOfSuite(name: string): Builds {
  const cluster = new TestCluster(name, 0);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-build-'));
  let contexts = 0;

  before(async () => {
    await cluster.up();
    const archive = join(folder, 'busybox.tar');
    writeFileSync(archive, await busyboxArchive());
    await cluster.docker(['load', '-q', '-i', archive]);
  });
  after(async () => {
    rmSync(folder, { recursive: true, force: true });
    await cluster.end();
  });

  function context(files: Record<string, string | Buffer>): string {
    const path = join(folder, `context-${++contexts}`);
    mkdirSync(path);
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(dirname(join(path, file)), { recursive: true });
      writeFileSync(join(path, file), content);
    }
    return path;
  }
  const build = (path: string, ...args: string[]): Promise<CommandResult> =>
    run('docker', ['build', ...args, path], {
      env: { ...cluster.dockerEnvironment(), DOCKER_BUILDKIT: '0' },
      timeoutMs: 60_000,
    });
  async function built(path: string, ...args: string[]): Promise<string> {
    const result = await build(path, ...args);
    if (result.code !== 0) throw new Error(`docker build: ${result.stderr}${result.stdout}`);
    return result.stdout;
  }
  const sh = (image: string, script: string): Promise<string> =>
    cluster.docker(['run', '--rm', '--network', 'none', image, '/bin/sh', '-c', script]);
  async function configOf(image: string): Promise<Record<string, unknown>> {
    return JSON.parse(await cluster.docker(['image', 'inspect', '--format', '{{json .Config}}', image]));
  }
  return { cluster, folder, context, build, built, sh, configOf };
}
