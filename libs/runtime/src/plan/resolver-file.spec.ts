import type { ContainerInterface } from '#libs/model';
import { expect } from 'chai';
import type { ContainerNetwork } from '../contract.js';
import { resolverFileOf } from './resolver-file.js';

const link: ContainerInterface = {
  name: 'eth0',
  hostName: 'v',
  address: '172.18.0.5',
  gateway: '169.254.1.1',
  subnet: '172.18.0.0/16',
  defaultRoute: true,
  mtu: 1500,
};
const place = { id: 'n1', name: 'front', aliases: [], isAddressAsked: false };

/** Returns the file's settings, followed by its comments about servers. */
function told(change: Partial<ContainerNetwork>, own: string, resolved = ''): string[] {
  const network: ContainerNetwork = {
    mode: 'routed',
    names: 'node',
    interfaces: [link],
    nameservers: [],
    searchDomains: [],
    resolverOptions: [],
    hosts: [],
    ...change,
  };
  const lines = resolverFileOf(network, { own, resolved }).split('\n');
  return lines.filter((line) => /^[^#]|ExtServers|Overrides|ndots/.test(line));
}

describe('/etc/resolv.conf of a container', () => {
  const onNetwork = { interfaces: [{ ...link, network: place }] };
  const node = 'nameserver 10.0.0.2\nsearch corp.internal\noptions timeout:1 edns0\nsortlist 10.0.0.0\n';

  it("names 127.0.0.11 on networks with names, and searches the node's domains", () => {
    const expected = [
      'nameserver 127.0.0.11',
      'search corp.internal',
      'options timeout:1 edns0 ndots:0',
      'sortlist 10.0.0.0',
      '# ExtServers: [10.0.0.2]',
      '# Overrides: []',
      '# Option ndots from: internal',
    ];
    expect(told(onNetwork, node)).to.deep.equal(expected);
    expect(told({ names: 'networks' }, node), 'of a task').to.deep.equal(expected);
    const earlier = { names: undefined, nameservers: [link.gateway] };
    expect(told({ ...onNetwork, ...earlier } as never, node), 'of an earlier version').to.deep.equal(
      expected,
    );
  });

  it('uses the requested settings instead', () => {
    const asked = { nameservers: ['10.9.0.1'], searchDomains: ['a.b'], resolverOptions: ['ndots:2'] };
    expect(told({ ...onNetwork, ...asked }, node)).to.deep.equal([
      'nameserver 127.0.0.11',
      'search a.b',
      'options ndots:2',
      'sortlist 10.0.0.0',
      '# ExtServers: [10.9.0.1]',
      '# Overrides: [nameservers search options]',
      '# Option ndots from: override',
    ]);
    expect(told({ searchDomains: ['.'] }, node)).not.to.include('search corp.internal');
  });

  it('lists the node’s servers on `bridge`, which has no container names', () => {
    const servers = (...args: Parameters<typeof told>): string[] =>
      told(...args).filter((line) => line.startsWith('nameserver'));
    expect(servers({}, node)).to.deep.equal(['nameserver 10.0.0.2']);
    expect(servers({ nameservers: ['9.9.9.9'] }, node)).to.deep.equal(['nameserver 9.9.9.9']);
    const stub = 'nameserver 127.0.0.53\n';
    expect(servers({}, stub, 'nameserver 10.0.0.3\n')).to.deep.equal(['nameserver 10.0.0.3']);
    // The node's resolver is used if the node's server is a loopback address, or if it has none yet.
    expect(servers({}, stub)).to.deep.equal(['nameserver 127.0.0.11']);
    expect(servers({}, '')).to.deep.equal(['nameserver 127.0.0.11']);
    expect(told({}, stub)).to.include('# ExtServers: [host(127.0.0.53)]');
  });

  it('is the node’s own file in the host network, unless it is overridden', () => {
    const host = { mode: 'host', names: undefined, interfaces: [] } as unknown as Partial<ContainerNetwork>;
    expect(told(host, node)).to.deep.equal(node.trim().split('\n'));
    expect(told({ ...host, nameservers: ['9.9.9.9'] }, node)).to.include('nameserver 9.9.9.9');
  });

  it('rejects line breaks', () => {
    expect(() => told({ searchDomains: ['a\nnameserver 6.6.6.6'] }, node)).to.throw('line break');
  });
});
