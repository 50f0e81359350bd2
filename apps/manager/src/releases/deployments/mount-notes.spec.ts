import type { Mount, NodeId, ServiceSpec } from '#libs/model';
import { replicaNodes, volumeHomes } from '#libs/orchestrator';
import { expect } from 'chai';
import { World } from '../../cluster/leader/testing/world.js';
import { rootAccess } from '../../api/routing/index.js';
import type { Step } from './deployment-table.js';
import { mountNotes } from './mount-notes.js';
import { writeService } from './service-steps.js';
import { Transaction } from './transaction.js';

describe("an undo's notes about mounts", () => {
  const specOf = (...sources: string[]): ServiceSpec => {
    const Mounts = sources.map((Source): Mount => ({ Type: 'volume', Source, Target: '/data' }));
    return { Name: 'db', TaskTemplate: { ContainerSpec: { Image: 'db', Mounts } } };
  };
  function notes(
    action: Step['action'],
    live?: ServiceSpec,
    wanted?: ServiceSpec,
    hasAnonymous = false,
  ): string[] {
    const { view, nowMs, newId } = new World({
      prepareMs: () => 0,
      startMs: () => 0,
      stopMs: () => 0,
      lifeMs: () => 0,
    });
    const transaction = new Transaction({ view, nowMs, newId, access: rootAccess() });
    transaction.add([
      volumeHomes.put({
        id: 'old',
        node: { id: 'n1' as NodeId, hostname: 'n1' },
        hasData: true,
        pinnedBy: [],
      }),
    ]);
    if (live) writeService(transaction, 'deploy', { spec: live, after: [] });
    const serviceId = transaction.view.serviceByName('db')?.id;
    if (serviceId && hasAnonymous)
      transaction.add([replicaNodes.put({ id: `${serviceId}/1`, serviceId, nodeId: 'n1' as NodeId })]);
    const step: Step = { stage: 'services', kind: 'service', name: 'db', action, state: 'queued', text: '' };
    return mountNotes(transaction.view, [step], wanted ? [{ spec: wanted, after: [] }] : []);
  }

  it("say what happens to anonymous volumes, also to an image's", () => {
    expect(notes('remove', specOf(), undefined, true)).to.deep.equal([
      'Service db is stopped instead of removed, so that its anonymous volumes stay. To delete them, run: docker service rm db',
    ]);
    expect(notes('recreate', specOf(''), specOf(''), true)).to.deep.equal([
      'Service db never came up in its new mode, and its new anonymous volumes are deleted.',
    ]);
    expect(notes('update', specOf(''), specOf(), true)).to.deep.equal([
      'Service db no longer mounts an anonymous volume, which stays until the service is removed.',
    ]);
    expect([...notes('update', specOf(''), specOf(''), true), ...notes('remove', specOf())]).to.deep.equal(
      [],
    );
  });

  it('name the data that a service comes back to', () => {
    expect(notes('create', undefined, specOf(''))).to.deep.equal([
      'Service db gets anonymous volumes again. They start empty, because the earlier ones were deleted with it.',
    ]);
    expect(notes('update', specOf('new'), specOf('old'))).to.deep.equal([
      'Service db no longer mounts new. Its data stays where it is.',
      'Service db mounts old again, with whatever it holds now.',
    ]);
    expect(notes('create', undefined, specOf('removed'))).to.deep.equal([
      'Service db mounts removed again. No node is known to have that volume, so expect it to start empty.',
    ]);
  });
});
