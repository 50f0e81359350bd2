import { expect } from 'chai';
import { describeError } from '#libs/model';
import { formatPrefix, parsePrefix } from '../ipv4.js';
import type { Prefix } from '../ipv4.js';
import { chooseAddress, chooseLocalSubnet, localSubnets } from './local-network.js';
import type { AddressPlan } from '../contract.js';

function prefixes(...texts: string[]): Prefix[] {
  return texts.map((text) => parsePrefix(text)!);
}

describe("the subnet of a node's default bridge", () => {
  const all = [...localSubnets()].map(formatPrefix);
  const cases: [what: string, remembered: string | undefined, taken: string[], chosen: string | undefined][] =
    [
      ['the first one', undefined, [], '172.17.0.0/16'],
      ['not what Docker has', undefined, ['172.17.0.0/16'], '172.18.0.0/16'],
      ['not what holds a single route of another', undefined, ['172.17.3.4/32'], '172.18.0.0/16'],
      ['not inside a larger network', undefined, ['172.16.0.0/12'], '192.168.0.0/20'],
      ['the one it had', '172.20.0.0/16', [], '172.20.0.0/16'],
      ['another when the one it had is taken', '172.20.0.0/16', ['172.20.8.0/24'], '172.17.0.0/16'],
      ['none when all are taken', undefined, all, undefined],
    ];
  for (const [what, remembered, taken, chosen] of cases) {
    it(`is ${what}`, () => {
      const result = chooseLocalSubnet(remembered === undefined ? undefined : parsePrefix(remembered), [
        ...prefixes(...taken),
      ]);
      expect(result && formatPrefix(result)).to.equal(chosen);
    });
  }
});

describe('configured address pools', () => {
  const pools = [
    { base: '10.10.0.0/23', size: 24 },
    { base: '192.168.7.0/24', size: 25 },
  ];
  it('are used in order', () =>
    expect([...localSubnets(pools)].map(formatPrefix)).to.deep.equal([
      '10.10.0.0/24',
      '10.10.1.0/24',
      '192.168.7.0/25',
      '192.168.7.128/25',
    ]));
});

describe("a container's address on a user-defined network", () => {
  const network: AddressPlan = { subnet: '10.7.0.0/29', gateway: '10.7.0.3' };
  const choose = (wanted?: string, taken: string[] = [], plan = network): string => {
    try {
      const request = { containerId: 'c', taken: new Set(taken) };
      return chooseAddress(plan, wanted === undefined ? request : { ...request, wanted });
    } catch (error) {
      return describeError(error);
    }
  };
  const table: [what: string, wanted: string, taken: string[], answer: string][] = [
    ['the wanted one', '10.7.0.5', [], '10.7.0.5'],
    ['of another container', '10.7.0.5', ['10.7.0.5'], 'Address already in use'],
    ['of the node', '10.7.0.3', [], 'Address already in use'],
    ["the network's own", '10.7.0.0', [], 'Address already in use'],
    ['of everybody', '10.7.0.7', [], 'Address already in use'],
    ['of another subnet', '10.8.0.5', [], 'no configured subnet contains IP address 10.8.0.5'],
    ['no address', 'five', [], 'invalid IPv4 address: five'],
  ];
  for (const [what, wanted, taken, answer] of table) {
    it(what, () => expect(choose(wanted, taken)).to.equal(answer));
  }

  /** Allocates until the network is full, and returns all the addresses. */
  function all(plan: AddressPlan): string[] {
    const taken: string[] = [];
    for (
      let address = choose(undefined, taken, plan);
      !address.startsWith('no available');
      address = choose(undefined, taken, plan)
    ) {
      expect(taken.length, address).to.be.lessThan(9);
      taken.push(address);
    }
    return taken.map((address) => address.slice('10.7.0.'.length)).sort();
  }

  it('is stable for one container, and never one that is taken', () => {
    expect(choose()).to.equal(choose());
    expect(choose(undefined, [choose()])).to.not.equal(choose());
  });

  it('is never the gateway, network or broadcast address, and fails when all are taken', () => {
    expect(all(network)).to.deep.equal(['1', '2', '4', '5', '6']);
    expect(all({ ...network, auxiliaryAddresses: { printer: '10.7.0.5' } })).to.deep.equal([
      '1',
      '2',
      '4',
      '6',
    ]);
  });

  it('can be any address in a range, even if it is the only one', () => {
    expect(all({ ...network, addressRange: '10.7.0.4/30' })).to.deep.equal(['4', '5', '6']);
    expect(all({ ...network, addressRange: '10.7.0.2/32' })).to.deep.equal(['2']);
  });
});
