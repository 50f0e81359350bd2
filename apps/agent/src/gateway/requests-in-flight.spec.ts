import { expect } from 'chai';
import { setImmediate } from 'node:timers/promises';
import { BusyTasks, parseSessions, readRequests, type RequestInFlight } from './requests-in-flight.js';
import { endpointsOf } from './testing/example-items.js';

describe("HAProxy's list of requests", () => {
  it('distinguishes a request without a response from a stream and a WebSocket', () => {
    const lines = ['31400000', '24000000', '00'].map(
      (analysers) =>
        `0x1: be=route.web.web:enxame srv=a.old rq[f=21840000h,i=0,an=48000h,ax=] rp[f=a0000000h,i=0,an=${analysers}h,ax=] exp=7s`,
    );
    expect(parseSessions(lines.join('\n'), 1, false).map(({ isWaiting }) => isWaiting)).to.deep.equal([
      true,
      undefined,
      undefined,
    ]);
  });
});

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

  it('do not block the gateway while HAProxy is slow, and are not freed by a request list older than their removal', async () => {
    const answers: ((requests: RequestInFlight[]) => void)[] = [];
    const busy = new BusyTasks({
      read: () => new Promise((resolve) => answers.push(resolve)),
      changed: () => undefined,
    });
    const answer = async (requests: RequestInFlight[]): Promise<string[]> => {
      await setImmediate();
      answers.shift()!(requests);
      await setImmediate();
      return busy.taskIds;
    };
    await Promise.all([busy.follow([endpointsOf(['a', 'b', 'c'])]), answer([])]);
    await busy.follow([endpointsOf(['b', 'c'])]);
    await busy.follow([endpointsOf(['c'])]);
    expect(await answer([])).to.deep.equal(['a', 'b']);
    expect(await answer(requestTo('b.old'))).to.deep.equal(['b']);
    busy.stop();
  });
});

describe('reading the open requests', () => {
  const read = (current: number | undefined, answer: string | undefined): Promise<unknown> =>
    readRequests({
      isRunning: true,
      workersQuickly: async () => ({ current, old: [] }),
      askWorker: async () => answer,
    }).catch((error: Error) => error.message);

  it('distinguishes a lost answer from a worker without requests', async () => {
    expect(await read(7, '0x1: proto=sockpair fe=GLOBAL be=<NONE> srv=<none>\n')).to.deep.equal([]);
    expect(await read(7, undefined)).to.deep.equal([]);
    expect(await read(7, '')).to.equal('HAProxy did not list its requests');
    expect(await read(undefined, '')).to.equal('HAProxy did not list its requests');
  });
});
