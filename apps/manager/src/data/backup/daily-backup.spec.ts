import type { BackupPlan } from '#libs/model';
import { expect } from 'chai';
import { MemoryStore } from '../../cluster/sessions/testing/memory-store.js';
import { DailyBackupLoop, dayMs } from './daily-backup.js';

describe('daily backups', () => {
  it('are made by the leader once a day, and retried an hour after a failure', async () => {
    let nowMs = 10 * dayMs;
    const store = new MemoryStore(() => nowMs);
    const plan: BackupPlan = { to: '/backups', keep: 7, daily: true, lastAtMs: nowMs };
    const id = 'cluster' as never;
    await store.propose([{ op: 'put', table: 'clusters', object: { id, backup: plan } as never }]);
    const made: number[] = [];
    let fails = true;
    class Leader extends DailyBackupLoop {
      look = (): Promise<void> => this.run();

      protected override async make(): Promise<void> {
        made.push(nowMs / dayMs);
        if (fails) throw Object.assign(new Error('Command failed'), { stderr: 'enxame: no space left\n' });
      }
    }
    const leader = async (): Promise<Leader> => {
      const loop = new Leader(store, {} as never, { nowMs: () => nowMs }, () => undefined);
      // The first run makes no backup.
      await loop.look();
      return loop;
    };
    const first = await leader();
    for (const days of [10.5, 11, 11.01, 11.05]) {
      nowMs = days * dayMs;
      await first.look();
    }
    expect(made).to.deep.equal([11, 11.05]);
    expect(store.view().cluster?.backup).to.deep.equal({ ...plan, lastError: 'enxame: no space left' });
    fails = false;
    await (await leader()).look();
    expect(made).to.deep.equal([11, 11.05, 11.05]);
  });
});
