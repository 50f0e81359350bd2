/** Runs each plugin in a container that outlives the agent and is restarted when it exits. */
import { describeError, EnxameError, type ContainerId } from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { existsSync } from 'node:fs';
import { mkdir, realpath, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { devicesOf } from '../containers/request/security.js';
import {
  containerOfPlugin,
  dockerPlugins,
  logFolder,
  socketFolder,
  type PluginPlaces,
} from './plugin-container.js';
import type { PluginDisk, PluginRecord } from './plugin-disk.js';
import { isUp } from '../events/container-lookup.js';
import { once } from 'node:events';

const listenMsMax = 10_000;
const listenStepMs = 20;
/** Stop waiting for a plugin's socket once it has been restarted this often. */
const restartsMax = 5;

export interface PluginRunnerOptions {
  runtime: ContainerRuntime;
  disk: PluginDisk;
  nowMs(): number;
}

export class PluginRunner {
  readonly #options: PluginRunnerOptions;

  constructor(options: PluginRunnerOptions) {
    this.#options = options;
  }

  socketOf({ id, config }: PluginRecord): string {
    return join(socketFolder, id, config.Interface.Socket);
  }

  #placesOf(record: PluginRecord): PluginPlaces {
    const { disk } = this.#options;
    return {
      root: disk.rootOf(record),
      run: join(socketFolder, record.id),
      logs: join(logFolder, record.id),
      propagated: disk.propagatedOf(record),
      // On a machine that had Docker, plugins already keep their state in its directory.
      state: existsSync(dockerPlugins) ? dockerPlugins : disk.stateFolder,
    };
  }

  /**
   * Maps a path in the plugin to the node. Throws `failed-precondition` if it leads outside the plugin, which would
   * expose the node's files.
   */
  async pathOnNode(record: PluginRecord, path: string): Promise<string> {
    const { root, logs, propagated } = this.#placesOf(record);
    const shared = record.config.PropagatedMount.replace(/\/+$/, '');
    const isShared = shared !== '' && (path === shared || path.startsWith(`${shared}/`));
    const [mountPoint, folder] = path.startsWith(`${logFolder}/`)
      ? [logFolder, logs]
      : isShared
        ? [shared, propagated]
        : ['', root];
    const asked = join(folder, path.slice(mountPoint.length));
    // Accept a path that cannot be resolved, because a volume's directory exists only while the volume is mounted.
    const found = await realpath(asked).catch(() => asked);
    if (found === folder || found.startsWith(`${folder}/`)) return found;
    throw new EnxameError(
      'failed-precondition',
      `the path ${JSON.stringify(path)} in plugin ${record.name} leads outside the plugin's file system`,
    );
  }

  isRunning({ id }: Pick<PluginRecord, 'id'>): boolean {
    return this.#stateOf(id)?.phase === 'running';
  }

  #stateOf(id: string): ContainerState | undefined {
    return this.#options.runtime.plugins().find(({ config }) => config.id === id);
  }

  /** Resolves when the plugin is listening on its socket. If it rejects, the plugin may still be running. */
  async start(record: PluginRecord): Promise<void> {
    const { runtime, disk, nowMs } = this.#options;
    const places = this.#placesOf(record);
    await this.#removeContainer(record.id);
    await mkdir(places.run, { recursive: true, mode: 0o700 });
    await mkdir(places.logs, { recursive: true, mode: 0o700 });
    await mkdir(places.state, { recursive: true, mode: 0o700 });
    await rm(this.socketOf(record), { force: true });
    if (record.config.PropagatedMount !== '') await disk.share(record);
    const devices = devicesOf(
      record.settings.Devices.map(({ Path }) => ({ PathOnHost: Path ?? '', PathInContainer: Path ?? '' })),
    );
    const config = containerOfPlugin(record, places, { devices, createdAtMs: nowMs() });
    await runtime.create(config);
    await runtime.run(config.id);
    await this.#listening(record);
  }

  async #listening(record: PluginRecord): Promise<void> {
    const { nowMs } = this.#options;
    const until = nowMs() + listenMsMax;
    for (;;) {
      try {
        const socket = connect({ path: this.socketOf(record) });
        await once(socket, 'connect');
        socket.destroy();
        return;
      } catch (cause) {
        const restarts = this.#stateOf(record.id)?.restartCount ?? 0;
        if (nowMs() < until && restarts < restartsMax) {
          await new Promise((resolve) => setTimeout(resolve, listenStepMs));
          continue;
        }
        const said = await this.#lastWords(record.id);
        throw new EnxameError(
          'failed-precondition',
          `cannot connect to the socket of plugin ${record.name}: ${describeError(cause)}${said === '' ? '' : `; the plugin's output: ${said}`}`,
          { cause },
        );
      }
    }
  }

  async #lastWords(id: string): Promise<string> {
    const query = { follow: false, stdout: true, stderr: true, tail: 3 };
    const said: string[] = [];
    for await (const lines of this.#options.runtime.logs(id as ContainerId, query))
      said.push(...lines.map(({ data }) => data.toString('utf8').trim()));
    return said.join(' / ');
  }

  async stop(record: PluginRecord): Promise<void> {
    await this.#removeContainer(record.id);
    await this.#options.disk.unshare(record);
    for (const folder of [join(socketFolder, record.id), join(logFolder, record.id)])
      await rm(folder, { recursive: true, force: true });
  }

  /**
   * Removes the containers of plugins that are not `wanted`. They remain if the agent was killed while disabling or
   * removing a plugin.
   */
  async removeOthers(wanted: ReadonlySet<string>): Promise<void> {
    for (const { config } of this.#options.runtime.plugins())
      if (!wanted.has(config.id)) await this.#removeContainer(config.id);
  }

  async #removeContainer(id: string): Promise<void> {
    const { runtime } = this.#options;
    const state = this.#stateOf(id);
    if (state === undefined) return;
    if (isUp(state)) await runtime.stop(state.config.id);
    await runtime.remove(state.config.id);
  }
}
