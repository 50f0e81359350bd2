/**
 * Applies a configuration to HAProxy, with runtime commands if possible and otherwise with a reload. Calls must not
 * overlap.
 */
import { taskOfServer } from '#libs/gateway';
import type { Log } from '#libs/log';
import { describeError } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { firstRefusal, planCommands, withServersOf, type Plan } from './commands.js';
import type { Configuration, GatewayFolder } from './gateway-folder.js';
import { RefusedConfiguration, type Haproxy } from './haproxy.js';
import { limitOldWorkers } from './old-workers.js';
import { readRequests } from './requests-in-flight.js';
import { until } from '../node/until.js';

/** Above this number, the commands would take longer than a reload. */
const commandsMax = 2_000;
/** Changes that follow a reload within this time share the next one. */
const reloadPauseMsMin = 200;
const refusedRetryMs = 10_000;
/** The pause between starting a hold and removing servers, so that requests that just missed the hold get a server. */
const holdNoticeMs = 20;
/** How long requests in flight may take to finish when the gateway is turned off. */
const finishMsMax = 5_000;

export class HaproxyUpdater {
  readonly #haproxy: Haproxy;
  readonly #folder: GatewayFolder;
  readonly #log: Log;
  /** The current worker's configuration. Undefined if no worker is running, or if an earlier agent configured it. */
  #loaded: Configuration | undefined;
  /** A command failed, so the worker may differ from `#loaded`. */
  #needsReload = false;
  #retired = new Set<string>();
  #refused: { key: string; error: unknown; retryAtMs: number } | undefined;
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

  /** Returns how long to wait for further changes before calling `update` with this configuration. */
  pauseMsBefore({ state }: Configuration): number {
    return state.structure === this.#loaded?.state.structure ? 0 : this.#nextReloadAtMs - performance.now();
  }

  /** If this rejects, HAProxy keeps its previous routes, but still gets the changes to their tasks. */
  async update(wanted: Configuration): Promise<void> {
    const loaded = this.#loaded;
    const isChangeable = this.#haproxy.isRunning && !this.#needsReload;
    if (isChangeable && loaded?.state.structure === wanted.state.structure) {
      const plan = planCommands(loaded, wanted, this.#retired);
      if (plan.commands.length <= commandsMax && (await this.#send(plan))) {
        this.#loaded = wanted;
        return;
      }
    }
    try {
      await this.#load(wanted);
    } catch (error) {
      if (loaded !== undefined) await this.#fallBack(loaded, wanted);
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

  /** Returns false if any command failed. */
  async #send({ commands, holdCommands, retired }: Plan): Promise<boolean> {
    const send = (some: string[]) => this.#haproxy.send(some).then(firstRefusal, describeError);
    let refusal = await send(commands.slice(0, holdCommands));
    if (holdCommands !== undefined) {
      await sleep(holdNoticeMs);
      const later = await send(commands.slice(holdCommands));
      refusal ??= later;
    }
    this.#retired = retired;
    if (refusal === undefined) return true;
    this.#log('warn', 'HAProxy refused a command; reloading HAProxy to apply the change', {
      reason: refusal,
    });
    this.#needsReload = true;
    return false;
  }

  async #fallBack(loaded: Configuration, wanted: Configuration): Promise<void> {
    const fallback = { ...loaded, state: withServersOf(loaded.state, wanted.state) };
    // Ignore a failure here, because the caller reports the first one, which says more.
    if (!this.#haproxy.isRunning) return this.#load(fallback).catch(() => undefined);
    // Some of these commands may have been sent already, but commands that change servers are safe to repeat.
    await this.#send(planCommands(loaded, fallback, this.#retired));
    this.#loaded = fallback;
  }

  async #load(wanted: Configuration): Promise<void> {
    const key = [wanted.state.structure, ...wanted.certificates.keys()].join();
    const startedAtMs = performance.now();
    const refused = this.#refused;
    if (this.#haproxy.isRunning && refused?.key === key && startedAtMs < refused.retryAtMs)
      throw refused.error;
    this.#folder.writeConfiguration(wanted);
    try {
      await this.#haproxy.load();
    } catch (error) {
      if (error instanceof RefusedConfiguration)
        this.#refused = { key, error, retryAtMs: startedAtMs + refusedRetryMs };
      // Reload again next time: the master may still carry out the unanswered reload, so the worker's configuration is
      // unknown.
      else this.#needsReload = true;
      throw error;
    }
    this.#loaded = wanted;
    this.#needsReload = false;

    this.#retired.clear();
    const nowMs = performance.now();
    this.#nextReloadAtMs = nowMs + Math.max(reloadPauseMsMin, nowMs - startedAtMs);
    // Ignore a failure to limit the old workers: the reload has succeeded, and the next one applies the limit again.
    const ended = await limitOldWorkers(this.#haproxy).catch(() => []);
    const cut = ended.filter(({ hasRequests }) => hasRequests);
    if (cut.length > 0)
      this.#log('warn', 'too many old HAProxy workers; closed the connections of the oldest workers', {
        workers: cut.length,
      });
  }
}
