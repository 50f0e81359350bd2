import { expect } from 'chai';
import { parseConnections } from './connections.js';
import { noChanges, noteChanges, staleSelectors, type Translations } from './stale-flows.js';

const [node, one, two] = ['192.0.2.1', '10.0.1.5', '10.0.2.5'];

/** TCP port 80 keeps both backends in use, unless `others` says otherwise. */
const translations = (udp: string[] | undefined, others = [one, two]): Translations => ({
  virtualAddresses: [],
  publishedPorts: [
    { protocol: 'tcp', publishedPort: 80, targetPort: 80, backends: others },
    ...(udp === undefined
      ? []
      : [{ protocol: 'udp', publishedPort: 53, targetPort: 53, backends: udp } as const]),
  ],
});
const flow = (to: string, server: string, kind = 'udp 17 29'): string =>
  `ipv4 2 ${kind} src=192.0.2.9 dst=${to} sport=4000 dport=53 src=${server} dst=192.0.2.9 sport=53 dport=4000`;

describe('a conntrack entry', () => {
  const cases: [string, string, Translations, Translations, isStale: boolean, hasLostPeer?: true][] = [
    [
      'from before the port was published',
      flow(node, node),
      translations(undefined),
      translations([one]),
      true,
    ],
    ['from while the port had no backend', flow(node, node), translations([]), translations([one]), true],
    ['to a backend that left', flow(node, one), translations([one]), translations([two]), true],
    ['of a port that was withdrawn', flow(node, one), translations([one]), translations(undefined), true],
    ['to a backend that stays', flow(node, one), translations([one]), translations([one, two]), false],
    [
      'to the same port of another machine',
      flow('192.0.2.7', '192.0.2.7'),
      translations([]),
      translations([one]),
      false,
    ],
    [
      'of a program, after the port was withdrawn',
      flow(node, node),
      translations([one]),
      translations(undefined),
      false,
    ],
    [
      'of a SYN to a task that is draining',
      flow(node, one, 'tcp 6 119 SYN_SENT'),
      translations([]),
      translations([], [two]),
      false,
    ],
    [
      'of a SYN to a silent node',
      flow(node, one, 'tcp 6 119 SYN_SENT'),
      translations([]),
      translations([], [two]),
      true,
      true,
    ],
    [
      'of a connection to a silent node',
      flow(node, one, 'tcp 6 119 ESTABLISHED'),
      translations([]),
      translations([], [two]),
      false,
      true,
    ],
  ];
  for (const [name, line, before, after, isStale, hasLostPeer = false] of cases) {
    it(`${name} ${isStale ? 'is deleted' : 'stays'}`, () => {
      const changes = noChanges();
      noteChanges(changes, before, after, { fresh: false, hasLostPeer });
      const selectors = staleSelectors(parseConnections(line), changes, after, (address) => address === node);
      expect(selectors).to.have.length(isStale ? 1 : 0);
    });
  }
});
