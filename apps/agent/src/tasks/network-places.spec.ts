import type { ContainerId, ContainerInterface, NetworkId, NetworkItem, TaskItem } from '#libs/model';
import { expect } from 'chai';
import { nodeLocalPlacesOf, placesOf } from './network-places.js';

const ids = ['n1', 'n2'] as NetworkId[];
const network = {
  interfacesFor: () => ids.map((_, i) => ({ name: `eth${i}` }) as ContainerInterface),
  clusterNetworks: () => ids.map((id, i) => ({ id, name: ['front', 'back'][i] }) as NetworkItem),
};
const ifname = 'com.docker.network.endpoint.ifname';
const named = (...options: [target: string, name?: string][]): string[] => {
  const Networks = options.map(([Target, name]) => ({
    Target,
    ...(name === undefined ? {} : { DriverOpts: { [ifname]: name } }),
  }));
  const task = { networks: ids.map((networkId) => ({ networkId, address: '' })) };
  const revision = { taskTemplate: { Networks }, serviceLabels: {} };
  return placesOf(network, { containerId: 'c' as ContainerId, task, revision }).map(({ name }) => name);
};

describe("a task's network interfaces", () => {
  it('have the driver options of its service, which names networks by id or name', () => {
    expect(named(['n1'], ['n2'])).to.deep.equal(['eth0', 'eth1']);
    expect(named(['n1', 'lan'], ['n2'])).to.deep.equal(['lan', 'eth1']);
    expect(named(['back', 'lan'], ['front'])).to.deep.equal(['eth0', 'lan']);
  });

  it('have no aliases on the default bridge', () => {
    const taskTemplate = { Networks: [{ Target: 'bridge', Aliases: ['web'] }] };
    const places = nodeLocalPlacesOf({ taskTemplate }, { networks: [] });
    expect(places.map(({ network: { id }, request }) => [id, request])).to.deep.equal([
      ['bridge', { aliases: [] }],
    ]);
  });

  it('are on the bridge if the service names no network and the cluster has no ingress network', () => {
    const onIngress = { networks: [{ networkId: 'n1' as NetworkId, address: '10.0.0.5' }] };
    for (const taskTemplate of [{}, { Networks: [] }]) {
      const idsFor = (task: Pick<TaskItem, 'networks'>): string[] =>
        nodeLocalPlacesOf({ taskTemplate }, task).map(({ network }) => network.id);
      expect(idsFor({ networks: [] })).to.deep.equal(['bridge']);
      expect(idsFor(onIngress)).to.deep.equal([]);
    }
    expect(
      nodeLocalPlacesOf({ taskTemplate: { Networks: [{ Target: 'host' }] } }, { networks: [] }),
    ).to.deep.equal([]);
  });

  it('reject invalid options', () => {
    expect(() => named(['n1', 'a/b'], ['n2'])).to.throw('ifname');
    expect(() => named(['n1', 'eth1'], ['n2'])).to.throw('cannot have two network interfaces named eth1');
  });
});
