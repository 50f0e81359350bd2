import { describeError, type ContainerId } from '#libs/model';
import { expect } from 'chai';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NodePlugins, type ContainerConfig, type ContainerState, type RuntimeEvent } from '#libs/runtime';
import { checkAddresses, gatewayIn } from '#libs/network';
import { ContainerNetworks, type ContainerNetworksOptions } from './container-networks.js';
import { LocalNetworks, newNetworkId, type LocalNetworkRecord } from './local-networks.js';
import { TakenAddresses } from './taken-addresses.js';
import { localProgramOf } from './local-program.js';

const silent = (): void => undefined;

const words = (action: () => unknown): string => {
  try {
    action();
    return 'no refusal';
  } catch (error) {
    return describeError(error);
  }
};

function networkNamed(name: string): LocalNetworkRecord {
  return {
    id: newNetworkId(),
    name,
    subnet: '172.18.0.0/16',
    gateway: '172.18.0.1',
    internal: false,
    attachable: false,
    labels: {},
    options: {},
    createdAtMs: 1,
  };
}

describe('networks of one node', () => {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-networks-'));
  after(() => rmSync(folder, { recursive: true }));

  it('survive a restart, and are found by name, ID and ID prefix', () => {
    const networks = new LocalNetworks(folder);
    networks.load(silent);
    const [mine, gone] = [networkNamed('mine'), networkNamed('gone')];
    for (const network of [mine, gone]) networks.add(network);
    networks.remove(gone.id);
    expect(words(() => networks.add(networkNamed('mine')))).to.equal('network with name mine already exists');

    const later = new LocalNetworks(folder);
    later.load(silent);
    expect(later.list()).to.deep.equal([mine]);
    for (const reference of ['mine', mine.id, mine.id.slice(0, 12)])
      expect(later.find(reference), reference).to.deep.equal(mine);
    expect(later.find('gone')).to.equal(undefined);
  });

  it("may have a name that is a prefix of several other networks' IDs", () => {
    const other = new LocalNetworks(mkdtempSync(join(folder, 'other-')));
    for (const name of ['one', 'two']) other.add({ ...networkNamed(name), id: `ab-${name}` });
    expect(words(() => other.find('ab'))).to.equal('network ab is ambiguous (2 matches found on name)');
    other.add(networkNamed('ab'));
    expect(other.find('ab')?.name).to.equal('ab');
  });

  it('move a damaged file aside and log it', () => {
    const file = join(folder, 'local-networks.json');
    writeFileSync(file, '');
    const told: unknown[] = [];
    const networks = new LocalNetworks(folder);
    networks.load((level, _message, fields) => told.push([level, fields?.kept]));
    expect([networks.list(), told]).to.deep.equal([[], [['error', `${file}.damaged`]]]);
    networks.add(networkNamed('again'));
    expect(existsSync(`${file}.damaged`)).to.equal(true);
  });

  it('use their first address as the gateway, or the requested one', () => {
    expect(gatewayIn('172.18.0.0/16', undefined)).to.equal('172.18.0.1');
    expect(gatewayIn('10.1.2.0/24', '10.1.2.200')).to.equal('10.1.2.200');
    expect(words(() => gatewayIn('10.1.2.0/24', '10.1.3.1'))).to.include(
      "invalid gateway 10.1.3.1: parent subnet 10.1.2.0/24 doesn't contain it",
    );
    for (const end of ['10.1.2.0', '10.1.2.255']) {
      expect(words(() => gatewayIn('10.1.2.0/24', end))).to.include(
        `invalid gateway ${end}: the first and last addresses of 10.1.2.0/24 are reserved`,
      );
    }
  });

  it('report all address errors at once', () => {
    const table: [string, Parameters<typeof checkAddresses>[0], string][] = [
      ['a range of the subnet', { Subnet: '10.1.0.0/16', IPRange: '10.1.5.0/24', Gateway: '10.1.5.254' }, ''],
      ['no subnet', { Gateway: '10.1.0.1' }, 'invalid subnet : invalid CIDR block notation'],
      ['host bits', { Subnet: '10.1.2.3/16' }, 'invalid subnet 10.1.2.3/16: it should be 10.1.0.0/16'],
      [
        'a range that is too large, and a gateway elsewhere',
        { Subnet: '10.1.2.0/24', IPRange: '10.1.0.0/16', Gateway: '10.2.0.1' },
        `invalid ip-range 10.1.0.0/16: CIDR block is bigger than its parent subnet 10.1.2.0/24
invalid gateway 10.2.0.1: parent subnet 10.1.2.0/24 doesn't contain this address`,
      ],
      [
        'a range and a reserved address of another subnet',
        { Subnet: '10.1.2.0/24', IPRange: '10.1.3.0/25', AuxiliaryAddresses: { router: '10.1.3.1' } },
        `invalid ip-range 10.1.3.0/25: parent subnet 10.1.2.0/24 doesn't contain ip-range
invalid auxiliary address router: parent subnet 10.1.2.0/24 doesn't contain this address`,
      ],
    ];
    for (const [what, config, expected] of table) {
      const refusal = words(() => checkAddresses(config));
      expect(refusal, what).to.equal(expected === '' ? 'no refusal' : `invalid network config:\n${expected}`);
    }
  });

  it('give the kernel the addresses, names and ports of running containers', () => {
    const network = { ...networkNamed('mine'), id: 'n1' };
    const link = {
      address: '172.18.0.5',
      defaultRoute: true,
      network: { id: 'n1', name: 'mine', aliases: ['db'], links: ['cache-1:Cache', 'queue'] },
    };
    const config = {
      id: 'c'.repeat(64),
      name: 'web',
      hostname: 'cccccccccccc',
      network: { interfaces: [link], ports: [{ protocol: 'tcp', containerPort: 80, hostPort: 8080 }] },
    } as unknown as ContainerConfig;
    const bridged = {
      ...config,
      network: { interfaces: [{ address: '172.17.0.9', defaultRoute: true }], ports: [] },
    } as unknown as ContainerConfig;
    expect(localProgramOf([network], [config, bridged])).to.deep.equal({
      networks: [{ id: 'n1', name: 'mine', subnet: '172.18.0.0/16', gateway: '172.18.0.1', internal: false }],
      endpoints: [
        {
          addresses: [
            {
              networkId: 'n1',
              address: '172.18.0.5',
              names: ['web', 'db', 'cccccccccccc', 'web.mine', 'db.mine', 'cccccccccccc.mine'],
              links: { cache: 'cache-1', queue: 'queue' },
            },
          ],
          asksFrom: ['c'.repeat(64), '172.18.0.5'],
          ports: [{ protocol: 'tcp', hostPort: 8080, address: '172.18.0.5', port: 80 }],
        },
      ],
    });
    const [alone] = localProgramOf([{ ...network, internal: true }], [config]).endpoints;
    expect(alone?.ports, 'on an internal network').to.deep.equal([]);
  });

  it('track taken addresses, including one that two containers share', () => {
    const [first, second] = ['a', 'b'] as ContainerId[];
    const taken = new TakenAddresses();
    taken.set(first!, ['172.17.0.2', '172.18.0.2']);
    taken.set(second!, ['172.17.0.2']);
    taken.set(first!, ['172.18.0.3']);
    const known = ['172.17.0.2', '172.18.0.2', '172.18.0.3'];
    expect(known.filter((address) => taken.has(address))).to.deep.equal(['172.17.0.2', '172.18.0.3']);
    taken.delete(second!);
    taken.delete(second!);
    expect(known.filter((address) => taken.has(address))).to.deep.equal(['172.18.0.3']);
  });

  it('update the kernel only on a change, and again after a failure', async () => {
    const applied: unknown[] = [];
    let fails = false;
    let listener: (event: RuntimeEvent) => void = () => undefined;
    const running: ContainerState[] = [];
    const containers = new ContainerNetworks({
      maker: { require: () => Promise.resolve(), settled: () => undefined },
      plugins: new NodePlugins({ sockets: [], addresses: [] }),
      predefined: { bridge: 'b', host: 'h', none: 'n' },
      runtime: {
        list: () => running,
        get: (id) => running.find(({ config }) => config.id === id),
        watch: (added) => {
          listener = added;
          return () => undefined;
        },
        update: () => Promise.reject(new Error('not asked for')),
      },
      network: {
        applyLocal: (program) => {
          applied.push(program);
          return fails ? Promise.reject(new Error('no kernel')) : Promise.resolve();
        },
      } as ContainerNetworksOptions['network'],
      networks: new LocalNetworks(folder),
      cluster: {} as ContainerNetworksOptions['cluster'],
      log: () => undefined,
    });
    const start = (ports: object[]): void => {
      const id = String(running.length);
      const network = { interfaces: [{ address: `172.17.0.${running.length + 2}` }], ports };
      running.push({
        config: { id, name: `c${id}`, network },
        phase: 'running',
      } as unknown as ContainerState);
      listener({ type: 'start', id } as RuntimeEvent);
    };
    containers.start();
    expect(applied.length).to.equal(1);
    start([]);
    start([]);
    expect(applied.length).to.equal(1);
    start([{ protocol: 'tcp', containerPort: 80, hostPort: 8080 }]);
    expect(applied.length).to.equal(2);
    fails = true;
    start([{ protocol: 'tcp', containerPort: 80, hostPort: 8081 }]);
    await containers.apply().catch(() => undefined);
    expect(applied.length).to.equal(3);
    fails = false;
    await containers.apply();
    expect(applied.length).to.equal(4);
  });
});
