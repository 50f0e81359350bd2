import { backupTargets, targetId } from '#libs/restic';
import type { BackupJob } from '#libs/model';
import { expect } from 'chai';
import type { SelfNode } from '../../api/edge/self-node.js';
import { MemoryStore, smallCluster, workerId } from '../../api/testing/test-api.js';
import { repositoryRecordOf, updateRepository } from '../backup/repository-records.js';
import { targetOf } from '../backup/target-table.js';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import type { Listed } from './doubts.js';
import { NodeJobs } from './node-jobs.js';
import type { BackupOperation } from './tables.js';

async function storeWithTarget(): Promise<MemoryStore> {
  const store = new MemoryStore(await smallCluster());
  await store.propose([
    backupTargets.put({ id: targetId, address: '/backups', variables: {}, recoveryKey: 'key' }),
  ]);
  return store;
}

describe('damage that a check finds during a backup', () => {
  it('stays recorded until a backup that started after the finding', async () => {
    const store = await storeWithTarget();
    const nodes = {
      facts: async ({ id }: { id: string }) => (id === workerId ? { volume: {} } : {}),
      async ask() {
        await updateRepository(store, store.view(), 'volumes/data', { damage: 'wrong contents' });
        return [{ volume: 'data' }];
      },
    };
    const jobs = new NodeJobs(nodes as unknown as NodeVolumes, {} as SelfNode, store);
    const operation = { volumes: ['data'], isManual: true } as BackupOperation;
    for (const expected of ['wrong contents', undefined]) {
      await jobs.backUp(store.view(), operation, 0, new AbortController().signal);
      expect(repositoryRecordOf(store.view(), 'volumes/data')?.damage).to.equal(expected);
    }
  });
});

describe('the listing before a job', () => {
  it("is read by the job's node if the target is an SFTP server, so that one login serves both", async () => {
    const store = await storeWithTarget();
    const ownId = store.view().managers()[0]!.id;
    const nodes = { ask: async ({ node }: { node: { id: string } }) => node.id };
    const jobs = new NodeJobs(
      nodes as unknown as NodeVolumes,
      { idIn: () => ownId } as unknown as SelfNode,
      store,
    );
    const readers = () =>
      Promise.all([undefined, { id: workerId }].map((worker) => jobs.list(store.view(), 'data', worker)));
    expect(await readers()).to.deep.equal([ownId, ownId]);
    await store.propose([
      backupTargets.patch(targetOf(store.view())!, { address: 'sftp:u@host:/b', ssh: {} }),
    ]);
    expect(await readers()).to.deep.equal([ownId, workerId]);
  });
});

describe('a backup that a cut-off node finishes late', () => {
  it('is listed before the first backup of the data that has replaced its own', async () => {
    const store = await storeWithTarget();
    const sequences: (number | undefined)[] = [];
    const nodes = {
      facts: async ({ id }: { id: string }) => (id === workerId ? { volume: {} } : {}),
      async ask({ body }: { body: BackupJob<unknown> }) {
        sequences.push(body.volumes[0]!.sequence);
        return [];
      },
    };
    const jobs = new NodeJobs(nodes as unknown as NodeVolumes, {} as SelfNode, store);
    const listings = new Map([['data', { backups: [{ sequence: 7 }] } as unknown as Listed]]);
    const backUp = () =>
      jobs.backUp(
        store.view(),
        { volumes: ['data'] } as BackupOperation,
        0,
        new AbortController().signal,
        listings,
      );
    await backUp();
    await updateRepository(store, store.view(), 'volumes/data', { restoredFrom: '' });
    await backUp();
    expect(sequences).to.deep.equal([8, 9]);
  });
});

describe('a staged restore', () => {
  it("is not taken for the volume's data while the volume holds another restored backup", async () => {
    const store = await storeWithTarget();
    const jobs = new NodeJobs({ ask: async () => ({}) } as unknown as NodeVolumes, {} as SelfNode, store);
    const recorded = [];
    for (const backupId of ['old', 'old', 'latest']) {
      const backup = { volume: 'data', into: 'data', backupId };
      await jobs.stage(store.view(), {} as never, backup as never, new AbortController().signal);
      recorded.push(repositoryRecordOf(store.view(), 'volumes/data')?.restoredFrom);
    }
    expect(recorded).to.deep.equal(['old', 'old', '']);
  });
});
