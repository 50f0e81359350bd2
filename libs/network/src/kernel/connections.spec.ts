import { expect } from 'chai';
import type { ConnectionCount } from '../contract.js';
import { countConnections } from './connections.js';

const timeouts = {
  tcpEstablished: 432_000,
  tcpUnacknowledged: 300,
  tcpFinWait: 120,
  tcpCloseWait: 60,
  udp: 30,
  udpStream: 120,
};

function tcp(remaining: number, state: string, reply = '10.0.1.5'): string {
  return `ipv4     2 tcp      6 ${remaining} ${state} src=192.0.2.9 dst=10.0.0.9 sport=4000 dport=80 src=${reply} dst=192.0.2.9 sport=80 dport=4000 [ASSURED] mark=0 zone-orig=3 use=1`;
}

const inFlowTable =
  'ipv4     2 tcp      6 src=192.0.2.9 dst=10.0.0.9 sport=4000 dport=80 src=10.0.1.5 dst=192.0.2.9 sport=80 dport=4000 [OFFLOAD] mark=0 use=2';
const outgoing =
  'ipv4     2 tcp      6 431999 ESTABLISHED src=10.0.1.5 dst=203.0.113.1 sport=4000 dport=443 src=203.0.113.1 dst=192.0.2.1 sport=443 dport=4000 [ASSURED] mark=0 use=1';
const udpFresh =
  'ipv4     2 udp      17 29 src=192.0.2.9 dst=10.0.0.9 sport=4000 dport=53 [UNREPLIED] src=10.0.1.5 dst=192.0.2.9 sport=53 dport=4000 mark=0 use=1';
const udpStream =
  'ipv4     2 udp      17 119 src=192.0.2.9 dst=10.0.1.5 sport=4001 dport=53 src=10.0.1.5 dst=192.0.2.9 sport=53 dport=4001 [ASSURED] mark=0 use=1';

const direct =
  'ipv4     2 tcp      6 100 TIME_WAIT src=10.0.2.7 dst=10.0.1.5 sport=4000 dport=80 src=10.0.1.5 dst=10.0.2.7 sport=80 dport=4000 [ASSURED] mark=0 use=1';
const overIpv6 = (server: string): string =>
  `ipv6     10 tcp      6 432000 ESTABLISHED src=fd00::207 dst=fd00::9 sport=4000 dport=80 src=${server} dst=fd00::207 sport=80 dport=4000 [ASSURED] mark=0 use=1`;

describe('countConnections', () => {
  const none = { active: 0, known: 0, offloaded: 0, direct: [] };
  const silent = { ...none, known: 1 };
  const active = { ...silent, active: 1 };
  const offloaded = { ...silent, offloaded: 1 };
  const cases: [string, string, ConnectionCount & { offloaded: number }][] = [
    ['one that moved data just now', tcp(432_000, 'ESTABLISHED'), active],
    ['one that was silent for two seconds', tcp(431_998, 'ESTABLISHED'), silent],
    ['one with data on the way', tcp(300, 'ESTABLISHED'), active],
    ['one being made', tcp(59, 'SYN_RECV'), active],
    ['one in the flow table', inFlowTable, offloaded],
    ['one half closed', tcp(120, 'FIN_WAIT'), active],
    ['one that is over', tcp(119, 'TIME_WAIT'), silent],
    ['one to another task', tcp(432_000, 'ESTABLISHED', '10.0.1.50'), none],
    ['one the task itself opened', outgoing, none],
    ['a datagram', udpFresh, active],
    ['a stream of datagrams', udpStream, active],
    ['an empty table', '', none],
    ['a probe of another node', tcp(119, 'SYN_SENT').replaceAll('port=80', 'port=0'), none],
    ['one from a container to the address itself', direct, { ...silent, direct: ['10.0.2.7 4000'] }],
    [
      'one from a container through a virtual address',
      direct.replace('dst=10.0.1.5', 'dst=10.0.0.9'),
      silent,
    ],
    ['one over IPv6, as conntrack prints it', overIpv6('fd00::105'), active],
    ['one over IPv6, as /proc prints it', overIpv6('fd00:0000:0000:0000:0000:0000:0000:0105'), active],
  ];
  for (const [name, table, expected] of cases) {
    it(name, () => {
      const query = {
        addresses: ['10.0.1.5', 'fd00::105'],
        idleMs: 1000,
        isContainer: (client: string) => client.startsWith('10.'),
      };
      expect(countConnections(`${table}\n`, timeouts, query)).to.deep.equal(expected);
    });
  }
});
