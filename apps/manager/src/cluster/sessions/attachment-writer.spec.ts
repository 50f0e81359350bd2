import type { Attachment, AttachmentClaim, Change, Network, NodeId, Service } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { AttachmentWriter, planAttachments } from './attachment-writer.js';
import { exampleObjects, ingress } from './testing/example-cluster.js';
import { MemoryStore } from './testing/memory-store.js';

const shared = { id: 'shared', spec: { Name: 'Shared', Attachable: true }, blocks: {} } as Network;
const database = {
  id: 'db',
  spec: { Name: 'app_db', TaskTemplate: { Networks: [{ Target: shared.id, Aliases: ['db'] }] } },
  revisionId: 'r',
} as unknown as Service;
const { nodes = [], networks: others = [] } = exampleObjects([]);
const networks = [...others, shared];
const put = (table: string, objects: readonly object[]): Change[] =>
  objects.map((object) => ({ op: 'put', table, object }) as Change);

const claim = (id: string, names: string[] = [id]): AttachmentClaim =>
  ({ id, networkId: shared.id, containerId: `c-${id}`, names }) as AttachmentClaim;
const held = (id: string, nodeId: string): Omit<Attachment, 'version' | 'createdAtMs' | 'updatedAtMs'> => ({
  ...claim(id),
  nodeId: nodeId as NodeId,
  address: '10.1.1.9',
});

/** Node a is ready, node b is down. */
describe('planAttachments', () => {
  const plan = (
    attachments: ReturnType<typeof held>[],
    claims: Record<string, AttachmentClaim[]>,
  ): unknown[] => {
    const view = viewOf({ ...exampleObjects([]), networks, attachments });
    return planAttachments(view, new Map(Object.entries(claims)) as never).map((change) =>
      change.op === 'put' ? ['put', change.object.id] : [change.op, change.id],
    );
  };

  it('creates claimed attachments, deletes unclaimed ones, and updates names', () => {
    const had = [held('stays', 'a'), held('ended', 'a'), held('renamed', 'a')];
    expect(plan(had, { a: [claim('stays'), claim('renamed', ['other']), claim('new')] })).to.deep.equal([
      ['delete', 'ended'],
      ['patch', 'renamed'],
      ['put', 'new'],
    ]);
  });

  it("keeps a disconnected node's attachments until the node is down or removed", () => {
    const had = [held('of-a', 'a'), held('of-b', 'b'), held('of-nobody', 'removed')];
    expect(plan(had, {})).to.deep.equal([
      ['delete', 'of-b'],
      ['delete', 'of-nobody'],
    ]);
    expect(plan([held('of-b', 'b')], { b: [claim('of-b')] }), 'it is back').to.deep.equal([]);
  });

  it("never gives a node another node's attachment", () => {
    expect(plan([held('of-a', 'a')], { a: [claim('of-a')], b: [claim('of-a')] })).to.deep.equal([]);
    // If two nodes claim an attachment at once, one of them gets it, and the other claims are not delayed.
    expect(plan([], { a: [claim('x')], b: [claim('x'), claim('y')] })).to.deep.equal([
      ['put', 'x'],
      ['put', 'y'],
    ]);
  });

  it('lets no container onto a network that is not attachable', () => {
    const claims = [ingress, 'net2'].map(
      (networkId) => ({ ...claim(networkId), networkId }) as AttachmentClaim,
    );
    expect(plan([], { a: claims })).to.deep.equal([]);
    expect(plan([{ ...held('old', 'a'), networkId: ingress }], {})).to.deep.equal([['delete', 'old']]);
  });

  it('gives no container the names of a service on its network', () => {
    const view = viewOf({ ...exampleObjects([]), networks, services: [database] });
    const taken = [
      'app_db',
      'DB',
      'tasks.db',
      'db.shared',
      'tasks.app_db.shared',
      `app_db.1.${'x'.repeat(25)}`,
    ];
    const free = ['mine', 'db.example.com', 'web'];
    const [change] = planAttachments(view, new Map([['a' as NodeId, [claim('x', [...taken, ...free])]]]));
    expect(change).to.have.deep.nested.property('object.names', free);
  });

  it('ignores claims for unknown networks and nodes', () => {
    const lost = { ...claim('x'), networkId: 'gone' } as AttachmentClaim;
    expect(plan([], { a: [lost], stranger: [claim('y')] })).to.deep.equal([]);
  });
});

describe('AttachmentWriter', () => {
  it('takes a name from a container for as long as a later service has it', async () => {
    const store = new MemoryStore(() => 1);
    await store.propose([...put('nodes', nodes), ...put('networks', networks)]);
    const named = (names: string): Promise<void> =>
      new Promise((resolve) => {
        store.watch(() => store.view().attachments.get('x')?.names.join() === names && resolve());
      });
    const writer = new AttachmentWriter({ store, clock: { nowMs: () => 1 }, log: () => undefined });
    writer.start();
    await Promise.all([named('x,db'), writer.set('a' as NodeId, [claim('x', ['x', 'db'])])]);
    await Promise.all([named('x'), store.propose(put('services', [database]))]);
    await Promise.all([named('x,db'), store.propose([{ op: 'delete', table: 'services', id: database.id }])]);
    writer.stop();
  });

  it('reassigns an attachment to the node that runs the container once its previous node is down', async () => {
    const store = new MemoryStore(() => 1);
    const state = (node: string, is: string): Promise<unknown> => {
      const fields = { status: { state: is, message: '', address: '10.0.0.9' } };
      return store.propose([{ op: 'patch', table: 'nodes', id: node, fields } as Change]);
    };
    await store.propose([...put('nodes', nodes), ...put('networks', networks)]);
    await state('b', 'ready');
    await store.propose(put('attachments', [held('x', 'b')]));
    const writer = new AttachmentWriter({ store, clock: { nowMs: () => 1 }, log: () => undefined });
    writer.start();
    // The same machine, which has left the cluster and joined it again.
    writer.set('a' as NodeId, [claim('x')]);
    await new Promise((resolve) => setImmediate(resolve));
    expect(store.view().attachments.get('x')?.nodeId).to.equal('b');
    const moved = new Promise<void>((resolve) => {
      store.watch(() => store.view().attachments.get('x')?.nodeId === 'a' && resolve());
    });
    await state('b', 'down');
    await moved;
    writer.stop();
  });
});
