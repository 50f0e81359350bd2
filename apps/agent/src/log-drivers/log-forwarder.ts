/**
 * Forwards the logs of containers whose log driver is syslog, journald, gelf, fluentd or a plugin. The local log file
 * is the buffer. So a container never waits for a server, and `docker logs` still works. If a server is down for so
 * long that lines are rotated away, they are lost.
 */
import { machineCas } from '#libs/http';
import { Backoff } from '#libs/concurrency';
import type { LogDestination } from '#libs/docker-api';
import type { ContainerId, FaultDomains } from '#libs/model';
import type { ContainerConfig, ContainerRuntime, NodePlugins } from '#libs/runtime';
import { throttled, type Log } from '#libs/log';
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ConnectionOptions } from 'node:tls';
import { logAttributes, logDestination } from '../engine/containers/request/log-attributes.js';
import { connectionTo } from './connection.js';
import type { DatagramRelay } from './datagram-relay.js';
import { encoderOf } from './encoder.js';
import { messagesOf, tagOf, type LogMessage, type LogSource } from './log-message.js';
import { openPluginLog } from './plugin.js';
import { LogPositions } from './log-positions.js';

const retryMs = { firstMs: 500, maxMs: 15_000 };
/** How long the removal of an exited container may wait for its last lines to be sent. */
const lastLinesWaitMs = 5_000;

export interface LogForwarderOptions {
  runtime: Pick<ContainerRuntime, 'get' | 'list' | 'logs' | 'watch'>;
  stateDir: string;
  datagrams: DatagramRelay;
  plugins: Pick<NodePlugins, 'logs' | 'managed'>;
  log: Log;
  /** Each container's log is forwarded in its own fault domain. */
  faults: FaultDomains;
}

export class LogForwarder {
  readonly #options: LogForwarderOptions;
  readonly #log: Log;
  readonly #positions: LogPositions;
  readonly #running = new Map<ContainerId, { abort: AbortController; done: Promise<void> }>();
  #unwatch: (() => void) | undefined;

  constructor(options: LogForwarderOptions) {
    this.#options = options;
    this.#log = throttled(options.log);
    this.#positions = new LogPositions(join(options.stateDir, 'log-positions.json'), (error) =>
      this.#log('warn', 'cannot record which log lines have been forwarded', { error }),
    );
  }

  /** Call it after the runtime has started. */
  start(): void {
    const { runtime } = this.#options;
    this.#unwatch = runtime.watch(({ type, id }) => {
      if (type === 'start') this.#follow(id);
      if (type === 'destroy') {
        this.#running.get(id)?.abort.abort();
        this.#positions.delete(id);
      }
    });
    for (const { config, phase } of runtime.list()) if (phase !== 'created') this.#follow(config.id);
  }

  stop(): void {
    this.#unwatch?.();
    for (const { abort } of this.#running.values()) abort.abort();
    if (this.#running.size > 0) this.#positions.save();
  }

  /** Resolves when an exited container's lines have been sent, or after a timeout. */
  async sent(id: ContainerId): Promise<void> {
    const done = this.#running.get(id)?.done;
    if (done !== undefined) await Promise.race([done, sleep(lastLinesWaitMs, undefined, { ref: false })]);
  }

  #follow(id: ContainerId): void {
    const config = this.#options.runtime.get(id)?.config;
    const destination = config && logDestination(config);
    if (config === undefined || destination === undefined) return;
    const before = this.#running.get(id)?.done;
    const abort = new AbortController();
    const done = (before ?? Promise.resolve())
      .then(() => this.#sendContained(config, destination, abort.signal))
      .catch((error: unknown) => {
        if (!abort.signal.aborted)
          this.#log('error', "cannot forward a container's log", { container: id, error });
      })
      .finally(() => {
        if (this.#running.get(id)?.done === done) this.#running.delete(id);
      });
    this.#running.set(id, { abort, done });
  }

  /**
   * An uncaught error ends the attempt and its connection. The next attempt resumes after the last line that was sent.
   */
  async #sendContained(
    config: ContainerConfig,
    destination: LogDestination,
    signal: AbortSignal,
  ): Promise<void> {
    while (!signal.aborted) {
      const fault = new AbortController();
      const domain = { kind: 'log', name: config.id, isOpen: () => true, faulted: () => fault.abort() };
      const attempt = AbortSignal.any([signal, fault.signal]);
      try {
        return await this.#options.faults.contain(domain, () => this.#send(config, destination, attempt));
      } catch (error) {
        if (!fault.signal.aborted) throw error;
      }
      await sleep(retryMs.maxMs, undefined, { signal });
    }
  }

  async #send(config: ContainerConfig, destination: LogDestination, signal: AbortSignal): Promise<void> {
    const encode = encoderOf(destination, sourceOf(config, destination.tag));
    const connection = connectionTo(destination.endpoint, {
      tls: () => tlsOf(destination),
      datagrams: this.#options.datagrams,
      plugin: (name) => openPluginLog(this.#options.plugins, name, config),
    });
    try {
      const backoff = new Backoff({ ...retryMs, fraction: Math.random });
      while (!signal.aborted) {
        try {
          for await (const { messages, time } of this.#unsent(config.id, signal)) {
            const encoded = messages.flatMap(encode);
            if (encoded.length > 0) await connection.send(encoded);
            this.#positions.set(config.id, time);
            backoff.reset();
          }
          return;
        } catch (error) {
          if (signal.aborted) return;
          const { driver, endpoint } = destination;
          this.#log('warn', 'log server unavailable; buffering lines', {
            container: config.name,
            driver,
            endpoint,
            error,
          });
        }
        await sleep(backoff.next(), undefined, { signal }).catch(() => undefined);
      }
    } finally {
      connection.close();
    }
  }

  /** Follows the log from the last line that was sent. `time` is that of a batch's last line. */
  async *#unsent(
    id: ContainerId,
    signal: AbortSignal,
  ): AsyncGenerator<{ messages: LogMessage[]; time: string }> {
    const last = this.#positions.get(id);
    const query = { follow: true, stdout: true, stderr: true, signal };
    const messageOf = messagesOf(id);
    for await (const lines of this.#options.runtime.logs(id, query)) {
      // Times always have nine decimals, so they can be compared as strings.
      const messages = lines.map(messageOf).filter(({ time }) => last === undefined || time > last);
      if (messages.length > 0) yield { messages, time: messages.at(-1)!.time };
    }
  }
}

function sourceOf(config: ContainerConfig, tag: string): LogSource {
  const source = {
    containerId: config.id,
    containerName: config.name,
    imageId: config.image.id,
    imageName: config.image.reference,
    command: config.argv.join(' '),
    createdAtMs: config.createdAtMs,
    hostname: hostname(),
  };
  return { ...source, tag: tagOf(tag, source), attributes: logAttributes(config) };
}

function tlsOf(destination: LogDestination): ConnectionOptions {
  if (destination.driver !== 'syslog') return {};
  const { ca, cert, key, skipVerify } = destination.tls;
  return {
    ca: ca === undefined ? machineCas() : readFileSync(ca),
    ...(cert === undefined ? {} : { cert: readFileSync(cert) }),
    ...(key === undefined ? {} : { key: readFileSync(key) }),
    rejectUnauthorized: !skipVerify,
  };
}
