/** Keeps the audit log bounded by deleting its oldest entries. */
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../../api/edge/providers.js';
import type { Clock } from '../../../timing/clock.js';
import { LeaderLoop } from '../../../timing/leader-loop.js';
import { auditTable, type AuditEntry } from './audit-table.js';

/** Failed requests have their own limit: any token can cause them, and they must not push out the record of changes. */
export const auditEntriesMax = { changes: 5_000, failures: 1_000 };
const deletionsPerRunMax = 2_000;
const restMs = 1_000;

@Injectable()
export class AuditTrimmer extends LeaderLoop {
  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'audit log',
      failure: 'cannot trim the audit log',
      runsAfter: ({ table }) => table === auditTable.name,
    });
  }

  protected async run(): Promise<number> {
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
