import { expect } from 'chai';
import { awaited, Steadiness, successorsOf, unsettled } from './moved-services.js';

describe('a service of a drained node', () => {
  const cases: [what: string, desired: number, states: string[], line?: string][] = [
    ['runs elsewhere', 2, ['running', 'running']],
    ['is asleep', 0, []],
    ['has room for only one replica', 2, ['running', 'pending']],
    ['is still starting a replica', 2, ['running', 'preparing'], '1/2 replicas running: why'],
    ['has no node', 1, ['pending'], '0/1 replicas running: why'],
    ['has failed for good', 1, [], '0/1 replicas running'],
  ];
  for (const [what, DesiredTasks, states, line] of cases) {
    it(`is ${line ? 'not ' : ''}settled if it ${what}`, () => {
      const ServiceStatus = {
        DesiredTasks,
        RunningTasks: states.filter((state) => state === 'running').length,
      };
      const services = [
        { ID: 'w', Spec: { Name: 'web' }, ServiceStatus },
        { ID: 'j', Spec: { Name: 'job', Mode: { ReplicatedJob: {} } }, ServiceStatus },
      ];
      const tasks = states.map((State) => ({ ServiceID: 'w', Status: { State, Err: 'why' } }));
      expect(unsettled(services, tasks)).to.deep.equal(line ? [`service web has ${line}`] : []);
    });
  }
});

describe('a moved task', () => {
  /** Returns the first second at which a task is proven, if each runs for `lifeSeconds`. */
  function provenAt(lifeSeconds: number): number | undefined {
    const steadiness = new Steadiness();
    return Array.from({ length: 120 }, (_, second) => second).find((second) => {
      const ID = String(Math.floor(second / lifeSeconds));
      return steadiness.unproven([{ ID, Status: { State: 'running' } }], second * 1_000).length === 0;
    });
  }

  it('counts once it has stayed up, and never in a crash loop', () => {
    expect([Infinity, 3, 9].map(provenAt)).to.deep.equal([10, undefined, undefined]);
  });
});

describe('the successors that a removal waits for', () => {
  const task = (ServiceID: string, Slot = 0, State = 'running') => ({ ServiceID, Slot, Status: { State } });

  it("are those in the same slot, and a global service's other tasks", () => {
    const wanted = [
      task('web', 1),
      task('proxy'),
      task('web', 2),
      task('other'),
      task('proxy', 0, 'pending'),
    ];
    expect(successorsOf([task('web', 1), task('proxy')], wanted)).to.deep.equal(wanted.slice(0, 2));
  });

  it('are every replica, but only one task of a global service', () => {
    const young = [task('web', 1), task('proxy'), task('crashing')];
    expect(awaited([...young, task('web', 2), task('proxy')], young)).to.deep.equal([young[0], young[2]]);
  });
});
