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
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, configToken, logToken, storeToken } from '../../api/edge/providers.js';
import { LeaderLoop } from '../../timing/leader-loop.js';

export const dayMs = 24 * 3_600_000;
const againMs = 3_600_000;
const makeWaitMsMax = 3_600_000;
const errorCharactersMax = 500;

@Injectable()
export class DailyBackupLoop extends LeaderLoop {
  #isFirstRun = true;
  #triedAtMs = 0;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'daily backup',
      failure: 'cannot make the daily backup',
      everyMs: 60_000,
      mayOutlastTerm: true,
    });
  }

  protected async run(): Promise<void> {
    const { store, clock, log } = this;
    // Skip the first run, because a backup calls this manager's API, which may not be listening yet.
    if (this.#isFirstRun) {
      this.#isFirstRun = false;
      return;
    }
    const plan = store.view().cluster?.backup;
    const nowMs = clock.nowMs();
    if (plan === undefined || !plan.daily || nowMs - (plan.lastAtMs ?? 0) < dayMs) return;
    if (nowMs - this.#triedAtMs < againMs) return;
    this.#triedAtMs = nowMs;
    try {
      await this.make(plan);
      log('info', 'daily backup completed', { to: plan.to });
    } catch (error) {
      const reason = wordsOf(error).slice(0, errorCharactersMax);
      log('error', 'the daily backup failed', { to: plan.to, reason });
      await keepPlan(store, { ...plan, lastError: reason }).catch(() => undefined);
    }
  }

  protected make({ to, keep }: BackupPlan): Promise<unknown> {
    const program = join(dirname(process.argv[1] ?? ''), 'enxame.js');
    const plan = ['--to', to, '--keep', String(keep), '--daily'];
    const command = ['backup', ...plan, '--manager-socket', this.config.managerSocket];
    return promisify(execFile)(process.execPath, [program, ...command], { timeout: makeWaitMsMax });
  }
}

export async function keepPlan(store: ClusterStore, backup: BackupPlan): Promise<void> {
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
