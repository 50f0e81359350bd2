import { containerMacAddress } from '#libs/network';
import type { ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { placeOf } from '../../networks/container-interfaces.js';
import { networksOf } from './network-view.js';

describe('networks of a container', () => {
  const place = (name: string, address: string, subnet: string): object => ({
    name,
    address,
    subnet,
    gateway: '169.254.1.1',
    defaultRoute: name === 'eth0',
    mtu: 1450,
  });
  const ofTasks = [
    { id: 'n1', name: 'ingress', subnet: '172.24.0.0/24' },
    { id: 'n2', name: 'shop_front', subnet: '172.24.1.0/24' },
    { id: 'b', name: 'bridge', subnet: '172.17.0.0/16' },
  ];
  const stateOf = (labels: Record<string, string>, interfaces: object[]): ContainerState =>
    ({
      config: { id: 'c1', name: 'web', labels, network: { mode: 'routed', interfaces } },
      pid: 7,
    }) as unknown as ContainerState;
  const shown = (state: ContainerState): [string, unknown, unknown][] =>
    Object.entries(networksOf(state, { bridgeId: 'b', ofTasks: ofTasks as never })).map(
      ([name, endpoint]) => {
        const { NetworkID, IPAddress } = endpoint as Record<string, unknown>;
        return [name, NetworkID, IPAddress];
      },
    );

  it("have the cluster's names and IDs for a task", () => {
    const links = [
      place('eth0', '172.24.1.7', '172.24.1.0/24'),
      place('eth1', '172.24.0.9', '172.24.0.0/24'),
      place('eth2', '172.24.9.9', '172.24.9.0/24'),
      place('eth3', '172.17.0.9', '172.17.0.0/16'),
    ];
    expect(shown(stateOf({ 'com.docker.swarm.task.id': 't1' }, links))).to.deep.equal([
      ['shop_front', 'n2', '172.24.1.7'],
      ['ingress', 'n1', '172.24.0.9'],
      // The network has been removed, and its container is about to exit.
      ['eth2', '', '172.24.9.9'],
      ['bridge', 'b', '172.17.0.9'],
    ]);
  });

  it("default to the node's bridge", () => {
    const link = place('eth0', '172.17.0.5', '172.17.0.0/16');
    expect(shown(stateOf({}, [link]))).to.deep.equal([['bridge', 'b', '172.17.0.5']]);
  });

  it('show an IPv6 address as the user has written it', () => {
    const request = { network: 'front', aliases: [], ipv6Address: 'FD00:0::5' };
    const link = {
      ...place('eth0', '10.0.0.5', '10.0.0.0/16'),
      ipv6: { address: 'fd00::5', gateway: 'fe80::1', subnet: 'fd00::/64', defaultRoute: false },
      network: placeOf(request, { id: 'f', name: 'front' }),
    };
    const { front } = networksOf(stateOf({}, [link]), { bridgeId: 'b', ofTasks: [] });
    expect(front).to.deep.include({
      IPAMConfig: { IPv6Address: 'FD00:0::5' },
      GlobalIPv6Address: 'fd00::5',
    });
  });

  it('show the requested MAC address before the first start', () => {
    const macOf = (macAddress: string): unknown => {
      const state = stateOf({}, [{ ...place('eth0', '172.17.0.5', '172.17.0.0/16'), macAddress }]);
      const { bridge } = networksOf({ ...state, pid: 0 }, { bridgeId: 'b', ofTasks: [] });
      return (bridge as { MacAddress: string }).MacAddress;
    };
    expect([macOf('02:42:ac:11:00:02'), macOf(containerMacAddress('172.17.0.5'))]).to.deep.equal([
      '02:42:ac:11:00:02',
      '',
    ]);
  });
});
