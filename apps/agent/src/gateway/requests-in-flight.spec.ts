import { expect } from 'chai';
import { BusyTasks, parseSessions, type RequestInFlight } from './requests-in-flight.js';
import { endpointsOf } from './testing/example-items.js';

describe('busy tasks', () => {
  const requestTo = (server: string, isInOldWorker = false): RequestInFlight[] =>
    parseSessions(
      `0x1: proto=tcpv4 src=10.0.0.1:5 fe=https be=route.web.web:enxame srv=${server} ts=00`,
      1,
      isInOldWorker,
    );
  const cases: [what: string, read: () => RequestInFlight[], busy: string[]][] = [
    ['no request', () => [], []],
    ['a request to a task that stays', () => requestTo('b.old'), []],
    ['a request to the removed task', () => requestTo('a.old'), ['a']],
    ['a request without a task in the current worker', () => requestTo('<NONE>'), []],
    ['a request without a task in an old worker', () => requestTo('<NONE>', true), ['a']],
    ['no answer from HAProxy', () => expect.fail('timeout'), ['a']],
  ];
  for (const [what, read, expected] of cases) {
    it(`are [${expected}] with ${what}`, async () => {
      const busy = new BusyTasks({ read: async () => read(), changed: () => undefined });
      await busy.follow([endpointsOf(['a', 'b'])]);
      await busy.follow([endpointsOf(['b'])]);
      expect(busy.taskIds).to.deep.equal(expected);
      busy.stop();
    });
  }
});
