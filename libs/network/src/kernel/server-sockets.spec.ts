import { expect } from 'chai';
import { parseServerSockets } from './server-sockets.js';

const text = `LISTEN 0 1024 0.0.0.0:8080 0.0.0.0:* bbr cwnd:10
LISTEN 0 128 [::]:443 [::]:* cubic cwnd:10
ESTAB 40 0 10.0.2.107:8080 10.98.0.77:51728 bbr wscale:10,10 rto:204 rtt:0.035/0.005 bytes_sent:134408 bytes_received:25400 segs_out:640 segs_in:638 data_segs_out:634 data_segs_in:635 send 45375085714bps lastsnd:140 lastrcv:96 lastack:140 app_limited
ESTAB 0 0 [fd00::2]:443 [fd00::9]:40000 cubic segs_in:2 lastsnd:7000 lastrcv:7000
ESTAB 0 0 10.0.2.107:40012 10.0.9.9:5432 cubic data_segs_out:12 data_segs_in:12 lastrcv:8
ESTAB 0 0 127.0.0.1:8080 127.0.0.1:56951 cubic data_segs_in:1 lastsnd:90 lastrcv:90
TIME-WAIT 0 0 127.0.0.1:8080 127.0.0.1:56950
`;

describe('connections that a container serves', () => {
  it('are read from ss, excluding those that it opened itself', () => {
    expect(parseServerSockets(text)).to.deep.equal([
      {
        name: '10.0.2.107:8080 10.98.0.77:51728',
        received: 635,
        sent: 634,
        idleMs: 96,
        awaitsAnswer: true,
        hasUnsent: false,
      },
      {
        name: '[fd00::2]:443 [fd00::9]:40000',
        received: 0,
        sent: 0,
        idleMs: 7000,
        awaitsAnswer: false,
        hasUnsent: false,
      },
    ]);
  });

  const waits: [string, string, string, boolean][] = [
    ['a first request', 'ESTAB', 'data_segs_in:1 lastsnd:900 lastrcv:900 lastack:900', true],
    ['a request and the end of its input', 'CLOSE-WAIT', 'data_segs_in:1 lastsnd:900 lastrcv:900', true],
    ['an answered request', 'ESTAB', 'data_segs_out:1 data_segs_in:2 lastsnd:800 lastrcv:900', false],
    [
      'a request answered at once',
      'ESTAB',
      'data_segs_out:1 data_segs_in:1 lastsnd:900 lastrcv:900 lastack:900',
      false,
    ],
    [
      'a long request answered at once',
      'ESTAB',
      'data_segs_out:1 data_segs_in:2 lastsnd:900 lastrcv:900 lastack:860',
      false,
    ],
    [
      'a request right after an answer',
      'ESTAB',
      'data_segs_out:1 data_segs_in:2 lastsnd:900 lastrcv:900 lastack:900',
      true,
    ],
  ];
  for (const [name, state, counts, expected] of waits) {
    it(`${expected ? 'await an' : 'await no'} answer after ${name}`, () => {
      const listing = `LISTEN 0 5 *:80 *:*\n${state} 0 0 10.0.2.7:80 10.0.9.9:5000 cubic ${counts}`;
      expect(parseServerSockets(listing).map(({ awaitsAnswer }) => awaitsAnswer)).to.deep.equal([expected]);
    });
  }

  it('are empty if ss prints nothing', () => {
    expect(parseServerSockets('')).to.deep.equal([]);
  });
});
