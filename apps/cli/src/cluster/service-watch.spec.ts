import { expect } from 'chai';
import { ServiceWatch, type ServicesVerdict } from './service-watch.js';

describe('the wait for the services of a restored cluster', () => {
  /** Polls every second while each task of the service exits after `lifeMs`. `earlier` tasks have failed before. */
  function outcome(
    lifeMs: number,
    { monitorMs = 0, earlier = 0 } = {},
  ): ServicesVerdict & { afterMs: number } {
    const watch = new ServiceWatch(() => false, 0);
    const services = [{ ID: 'id', Spec: { Name: 'db', UpdateConfig: { Monitor: monitorMs * 1e6 } } }];
    for (let nowMs = 0; ; nowMs += 1_000) {
      const failures = earlier + Math.floor(nowMs / lifeMs);
      const tasks = Array.from({ length: failures + 1 }, (_, index) => ({
        ID: `task-${index}`,
        ServiceID: 'id',
        DesiredState: index < failures ? 'shutdown' : 'running',
        Status: index < failures ? { State: 'failed', Err: 'exit 1' } : { State: 'running' },
      }));
      const verdict = watch.judge(services, tasks.slice(-3), nowMs);
      if (verdict !== undefined) return { ...verdict, afterMs: nowMs };
    }
  }
  const down = ['Service db has not come back (exit 1). See: enxame why db'];

  it('succeeds once a task has run for five seconds', () => {
    const { notes, ...rest } = outcome(Infinity);
    expect(rest).to.deep.equal({ problems: [], afterMs: 5_000 });
    expect(notes.join()).to.match(/have run for their monitor time of 5.*: db/);
  });

  it('reports a service whose tasks keep exiting, although every poll finds one running', () => {
    expect(outcome(3_000)).to.deep.equal({ notes: [], problems: down, afterMs: 12_000 });
  });

  it("reports a crash late in the service's own monitor time", () => {
    expect(outcome(10_000, { monitorMs: 30_000 })).to.deep.equal({
      notes: [],
      problems: down,
      afterMs: 40_000,
    });
  });

  it('does not count the failures from before the command was run again', () => {
    expect(outcome(Infinity, { earlier: 4 }).problems).to.deep.equal([]);
  });

  it('reports a failed task that is not restarted, and waits for one that is', () => {
    const services = [{ ID: 'id', Spec: { Name: 'db' } }];
    const failed = {
      ID: 'a',
      ServiceID: 'id',
      DesiredState: 'shutdown',
      Status: { State: 'failed', Err: 'exit 1' },
    };
    const ready = { ID: 'b', ServiceID: 'id', DesiredState: 'ready', Status: { State: 'ready' } };
    expect(
      [[failed], [failed, ready]].map((tasks) =>
        new ServiceWatch(() => false, 0).judge(services, tasks, 5_000),
      ),
    ).to.deep.equal([{ notes: [], problems: down }, undefined]);
  });

  it('names a service that has no task as not tested', () => {
    const verdict = new ServiceWatch(() => false, 0).judge([{ ID: 'id', Spec: { Name: 'db' } }], [], 5_000);
    expect(verdict?.notes.join()).to.contain('not tested: db');
  });
});
