/** A real cluster for a test: started through the product's own command, driven by the stock docker CLI. */
import { eventually } from '#libs/concurrency/testing';
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

export { eventually };

const root = fileURLToPath(new URL('../../..', import.meta.url));
export const enxameMain = join(root, 'dist/programs/enxame.js');
export const demoImages = join(root, 'build/demo');

const electionMsMax = 15_000;

interface AskOptions {
  body?: unknown;
  waitMs?: number;
  socketPath?: string;
}

export interface CommandResult {
  code: number;
  stdout: string;
  stderr: string;
}

export function run(
  command: string,
  args: readonly string[],
  options: { env?: Record<string, string>; timeoutMs?: number; input?: string } = {},
): Promise<CommandResult> {
  return new Promise((resolve) => {
    const child = execFile(
      command,
      args,
      {
        encoding: 'utf8',
        maxBuffer: 64 * 1024 * 1024,
        timeout: options.timeoutMs ?? 60_000,
        // Tests keep agents frozen for as long as a busy machine needs.
        env: { ...process.env, ENXAME_WATCHDOG_SECONDS: '900', ...options.env },
      },
      (error, stdout, stderr) => {
        const code = error ? (typeof error.code === 'number' ? error.code : 1) : 0;
        resolve({ code, stdout, stderr: error && code === 1 && !stderr ? error.message : stderr });
      },
    );
    if (options.input !== undefined) child.stdin?.end(options.input);
    else child.stdin?.end();
  });
}

/** Runs the `enxame` command. */
export function enxame(...args: string[]): Promise<CommandResult> {
  return enxameOf(enxameMain, ...args);
}

/** Runs a script in which `enxame` is that command. */
export function shell(script: string, env: Record<string, string>): Promise<CommandResult> {
  const command = `enxame() { '${process.execPath}' '${enxameMain}' "$@"; }`;
  return run('sh', ['-ec', `${command}\n${script}`], { env, timeoutMs: 300_000 });
}

function enxameOf(program: string, ...args: string[]): Promise<CommandResult> {
  return run(process.execPath, [program, ...args], { timeoutMs: 100_000 });
}

export class TestCluster {
  readonly socket: string;
  readonly #dockerConfig = mkdtempSync(join(tmpdir(), 'enxame-docker-'));

  constructor(
    readonly name: string,
    readonly workers = 2,
    readonly managers = 1,
  ) {
    this.socket = this.socketOf(1);
  }

  /** The `enxame.js` that starts and stops the cluster. Upgrade tests set an older one. */
  program = enxameMain;

  /** The directory of the demo image archives. */
  images = demoImages;

  /** If set, passed as `--runtime` to `docker run` and `docker create`. */
  runtime: string | undefined;

  socketOf(node: number): string {
    return `/run/enxame/${this.name}/node-${node}.sock`;
  }

  /** Underlay address of a node. */
  addressOf(node: number): string {
    const config = readFileSync(`${this.stateDir}/node-${node}/config.json`, 'utf8');
    return (JSON.parse(config) as { address: string }).address;
  }

  demoImage(version: string): string {
    return join(this.images, `enxame-demo-${version}.tar`);
  }

  get stateDir(): string {
    return `/var/lib/enxame/${this.name}`;
  }

  async up(extra: readonly string[] = []): Promise<void> {
    await this.purge();
    await this.start(extra);
  }

  /** Starts the cluster from its state on disk, if it has any. */
  async start(extra: readonly string[] = []): Promise<void> {
    const size = ['--managers', String(this.managers), '--workers', String(this.workers)];
    const result = await enxameOf(
      this.program,
      'dev',
      'up',
      '--name',
      this.name,
      '--detach',
      ...size,
      ...extra,
    );
    if (result.code !== 0) throw new Error(`dev up: ${result.stdout}\n${result.stderr}`);
    this.screen = result.stdout;
  }

  /** What `dev up` printed. */
  screen = '';

  async purge(): Promise<void> {
    await this.down('--purge');
    // Tests keep files of their own there, which the command leaves alone.
    rmSync(this.stateDir, { recursive: true, force: true });
  }

  async down(...options: string[]): Promise<void> {
    const result = await enxameOf(this.program, 'dev', 'down', ...options, '--name', this.name);
    if (result.code !== 0) throw new Error(`dev down: ${result.stdout}\n${result.stderr}`);
  }

  async end(): Promise<void> {
    await this.purge();
    rmSync(this.#dockerConfig, { recursive: true, force: true });
  }

  /** Writes the docker CLI's config.json, which holds the credentials of `docker login` and other settings. */
  writeDockerConfig(config: object): void {
    writeFileSync(join(this.#dockerConfig, 'config.json'), JSON.stringify(config));
  }

  dockerEnvironment(node = 1): Record<string, string> {
    return {
      DOCKER_HOST: `unix://${this.socketOf(node)}`,
      DOCKER_CONFIG: this.#dockerConfig,
      DOCKER_CLI_HINTS: 'false',
    };
  }

  /** Runs the stock docker CLI, by default against node 1. */
  tryDocker(
    args: readonly string[],
    options: { node?: number; timeoutMs?: number; input?: string } = {},
  ): Promise<CommandResult> {
    const { node, ...rest } = options;
    return run('docker', this.#withRuntime(args), { ...rest, env: this.dockerEnvironment(node) });
  }

  /** Like `tryDocker`, but throws if the command fails. Returns the trimmed stdout. */
  async docker(
    args: readonly string[],
    options: { node?: number; timeoutMs?: number; input?: string } = {},
  ): Promise<string> {
    const result = await this.tryDocker(args, options);
    if (result.code !== 0)
      throw new Error(`docker ${args.join(' ')} ended with ${result.code}: ${result.stderr}${result.stdout}`);
    return result.stdout.trim();
  }

  #withRuntime([command = '', ...args]: readonly string[]): string[] {
    const isMaking = this.runtime !== undefined && (command === 'run' || command === 'create');
    return isMaking ? [command, '--runtime', this.runtime!, ...args] : [command, ...args];
  }

  spawnDocker(args: readonly string[], node = 1): ReturnType<typeof spawn> {
    return spawn('docker', this.#withRuntime(args), {
      env: { ...process.env, ...this.dockerEnvironment(node) },
      stdio: ['pipe', 'pipe', 'pipe'],
    });
  }

  async loadDemo(): Promise<void> {
    for (const version of ['1', '2', 'bad']) {
      await this.docker(['load', '-q', '-i', this.demoImage(version)]);
    }
  }

  /** Returns the service's tasks from the API. */
  async tasks(service: string, node = 1): Promise<ApiTask[]> {
    const filters = encodeURIComponent(JSON.stringify({ service: [service] }));
    return this.#read<ApiTask[]>(`/tasks?filters=${filters}`, node);
  }

  /** Sends a GET without spawning a process, so that polling does not slow down the work that it waits for. */
  #read<T>(path: string, node = 1): Promise<T> {
    return new Promise((resolve, reject) => {
      const call = get(
        { socketPath: this.socketOf(node), path, agent: false, timeout: 30_000 },
        (response) => {
          text(response).then((body) => resolve(JSON.parse(body) as T), reject);
        },
      );
      call.on('timeout', () => call.destroy(new Error(`${path}: no answer within 30 s`)));
      call.on('error', reject);
    });
  }

  /**
   * Calls a node's API without spawning a process. Rejects if no complete response arrives. A busy machine can cause
   * an election at any time, so a GET without `waitMs` is repeated for a while if it gets status 503.
   */
  async ask<T>(
    node: number,
    method: string,
    path: string,
    options: AskOptions = {},
  ): Promise<{ status: number; body: T }> {
    const untilMs =
      performance.now() + (method === 'GET' && options.waitMs === undefined ? electionMsMax : 0);
    for (;;) {
      const answer = await this.#askOnce<T>(node, method, path, options);
      if (answer.status !== 503 || performance.now() >= untilMs) return answer;
      console.log(`      repeating GET ${path} on node ${node} after: ${JSON.stringify(answer.body)}`);
      await sleep(500);
    }
  }

  #askOnce<T>(
    node: number,
    method: string,
    path: string,
    options: AskOptions,
  ): Promise<{ status: number; body: T }> {
    const payload = options.body === undefined ? undefined : JSON.stringify(options.body);
    const waitMs = options.waitMs ?? 30_000;
    const socketPath = options.socketPath ?? this.socketOf(node);
    return new Promise((resolve, reject) => {
      const headers = payload === undefined ? {} : { 'content-type': 'application/json' };
      const call = request(
        { socketPath, method, path, headers, agent: false, timeout: waitMs },
        (response) => {
          text(response).then(
            (body) => resolve({ status: response.statusCode ?? 0, body: parsed(body) as T }),
            reject,
          );
        },
      );
      call.on('timeout', () => call.destroy(new Error(`${path}: no answer within ${waitMs} ms`)));
      call.on('error', reject);
      call.end(payload);
    });
  }

  /** Sends a GET directly to a node's own manager. The node's agent would fall back to another manager. */
  askManager<T>(node: number, path: string): Promise<{ status: number; body: T }> {
    const socketPath = `/run/enxame/${this.name}/node-${node}/manager.sock`;
    return this.ask(node, 'GET', path, { socketPath, waitMs: 10_000 });
  }

  /**
   * Waits until each of these managers answers directly and reports all of them as reachable and `nodes` nodes as
   * ready.
   */
  async allReachable(managers: readonly number[], nodes: number, timeoutMs = 30_000): Promise<void> {
    for (const node of managers) {
      await eventually(`${managers.length} managers reachable on node ${node}`, timeoutMs, async () => {
        const { status, body } = await this.askManager<ApiNode[]>(node, '/nodes');
        if (status !== 200) return false;
        const ready = body.filter(({ Status }) => Status.State === 'ready').length;
        const reachable = body.filter(({ ManagerStatus }) => ManagerStatus?.Reachability === 'reachable');
        return ready === nodes && reachable.length === managers.length;
      });
    }
  }

  /** Returns the leader's node number, from the first of these nodes that knows it. */
  async leader(nodes: readonly number[]): Promise<number> {
    for (const node of nodes) {
      const answer = await this.ask<ApiNode[]>(node, 'GET', '/nodes', { waitMs: 6_000 }).catch(
        () => undefined,
      );
      const leading = answer?.status === 200 && answer.body.find((each) => each.ManagerStatus?.Leader);
      if (leading) return Number(leading.Description.Hostname.replace('node-', ''));
    }
    throw new Error('no node names a leader');
  }

  managerPid(node: number): number {
    return Number(readFileSync(`/run/enxame/${this.name}/node-${node}/manager.pid`, 'utf8'));
  }

  agentPid(node: number): number {
    const mark = `/enxame/${this.name}/node-${node}/config.json`;
    for (const name of readdirSync('/proc').filter((entry) => /^\d+$/.test(entry))) {
      const line = readProcessFile(Number(name), 'cmdline');
      if (line.includes('/programs/agent.js') && line.includes(mark)) return Number(name);
    }
    throw new Error(`node ${node} has no agent`);
  }

  async api<T>(method: string, path: string, body?: unknown): Promise<{ status: number; body: T }> {
    const args = [
      '-s',
      '--max-time',
      '30',
      '--unix-socket',
      this.socket,
      '-X',
      method,
      '-w',
      '\n%{http_code}',
      `http://d${path}`,
    ];
    if (body !== undefined)
      args.push(
        '-H',
        'Content-Type: application/json',
        '-d',
        typeof body === 'string' ? body : JSON.stringify(body),
      );
    const result = await run('curl', args);
    const cut = result.stdout.lastIndexOf('\n');
    const text = result.stdout.slice(0, cut);
    return { status: Number(result.stdout.slice(cut + 1)), body: (text ? JSON.parse(text) : undefined) as T };
  }

  /**
   * Runs the demo as a service with a published port. Resolves as soon as the port answers. The CLI would take five
   * seconds longer, because it monitors the running tasks for a while.
   */
  async serveDemo(
    name: string,
    { port, replicas, options = [], version = '1', host = '127.0.0.1' }: DemoService,
  ): Promise<void> {
    const size = ['--replicas', String(replicas), '--publish', `${port}:8080`];
    const create = ['service', 'create', '--detach', '--name', name, ...size, ...options];
    await this.docker([...create, `enxame/demo:${version}`]);
    await this.allRunning(name, replicas, 60_000);
    await eventually(`port ${port}`, 20_000, async () => {
      const url = `http://${host}:${port}/`;
      return (await run('curl', ['-sS', '--max-time', '5', url])).code === 0;
    });
  }

  /** Scales the service, and waits until the new tasks are running and the surplus tasks have stopped. */
  async scale(service: string, count: number): Promise<void> {
    await this.docker(['service', 'scale', '--detach', `${service}=${count}`]);
    await eventually(`${count} tasks of ${service} and no other`, 60_000, async () => {
      const tasks = (await this.tasks(service)).filter(({ Status }) => !endStates.has(Status.State));
      const isSettled = ({ DesiredState, Status }: ApiTask): boolean =>
        DesiredState === 'running' && Status.State === 'running';
      return tasks.length === count && tasks.every(isSettled);
    });
  }

  /** Waits until exactly `count` tasks of the service are running. */
  allRunning(service: string, count: number, timeoutMs = 30_000): Promise<ApiTask[]> {
    return eventually(`${count} running tasks of ${service}`, timeoutMs, async () => {
      const running = (await this.tasks(service)).filter(
        (task) => task.Status.State === 'running' && task.DesiredState === 'running',
      );
      return running.length === count ? running : undefined;
    });
  }
}

const endStates = new Set(['complete', 'shutdown', 'failed', 'rejected', 'remove', 'orphaned']);

export function readProcessFile(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    // The process has exited.
    return '';
  }
}

function parsed(body: string): unknown {
  return body === '' ? undefined : (JSON.parse(body) as unknown);
}

export interface DemoService {
  port: number;
  replicas: number;
  /** Options for `docker service create`. */
  options?: readonly string[];
  version?: '1' | '2' | 'bad';
  /** The host on which the published port is polled. */
  host?: string;
}

export interface ApiNode {
  ID: string;
  Description: { Hostname: string };
  Status: { State: string };
  ManagerStatus?: { Leader?: boolean; Reachability: string };
}

export interface ApiTask {
  ID: string;
  Slot?: number;
  NodeID: string;
  DesiredState: string;
  Spec: { ContainerSpec: { Image: string } };
  Status: {
    State: string;
    Err?: string;
    Message: string;
    ContainerStatus?: { ContainerID: string; PID: number; ExitCode?: number };
  };
}
