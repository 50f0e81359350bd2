import { eventually } from '#libs/concurrency/testing';
import { runLabel, type Change, type ServiceId } from '#libs/model';
import { expect } from 'chai';
import { countingIds, openTestApi, smallCluster } from '../../api/testing/test-api.js';
import { plainTask } from '../../cluster/sessions/testing/example-cluster.js';
import { RunSweeper } from './run-sweeper.js';

describe('the sweeper of one-off commands', () => {
  it('removes a run whose task was stopped, and keeps a live run and other jobs', async () => {
    const api = await openTestApi(await smallCluster());
    const { store } = api;
    async function create(Name: string, isRun: boolean, state?: 'running' | 'shutdown'): Promise<void> {
      const Labels = isRun ? { [runLabel]: 'web' } : {};
      const TaskTemplate = { ContainerSpec: { Image: 'busybox' } };
      const spec = { Name, Labels, TaskTemplate, Mode: { ReplicatedJob: {} } };
      const { ID } = (await api.call('POST', '/services/create', spec)).body as { ID: ServiceId };
      if (state === undefined) return;
      const { revisionId } = store.view().services.get(ID)!;
      const object = { ...plainTask(Name, 'a', state, 'complete'), serviceId: ID, revisionId, networks: [] };
      await store.propose([{ op: 'put', table: 'tasks', object } as Change]);
    }
    const names = () => Array.from(store.view().services.all(), ({ spec }) => spec.Name).sort();
    const sweeper = new RunSweeper(store, { nowMs: Date.now }, countingIds(), () => undefined);
    try {
      await create('job', false, 'shutdown');
      await create('live', true, 'running');
      await create('stopped', true, 'shutdown');
      sweeper.start();
      await eventually(() => names().length < 3);
      expect(names()).to.deep.equal(['job', 'live']);
      await create('later', true);
      await eventually(() => sweeper.reconciler.report().last?.cause === 'services changed');
    } finally {
      await sweeper.stop();
      await api.close();
    }
  });
});
