import {
  describeError,
  type AttachmentItem,
  type ContainerInterface,
  type NetworkId,
  type NodeId,
} from '#libs/model';
import type { ContainerConfig, ContainerState, RuntimeEvent } from '#libs/runtime';
import { expect } from 'chai';
import { ClusterNetworks, type ClusterNetworksOptions } from './cluster-networks.js';

function interfaceOn(network: string, attachmentId?: string): ContainerInterface {
  const cluster = attachmentId === undefined ? {} : { attachmentId };
  return {
    name: 'eth0',
    address: '',
    network: { id: network, name: network, aliases: [], isAddressAsked: false, cluster },
  } as unknown as ContainerInterface;
}

/** A node with one running container, in a cluster whose leader assigns the same address to every claim. */
class World {
  readonly networks = new Set(['front', 'back']);
  readonly told: string[][] = [];
  readonly plugged: (string | undefined)[] = [];
  readonly container = {
    config: { id: 'c', name: 'web', hostname: 'h', network: { interfaces: [interfaceOn('front', 'first')] } },
    phase: 'running',
    pid: 0,
  } as unknown as ContainerState & { config: ContainerConfig };
  readonly cluster: ClusterNetworks;
  #listener: (event: RuntimeEvent) => void = () => undefined;

  constructor() {
    this.cluster = new ClusterNetworks({
      runtime: {
        get: () => this.container,
        list: () => [this.container],
        update: (_id, { network }) => {
          if (network === undefined) throw new Error('not asked for');
          this.have(network.interfaces);
          return Promise.resolve();
        },
        watch: (listener) => {
          this.#listener = listener;
          return () => undefined;
        },
      },
      network: {
        clusterNetworks: () => [...this.networks].map((id) => ({ id, name: id, attachable: true })),
        localInterface: ({ wanted }: { wanted: string }) => ({ address: wanted }),
        plug: (_pid: number, { network }: ContainerInterface) => {
          this.plugged.push(network?.id);
          return Promise.resolve();
        },
        unplug: () => Promise.resolve(),
      } as unknown as ClusterNetworksOptions['network'],
      cluster: {
        findNetwork: (id) =>
          Promise.resolve(this.networks.has(id) ? { id, name: id, attachable: true } : undefined),
        claimsChanged: () => this.#answer(),
      },
      inTurn: (_id, change) => change(this.container),
      log: () => undefined,
    });
    this.cluster.start();
  }

  #answer(): void {
    const claims = this.cluster.claims();
    this.told.push(claims.map(({ networkId }) => networkId));
    const items = claims.map(({ id, networkId, names }): [string, AttachmentItem] => [
      id,
      { kind: 'attachment', id, networkId, names, nodeId: 'n' as NodeId, address: '10.0.0.9' },
    ]);
    this.cluster.take(new Map(items), Promise.resolve());
  }

  have(interfaces: ContainerInterface[]): void {
    this.container.config = {
      ...this.container.config,
      network: { ...this.container.config.network, interfaces },
    };
    this.#listener({ type: 'networks', id: this.container.config.id, atMs: 1 });
  }
}

describe("a node's containers on cluster networks", () => {
  it('keep their attachments while joining another network, and release those that they leave', async () => {
    const world = new World();
    const { config } = world.container;
    const [link] = await world.cluster.join(config, [interfaceOn('back')], config.network.interfaces);
    expect(link).to.deep.include({ address: '10.0.0.9' });
    world.have([...config.network.interfaces, link!]);
    world.cluster.settled(config.id);
    world.have([]);
    expect(world.told).to.deep.equal([['front', 'back'], ['front', 'back'], ['front', 'back'], []]);
  });

  it('claim the same attachment after an agent restart, or none if they were only about to start', () => {
    const world = new World();
    const { container, cluster } = world;
    const link = { ...interfaceOn('front', 'first'), address: '10.0.0.9' };
    container.config = { ...container.config, network: { ...container.config.network, interfaces: [link] } };
    expect(cluster.claims()).to.deep.equal([
      {
        id: 'first',
        networkId: 'front',
        containerId: 'c',
        names: ['web', 'c', 'h'],
        wanted: { address: '10.0.0.9', isRequired: false },
      },
    ]);
    container.phase = 'created';
    expect(cluster.claims()).to.deep.equal([]);
  });

  it('move to every address that was reassigned while their node was away', async () => {
    const world = new World();
    world.container.pid = 7;
    const links = ['front', 'back'].map((id) => ({ ...interfaceOn(id, `at ${id}`), address: '10.0.0.5' }));
    world.have(links);
    // Wait for the queued move to finish.
    await new Promise((resolve) => setImmediate(resolve));
    const { interfaces } = world.container.config.network;
    expect(interfaces.map(({ address }) => address)).to.deep.equal(['10.0.0.9', '10.0.0.9']);
    expect(world.plugged).to.deep.equal(['front', 'back']);
  });

  it('fail at once if their network has been removed', async () => {
    const world = new World();
    world.networks.delete('back');
    const refusal = await world.cluster
      .join(world.container.config, [interfaceOn('back')])
      .then(() => 'none', describeError);
    expect(refusal).to.equal('network back not found');
    expect(world.cluster.claims().map(({ networkId }) => networkId)).to.deep.equal(['front' as NetworkId]);
  });
});
