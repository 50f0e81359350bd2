import { expect } from 'chai';
import { cronRuns, latestRollout } from '#libs/orchestrator';
import { World } from '../cluster/leader/testing/world.js';
import { addStoredKinds } from './stored-kinds.js';
describe('the kinds of stored records', () => {
  it('are read once from the words of format 9', () => {
    const world = new World({ prepareMs: () => 1, startMs: () => 1, stopMs: () => 1, lifeMs: () => 1 });
    world.createService({ Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'demo:1' } } });
    const web = () => world.view.serviceByName('web')!;
    const fields = {
      scaleDecisions: [
        { atMs: 1, from: 1, to: 2, reason: 'set by hand to 9, which is outside the replica range 1..2' },
      ],
      rollouts: [{ ...latestRollout(web()), kind: 'rollback' as const, cause: 'undone by root' }],
    };
    const run = {
      serviceId: web().id,
      service: 'web',
      number: 1,
      size: { MaxConcurrent: 1, TotalCompletions: 1 },
      trigger: 'manual',
      scheduledAtMs: 1,
      state: 'failed',
    } as const;
    world.commit([
      { op: 'patch', table: 'services', id: web().id, fields },
      cronRuns.put({ ...run, id: 'web/1', reason: 'cancelled by root' }),
      cronRuns.put({ ...run, id: 'web/2', reason: 'exit code 1' }),
    ]);
    world.commit(addStoredKinds(world.view));
    expect([web().scaleDecisions![0]!.cause, latestRollout(web()).request]).to.deep.equal(['user', 'undo']);
    expect(Array.from(cronRuns.rows(world.view).all(), ({ isCancelled }) => isCancelled)).to.deep.equal([
      true,
      undefined,
    ]);
    expect(addStoredKinds(world.view)).to.deep.equal([]);
  });
});
