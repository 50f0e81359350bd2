/** Keeps the audit log bounded by deleting its oldest entries. */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { LeaderLoop } from '../../api/routing/index.js';
import type { Clock } from '../../clock.js';
import type { Duty } from '../../leader-duties.js';
import { auditTable, type AuditEntry } from './audit-table.js';

/** Failed requests have their own limit: any token can cause them, and they must not push out the record of changes. */
export const auditEntriesMax = { changes: 5_000, failures: 1_000 };
const deletionsPerRunMax = 2_000;
const restMs = 1_000;

@Injectable()
@LeaderLoop()
export class AuditTrimmer implements Duty {
  readonly reconciler: Reconciler;
  #unwatch: (() => void) | undefined;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    this.reconciler = new Reconciler({
      name: 'audit log',
      run: () => this.#trim(),
      retryMs: { first: restMs, max: 30_000 },
      failed: (error) => log('warn', 'cannot trim the audit log', { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  start(): void {
    this.reconciler.start();
    this.#unwatch = this.store.watch(({ changes }) => {
      if (changes.some(({ table }) => table === auditTable.name))
        this.reconciler.kick('the audit log changed');
    });
  }

  stop(): Promise<void> {
    this.#unwatch?.();
    return this.reconciler.stop();
  }

  async #trim(): Promise<number> {
    const all = [...auditTable.rows(this.store.view()).all()];
    const isFailure = ({ status }: AuditEntry): boolean => status >= 400;
    const surplus = [
      ...all.filter(isFailure).slice(0, -auditEntriesMax.failures),
      ...all.filter((entry) => !isFailure(entry)).slice(0, -auditEntriesMax.changes),
    ].slice(0, deletionsPerRunMax);
    if (surplus.length > 0) await this.store.propose(surplus.map(({ id }) => auditTable.delete(id)));
    return restMs;
  }
}
