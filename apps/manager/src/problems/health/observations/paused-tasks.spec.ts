import { expect } from 'chai';
import { managerId, MemoryStore, smallCluster } from '../../../api/testing/test-api.js';
import { pausedTasks } from './paused-tasks.js';

describe('a paused container', () => {
  it('is a problem while its task should run', async () => {
    const status = { state: 'running', atMs: 0, message: '', container: { id: 'c' } };
    const common = { serviceId: 's', revisionId: 'r', nodeId: managerId, networks: [], status };
    const view = new MemoryStore({
      ...(await smallCluster()),
      services: [{ id: 's', revisionId: 'r', spec: { Name: 'web', TaskTemplate: {} } }] as never,
      tasks: ['running', 'shutdown'].map((id) => ({ id, desiredState: id, ...common })) as never,
    }).view();
    const nodes = [{ id: managerId, health: { pausedTasks: ['running', 'shutdown', 'gone'] } }];
    expect(pausedTasks(view, nodes as never).map(({ what }) => what)).to.deep.equal([
      'A container of service web is paused on node-1, so it does no work.',
    ]);
  });
});
