import { type NodeId, type TaskId, type TaskState } from '#libs/model';
import { viewOf } from '#libs/store';
import { containerIdOf } from '#libs/rpc';
import { expect } from 'chai';
import { exampleObjects, plainTask } from './testing/example-cluster.js';
import { acceptReports, StatusWriter } from './status-writer.js';
import { MemoryStore } from './testing/memory-store.js';
import { decodeReport } from './wire.js';

const report = (taskId: string, nodeId: string, state: TaskState) => ({
  taskId: taskId as TaskId,
  nodeId: nodeId as NodeId,
  status: { state, atMs: 5, message: state },
});

describe('task statuses', () => {
  const view = viewOf(exampleObjects([plainTask('t1', 'a', 'preparing', 'running')]));
  const table: [what: string, ReturnType<typeof report>, 'written' | 'ignored' | 'unknown'][] = [
    ['a step forward', report('t1', 'a', 'ready'), 'written'],
    ['several steps forward', report('t1', 'a', 'failed'), 'written'],
    ['the same state again', report('t1', 'a', 'preparing'), 'ignored'],
    ['a step back', report('t1', 'a', 'accepted'), 'ignored'],
    ['a task the cluster does not know', report('t9', 'a', 'ready'), 'unknown'],
    ["another node's task", report('t1', 'b', 'ready'), 'unknown'],
  ];
  it('keep only a known kind of failure', () => {
    const written = (kind: string): string => {
      const sent = { taskId: 't1', status: { state: 'failed', failure: { kind, exitCode: 3 } } };
      const decoded = { ...decodeReport(Buffer.from(JSON.stringify(sent))), nodeId: 'a' as NodeId };
      return JSON.stringify(acceptReports(view, [decoded]).changes);
    };
    expect(written('exit')).to.include('"failure":{"kind":"exit","exitCode":3}');
    expect(written('newer')).to.include('"failed"').and.not.include('failure');
  });

  it('keep what a task waits for, and that it has passed a check', () => {
    const starting = viewOf(exampleObjects([plainTask('t1', 'a', 'starting', 'running')]));
    for (const status of [
      { state: 'starting', atMs: 5, message: 'waits', portWait: { checkFault: 'GET / got status 500' } },
      { state: 'starting', atMs: 5, message: 'waiting for its program to listen on port 80' },
      { state: 'running', atMs: 5, message: 'started', isChecked: true },
    ]) {
      const decoded = decodeReport(Buffer.from(JSON.stringify({ taskId: 't1', status })));
      expect(acceptReports(starting, [{ ...decoded, nodeId: 'a' as NodeId }]).changes).to.deep.equal([
        { op: 'patch', table: 'tasks', id: 't1', fields: { status } },
      ]);
    }
  });

  for (const [what, reported, expected] of table) {
    it(`${what} is ${expected}`, () => {
      const { changes, unknown } = acceptReports(view, [reported]);
      expect({ changes: changes.length, unknown: unknown.length }).to.deep.equal({
        changes: expected === 'written' ? 1 : 0,
        unknown: expected === 'unknown' ? 1 : 0,
      });
    });
  }

  it("never overwrites a task's final state", () => {
    const ended = viewOf(exampleObjects([plainTask('t1', 'a', 'complete', 'complete')]));
    const reports = (['shutdown', 'failed', 'rejected'] as const).map((state) => report('t1', 'a', state));
    expect(acceptReports(ended, reports)).to.deep.equal({ changes: [], unknown: [] });
  });

  it('accepts only states that agents may set', () => {
    for (const state of ['assigned', 'orphaned', 'nonsense']) {
      const bytes = Buffer.from(JSON.stringify({ taskId: 't1', status: { state, atMs: 1, message: '' } }));
      expect(() => decodeReport(bytes), state).to.throw('task status');
    }
    expect(() => decodeReport(Buffer.from('{'))).to.throw('not JSON');
  });

  it('does not let a node choose the id of a container', () => {
    const status = { state: 'running', atMs: 1, message: '', container: { id: 'db', pid: 1 } };
    const decoded = decodeReport(Buffer.from(JSON.stringify({ taskId: 't1', status })));
    expect(decoded.status.container?.id).to.equal(containerIdOf(decoded.taskId));
  });

  it("batches simultaneous reports into one proposal, with each task's newest report from its own node", async () => {
    const store = new MemoryStore(() => 1);
    const objects = exampleObjects([
      plainTask('t1', 'a', 'assigned', 'running'),
      plainTask('t2', 'a', 'assigned', 'running'),
    ]);
    const meta = { version: 0, createdAtMs: 0, updatedAtMs: 0 };
    await store.propose(
      (objects.tasks ?? []).map((task) => ({ op: 'put', table: 'tasks', object: { ...meta, ...task } })),
    );
    const before = store.proposals;
    const writer = new StatusWriter({
      store,
      clock: { nowMs: () => 1 },
      log: () => undefined,
      onUnknown: () => undefined,
    });
    writer.start();
    for (const state of ['accepted', 'preparing', 'ready'] as const) {
      writer.add(report('t1', 'a', state));
      writer.add(report('t2', 'a', state));
    }
    writer.add(report('t2', 'a', 'accepted'));
    writer.add(report('t1', 'b', 'failed'));
    await new Promise<void>((resolve) => {
      const stop = store.watch(() => {
        stop();
        resolve();
      });
    });
    expect(store.proposals - before).to.equal(1);
    expect([...store.view().tasks.all()].map((task) => task.status.state)).to.deep.equal(['ready', 'ready']);
  });
});
