import { expect } from 'chai';
import { describeError, managerRefusal, type Change, type ClusterId, type NodeId } from '#libs/model';
import { createClusterStore, StoreMachine, type ReplicatedStore } from '#libs/store';
import { newNode } from '../membership/bootstrap.js';
import { FeatureGate } from './feature-gate.js';
import { takeIn } from './group-service.js';

const write: Change[] = [{ op: 'put', table: 'zoo/pet', object: { id: 'rex' } }];

function node(index: number, version: string, features?: string[], isMember = true): Change {
  const id = `m${index}` as NodeId;
  const blank = newNode({ id, index, role: 'manager', hostname: id, address: '', availability: 'active' });
  const description = { ...blank.description, engine: { version, labels: {} }, features };
  const manager = isMember ? { raftId: String(index).repeat(16), address: `${id}:1` } : undefined;
  return { op: 'put', table: 'nodes', object: { ...blank, description, manager } };
}

/** `beforeEntry` runs before each entry is appended: what it writes comes first in the log. */
async function clusterOf(nodes: Change[], beforeEntry = (_entry: string): Change[] => []) {
  const machine = new StoreMachine();
  const log: string[] = [];
  const append = (data: Uint8Array) => {
    const index = log.push(Buffer.from(data).toString());
    return { index, result: machine.apply({ index, term: 1, data }) };
  };
  const store: ReplicatedStore = createClusterStore({
    machine,
    clock: { nowMs: () => 0 },
    raft: {
      readIndex: () => Promise.resolve(log.length),
      propose: (data) => {
        const transactions = [beforeEntry(Buffer.from(data).toString())];
        append(Buffer.from(JSON.stringify({ format: 1, atMs: 0, transactions })));
        return Promise.resolve(append(data));
      },
    },
  });
  await store.propose([{ op: 'put', table: 'clusters', object: { id: 'c', spec: {} } } as Change, ...nodes]);
  const hasRow = (): boolean => log.some((entry) => entry.includes('zoo/pet'));
  return { store, hasRow, gate: new FeatureGate(store, { zoo: '0.3.0' }) };
}

const outcome = (promise: Promise<unknown>): Promise<string> => promise.then(() => 'ok', describeError);

describe('the feature gate', () => {
  it('writes when every manager supports the feature, and records that the cluster uses it', async () => {
    const { gate } = await clusterOf([node(1, 'new', ['zoo']), node(2, 'old', undefined, false)]);
    await Promise.all([
      gate.propose(write),
      gate.propose([{ op: 'put', table: 'zoo/cage', object: { id: 'a' } }]),
    ]);
    expect(gate.view().table('zoo/pet').size).to.equal(1);
    expect(gate.view().cluster?.features).to.deep.equal({ zoo: '0.3.0' });
  });

  it('writes a table that every release in the cluster has, whatever a manager last reported', async () => {
    const gate = new FeatureGate((await clusterOf([node(1, 'old')])).store);
    await gate.propose([{ op: 'put', table: 'cron/run', object: { id: 'a' } }]);
    expect(gate.view().cluster?.features).to.deep.equal({ cron: '0.4.0' });
  });

  it('keeps a patch of single items from a manager that would ignore them', async () => {
    const patch: Change = { op: 'patch', table: 'cron/run', id: 'a', fields: {}, items: { list: { 0: {} } } };
    const gate = new FeatureGate((await clusterOf([node(1, 'old')])).store);
    expect(await outcome(gate.propose([patch]))).to.include('item-patches needs Enxame 0.10.0');
  });

  it('names the manager that lacks the feature, and writes nothing to the log', async () => {
    const { gate, hasRow } = await clusterOf([
      node(1, 'new', ['zoo']),
      node(2, 'old'),
      node(3, 'newer', ['zoo']),
    ]);
    expect(await outcome(gate.propose(write))).to.equal(
      'zoo needs Enxame 0.3.0 or newer on every manager, and manager m2 does not support it yet. Run "enxame upgrade"',
    );
    expect([hasRow(), gate.view().cluster?.features]).to.deep.equal([false, undefined]);
  });

  it('refuses when an old manager joins just before the first write', async () => {
    const { gate, hasRow } = await clusterOf([node(1, 'new', ['zoo'])], (entry) =>
      entry.includes('"features":{') ? [node(2, 'old')] : [],
    );
    expect(await outcome(gate.propose(write))).to.include('manager m2 does not support it');
    expect(hasRow()).to.equal(false);
  });

  it('rejects an old manager that asks to join just after a newer feature was first used', async () => {
    const mark = {
      op: 'patch',
      table: 'clusters',
      id: 'c' as ClusterId,
      fields: { features: { zoo: '0.3.0' } },
    } as Change;
    const { store } = await clusterOf([node(1, 'new', ['zoo']), node(2, 'old', undefined, false)], (entry) =>
      entry.includes('"op":"patch","table":"nodes"') ? [mark] : [],
    );
    const joining = takeIn(
      {
        store,
        membership: { requireMember: () => store.view().nodes.get('m2')! },
        current: () => Promise.resolve(),
      },
      { nodeId: 'm2' as NodeId, clusterId: 'c' as ClusterId, role: 'manager' },
      { raftId: '2'.repeat(16), address: 'm2:1', features: [] },
    );
    expect(await outcome(joining)).to.equal(
      'node m2 cannot be a manager: this cluster uses zoo (Enxame 0.3.0 or newer), which the node does not support. Upgrade the node first',
    );
    expect(managerRefusal(store.view(), { hostname: 'm3', features: ['zoo'] })).to.equal(undefined);
  });
});
