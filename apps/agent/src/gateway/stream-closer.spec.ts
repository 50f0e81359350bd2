import { expect } from 'chai';
import { parseSessions } from './requests-in-flight.js';
import { StreamCloser } from './stream-closer.js';

describe('a request to the only task while that is replaced', () => {
  const download = { nice: 0, method: 1, status: 200, analysers: '24000000', server: 'a.old' };
  const cases: [what: string, differences: Partial<typeof download>, closedAfterMs: number | undefined][] = [
    ['an event stream', { nice: 1 }, 2_000],
    ['a WebSocket', { status: 101 }, 2_000],
    ['a download', {}, 45_000],
    ['an event stream that answers a POST', { nice: 1, method: 3 }, 45_000],
    ['a request without a response', { status: -1, analysers: '31400000' }, undefined],
    ['another request that has got the same ID', { nice: 1, server: '<NONE>' }, undefined],
  ];
  for (const [what, differences, closedAfterMs] of cases)
    it(`is ${closedAfterMs ? `closed after ${closedAfterMs} ms` : 'never closed'} if it is ${what}`, async () => {
      const { nice, method, status, analysers, server } = { ...download, ...differences };
      const line = `0x1f: proto=tcpv4 be=route.web.web:enxame srv=a.old rp[f=0h,i=0,an=${analysers}h,ax=]`;
      const details = `  server=${server} (id=1)\n  task=0x2 (state=0x00 nice=${nice} calls=3)\n  txn=0x3 flags=0x0 meth=${method} status=${status}`;
      const closedAtMs: number[] = [];
      for (const heldMs of [0, 1_999, 2_000, 44_999, 45_000]) {
        const askWorker = async (_: number, command: string) => {
          if (command === 'shutdown session 0x1f') closedAtMs.push(heldMs);
          return details;
        };
        await new StreamCloser({ haproxy: { askWorker }, heldMs: () => heldMs }).close(
          parseSessions(line, 1, false),
        );
      }
      expect(closedAtMs[0]).to.equal(closedAfterMs);
    });
});
