import { describeError, type ContainerId, type NetworkId, type NodeLocalNetwork } from '#libs/model';
import { NodePlugins, type ContainerState, type RuntimeEvent } from '#libs/runtime';
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LocalNetworks } from './local-networks.js';
import { NetworkConfigs } from './network-configs.js';
import { NetworkMaker } from './network-maker.js';

describe('networks that a node creates', () => {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-network-maker-'));
  after(() => rmSync(folder, { recursive: true }));

  const networks = new LocalNetworks(folder);
  const configs = new NetworkConfigs(folder);
  const containers: ContainerState[] = [];
  let tell: (event: RuntimeEvent) => void = () => undefined;
  const told: string[] = [];
  const maker = new NetworkMaker({
    network: {
      clusterNetworks: () => [],
      findSubnet: async (wanted) => wanted ?? '172.18.0.0/16',
      findBridge: () => undefined,
      findIpv6Subnet: async (wanted) => wanted ?? 'fd00::/64',
    },
    networks,
    configs,
    driverOptions: { bridge: { a: 'default', b: 'default' } },
    plugins: new NodePlugins({ sockets: [], addresses: [] }),
    runtime: {
      list: () => containers,
      watch: (listener) => {
        tell = listener;
        return () => undefined;
      },
    },
    apply: async () => undefined,
    notify: ({ action, attributes }) => void told.push(`${action} ${attributes?.['name']}`),
    nowMs: () => 7,
    log: (error) => {
      throw error;
    },
  });
  maker.start();
  const refusal = (made: Promise<unknown>): Promise<string> => made.then(() => 'no refusal', describeError);
  const ofCluster = (name: string, configFrom: string): NodeLocalNetwork => ({
    id: `id-${name}` as NetworkId,
    name,
    driver: 'bridge',
    configFrom,
    spec: { Name: name, Labels: { floor: '2' } },
  });

  it('stores configuration networks, and creates networks from them', async () => {
    const IPAM = { Config: [{ Subnet: '10.9.0.0/24' }] };
    await maker.create({ Name: 'settings', ConfigOnly: true, Internal: true, IPAM, Labels: { a: 'b' } });
    expect(networks.list(), 'settings are no network').to.deep.equal([]);
    await maker.create({ Name: 'made', ConfigFrom: { Network: 'settings' } });
    const [made] = networks.list();
    expect(made).to.deep.include({ subnet: '10.9.0.0/24', internal: true, labels: { a: 'b' } });
    const [settings] = configs.list();
    expect(() => maker.removeConfig(settings!)).to.throw('configuration network "settings" is in use');
    await maker.remove(made!);
    expect(told.splice(0)).to.deep.equal(['create made', 'destroy made']);
    expect(made, 'as the settings have them').to.deep.include({ options: {} });
  });

  it("has the node's options for its driver where the request does not set them", async () => {
    await maker.create({ Name: 'made', Options: { a: 'own' } });
    const [made] = networks.list();
    expect(made?.options).to.deep.equal({ a: 'own', b: 'default' });
    await maker.remove(made!);
    told.splice(0);
  });

  it('rejects a missing configuration network, and settings that are given twice', async () => {
    const from = { ConfigFrom: { Network: 'settings' } };
    expect(await refusal(maker.create({ Name: 'n', ConfigFrom: { Network: 'none' } }))).to.include(
      '"none" not found',
    );
    expect(await refusal(maker.create({ Name: 'n', ...from, Options: { a: 'b' } }))).to.include(
      'not supported',
    );
    expect(await refusal(maker.create({ Name: 'settings' }))).to.include('already exists');
  });

  it('keeps its instance of a cluster network as long as a container uses it', async () => {
    const id = 'c1' as ContainerId;
    const names = (): string[] => networks.list().map(({ name }) => name);
    await Promise.all([
      maker.require(id, [ofCluster('lan', 'settings')]),
      maker.require(id, [ofCluster('lan', 'settings')]),
    ]);
    expect(networks.list()).to.have.lengthOf(1);
    expect(networks.list()[0]).to.deep.include({
      id: 'id-lan',
      ofCluster: true,
      labels: { a: 'b', floor: '2' },
    });
    tell({ type: 'destroy', id: 'c0' } as RuntimeEvent);
    const interfaces = [{ network: { id: 'id-lan' } }];
    containers.push({ config: { id, network: { interfaces } } } as unknown as ContainerState);
    maker.settled(id);
    await maker.create({ Name: 'other' });
    expect(names()).to.deep.equal(['lan', 'other']);
    tell({ type: 'destroy', id } as RuntimeEvent);
    containers.pop();
    await maker.create({ Name: 'another' });
    expect(names()).to.deep.equal(['other', 'another']);
  });
});
