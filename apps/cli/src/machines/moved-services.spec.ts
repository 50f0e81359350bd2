import { expect } from 'chai';
import { Steadiness, unsettled } from './moved-services.js';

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
