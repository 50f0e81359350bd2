/** The rules of thousands of nodes on a real kernel. */
import type { NetworkId, NetworkItem, NodeId, PeerItem } from '#libs/model';
import { expect } from 'chai';
import type { NetworkProgram } from '../contract.js';
import { formatIpv4 } from '../ipv4.js';
import { mustRun } from './command.js';
import { desiredKernelState } from './desired-state.js';
import { peerMark } from './names.js';
import { TestWorld } from './testing/test-world.js';

const markBase = 0x0e000000;
const address = '192.0.2.1';

/** An address in the block reserved for benchmarks (RFC 2544). */
const addressOf = (index: number): string => (index === 1 ? address : formatIpv4(0xc6120000 + index));

function programOf(
  indexes: readonly number[],
  blocks: readonly NetworkItem['blocks'][] = [{}],
): NetworkProgram {
  return {
    generation: 1,
    self: 'n1' as NodeId,
    settings: { kind: 'settings', id: 'settings', dataPathPort: 4789, addressPools: [] },
    networks: blocks.map((ofNetwork, at) => ({
      kind: 'network',
      id: `network${at}` as NetworkId,
      name: `network${at}`,
      subnet: `10.${at}.0.0/16`,
      vni: 4096 + at,
      internal: false,
      attachable: false,
      createdAtMs: 0,
      labels: {},
      blocks: ofNetwork,
    })),
    peers: [1, ...indexes].map(
      (index): PeerItem => ({
        kind: 'peer',
        id: `n${index}` as NodeId,
        hostname: `n${index}`,
        index,
        address: addressOf(index),
      }),
    ),
    balance: [],
  };
}

const indexesTo = (last: number): number[] => Array.from({ length: last - 1 }, (_, at) => at + 2);

describe('a node among thousands', function () {
  this.timeout(60_000);
  const options = { tag: 'test1', markBase, address, mtu: 1450, local: [], singleRoutes: new Map() };

  it('evaluates only a few rules for any packet', () => {
    const { rules } = desiredKernelState(programOf(indexesTo(10_000)), options);
    const atPriority = new Map<number, number>();
    for (const rule of rules) atPriority.set(parseInt(rule), (atPriority.get(parseInt(rule)) ?? 0) + 1);
    expect(Math.max(...atPriority.values())).to.equal(64);
  });

  it('has neighbour entries for all nodes on one network, and on the others only for nodes with addresses there', () => {
    const program = programOf(indexesTo(1_000), [{}, { ['n7' as NodeId]: ['10.1.7.0/24'] }, {}]);
    const singleRoutes = new Map([['network2', new Map([['10.2.0.9', 'n9']])]]);
    const { neighbours, forwarding } = desiredKernelState(program, { ...options, singleRoutes });
    expect([...neighbours.keys()].slice(999)).to.deep.equal([
      'xtest1-35t 198.18.0.7',
      'xtest1-35u 198.18.0.9',
    ]);
    expect(forwarding.size).to.equal(1_001);
  });

  it('replies through the node that a mark identifies, even after other nodes leave and it restarts', async () => {
    const world = new TestWorld();
    try {
      const stateDir = `${world.stateDir}/a`;
      const node = await world.node('a', {
        tag: 'test1',
        stateDir,
        linkLocalGateway: '169.254.77.1',
        markBase,
        address,
        dnsUpstreams: [],
      });
      const ip = (...words: string[]): Promise<string> => mustRun('ip', ['-n', node.namespace, ...words]);
      const expectWays = async (indexes: readonly number[]): Promise<void> => {
        for (const index of indexes) {
          const way = await ip('route', 'get', '203.0.113.9', 'mark', String(peerMark(markBase, index)));
          expect(way).to.include(`via ${addressOf(index)} dev`);
        }
      };
      const few = [63, 65, 127, 128, 191, 192, 1_000, 65_534];
      await node.send({ verb: 'apply', program: programOf(few) });
      const rules = (await ip('rule')).split('\n').sort();
      await node.send({ verb: 'apply', program: programOf([...indexesTo(1_500), 65_534]) });
      await expectWays([2, 64, 1_023, 1_024, 1_500, ...few]);
      await node.end();
      await (await world.restart('a', node.options)).send({ verb: 'apply', program: programOf(few) });
      await expectWays(few);
      expect((await ip('rule')).split('\n').sort()).to.deep.equal(rules);
    } finally {
      await world.close();
    }
  });
});
