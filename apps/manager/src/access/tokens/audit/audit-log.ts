/**
 * Records changes and refused requests in the replicated store and in this manager's log. Nothing is recorded in a cluster
 * without tokens, where every caller is root.
 */
import { Reconciler } from '#libs/concurrency';
import type { Exchange } from '#libs/docker-api';
import { throttled, type Log } from '#libs/log';
import type { ClusterStore, Draft, IdSource, NodeConfig } from '#libs/model';
import { Inject, Injectable, type OnApplicationShutdown, type OnModuleInit } from '@nestjs/common';
import { escape } from 'node:querystring';
import { setTimeout as sleep } from 'node:timers/promises';
import { clockToken, configToken, idSourceToken, logToken, storeToken } from '../../../api/edge/providers.js';
import { ApiRouter } from '../../../api/routing/api-router.js';
import { authorHeader } from '../../../timing/authorship.js';
import { privatePrefix } from '../../../api/routing/declarations.js';
import { authorOf, type Access } from '../../../api/routing/index.js';
import type { Clock } from '../../../timing/clock.js';
import { tokenTable } from '../token-table.js';
import { auditTable, type AuditEntry } from './audit-table.js';

/** Set on a request that the token gate passes to the agent, which may send it back to a manager's private socket. */
export const recordedHeader = 'x-enxame-audited';

/** The number of entries buffered while there is no quorum. Further entries are only in the manager's log. */
const pendingMax = 1_000;
/** Entries are written in batches, so that a busy client does not double the number of Raft entries. */
const batchIntervalMs = 200;
const shutdownWaitMs = 1_000;
const textLengthMax = 300;

@Injectable()
export class AuditLog implements OnModuleInit, OnApplicationShutdown {
  readonly #pending = new Set<Draft<AuditEntry>>();
  /** Requests for a plan, which change nothing although they may be a POST. */
  readonly #plans = new WeakSet<Access>();
  readonly #writer: Reconciler;
  #lastSequence = 0;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(logToken) private readonly log: Log,
    @Inject(ApiRouter) private readonly router: ApiRouter,
  ) {
    const warn = throttled(log);
    this.#writer = new Reconciler({
      name: 'audit log',
      run: () => this.#write().then(() => batchIntervalMs),
      retryMs: { first: 500, max: 5_000 },
      failed: (error) => warn('warn', 'cannot store the audit log; retrying', { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  onModuleInit(): void {
    this.#writer.start();
    this.router.observe((exchange, access, route) => {
      if (route.path.endsWith('/plan')) this.#plans.add(access);
      const isRecorded = access.token !== undefined || recordedHeader in exchange.request.headers;
      if (!isRecorded && isChange(exchange) && !exchange.path.startsWith(privatePrefix))
        this.follow(exchange, access);
    });
  }

  async onApplicationShutdown(): Promise<void> {
    const written = this.#writer.stop().then(() => this.#write());
    await Promise.race([written.catch(() => undefined), sleep(shutdownWaitMs, undefined, { ref: false })]);
  }

  /** Stored entries and this manager's unwritten ones, newest first. */
  entries(): Readonly<Draft<AuditEntry>>[] {
    const all = [...auditTable.rows(this.store.view()).all(), ...this.#pending];
    return [...new Map(all.map((entry) => [entry.id, entry])).values()].sort((a, b) =>
      a.id < b.id ? 1 : -1,
    );
  }

  /** Records the request when it ends, if it was a change or was refused. */
  follow(exchange: Exchange, access: Access, address?: string): void {
    const { request, response, signal } = exchange;
    if (access.token) request.headers[authorHeader] = escape(authorOf(access));
    const atMs = this.clock.nowMs();
    const hadTokens = access.token !== undefined || this.#hasTokens();
    const record = (): void => {
      response.off('finish', record);
      signal.removeEventListener('abort', record);
      if (access.audit.isRepeat) return;
      const status = response.headersSent ? response.statusCode : exchange.upgrade ? 101 : 0;
      const isWanted = status === 403 || (isChange(exchange) && !this.#plans.has(access));
      if (!isWanted || !(hadTokens || this.#hasTokens())) return;
      const entry = {
        atMs,
        token: access.token?.name,
        role: access.role,
        address,
        manager: this.config.nodeName,
        method: request.method ?? '',
        path: exchange.path.slice(0, textLengthMax),
        object: access.audit.object?.slice(0, textLengthMax),
        status,
        refusal: access.audit.refusal?.slice(0, textLengthMax),
      };
      this.log('info', 'audit', entry);
      if (this.#pending.size < pendingMax) this.#pending.add({ id: this.#idAt(atMs), ...entry });
      this.#writer.kick('new entry');
    };
    access.audit.recordNow = record;
    response.once('finish', record);
    signal.addEventListener('abort', record, { once: true });
  }

  /** The sequence number keeps the order of this manager's requests within one millisecond. */
  #idAt(atMs: number): string {
    this.#lastSequence = Math.max(this.#lastSequence + 1, atMs * 1_000);
    return `${String(this.#lastSequence).padStart(17, '0')}-${this.newId<never>()}`;
  }

  #hasTokens(): boolean {
    return tokenTable.rows(this.store.view()).size > 0;
  }

  async #write(): Promise<void> {
    const batch = [...this.#pending];
    // A write that timed out may have been applied after all.
    const stored = auditTable.rows(this.store.view());
    const missing = batch.filter(({ id }) => stored.get(id) === undefined);
    if (missing.length > 0) await this.store.propose(missing.map((entry) => auditTable.put(entry)));
    for (const entry of batch) this.#pending.delete(entry);
  }
}

/** Resizing a terminal is a POST, but changes nothing worth recording. */
function isChange({ request, path }: Exchange): boolean {
  return (
    !['GET', 'HEAD', 'OPTIONS'].includes(request.method ?? '') &&
    !/^\/(exec|containers)\/[^/]+\/resize$/.test(path)
  );
}
