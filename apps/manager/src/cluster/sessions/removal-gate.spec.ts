import type { NodeId, NodeState, Task, TaskId } from '#libs/model';
import { expect } from 'chai';
import { mustLeaveFirst, RemovalGate, type GateNodes } from './removal-gate.js';

const task = 'task1' as TaskId;

interface TestNode {
  id: NodeId;
  state: NodeState;
  acknowledged: number;
}

const node = (id: string, state: NodeState, acknowledged: number): TestNode => ({
  id: id as NodeId,
  state,
  acknowledged,
});

const nodesOf = (...nodes: TestNode[]): GateNodes => ({
  all: () => nodes.map(({ id }) => id),
  isBehind: (id, generation) =>
    nodes.some((each) => each.id === id && each.state !== 'down' && each.acknowledged < generation),
});

describe('removal gate', () => {
  const gate = (): RemovalGate => {
    const made = new RemovalGate({ waitMsMax: () => 3000 });
    made.exclude(task, { generation: 7, nowMs: 1000 });
    return made;
  };

  const table: [what: string, nodes: TestNode[], nowMs: number, waitingFor?: string][] = [
    ['all nodes have acknowledged the generation', [node('a', 'ready', 7), node('b', 'ready', 9)], 1001],
    ['no node is there', [], 1001],
    ['one node is behind', [node('a', 'ready', 7), node('b', 'ready', 6)], 1001, 'b'],
    [
      'a node has no session but is not down: its kernel still balances',
      [node('a', 'disconnected', 0)],
      1001,
      'a',
    ],
    ['a node has not come to the new leader', [node('a', 'unknown', 0)], 1001, 'a'],
    ['a node is down', [node('a', 'ready', 7), node('b', 'down', 0)], 1001],
    ['a node came back with a newer set', [node('a', 'ready', 8)], 1001],
    ['a node stays silent up to the limit', [node('a', 'ready', 6)], 3999, 'a'],
    ['a node stays silent beyond the limit', [node('a', 'ready', 6)], 4000],
  ];
  for (const [what, nodes, nowMs, waitingFor] of table) {
    it(`${waitingFor ? 'waits' : 'opens'} when ${what}`, () => {
      const verdict = gate().check(task, nodesOf(...nodes), nowMs);
      expect(verdict).to.deep.equal(waitingFor ? { open: false, waitingFor, untilMs: 4000 } : { open: true });
    });
  }

  it('waits for an agent that restarts, and then for its acknowledgement', () => {
    const restarting = { ...nodesOf(node('a', 'disconnected', 0)), isRestarting: () => true };
    const [returning, looping] = [gate(), gate()];
    expect(returning.check(task, restarting, 9000).open).to.equal(false);
    expect(returning.check(task, nodesOf(node('a', 'ready', 0)), 9500).open).to.equal(false);
    expect(returning.check(task, nodesOf(node('a', 'ready', 8)), 9600).open).to.equal(true);
    expect([63_999, 64_000].map((nowMs) => looping.check(task, restarting, nowMs).open)).to.deep.equal([
      false,
      true,
    ]);
  });

  it('waits for requests in flight beyond the limit for silent nodes, but not beyond the grace period', () => {
    const idle = nodesOf(node('a', 'ready', 7));
    const busy = { ...idle, requestsTo: () => ({ nodeId: 'a' as NodeId, graceMs: 10_000 }) };
    const [finishing, endless] = [gate(), gate()];
    expect(finishing.check(task, busy, 6000)).to.deep.equal({
      open: false,
      waitingFor: 'a',
      untilMs: 11_000,
    });
    expect(finishing.waitingFor('a' as NodeId)).to.deep.equal([task]);
    expect(finishing.check(task, idle, 7000)).to.deep.equal({ open: true });
    expect(finishing.waitedMs(task)).to.equal(6000);
    expect(endless.check(task, busy, 10_999).open).to.equal(false);
    expect(endless.check(task, busy, 11_000).open).to.equal(true);
  });

  it('begins the grace period when the last node has stopped sending to the task', () => {
    const made = gate();
    const back = nodesOf(node('a', 'ready', 8));
    const busy = { ...back, requestsTo: () => ({ nodeId: 'a' as NodeId, graceMs: 10_000 }) };
    made.check(task, { ...nodesOf(node('a', 'disconnected', 0)), isRestarting: () => true }, 30_000);
    expect(made.check(task, busy, 31_000)).to.include({ open: false, untilMs: 41_000 });
    expect(made.check(task, busy, 32_000)).to.include({ open: false, untilMs: 41_000 });
    made.check(task, back, 33_000);
    expect(made.waitedMs(task)).to.equal(2000);
  });

  it('stays open once opened, whatever nodes come later, until the task is forgotten', () => {
    const opened = gate();
    expect(opened.isOpen(task)).to.equal(false);
    opened.check(task, nodesOf(node('a', 'ready', 7)), 1001);
    expect(opened.isOpen(task)).to.equal(true);
    expect(opened.check(task, nodesOf(node('a', 'ready', 7), node('late', 'ready', 0)), 1002)).to.deep.equal({
      open: true,
    });
    opened.exclude(task, { generation: 20, nowMs: 2000 });
    expect(opened.waiting()).to.deep.equal([]);
    opened.forget(task);
    expect(opened.knows(task)).to.equal(false);
  });

  it('waits only for the first generation that excluded a task', () => {
    const made = gate();
    made.exclude(task, { generation: 12, nowMs: 1500 });
    expect(made.check(task, nodesOf(node('a', 'ready', 7)), 1600)).to.deep.equal({ open: true });
  });

  it('checks the other nodes only once the node that it waits for has caught up', () => {
    const late = node('b', 'ready', 6);
    const nodes = nodesOf(node('a', 'ready', 7), late, node('c', 'ready', 6));
    const made = gate();
    expect(made.check(task, nodes, 1001)).to.include({ waitingFor: 'b' });
    const unread = { ...nodes, all: () => expect.fail('read again') };
    expect(made.check(task, unread, 1002)).to.include({ waitingFor: 'b' });
    late.acknowledged = 7;
    expect(made.check(task, nodes, 1003)).to.include({ waitingFor: 'c' });
  });

  it('does not open for a task whose exclusion was never sent', () => {
    const made = new RemovalGate({ waitMsMax: () => 3000 });
    expect(made.check(task, nodesOf(), 1_000_000).open).to.equal(false);
  });

  const states: [Task['status']['state'], Task['desiredState'], boolean][] = [
    ['running', 'running', false],
    ['running', 'shutdown', true],
    ['running', 'remove', true],
    ['starting', 'shutdown', false],
    ['failed', 'shutdown', false],
    ['ready', 'ready', false],
  ];
  for (const [state, desiredState, expected] of states) {
    it(`${expected ? 'is needed' : 'is not needed'} for a ${state} task that is to be ${desiredState}`, () => {
      expect(mustLeaveFirst({ status: { state }, desiredState } as Task)).to.equal(expected);
    });
  }

  it('waits only a second for a silent node if the stop is urgent', () => {
    const [urgent, id] = [new RemovalGate({ waitMsMax: () => 15_000 }), 'db' as TaskId];
    const silent = {
      all: () => ['a' as NodeId],
      isBehind: () => true,
      isRestarting: () => true,
      isUrgent: true,
    };
    urgent.exclude(id, { generation: 1, nowMs: 0 });
    expect([999, 1_000].map((nowMs) => urgent.check(id, silent, nowMs).open)).to.deep.equal([false, true]);
  });
});
