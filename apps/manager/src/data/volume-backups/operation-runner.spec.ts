import { eventually } from '#libs/concurrency/testing';
import { EnxameError, type VolumeUser } from '#libs/model';
import { lostVolumes, volumeLocks } from '#libs/orchestrator';
import { backupTargets, ResticError, targetId } from '#libs/restic';
import { expect } from 'chai';
import type { SelfNode } from '../../api/edge/self-node.js';
import { countingIds, MemoryStore, smallCluster, workerId } from '../../api/testing/test-api.js';
import { changeRepository, repositoryRecordOf } from '../backup/repository-records.js';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { VolumeLocks } from '../volumes/volume-locks.js';
import { NodeJobs } from './node-jobs.js';
import { OperationRunner } from './operation-runner.js';
import { backupOperations, recordOf, type RestorePlan } from './tables.js';
import { earlierDataWarnings, planUndo, planUndoTo } from './undo-rules.js';

/** A node with the volumes `one` and `two`. */
class FakeNode {
  readonly moveIds = new Map<string, string>();
  readonly users = new Map<string, VolumeUser[]>();
  isReachable = true;
  afterDownload = (): unknown => undefined;
  beforeSwap = (_name: string): unknown => undefined;
  afterSwap = (): unknown => undefined;

  async facts(_node: unknown, name: string): Promise<object> {
    if (!this.isReachable) throw new Error('no route');
    return { volume: { name, moveId: this.moveIds.get(name), users: this.users.get(name) ?? [] } };
  }

  async ask(): Promise<object> {
    this.afterDownload();
    return { digest: 'receipt', labels: {} };
  }

  async commit(_node: unknown, name: string, { moveId }: { moveId: string }): Promise<string> {
    this.beforeSwap(name);
    this.moveIds.set(name, moveId);
    this.afterSwap();
    return `${name}-replaced-1`;
  }

  async discardCopy(): Promise<void> {}

  async stageReplaced(): Promise<object> {
    return { digest: 'receipt' };
  }

  async removeReplaced(): Promise<void> {}
}

describe('a restore of two volumes', () => {
  let store: MemoryStore;
  let node: FakeNode;
  let restores = 0;
  const newId = countingIds();
  const refuse = (): never => expect.fail('refused');

  async function restore(
    volumes = ['one', 'two'],
    undo?: RestorePlan,
  ): Promise<{ swapped: string[]; lost: string[]; error: string | undefined }> {
    const [nodes, clock] = [node as unknown as NodeVolumes, { nowMs: () => 0 }];
    const locks = new VolumeLocks(store, newId);
    const runner = new OperationRunner(
      store,
      new NodeJobs(nodes, {} as SelfNode, store),
      nodes,
      locks,
      clock,
      () => undefined,
    );
    const id = `restore-${++restores}`;
    const backups = volumes.map((volume) => ({
      volume,
      into: volume,
      backupId: `${volume}-backup-id`,
      at: 'NOON',
    }));
    const plan = undo ?? { node: { id: workerId, hostname: 'node-2' }, backups };
    await store.propose([
      backupOperations.put({
        id,
        kind: 'restore',
        volumes,
        restore: plan,
        isManual: true,
        state: 'waiting',
      }),
    ]);
    runner.start();
    const { error } = await eventually('the end', 5_000, async () =>
      [...backupOperations.rows(store.view()).all()].find(
        (each) => each.id === id && each.endedAtMs !== undefined,
      ),
    ).finally(() => runner.stop());
    const lost = Array.from(lostVolumes.rows(store.view()).all(), ({ id }) => id).sort();
    return { swapped: [...node.moveIds.keys()], lost, error };
  }

  beforeEach(async () => {
    store = new MemoryStore(await smallCluster());
    await store.propose([
      backupTargets.put({ id: targetId, address: '/backups', variables: {}, recoveryKey: 'key' }),
    ]);
    node = new FakeNode();
  });

  it('swaps both', async () => {
    expect(await restore()).to.deep.equal({ swapped: ['one', 'two'], lost: [], error: undefined });
  });

  it('records the damage that a download meets, unless the backup is known to be lost', async () => {
    const damageAfter = async (error: Error): Promise<unknown[]> => {
      node.afterDownload = () => {
        throw error;
      };
      await restore();
      return ['one', 'two'].map((name) => repositoryRecordOf(store.view(), `volumes/${name}`)?.damage);
    };
    const damaged = new ResticError('damaged', '/backups/volumes/one', 'this backup cannot be read');
    const none = [undefined, undefined];
    expect(await damageAfter(new ResticError('denied', '/backups/volumes/one', 'no'))).to.deep.equal(none);
    expect(await damageAfter(new EnxameError('data-damaged', 'an image is corrupt'))).to.deep.equal(none);
    await store.propose(changeRepository(store.view(), 'volumes/one', { lostBackups: ['one-back'] }));
    expect(await damageAfter(damaged)).to.deep.equal(none);
    await store.propose(changeRepository(store.view(), 'volumes/one', { lostBackups: undefined }));
    expect(await damageAfter(damaged)).to.deep.equal(['a backup could not be read', undefined]);
  });

  it('swaps neither if a container has begun to use the second', async () => {
    node.afterDownload = () => node.users.set('two', [{ name: 'reader', isRunning: true }]);
    const error = 'volume two on node node-2 is in use by container reader. Stop the container first';
    expect(await restore()).to.deep.equal({ swapped: [], lost: [], error });
  });

  it('marks nothing if the node is lost while the tasks stop, so that a standby can take over', async () => {
    store.watch(() => {
      if (volumeLocks.rows(store.view()).get('one')?.stopsTasksOn) node.isReachable = false;
    });
    expect(await restore()).to.deep.equal({ swapped: [], lost: [], error: 'no route' });
    expect(recordOf(store.view(), 'one')?.lastRestore).to.equal(undefined);
  });

  it('lets the tasks run on the old data if the first swap is refused', async () => {
    node.beforeSwap = refuse;
    expect(await restore()).to.deep.equal({ swapped: [], lost: [], error: 'refused' });
  });

  it('leaves a volume marked as lost if it was lost before', async () => {
    await store.propose([lostVolumes.put({ id: 'two' })]);
    node.beforeSwap = refuse;
    expect(await restore()).to.deep.include({ swapped: [], lost: ['two'] });
    expect(lostVolumes.rows(store.view()).get('two')?.backupAt).to.equal(undefined);
  });

  it('holds the tasks if the first swap has happened without an answer', async () => {
    node.afterSwap = refuse;
    expect(await restore()).to.deep.include({ swapped: ['one'], lost: ['one', 'two'] });
  });

  it('holds the tasks if the node becomes unreachable during a swap', async () => {
    node.beforeSwap = () => {
      node.isReachable = false;
      refuse();
    };
    expect(await restore()).to.deep.include({ swapped: [], lost: ['one', 'two'] });
  });

  it('records how to undo the first swap if the second is refused, and undoes no unfinished restore', async () => {
    node.beforeSwap = (name) => name === 'two' && refuse();
    await restore();
    expect(recordOf(store.view(), 'one')?.lastRestore?.replacedVolume).to.equal('one-replaced-1');
    expect(() => planUndo(store.view(), ['one', 'two'])).to.throw('volume two is not finished');
  });

  const [older, newer] = ['20260301120000250', '20260302120000250'];
  const undoTo = (volumes: string[], names: string[]): RestorePlan =>
    planUndoTo(store.view(), volumes, { names, node: store.view().nodes.get(workerId)! }).plan;

  it('lists the earlier copies that an undo does not use, or the recorded copy if the node is silent', async () => {
    await restore();
    const plan = undoTo(['one'], [`one-replaced-${newer}`]);
    const names = ['one', `one-replaced-${newer}`, `one-replaced-${older}`, `two-replaced-${older}`];
    expect(earlierDataWarnings(store.view(), plan, names)).to.deep.equal([
      `node node-2 also keeps earlier data of one, oldest first: one-replaced-${older}. To bring that back: enxame volume restore one --undo --to one-replaced-${older}`,
    ]);
    expect(earlierDataWarnings(store.view(), plan, undefined).join()).to.contain('--to one-replaced-1');
    expect(earlierDataWarnings(store.view(), plan, ['one'])).to.deep.equal([]);
  });

  it('undoes to a named copy only if it belongs to the volume', () => {
    expect(undoTo(['one'], [`one-replaced-${older}`]).backups[0]?.at).to.equal('2026-03-01T12:00:00.250Z');
    for (const names of [
      [],
      ['one'],
      [`two-replaced-${older}`],
      [`one-replaced-${older}`, `one-replaced-${newer}`],
    ])
      expect(() => undoTo(['one'], names)).to.throw('one name for each volume');
  });

  it('finishes an undo with the copy that the user named, not the copy from the last restore', async () => {
    await restore();
    node.beforeSwap = (name) => name === 'two' && refuse();
    const plan = undoTo(['one', 'two'], [`two-replaced-${older}`, `one-replaced-${older}`]);
    expect((await restore(['one', 'two'], plan)).error).to.contain(
      `restore two --undo --to two-replaced-${older}`,
    );
    expect(() => planUndo(store.view(), ['two'])).to.throw(`add --to two-replaced-${older}`);
  });

  it('starts a new backup line after an unanswered swap, but not after a refused one', async () => {
    await restore(['one']);
    node.beforeSwap = refuse;
    await restore(['one']);
    expect(recordOf(store.view(), 'one')?.replacedAtMs).to.equal(undefined);
    [node.beforeSwap, node.afterSwap] = [() => undefined, refuse];
    await restore(['one']);
    expect(recordOf(store.view(), 'one')?.replacedAtMs).to.equal(0);
    expect(repositoryRecordOf(store.view(), 'volumes/one')?.restoredFrom).to.equal('');
  });

  it('undoes a restore that was finished later', async () => {
    node.beforeSwap = (name) => name === 'two' && refuse();
    await restore();
    node.beforeSwap = () => undefined;
    await restore(['two']);
    expect(planUndo(store.view(), ['one', 'two']).plan.backups).to.have.length(2);
  });

  it('keeps the undo of an earlier restore after a refused swap, but not after one without an answer', async () => {
    await restore(['one']);
    node.beforeSwap = refuse;
    await restore(['one']);
    expect(planUndo(store.view(), ['one']).plan.backups[0]?.fromVolume).to.equal('one-replaced-1');
    [node.beforeSwap, node.afterSwap] = [() => undefined, refuse];
    await restore(['one']);
    expect(() => planUndo(store.view(), ['one'])).to.throw('did not confirm the last restore');
  });

  const repeats: [string, () => unknown, string[]][] = [
    ['a swap without an answer was repeated', () => (node.afterSwap = refuse), ['one', 'two']],
    [
      'a swapped volume was restored again',
      () => (node.beforeSwap = (name) => name === 'two' && refuse()),
      ['one', 'two'],
    ],
    ['one volume was restored again later', () => undefined, ['one']],
  ];
  for (const [title, disturb, again] of repeats)
    it(`refuses an undo to copies from different times if ${title}`, async () => {
      disturb();
      await restore();
      node.beforeSwap = node.afterSwap = () => undefined;
      expect(await restore(again)).to.deep.include({ lost: [], error: undefined });
      expect(() => planUndo(store.view(), ['one', 'two'])).to.throw('set aside at different times');
    });

  it('holds the tasks if the second swap is refused, and says how to finish', async () => {
    node.beforeSwap = (name) => name === 'two' && refuse();
    const error =
      'only one was restored: refused. No task starts until the restore is finished: enxame volume restore two --id two-back --node node-2';
    expect(await restore()).to.deep.equal({ swapped: ['one'], lost: ['two'], error });
    expect(lostVolumes.rows(store.view()).get('two')?.backupId).to.equal('two-backup-id');
  });
});
