import { once } from 'node:events';
import { expect } from 'chai';
import { eventually } from '#libs/concurrency/testing';
import { describeError, type Change } from '#libs/model';
import {
  locationsOfVolume,
  operationOn,
  promotions,
  volumeLocations,
  volumeLocks,
  volumeMoves,
  type NodeReference,
} from '#libs/orchestrator';
import { countingIds, managerId, MemoryStore, smallCluster, workerId } from '../../api/testing/test-api.js';
import { importData } from '../transfers/testing/import-data.js';
import { AbandonedLocks, VolumeLocks, type HeldLock } from './volume-locks.js';

describe('the lock of a volume', () => {
  const { signal } = new AbortController();
  const [first, second] = [
    { id: managerId, hostname: 'node-1' },
    { id: workerId, hostname: 'node-2' },
  ];
  let nowMs = 0;
  const clock = { nowMs: () => nowMs };
  let store: MemoryStore;
  let locks: VolumeLocks;
  const hold = (work: (lock: HeldLock) => Promise<unknown>, ...others: string[]): Promise<string> =>
    locks.hold({ volumes: [...others, 'data'], operation: 'import', signal }, work).then(String, String);

  beforeEach(async () => {
    store = new MemoryStore(await smallCluster());
    locks = new VolumeLocks(store, countingIds());
  });

  it('refuses a second operation, and is released after a failure', async () => {
    expect(await hold(() => hold(async () => 'ran', 'other'))).to.contain('volume data is being imported');
    expect(await hold(() => Promise.reject(new Error('broken')))).to.contain('broken');
    expect(await hold(async () => 'ran', 'other')).to.equal('ran');
  });

  it('lets a request wait for a backup, and never run at the same time', async () => {
    const steps: string[] = [];
    let waiting!: Promise<unknown>;
    await locks.hold({ volumes: ['data'], operation: 'backup', signal }, async () => {
      const request = { volumes: ['data'], operation: 'import', signal, waitsForBackup: true } as const;
      waiting = locks.hold(request, async () => steps.push('import'));
      expect(await hold(async () => 'ran')).to.contain('volume data is being backed up');
      steps.push('backup');
    });
    await waiting;
    expect(steps).to.deep.equal(['backup', 'import']);
  });

  for (const [operation, why, makesWay] of [
    ['backup', 'an automatic failover', true],
    ['export', 'an automatic failover', true],
    ['backup', 'a shutdown', true],
    ['backup', 'a drain', false],
    ['restore', 'an automatic failover', false],
  ] as const)
    it(`${makesWay ? 'ends' : 'keeps'} a running ${operation} for ${why}`, async () => {
      const status = { ...store.view().nodes.get(first.id)!.status, stopping: 'poweroff' } as const;
      if (why === 'a shutdown')
        await store.propose([{ op: 'patch', table: 'nodes', id: first.id, fields: { status } }]);
      const cause =
        why === 'an automatic failover'
          ? ({ cause: 'failover', isAutomatic: true } as const)
          : ({ cause: 'drain' } as const);
      const promotion = promotions.put({
        id: 's',
        volumes: ['data'],
        from: first,
        to: second,
        state: 'running',
        ...cause,
      });
      const outcomeAfter = (changes: Change[]): Promise<string> =>
        locks
          .hold({ volumes: ['data'], operation, signal }, async (lock) => {
            if (changes.length > 0) await store.propose(changes);
            lock.signal.throwIfAborted();
            return 'done';
          })
          .catch(describeError);
      const expected = makesWay
        ? `the ${operation} was given up, because the standby must take over from node-1`
        : 'done';
      // The second one was ahead of the promotion in the queue.
      expect([await outcomeAfter([promotion]), await outcomeAfter([])]).to.deep.equal([expected, expected]);
    });

  for (const operation of ['backup', 'promotion'] as const)
    it(`is taken from a lost manager's ${operation} within seconds, for a standby`, async () => {
      const sweeper = new AbandonedLocks(store, clock, () => undefined);
      const route = { id: 's', volumes: ['data'], from: first, to: second };
      await store.propose([
        volumeLocks.put({ id: 'data', operation, holderId: 'lost', renewals: 0 }),
        promotions.put({ ...route, state: 'running', cause: 'failover', isAutomatic: true }),
      ]);
      const beganAtMs = nowMs;
      sweeper.start();
      await eventually('the release', 5_000, async () => {
        nowMs += 1_000;
        sweeper.reconciler.kick('time has passed');
        return volumeLocks.rows(store.view()).get('data') === undefined;
      }).finally(() => sweeper.stop());
      expect(nowMs - beganAtMs).to.be.below(15_000);
    });

  it('is refused during a move', async () => {
    const move = {
      id: 'data',
      moveId: 'm',
      from: first,
      to: second,
      replace: false,
      copiedBytes: 0,
      totalBytes: 0,
    };
    await store.propose([volumeMoves.put({ ...move, state: 'copying', isLive: true })]);
    expect(await hold(async () => 'ran')).to.contain('volume data is being moved');
  });

  it('expires without renewals, and then allows no swap', async () => {
    const sweeper = new AbandonedLocks(store, clock, () => undefined);
    const outcome = hold(async (lock) => {
      await once(lock.signal, 'abort');
      await importData(store, lock, first);
    });
    sweeper.start();
    await eventually('the expiry', 5_000, async () => {
      nowMs += 15_000;
      sweeper.reconciler.kick('time has passed');
      return operationOn(store.view(), 'data') === undefined;
    }).finally(() => sweeper.stop());
    expect(await outcome).to.contain('the import was given up');
    expect(locationsOfVolume(store.view(), 'data')).to.deep.equal([]);
  });

  it('stops the tasks on a stand-in node too, so that they restart on the new data', async () => {
    const location = { volume: 'data', slot: 1, service: 'db', node: first, standIn: second };
    await store.propose([volumeLocations.put({ id: 'data/1/db', ...location })]);
    const outcome = await hold(async (lock) => {
      await importData(store, lock, first);
      return volumeLocks.rows(store.view()).get('data')?.stopsTasksOn;
    });
    expect(outcome).to.equal([first.id, second.id].join());
  });

  it('records a swap on another node as a move, so that the former node blocks its copy', async () => {
    const swapOn = (node: NodeReference) => hold((lock) => importData(store, lock, node));
    for (const node of [first, second, first]) await swapOn(node);
    expect(locationsOfVolume(store.view(), 'data').map(({ node }) => node)).to.deep.equal([first]);
    expect(volumeMoves.rows(store.view()).get('data')).to.deep.include({
      state: 'done',
      from: second,
      to: first,
    });
  });
});
