/**
 * Repeats a backup every day. The plan is in the store, so that the next leader continues it. The leader runs `enxame
 * backup` as a child process, because the backup's target may hang indefinitely.
 */
import type { Log } from '#libs/log';
import { describeError, EnxameError, type BackupPlan, type ClusterStore, type NodeConfig } from '#libs/model';
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { Clock } from '../../timing/clock.js';

export interface DailyBackupOptions {
  store: Pick<ClusterStore, 'view' | 'propose'>;
  config: Pick<NodeConfig, 'managerSocket'>;
  clock: Clock;
  log: Log;
  /** Makes one backup, and rejects if that fails. By default, runs `enxame backup`. */
  make?(plan: BackupPlan): Promise<unknown>;
}

export const dayMs = 24 * 3_600_000;
const againMs = 3_600_000;
const makeWaitMsMax = 3_600_000;
const errorCharactersMax = 500;

export class DailyBackup {
  readonly #options: DailyBackupOptions;
  #triedAtMs = 0;

  constructor(options: DailyBackupOptions) {
    this.#options = options;
  }

  async look(): Promise<void> {
    const { store, clock, log } = this.#options;
    const plan = store.view().cluster?.backup;
    const nowMs = clock.nowMs();
    if (plan === undefined || !plan.daily || nowMs - (plan.lastAtMs ?? 0) < dayMs) return;
    if (nowMs - this.#triedAtMs < againMs) return;
    this.#triedAtMs = nowMs;
    try {
      await (this.#options.make ?? ((wanted) => this.#make(wanted)))(plan);
      log('info', 'daily backup completed', { to: plan.to });
    } catch (error) {
      const reason = wordsOf(error).slice(0, errorCharactersMax);
      log('error', 'the daily backup failed', { to: plan.to, reason });
      await keepPlan(store, { ...plan, lastError: reason }).catch(() => undefined);
    }
  }

  #make({ to, keep }: BackupPlan): Promise<unknown> {
    const program = join(dirname(process.argv[1] ?? ''), 'enxame.js');
    const { managerSocket } = this.#options.config;
    const command = [
      'backup',
      '--to',
      to,
      '--keep',
      String(keep),
      '--daily',
      '--manager-socket',
      managerSocket,
    ];
    return promisify(execFile)(process.execPath, [program, ...command], { timeout: makeWaitMsMax });
  }
}

export async function keepPlan(store: DailyBackupOptions['store'], backup: BackupPlan): Promise<void> {
  const { cluster } = store.view();
  if (cluster === undefined)
    throw new EnxameError('unavailable', 'this manager has not loaded the cluster state yet');
  await store.propose([{ op: 'patch', table: 'clusters', id: cluster.id, fields: { backup } }]);
}

/** Returns the failed program's stderr if there is any, rather than Node's generic message. */
function wordsOf(error: unknown): string {
  const said = (error as { stderr?: unknown }).stderr;
  return typeof said === 'string' && said.trim() !== '' ? said.trim() : describeError(error);
}
