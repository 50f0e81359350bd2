/** The HTTPS port of this manager: open while the cluster has a token, or a way to log in for one. */
import { Turns } from '#libs/concurrency';
import { createApiServer, keepAliveDelayMs, type ApiServer } from '#libs/docker-api';
import type { Log } from '#libs/log';
import {
  describeError,
  EnxameError,
  joinHostPort,
  publicApiPort,
  sharedBy,
  type ClusterStore,
  type NodeConfig,
  type FaultDomains,
} from '#libs/model';
import { signingCa } from '#libs/pki';
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { once } from 'node:events';
import { createServer as createPlainServer } from 'node:http';
import { createServer, type Server, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { clockToken, configToken, faultsToken, logToken, storeToken } from '../../../api/edge/providers.js';
import type { Clock } from '../../../timing/clock.js';
import { tokenTable } from '../token-table.js';
import { tlsSettings } from './server-certificate.js';
import { TokenGate } from './token-gate.js';
import { createSecureContext, type SecureContext } from 'node:tls';
import { hasLogins, managerName, providerOf } from '../../logins/login-tables.js';

const checkIntervalMs = 1_000;
/** Picks up new addresses of the machine and renewed certificate files. */
const certificateRefreshMs = 10 * 60_000;
/** Anybody can connect, so limit the file descriptors and memory that this port may use. */
const limits = { maxConnections: 2_000, maxHeaderSize: 128 * 1024 };
const handshakeWaitMs = 10_000;

interface OpenPort {
  api: ApiServer;
  server: Server;
  loopbackUrl?: string;
  /** The CA certificates that the server's certificate was last issued under, and when it was issued. */
  issuedFor: string;
  issuedAtMs: number;
}

@Injectable()
export class HttpsListener implements OnModuleInit, OnModuleDestroy {
  readonly #turns = new Turns();
  /** The port outlives the request that created the first token, so it must not join that request's fault domain. */
  readonly #shared: { open(): Promise<void> };
  #port: OpenPort | undefined;
  #timer: NodeJS.Timeout | undefined;
  #unwatch: (() => void) | undefined;
  #forGateways: SecureContext | undefined;
  #isStopped = false;
  #lastProblem: string | undefined;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
    @Inject(faultsToken) private readonly faults: FaultDomains,
    @Inject(TokenGate) private readonly gate: TokenGate,
  ) {
    this.#shared = sharedBy(faults, { open: () => this.#turns.take(() => this.#open()) });
  }

  onModuleInit(): void {
    const open = (): void => void this.update().catch((error: unknown) => this.#report(error));
    this.#unwatch = this.store.watch(({ changes }) => {
      if (changes.some(({ table }) => table === tokenTable.name)) open();
    });
    // Close the port from the timer, not the watcher, so that the response to removing the last token can be sent.
    this.#timer = setInterval(
      () => (this.#isWanted() ? open() : void this.#closeUnwanted()),
      checkIntervalMs,
    );
    open();
  }

  onModuleDestroy(): Promise<void> {
    this.#isStopped = true;
    clearInterval(this.#timer);
    this.#unwatch?.();
    return this.#closeUnwanted();
  }

  /** Opens the port if there is a token, and refreshes its certificate when due. Resolves with its URL while it is open. */
  async update(): Promise<string | undefined> {
    await this.#shared.open();
    const { address, publicApi } = this.config;
    const bound = this.#port?.server.address() as AddressInfo | undefined;
    return (
      bound && `https://${joinHostPort(publicApi?.names?.[0] ?? publicApi?.address ?? address, bound.port)}`
    );
  }

  /** The same API without TLS, for a browser on this machine. Only local clusters have it. */
  get loopbackUrl(): string | undefined {
    return this.#port?.loopbackUrl;
  }

  #isWanted(): boolean {
    const view = this.store.view();
    return !this.#isStopped && (tokenTable.rows(view).size > 0 || hasLogins(view));
  }

  async #open(): Promise<void> {
    const { store, config, clock } = this;
    const { cluster } = store.view();
    if (cluster === undefined || !this.#isWanted()) return;
    const issuedAtMs = clock.nowMs();
    const loginHost = providerOf(store.view())?.host;
    const issuedFor = cluster.rootCa.certificatePem + signingCa(cluster).certificatePem + loginHost;
    const port = this.#port;
    if (port?.issuedFor === issuedFor && Math.abs(issuedAtMs - port.issuedAtMs) < certificateRefreshMs)
      return;
    const tls = await tlsSettings(config, cluster, issuedAtMs, loginHost);
    port?.server.setSecureContext(tls);
    this.#port = { ...(port ?? (await this.#listen(tls))), issuedFor, issuedAtMs };
    // Issue a separate certificate for the gateways, because they do not trust one from the settings.
    if (loginHost !== undefined)
      this.#forGateways = createSecureContext(
        await tlsSettings({ ...config, publicApi: {} }, cluster, issuedAtMs, managerName),
      );
    this.#lastProblem = undefined;
  }

  async #listen(tls: ServerOptions): Promise<Pick<OpenPort, 'api' | 'server' | 'loopbackUrl'>> {
    const { config, log, faults } = this;
    const { address: host, port = publicApiPort } = config.publicApi ?? {};
    const server = createServer({
      ...tls,
      SNICallback: (name, use) => use(null, name === managerName ? this.#forGateways : undefined),
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: handshakeWaitMs,
      // A client without input closes its write side at once, but keeps reading.
      allowHalfOpen: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveDelayMs,
    } as ServerOptions);
    const api = createApiServer({
      routes: [],
      before: (exchange) => this.gate.answer(exchange).then(() => true),
      log: (error, request) => log('error', 'request failed', { request, error }),
      faults,
    });
    api.attach(server);
    Object.assign(server, limits);
    await once(server.listen({ host, port }), 'listening').catch((cause: unknown) => {
      const message = `cannot open port ${port} on ${config.nodeName}: ${describeError(cause)}. Free the port or change the api-addr setting`;
      throw new EnxameError('conflict', message, { cause });
    });
    server.on('error', (error) => this.#report(error));
    log('info', 'HTTPS API open', { address: host, port });
    return { api, server, loopbackUrl: await this.#listenOnLoopback(api) };
  }

  async #listenOnLoopback(api: ApiServer): Promise<string | undefined> {
    const port = this.config.publicApi?.loopbackPort;
    if (port === undefined) return undefined;
    const server = createPlainServer();
    api.attach(server);
    Object.assign(server, limits);
    server.on('error', (error) => this.#report(error));
    // If the port is taken, login links name the HTTPS port instead.
    return once(server.listen({ host: '127.0.0.1', port }), 'listening').then(
      () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      () => undefined,
    );
  }

  #closeUnwanted(): Promise<void> {
    return this.#turns.take(async () => {
      const port = this.#port;
      if (port === undefined || this.#isWanted()) return;
      this.#port = undefined;
      await port.api.close();
      this.log('info', 'HTTPS API closed');
    });
  }

  /** Logs a lasting problem once. */
  #report(error: unknown): void {
    const problem = describeError(error);
    if (problem !== this.#lastProblem) this.log('error', 'the HTTPS API has a problem', { error });
    this.#lastProblem = problem;
  }
}
