/** The image, network and containers of one self-test. They are created through the node's own API, exactly like a user's. */
import { send } from '#libs/http';
import { execFile } from 'node:child_process';
import { basename, dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { checkProbeExit, probeLifeSeconds, probePort } from './probe.js';

const repository = 'enxame-self-test';
/** Only a hung node takes this long. */
const callTimeoutMs = 300_000;
const pollPauseMs = 50;
const memoryLimitMiB = 32;
const killedExitCode = 137;

/** Tests of what real images do when they start. The probe has a command for each. */
export const startSteps = ['user', 'signal', 'shared-memory', 'memory-limit'] as const;

export class TestContainer {
  readonly name: string;
  readonly #id: string;
  readonly #socket: string;
  readonly #probePath: string;

  /** `id` is also the token that the container answers with. */
  constructor(id: string, { socket, probePath }: { socket: string; probePath: string }) {
    this.name = `${repository}-${id}`;
    this.#id = id;
    this.#socket = socket;
    this.#probePath = probePath;
  }

  async createImage(): Promise<void> {
    const files = ['-C', dirname(this.#probePath), basename(this.#probePath)];
    const options = { encoding: 'buffer', maxBuffer: 16 * 1024 * 1024 } as const;
    const { stdout } = await promisify(execFile)('tar', ['-c', '--owner=0', '--group=0', ...files], options);
    const progress = await this.#call(
      'POST',
      `/images/create?fromSrc=-&repo=${repository}&tag=${this.#id}`,
      stdout,
    );
    for (const line of progress.split('\n').filter((one) => one.trim() !== '')) {
      const { error } = JSON.parse(line) as { error?: string };
      if (error !== undefined) throw new Error(error);
    }
  }

  async createNetwork(): Promise<void> {
    // With this option the network is routed, like those of services, instead of being a Linux bridge that rp_filter
    // would not affect.
    const Options = { 'com.docker.network.bridge.enable_icc': 'false' };
    await this.#call('POST', '/networks/create', { Name: this.name, Driver: 'bridge', Options });
  }

  /** Returns the published port. An empty `hostAddress` means the node's default. */
  async start(hostAddress: string): Promise<number> {
    const port = `${probePort}/tcp`;
    await this.#call('POST', `/containers/create?name=${this.name}`, {
      Image: `${repository}:${this.#id}`,
      Cmd: [this.#program, 'serve', `${probePort}`, this.#id, `${probeLifeSeconds}`],
      ExposedPorts: { [port]: {} },
      HostConfig: {
        NetworkMode: this.name,
        PortBindings: { [port]: [{ HostIp: hostAddress, HostPort: '' }] },
        // Override the node's default log driver and DNS servers, which may be outside the cluster.
        LogConfig: { Type: 'none' },
        Dns: ['127.0.0.1'],
      },
    });
    await this.#call('POST', `/containers/${this.name}/start`);
    const { NetworkSettings } = JSON.parse(await this.#call('GET', `/containers/${this.name}/json`)) as {
      NetworkSettings: { Ports: Record<string, { HostPort: string }[] | null> | null };
    };
    const published = NetworkSettings.Ports?.[port]?.[0]?.HostPort;
    if (published === undefined) throw new Error('the test container exited immediately');
    return Number(published);
  }

  /** Runs the probe inside the container; throws if it fails. */
  async probe(...args: (string | number)[]): Promise<void> {
    const exec = { Cmd: [this.#program, ...args.map(String)] };
    const { Id } = JSON.parse(await this.#call('POST', `/containers/${this.name}/exec`, exec)) as {
      Id: string;
    };
    await this.#call('POST', `/exec/${Id}/start`, { Detach: true });
    for (
      const deadline = performance.now() + callTimeoutMs;
      performance.now() < deadline;
      await sleep(pollPauseMs)
    ) {
      const state = JSON.parse(await this.#call('GET', `/exec/${Id}/json`)) as {
        Running: boolean;
        ExitCode: number | null;
      };
      if (!state.Running && state.ExitCode !== null) return checkProbeExit(state.ExitCode);
    }
    throw new Error(`the self-test program did not exit within ${callTimeoutMs / 1000} s`);
  }

  /** Runs a step as the main process of a container of its own; throws if it fails. */
  async runStep(step: (typeof startSteps)[number], timeoutSeconds: number): Promise<void> {
    const isLimited = step === 'memory-limit';
    const Memory = isLimited ? memoryLimitMiB * 1024 ** 2 : 0;
    const path = `/containers/${this.#stepName}`;
    await this.#call('POST', `/containers/create?name=${this.#stepName}`, {
      Image: `${repository}:${this.#id}`,
      Cmd: [this.#program, step, ...(isLimited ? [`${memoryLimitMiB}`] : []), `${timeoutSeconds}`],
      HostConfig: { NetworkMode: 'none', LogConfig: { Type: 'none' }, Memory, MemorySwap: Memory },
    });
    try {
      await this.#call('POST', `${path}/start`);
      const { StatusCode } = JSON.parse(await this.#call('POST', `${path}/wait`)) as { StatusCode: number };
      if (!isLimited || StatusCode !== killedExitCode) checkProbeExit(StatusCode);
    } finally {
      await this.#removeIfPresent(path, '?force=1');
    }
  }

  get #stepName(): string {
    return `${this.name}-step`;
  }

  /** Removes the test's containers, network and image, as far as they exist. */
  async remove(): Promise<void> {
    await this.#removeIfPresent(`/containers/${this.#stepName}`, '?force=1');
    await this.#removeIfPresent(`/containers/${this.name}`, '?force=1');
    await this.#removeIfPresent(`/networks/${this.name}`);
    await this.#removeIfPresent(`/images/${repository}:${this.#id}`);
  }

  async #removeIfPresent(path: string, query = ''): Promise<void> {
    await this.#call('DELETE', path + query).catch((error: unknown) => {
      if (!(error instanceof NotFound)) throw error;
    });
  }

  get #program(): string {
    return `/${basename(this.#probePath)}`;
  }

  async #call(method: string, path: string, body?: Buffer | object): Promise<string> {
    const isArchive = Buffer.isBuffer(body);
    const response = await send({
      socketPath: this.#socket,
      method,
      path,
      timeoutMs: callTimeoutMs,
      body: isArchive || body === undefined ? body : JSON.stringify(body),
      headers: { 'content-type': isArchive ? 'application/x-tar' : 'application/json' },
    });
    const answer = await text(response);
    if ((response.statusCode ?? 500) < 400) return answer;
    const { message } = JSON.parse(answer) as { message: string };
    throw response.statusCode === 404 ? new NotFound(message) : new Error(message);
  }
}

class NotFound extends Error {}
