import { expect } from 'chai';
import { freeAddressPool, isFreeOnHost, isFreeOnSite, parseHostRoutes } from './host-routes.js';

const heading = 'Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n';
/** Formats routes as the kernel prints them in /proc/net/route. */
function tableOf(
  ...routes: [device: string, destination: string, gateway?: string, flags?: string][]
): string {
  const word = (bytes: readonly number[]): string =>
    [...bytes]
      .reverse()
      .map((byte) => byte.toString(16).padStart(2, '0').toUpperCase())
      .join('');
  const lines = routes.map(([device, destination, gateway = '0.0.0.0', flags = '0001']) => {
    const [address = '', length] = destination.split('/');
    const mask = Buffer.alloc(4);
    mask.writeUInt32BE(2 ** 32 - 2 ** (32 - Number(length)));
    const quad = (text: string): number[] => text.split('.').map(Number);
    return `${device}\t${word(quad(address))}\t${word(quad(gateway))}\t${flags}\t0\t0\t0\t${word([...mask])}\t0\t0\t0\n`;
  });
  return heading + lines.join('');
}

const cloud = tableOf(['eth0', '0.0.0.0/0', '10.0.1.1', '0003'], ['eth0', '10.0.1.0/24']);
const home = tableOf(['wlan0', '0.0.0.0/0', '192.168.1.1', '0003'], ['wlan0', '192.168.1.0/24']);
const pointToPoint = tableOf(['ens4', '0.0.0.0/0', '10.128.0.1', '0003'], ['ens4', '10.128.0.1/32']);
const alone = tableOf(['eth0', '10.0.1.0/24']);
const vpn = `${home}${tableOf(['tun0', '0.0.0.0/1', '10.8.0.1', '0003'], ['tun0', '10.8.0.0/24']).slice(heading.length)}`;
const dockerd = `${home}${tableOf(['docker0', '172.17.0.0/16']).slice(heading.length)}`;
const own = tableOf(
  ['eth0', '0.0.0.0/0', '192.0.2.1', '0003'],
  ['xd0n1-35s', '10.0.0.0/24'],
  ['e1a2b-0123456', '10.0.0.5/32'],
  ['*', '10.0.3.0/24', '0.0.0.0', '0200'],
  ['br-own', '10.0.4.0/24'],
);

describe("a container subnet, given the machine's routes", () => {
  const table: [what: string, routes: string, subnet: string, onHost: boolean, onSite: boolean][] = [
    ['of a neighbouring subnet in a cloud', cloud, '10.0.0.0/24', true, false],
    ['of the machine itself', cloud, '10.0.1.0/24', false, false],
    ['around the machine', cloud, '10.0.0.0/16', false, false],
    ['of other private addresses than the machine has', cloud, '172.20.0.0/16', true, true],
    ['at home', home, '10.0.0.0/24', true, true],
    ['where the machine has a single address', pointToPoint, '10.0.0.0/24', true, false],
    ['where there is no default route', alone, '10.0.0.0/24', true, true],
    ['where a VPN takes everything', vpn, '10.0.0.0/24', true, false],
    ["of another program's bridge", dockerd, '172.17.0.0/24', false, false],
    ['where only containers are', own, '10.0.0.0/16', true, true],
  ];
  for (const [what, routes, subnet, onHost, onSite] of table) {
    it(what, () => {
      const host = parseHostRoutes(routes, ['br-own']);
      expect([isFreeOnHost(subnet, host), isFreeOnSite(subnet, host)]).to.deep.equal([onHost, onSite]);
    });
  }

  it('is chosen for a new cluster from addresses that neither the site nor the node uses', () => {
    const pools = [home, cloud, vpn].map((routes) => freeAddressPool([], undefined, parseHostRoutes(routes)));
    expect(pools).to.deep.equal(['10.0.0.0/8', '172.24.0.0/13', '172.24.0.0/13']);
    const own = [{ subnet: '172.25.0.0/16' }];
    expect(freeAddressPool(own, undefined, parseHostRoutes(cloud))).to.equal('192.168.128.0/17');
  });

  it("is chosen for a new cluster so that it does not start at the node's name server", () => {
    const poolWith = (server: string) =>
      freeAddressPool([], { nameServers: [server] }, parseHostRoutes(home));
    expect(['10.0.0.2', '10.200.0.2', '::1'].map(poolWith)).to.deep.equal([
      '172.24.0.0/13',
      '10.0.0.0/8',
      '10.0.0.0/8',
    ]);
  });

  it('conflicts only with the site networks that the configuration names', () => {
    const host = parseHostRoutes(cloud);
    expect(isFreeOnSite('10.0.0.0/24', host, ['10.0.0.0/16'])).to.equal(false);
    expect(isFreeOnSite('10.5.0.0/24', host, ['10.0.0.0/16'])).to.equal(true);
    expect(isFreeOnSite('10.0.1.0/24', host, [])).to.equal(false);
  });
});
