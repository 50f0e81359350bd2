import { describeError, EnxameError, type ContainerId, type ContainerInterface } from '#libs/model';
import type { LocalInterfaceRequest } from '#libs/network';
import { NodePlugins, type ContainerConfig, type ContainerPort, type ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNetworks } from './cluster-networks.js';
import { ContainerNetworks, type ContainerNetworksOptions } from './container-networks.js';
import { LocalNetworks } from './local-networks.js';

const front = {
  id: 'f'.repeat(64),
  name: 'front',
  subnet: '10.9.0.0/24',
  gateway: '10.9.0.1',
  internal: false,
  attachable: false,
  labels: {},
  options: {},
  createdAtMs: 0,
};
const idOf = (name: string): ContainerId => name.repeat(64) as ContainerId;

/** A node with the network `front`, in a cluster whose leader takes a moment to answer that a network is unknown. */
class World {
  readonly folder = mkdtempSync(join(tmpdir(), 'enxame-places-'));
  readonly containers = new Map<string, ContainerState>();
  readonly list = new LocalNetworks(this.folder);
  readonly networks: ContainerNetworks;
  isReady = false;
  /** Called when ports are checked. */
  onPorts = (): void => undefined;

  constructor() {
    const networks = this.list;
    networks.add(front);
    this.networks = new ContainerNetworks({
      maker: { require: () => Promise.resolve(), settled: () => undefined },
      plugins: new NodePlugins({ sockets: [], addresses: [] }),
      predefined: { bridge: 'b', host: 'h', none: 'n' },
      runtime: {
        get: (id) => this.containers.get(id),
        list: () => [...this.containers.values()],
        update: async (id, { network }) => {
          const state = this.containers.get(id);
          if (state && network) this.containers.set(id, { ...state, config: { ...state.config, network } });
        },
        watch: () => () => undefined,
      },
      network: {
        applyLocal: () => Promise.resolve(),
        localInterface: ({ wanted = '10.9.0.2', taken, index }: LocalInterfaceRequest) => {
          if (!this.isReady) throw new EnxameError('unavailable', 'not there yet');
          if (taken.has(wanted)) throw new EnxameError('conflict', 'Address already in use');
          return { name: `eth${index}`, address: wanted, subnet: front.subnet } as ContainerInterface;
        },
        ready: async () => {
          await Promise.resolve();
          this.isReady = true;
        },
        plug: () => Promise.reject(new Error('no such namespace')),
        unplug: () => Promise.resolve(),
        nameservers: () => [],
        publishedPorts: () => {
          this.onPorts();
          return [];
        },
        answersIpv6: () => false,
      } as unknown as ContainerNetworksOptions['network'],
      networks,
      cluster: {
        find: () => new Promise((resolve) => setImmediate(resolve, undefined)),
        join: (_config: ContainerConfig, links: unknown) => Promise.resolve(links),
        settled: () => undefined,
      } as unknown as ClusterNetworks,
      log: () => undefined,
    });
  }

  /** Adds a container that has not been started. */
  have(name: string, ports: ContainerPort[], place?: { id: string }): ContainerConfig {
    const network = { mode: 'routed', interfaces: [{ address: '10.9.0.2', network: place }], ports };
    const config = { id: idOf(name), name, labels: {}, network } as unknown as ContainerConfig;
    this.containers.set(config.id, { config, phase: 'created' } as ContainerState);
    return config;
  }
}

describe("containers on their node's local networks", () => {
  const world = new World();
  after(() => rmSync(world.folder, { recursive: true }));
  const outcomes = async (work: Promise<unknown>[]): Promise<string[]> =>
    (await Promise.allSettled(work)).map((each) =>
      each.status === 'fulfilled' ? 'done' : describeError(each.reason),
    );

  it('wait for the network of a node that has only just started', async () => {
    const { interfaces } = await world.networks.attach(idOf('0'), [{ network: 'front', aliases: [] }]);
    expect(interfaces[0]?.address).to.equal('10.9.0.2');
  });

  it('get distinct addresses, even while another network is being looked up', async () => {
    const attach = (name: string): Promise<unknown> =>
      world.networks.attach(idOf(name), [
        { network: 'front', aliases: [], address: '10.9.0.7' },
        { network: 'later', aliases: [] },
      ]);
    expect(await outcomes([attach('1'), attach('2')])).to.deep.equal(['done', 'Address already in use']);
  });

  it('get distinct ports when two are created at once and a program has the first port', async () => {
    const server = createServer().listen(0, '0.0.0.0');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const bindings = { '80/tcp': [{ HostIp: '', HostPort: `${port}-${port + 20}` }] };
    const made = await Promise.all(
      ['3', '4'].map((name) =>
        world.networks.ports.choose(idOf(name), { bindings, publishAll: false, exposed: [] }, []),
      ),
    );
    server.close();
    const chosen = made.flat().map(({ hostPort }) => hostPort);
    expect(new Set(chosen)).to.have.lengthOf(2);
    expect(chosen).to.not.include(port);
  });

  it('keep only their local networks if they are running when the node leaves its cluster', async () => {
    const own = { address: '10.9.0.3', network: { id: front.id, name: front.name, aliases: [] } };
    const shared = { address: '10.0.1.3', network: { id: 'n9', name: 'shared', aliases: [], cluster: {} } };
    for (const [name, pid] of [
      ['5', 7],
      ['6', 0],
    ] as const) {
      const { id, ...config } = world.have(name, []);
      const network = { ...config.network, interfaces: [shared, own] };
      world.containers.set(id, { config: { id, ...config, network }, pid, phase: 'running' } as never);
    }
    await world.networks.leaveCluster();
    const placesOf = (name: string): unknown[] | undefined =>
      world.containers.get(idOf(name))?.config.network.interfaces.map(({ network }) => network?.name);
    expect(placesOf('5')).to.deep.equal([front.name]);
    // A stopped container looks up its networks at its next start.
    expect(placesOf('6')).to.deep.equal(['shared', front.name]);
  });

  it('are assigned a port on an address that the node lacks, and then fail to start', async () => {
    const bindings = { '80/tcp': [{ HostIp: '192.0.2.1', HostPort: '' }] };
    const request = { bindings, publishAll: false, exposed: [] };
    const [port] = await world.networks.ports.choose(idOf('5'), request, []);
    expect(port?.hostAddress).to.equal('192.0.2.1');
    expect(await outcomes([world.networks.beforeStart(world.have('5', [port!]))])).to.match(
      /cannot assign requested address/,
    );
  });

  it('do not both get a port when two start at once', async () => {
    const port: ContainerPort = { protocol: 'sctp', containerPort: 80, hostPort: 7 };
    const starts = ['6', '7'].map((name) => world.networks.beforeStart(world.have(name, [port])));
    const [first, second] = await outcomes(starts);
    expect(first).to.equal('done');
    expect(second).to.include('Bind for 0.0.0.0:7 failed: port is already allocated');
  });

  it('get another port in their range if theirs has been taken meanwhile', async () => {
    const port: ContainerPort = { protocol: 'sctp', containerPort: 80, hostPort: 9 };
    const inspect = { hostConfig: { PortBindings: { '80/sctp': [{ HostPort: '9-10' }] } } };
    const ports = (name: string): number[] | undefined =>
      world.containers.get(idOf(name))?.config.network.ports?.map(({ hostPort }) => hostPort);
    const start = (name: string): Promise<void> =>
      world.networks.beforeStart({ ...world.have(name, [port]), inspect });
    await start('a');
    await start('b');
    expect([ports('a'), ports('b')]).to.deep.equal([[9], [10]]);
    expect(await outcomes([start('c')])).to.deep.equal(['all ports are allocated']);
  });

  it('get new settings when they are connected again while stopped', async () => {
    const { id } = world.have('d', [], front);
    const connect = (address: string): Promise<ContainerInterface> =>
      world.networks.connect(id, { network: 'front', aliases: [address], address });
    world.containers.get(id)!.pid = 0;
    await connect('10.9.0.31');
    await connect('10.9.0.32');
    const links = world.containers.get(id)?.config.network.interfaces ?? [];
    expect(links.map(({ address, network }) => [address, network?.aliases])).to.deep.equal([
      ['10.9.0.32', ['10.9.0.32']],
    ]);
  });

  it('are connected for the next start if they have just exited, and at once if they are really running', async () => {
    const { pid } = spawnSync('true');
    const outcome = (name: string, first: number): Promise<string[]> => {
      const { id } = world.have(name, []);
      world.containers.get(id)!.pid = first;
      return outcomes([
        world.networks.connect(id, { network: 'front', aliases: [], address: `10.9.0.2${name}` }),
      ]);
    };
    expect(await outcome('8', pid)).to.deep.equal(['done']);
    expect(await outcome('9', process.pid)).to.deep.equal(['no such namespace']);
  });

  it('fail to start if their network is removed meanwhile', async () => {
    const port: ContainerPort = { protocol: 'sctp', containerPort: 80, hostPort: 8 };
    world.onPorts = () => world.list.remove(front.id);
    const start = world.networks.beforeStart(world.have('8', [port], front));
    expect(await outcomes([start])).to.deep.equal([`network ${front.id} not found`]);
  });
});
