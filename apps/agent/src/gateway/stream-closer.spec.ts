import { expect } from 'chai';
import { parseSessions } from './requests-in-flight.js';
import { StreamCloser } from './stream-closer.js';

describe('a request to the only task while that is replaced', () => {
  const download = { nice: 0, method: 1, status: 200, analysers: '24000000', server: 'a.old', age: '1m2s' };
  const cases: [what: string, differences: Partial<typeof download>, closedAfterMs: number | undefined][] = [
    ['an event stream', { nice: 1 }, 2_000],
    ['an event stream that is younger than the grace period', { nice: 1, age: '59s' }, 25_000],
    ['a WebSocket', { status: 101, age: '3s' }, 2_000],
    ['a download', {}, undefined],
    ['an event stream that answers a POST', { nice: 1, method: 3 }, undefined],
    ['a request without a response', { status: -1, analysers: '31400000' }, undefined],
    ['another request that has got the same ID', { nice: 1, server: '<NONE>' }, undefined],
  ];
  for (const [what, differences, closedAfterMs] of cases)
    it(`is ${closedAfterMs ? `closed after ${closedAfterMs} ms` : 'never closed'} if it is ${what}`, async () => {
      const { nice, method, status, analysers, server, age } = { ...download, ...differences };
      const line = `0x1f: proto=tcpv4 be=route.web.web:enxame srv=a.old rp[f=0h,i=0,an=${analysers}h,ax=]`;
      const details = `  server=${server} (id=1)\n  task=0x2 (state=0x00 nice=${nice} calls=3 age=${age})\n  txn=0x3 flags=0x0 meth=${method} status=${status}`;
      const closedAtMs: number[] = [];
      for (const elapsedMs of [0, 1_999, 2_000, 24_999, 25_000, 600_000]) {
        const askWorker = async (_: number, command: string) => {
          if (command === 'shutdown session 0x1f') closedAtMs.push(elapsedMs);
          return details;
        };
        await new StreamCloser({
          haproxy: { askWorker },
          drainOf: () => ({ elapsedMs, graceMs: 60_000 }),
        }).close(parseSessions(line, 1, false));
      }
      expect(closedAtMs[0]).to.equal(closedAfterMs);
    });
});
