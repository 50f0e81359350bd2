/** Brings HAProxy to a configuration: by commands where that is possible, else by a reload. Calls must not overlap. */
import { taskOfServer } from '#libs/gateway';
import type { Log } from '#libs/log';
import { describeError } from '#libs/model';
import { firstRefusal, planCommands, withServersOf } from './commands.js';
import type { Configuration, GatewayFolder } from './gateway-folder.js';
import { RefusedConfiguration, until, type Haproxy } from './haproxy.js';
import { limitOldWorkers } from './old-workers.js';
import { readRequests } from './requests-in-flight.js';

/** More commands take longer than a reload. */
const commandsMax = 2_000;
/** Changes that follow a reload within this time share the next one. */
const reloadPauseMsMin = 200;
const refusedRetryMs = 10_000;
/** For the requests in flight when the gateway is turned off. */
const finishMsMax = 5_000;

export class HaproxyUpdater {
  readonly #haproxy: Haproxy;
  readonly #folder: GatewayFolder;
  readonly #log: Log;
  /** What the current worker has. Absent: none runs, or an earlier agent configured it. */
  #loaded: Configuration | undefined;
  #retired = new Set<string>();
  #refused: { structure: string; error: unknown; retryAtMs: number } | undefined;
  #nextReloadAtMs = 0;

  constructor(haproxy: Haproxy, folder: GatewayFolder, log: Log) {
    this.#haproxy = haproxy;
    this.#folder = folder;
    this.#log = log;
  }

  get loaded(): Configuration | undefined {
    return this.#loaded;
  }

  get hasRetiredServers(): boolean {
    return this.#retired.size > 0;
  }

  /** How long to wait for further changes before `update` is called with this one. */
  pauseMsBefore({ state }: Configuration): number {
    return state.structure === this.#loaded?.state.structure ? 0 : this.#nextReloadAtMs - performance.now();
  }

  /** If it rejects, HAProxy keeps the routes that it had, but follows the changes of their tasks. */
  async update(wanted: Configuration): Promise<void> {
    const loaded = this.#loaded;
    if (loaded?.state.structure === wanted.state.structure && (await this.#change(loaded, wanted))) return;
    try {
      await this.#load(wanted);
    } catch (error) {
      if (loaded !== undefined) {
        const fallback = { ...loaded, state: withServersOf(loaded.state, wanted.state) };
        if (!(await this.#change(loaded, fallback))) await this.#load(fallback).catch(() => undefined);
      }
      throw error;
    }
  }

  /** Deletes the servers of tasks that have left. HAProxy refuses those that still have requests. */
  async deleteRetired(busyTaskIds: readonly string[]): Promise<void> {
    const busy = new Set(busyTaskIds);
    const idle = [...this.#retired].filter(
      (server) => !busy.has(taskOfServer(server.split('/')[1]!)!.taskId),
    );
    const answers = await this.#haproxy.send(idle.map((server) => `del server ${server}`));
    idle.forEach((server, index) => {
      if (/^(?:Server deleted|No such server)/.test(answers[index] ?? '')) this.#retired.delete(server);
    });
  }

  async stop(): Promise<void> {
    const isIdle = async (): Promise<boolean> =>
      (await readRequests(this.#haproxy).catch(() => [])).length === 0;
    await this.#haproxy.stop(async () => void (await until(finishMsMax, isIdle)));
    this.#loaded = undefined;
    this.#refused = undefined;
    this.#retired.clear();
  }

  /** False: it takes a reload. */
  async #change(from: Configuration, to: Configuration): Promise<boolean> {
    const { commands, retired } = planCommands(from, to, this.#retired);
    if (!this.#haproxy.isRunning || commands.length > commandsMax) return false;
    const refusal = await this.#haproxy.send(commands).then(firstRefusal, describeError);
    if (refusal !== undefined) {
      this.#log('warn', 'HAProxy refused a command; reloading it instead', { reason: refusal });
      return false;
    }
    this.#loaded = to;
    this.#retired = retired;
    return true;
  }

  async #load(wanted: Configuration): Promise<void> {
    const { structure } = wanted.state;
    const startedAtMs = performance.now();
    const refused = this.#refused;
    if (this.#haproxy.isRunning && refused?.structure === structure && startedAtMs < refused.retryAtMs)
      throw refused.error;
    this.#folder.writeConfiguration(wanted);
    try {
      await this.#haproxy.load();
    } catch (error) {
      if (error instanceof RefusedConfiguration)
        this.#refused = { structure, error, retryAtMs: startedAtMs + refusedRetryMs };
      // It hangs. The next attempt starts a new one.
      else await this.#haproxy.kill();
      throw error;
    }
    this.#loaded = wanted;
    this.#retired.clear();
    const nowMs = performance.now();
    this.#nextReloadAtMs = nowMs + Math.max(reloadPauseMsMin, nowMs - startedAtMs);
    const cut = (await limitOldWorkers(this.#haproxy)).filter(({ hasRequests }) => hasRequests);
    if (cut.length > 0)
      this.#log('warn', 'too many old HAProxy workers; closed the connections of the oldest', {
        workers: cut.length,
      });
  }
}
