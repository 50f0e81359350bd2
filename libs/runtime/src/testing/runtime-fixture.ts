/**
 * For this library's tests: a runtime with a real launcher in its own network namespace, and a static busybox root.
 * Everything is in one temporary directory and one cgroup, which are removed afterwards.
 */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ContainerId, FaultDomains } from '#libs/model';
import { cgroupDirectories } from '../cgroup/cgroup-plan.js';
import { detectCgroups } from '../cgroup/detect.js';
import { guardCgroupOf } from '../cgroup/guard-cgroup.js';
import { createContainerRuntime } from '../container-runtime.js';
import { errorCode } from '../files/errno.js';
import { makeBusyboxRoot, repositoryRoot } from './fixture-parts.js';
import { createLauncherClient } from '../launcher/client.js';
import type { RuntimeClock } from '../options.js';
import type { ContainerConfig, ContainerRuntime, ExecConfig, LogQuery, RuntimeEvent } from '../contract.js';

const run = promisify(execFile);
export const systemClock: RuntimeClock = {
  nowMs: () => Date.now(),
  setTimeout(callback, delayMs) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

function isLeaving(error: unknown): boolean {
  if (errorCode(error) === 'EBUSY') return false;
  throw error;
}

export const launcherPath = join(repositoryRoot(), 'libs/runtime/native/build/enxame-launcher');

/**
 * A fixture for a test suite. It starts before the first test, removes all containers after each, and stops after the
 * last. In a suite that may be skipped, call this after the hook that skips it.
 */
export function runtimeOfSuite(): RuntimeFixture {
  const fixture = new RuntimeFixture();
  before(() => fixture.begin());
  afterEach(async () => {
    await fixture.removeAll();
    expect(fixture.errors.splice(0)).to.deep.equal([]);
  });
  after(() => fixture.end());
  return fixture;
}

export class RuntimeFixture {
  /** Empty until `begin` is called. */
  folder = '';
  readonly errors: string[] = [];
  readonly events: RuntimeEvent[] = [];
  readonly netns = `enxame-r${process.pid}`;
  readonly cgroupParent = `/enxame-test-${process.pid}`;
  runtime!: ContainerRuntime;
  /** The clock that the next `restart` uses. */
  clock = systemClock;
  faults: FaultDomains | undefined;
  #count = 0;

  static async make(): Promise<RuntimeFixture> {
    const fixture = new RuntimeFixture();
    await fixture.begin();
    return fixture;
  }

  async begin(): Promise<void> {
    this.folder = await mkdtemp(join(tmpdir(), 'enxame-runtime-'));
    const { layer } = this;
    await makeBusyboxRoot(layer, ['etc', 'proc', 'sys', 'dev', 'tmp', 'root', 'home/ana', 'data/inner']);
    await writeFile(
      join(layer, 'etc/passwd'),
      'root:x:0:0:root:/root:/bin/sh\nana:x:1000:1000::/home/ana:/bin/sh\n',
    );
    await writeFile(join(layer, 'etc/group'), 'root:x:0:\nana:x:1000:\nvideo:x:44:ana\n');
    await writeFile(join(layer, 'data/file'), 'from the image\n');
    await writeFile(join(layer, 'data/inner/deep'), 'deep\n');
    await run('ip', ['netns', 'add', this.netns]);
    await run('ip', ['-n', this.netns, 'link', 'set', 'lo', 'up']);
    await this.restart();
  }

  get layer(): string {
    return join(this.folder, 'layer');
  }

  /** Starts a new runtime on the old one's state, as after `kill -9` of the agent. */
  async restart(): Promise<void> {
    await this.runtime?.close();
    this.runtime = createContainerRuntime({
      stateDir: join(this.folder, 'state'),
      runDir: join(this.folder, 'run'),
      cgroupParent: this.cgroupParent,
      launcherPath,
      // Not `ip netns exec`, which mounts a /sys of its own, without cgroups.
      launcherCommandPrefix: ['nsenter', `--net=/run/netns/${this.netns}`],
      clock: this.clock,
      ...(this.faults === undefined ? {} : { faults: this.faults }),
      log: (error, what) => this.errors.push(`${what}: ${String(error)}`),
    });
    this.runtime.watch((event) => this.events.push(event));
    await this.runtime.start();
  }

  config(change: Partial<ContainerConfig> & { argv: string[] }): ContainerConfig {
    return {
      id: randomBytes(32).toString('hex') as ContainerId,
      name: `test-${++this.#count}`,
      labels: {},
      createdAtMs: Date.now(),
      image: { id: 'sha256:0', reference: 'busybox' },
      rootLayers: [this.layer],
      env: [],
      workdir: '/',
      user: '',
      groups: [],
      hostname: 'box',
      tty: false,
      openStdin: false,
      stopSignal: 'SIGTERM',
      stopGraceMs: 5_000,
      readOnlyRootfs: false,
      init: false,
      mounts: [],
      resources: {},
      security: {
        capabilitiesAdd: [],
        capabilitiesDrop: [],
        seccomp: { mode: 'default' },
        noNewPrivileges: false,
        privileged: false,
      },
      network: {
        mode: 'none',
        interfaces: [],
        nameservers: [],
        searchDomains: [],
        resolverOptions: [],
        hosts: [],
      },
      log: { fileBytesMax: 1 << 20, filesMax: 3 },
      oomScoreAdj: 0,
      ulimits: [],
      sysctls: {},
      shmBytes: 1 << 20,
      ...change,
    };
  }

  shell(script: string, change: Partial<ContainerConfig> = {}): ContainerConfig {
    return this.config({ argv: ['/bin/sh', '-c', script], ...change });
  }

  async start(config: ContainerConfig): Promise<ContainerId> {
    await this.runtime.create(config);
    await this.runtime.run(config.id);
    return config.id;
  }

  /** Runs a container until it exits. Returns its exit code and output. */
  async result(config: ContainerConfig): Promise<{ exitCode: number; output: string }> {
    const id = await this.start(config);
    const { exitCode } = await this.runtime.wait(id);
    return { exitCode, output: await this.output(id) };
  }

  async output(id: ContainerId, query: Partial<LogQuery> = {}): Promise<string> {
    let text = '';
    for await (const lines of this.runtime.logs(id, {
      follow: false,
      stdout: true,
      stderr: true,
      ...query,
    })) {
      for (const line of lines) text += line.data.toString();
    }
    return text;
  }

  async exec(id: ContainerId, argv: string[], change: Partial<ExecConfig> = {}): Promise<string> {
    const session = await this.runtime.exec(id, {
      argv,
      env: [],
      workdir: '',
      user: '',
      tty: false,
      attachStdin: false,
      privileged: false,
      ...change,
    });
    let text = '';
    session.stdout.on('data', (chunk: Buffer) => (text += chunk.toString()));
    session.stderr.on('data', (chunk: Buffer) => (text += chunk.toString()));
    const { exitCode } = await session.exited;
    return `${text}[${exitCode}]`;
  }

  async removeAll(): Promise<void> {
    if (this.folder === '') return;
    for (const { config } of this.runtime.list()) {
      await this.runtime.stop(config.id, { graceMs: 0 });
      await this.runtime.remove(config.id);
    }
  }

  async end(): Promise<void> {
    if (this.folder === '') return;
    await this.removeAll();
    await this.runtime.close();
    await createLauncherClient({
      binaryPath: launcherPath,
      socketPath: join(this.folder, 'run/launcher.sock'),
      logPath: '/dev/null',
    }).shutdown();
    await run('ip', ['netns', 'del', this.netns]);
    const layout = detectCgroups(await readFile('/proc/self/mountinfo', 'utf8'));
    const guards = [guardCgroupOf(layout, this.cgroupParent) ?? []].flat().filter(existsSync);
    // The launcher and the guards may not have left these cgroups yet.
    for (const folder of [...guards, ...cgroupDirectories(layout, this.cgroupParent, '')])
      await eventually(`${folder} to be empty`, () => rmdir(folder).then(() => true, isLeaving));
    await rm(this.folder, { recursive: true, force: true });
  }
}
