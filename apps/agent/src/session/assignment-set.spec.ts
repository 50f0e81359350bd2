import type { AssignmentItem, NodeId, SettingsItem, TaskId, TaskItem } from '#libs/model';
import type { NetworkProgram } from '#libs/network';
import { expect } from 'chai';
import { AssignmentSet } from './assignment-set.js';
import { Consumers } from './consumers.js';
import { networkConsumer } from './network-consumer.js';

const settings: SettingsItem = { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: [] };
const peer = (id: string): AssignmentItem => ({
  kind: 'peer',
  id: id as NodeId,
  hostname: id,
  index: 1,
  address: '10.0.0.1',
});
const task = (id: string): AssignmentItem => ({ kind: 'task', id: id as TaskId }) as TaskItem;

describe('assignment set', () => {
  it('applies a complete set and later changes', () => {
    const set = new AssignmentSet();
    set.apply({
      generation: 5,
      complete: true,
      put: [settings, peer('a'), task('t1')],
      changes: [],
      remove: [],
    });
    const changed = set.apply({
      generation: 6,
      complete: false,
      put: [task('t2')],
      changes: [],
      remove: [{ kind: 'peer', id: 'a' }],
    });
    expect([...changed].sort()).to.deep.equal(['peer', 'task']);
    expect([...set.tables.task.keys()]).to.deep.equal(['t1', 't2']);
    expect(set.tables.peer.size).to.equal(0);
    set.apply({ generation: 9, complete: true, put: [peer('b')], changes: [], remove: [] });
    expect(set.tables.task.size).to.equal(0);
    expect([...set.tables.peer.keys()]).to.deep.equal(['b']);
  });

  it('refuses a generation that is not newer', () => {
    const set = new AssignmentSet();
    set.apply({ generation: 5, complete: true, put: [peer('a')], changes: [], remove: [] });
    for (const generation of [4, 5]) {
      expect(() => set.apply({ generation, complete: true, put: [], changes: [], remove: [] })).to.throw(
        'after update 5',
      );
    }
    expect(set.tables.peer.size).to.equal(1);
  });
});

describe('the network as a consumer', () => {
  const deliver = (set: AssignmentSet, sync: Consumers, generation: number, put: AssignmentItem[]): void =>
    sync.update(set.apply({ generation, complete: generation === 1, put, changes: [], remove: [] }));

  it('acknowledges a generation only when everything up to it is in the kernel', async () => {
    const waiting: { program: NetworkProgram; done: () => void }[] = [];
    const applied: number[] = [];
    const set = new AssignmentSet();
    const network = networkConsumer(
      { apply: (program) => new Promise((done) => waiting.push({ program, done })) },
      'a' as NodeId,
    );
    const sync = new Consumers({
      set,
      consumers: [network],
      applied: (generation) => applied.push(generation),
      log: () => undefined,
    });
    deliver(set, sync, 1, [settings, peer('a')]);
    // A task does not change the network, so there is no new program, but the one in progress must finish first.
    deliver(set, sync, 2, [task('t1')]);
    expect(waiting.map(({ program }) => program.generation)).to.deep.equal([1]);
    await new Promise<void>((resolve) => setImmediate(resolve));
    expect(applied).to.deep.equal([]);
    waiting[0]?.done();
    await sync.settled(network);
    await new Promise<void>((resolve) => setImmediate(resolve));
    expect(applied).to.deep.equal([1, 2]);
    sync.close();
  });

  it('does not acknowledge a generation that the kernel refused, and applies it with the next one', async () => {
    let refuse = true;
    const applied: number[] = [];
    const programs: number[] = [];
    const set = new AssignmentSet();
    const network = networkConsumer(
      {
        apply: async (program) => {
          programs.push(program.generation);
          if (refuse) throw new Error('no');
        },
      },
      'a' as NodeId,
    );
    const sync = new Consumers({
      set,
      consumers: [network],
      applied: (generation) => applied.push(generation),
      log: () => undefined,
    });
    deliver(set, sync, 1, [settings, peer('a')]);
    await sync.settled(network);
    expect(applied).to.deep.equal([]);
    refuse = false;
    deliver(set, sync, 2, [task('t1')]);
    await sync.settled(network);
    await new Promise<void>((resolve) => setImmediate(resolve));
    expect(programs).to.deep.equal([1, 2]);
    expect(applied).to.deep.equal([2]);
    sync.close();
  });
});
