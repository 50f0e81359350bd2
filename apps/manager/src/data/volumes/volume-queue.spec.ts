import { expect } from 'chai';
import { eventually } from '#libs/concurrency/testing';
import { volumeLocations, volumeMoves, volumeTurns, type VolumeOperation } from '#libs/orchestrator';
import { countingIds, managerId, MemoryStore, smallCluster, workerId } from '../../api/testing/test-api.js';
import { importData } from '../transfers/testing/import-data.js';
import { startable } from '../volume-backups/operation-rules.js';
import { backupOperations } from '../volume-backups/tables.js';
import { checkNotLeft } from './archive-nodes.js';
import type { NodeVolumes } from './node-volumes.js';
import { AbandonedLocks, VolumeLocks, type HeldLock } from './volume-locks.js';
import { VolumesService } from './volumes.service.js';
import { WaitingMoves } from './waiting-moves.js';

describe('the queue of operations on volumes', () => {
  const [first, second] = [
    { id: managerId, hostname: 'node-1' },
    { id: workerId, hostname: 'node-2' },
  ];
  let nowMs = 0;
  const clock = { nowMs: () => nowMs };
  let store: MemoryStore;
  let locks: VolumeLocks;
  let volumes: VolumesService;
  let moves: WaitingMoves;
  let freeBytes: number;
  let started: string[];
  let test: AbortController;
  const until = (what: string, check: () => boolean) => eventually(what, 20_000, async () => check());
  const turns = (): number => volumeTurns.rows(store.view()).size;
  const startableIds = (): string[] => startable(store.view(), []).map(({ id }) => id);
  const requestBackup = (id: string) =>
    store.propose([
      backupOperations.put({ id, kind: 'backup', volumes: ['data'], isManual: true, state: 'waiting' }),
    ]);

  /** Resolves once the operation holds the lock or has reached its turn in the queue. */
  async function request(operation: VolumeOperation, names = ['data'], signal = test.signal) {
    let release!: () => void;
    let held: HeldLock | undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    const before = turns() + started.length;
    const outcome = locks
      .hold({ volumes: names, operation, signal, waitsForBackup: true }, (lock) => {
        started.push(operation);
        held = lock;
        return released;
      })
      .then(() => 'done', String);
    await until('the request', () => turns() + started.length > before);
    return {
      lock: () => eventually('the lock', 20_000, async () => held),
      outcome,
      end: () => (release(), outcome),
    };
  }

  beforeEach(async () => {
    [store, started, freeBytes, test] = [
      new MemoryStore(await smallCluster()),
      [],
      100,
      new AbortController(),
    ];
    await store.propose([
      volumeLocations.put({ id: 'data/1/', volume: 'data', slot: 1, service: '', node: first }),
    ]);
    const nodes = {
      commit: async () => null,
      facts: async () => ({ freeBytes, volume: { diskBytes: 10, isEmpty: true, users: [] } }),
    } as unknown as NodeVolumes;
    const newId = countingIds();
    locks = new VolumeLocks(store, newId);
    volumes = new VolumesService(store, nodes, locks, newId, clock);
    moves = new WaitingMoves(store, volumes, clock, () => undefined);
    moves.start();
  });
  afterEach(() => {
    test.abort();
    return moves.stop();
  });

  it('runs every kind of operation in the order of the requests', async () => {
    const running = await request('restore');
    await requestBackup('early');
    const waiting = await request('import');
    expect(await volumes.move('data', { to: 'node-2' })).to.include({ waitsFor: 'restore', isLive: true });
    await requestBackup('late');
    expect(startableIds()).to.deep.equal([]);
    await running.end();
    expect(startableIds()).to.deep.equal(['early']);
    expect(volumes.showMove('data').waitsFor).to.equal('backup');
    await store.propose([backupOperations.delete('early')]);
    expect(startableIds()).to.deep.equal([]);
    await waiting.lock();
    expect(volumeMoves.rows(store.view()).size).to.equal(0);
    await waiting.end();
    await until('the move', () => turns() === 0);
    expect(startableIds()).to.deep.equal([]);
    await volumes.cancelMove('data');
    await until('the last backup', () => startableIds().join() === 'late');
  });

  it('reserves a free volume for an earlier operation that also needs a busy one', async () => {
    const running = await request('export', ['other']);
    const both = await request('restore', ['data', 'other']);
    const later = await request('import');
    const impatient = locks.hold(
      { volumes: ['data'], operation: 'export', signal: test.signal },
      async () => 'ran',
    );
    expect(await impatient.catch(String)).to.contain('volume data is being restored');
    await Promise.all([running.end(), both.end(), later.end()]);
    expect(started).to.deep.equal(['export', 'restore', 'import']);
  });

  it('drops the queue entry of a closed request and of a dead manager, but not of a move', async () => {
    await store.propose([
      volumeTurns.put({ id: 'dead', volumes: ['data'], operation: 'import', place: 1, renewals: 0 }),
    ]);
    const client = new AbortController();
    const closed = await request('export', ['data'], client.signal);
    client.abort();
    expect(await closed.outcome).to.contain('AbortError');
    expect(turns()).to.equal(1);
    await volumes.move('data', { to: 'node-2' });
    const sweeper = new AbandonedLocks(store, clock, () => undefined);
    sweeper.start();
    await until('the expiry', () => {
      nowMs += 15_000;
      sweeper.reconciler.kick('time has passed');
      return turns() === 0;
    }).finally(() => sweeper.stop());
    expect(volumeMoves.rows(store.view()).get('data')?.state).to.equal('copying');
  });

  it('moves a volume from where it is when the move starts', async () => {
    const { id: _id, ...third } = store.view().nodes.get(workerId)!;
    const node = { id: 'node3' as typeof workerId, hostname: 'node-3' };
    const description = { ...third.description, hostname: node.hostname };
    await store.propose([
      { op: 'put', table: 'nodes', object: { ...third, id: node.id, index: 3, description } },
    ]);
    const restore = await request('restore');
    expect(await volumes.move('data', { to: 'node-2' })).to.include({ from: 'node-1' });
    await importData(store, await restore.lock(), node);
    expect(volumes.showMove('data')).to.include({ to: 'node-2', state: 'copying' });
    await restore.end();
    await until('the move', () => turns() === 0);
    expect(volumes.showMove('data')).to.include({ from: 'node-3', to: 'node-2', state: 'copying' });
  });

  it('fails a move whose target has filled up while it waited', async () => {
    const running = await request('import');
    await volumes.move('data', { to: 'node-2' });
    freeBytes = 1;
    await running.end();
    await until('the move', () => turns() === 0);
    expect(volumes.showMove('data').error).to.contain('not enough space on node node-2');
  });

  it('accepts a waiting move again, refuses another target, and cancels it', async () => {
    const running = await request('import');
    await volumes.move('data', { to: 'node-2' });
    await volumes.move('data', { to: 'node-2' });
    expect(await volumes.move('data', { to: 'node-1' }).catch(String)).to.contain('already being moved');
    await volumes.cancelMove('data');
    await running.end();
    expect([turns(), volumes.showMove('data').error]).to.deep.equal([0, 'the move was cancelled']);
  });

  it('lets no import take a volume back to the node that it has left meanwhile', () => {
    expect(() => checkNotLeft(store.view(), 'data', second, second)).to.throw('went from node-2 to node-1');
    checkNotLeft(store.view(), 'data', second, first);
    checkNotLeft(store.view(), 'data', first, second);
  });
});
