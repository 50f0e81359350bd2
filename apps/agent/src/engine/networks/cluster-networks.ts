/**
 * Attaches standalone containers to cluster networks. The node claims an attachment for each container that starts, the
 * leader assigns it an address, and every node learns its name and location. The node always sends its complete list of
 * claims. So however a container ends, it is missing from the next list, and its address is freed.
 */
import {
  describeError,
  EnxameError,
  interfaceIndexOf,
  objectIdFromBytes,
  type AttachmentClaim,
  type AttachmentId,
  type AttachmentItem,
  type ContainerId,
  type ContainerInterface,
  type NetworkId,
} from '#libs/model';
import {
  containerMacAddress,
  partsOf,
  partWith,
  routesBeside,
  twinOn,
  type NodeNetwork,
} from '#libs/network';
import type { ContainerConfig, ContainerRuntime, ContainerState, RuntimeEvent } from '#libs/runtime';
import { randomBytes } from 'node:crypto';
import type { ClusterAccess, FoundNetwork } from '../../node/cluster-access.js';
import { namesOf } from './local-program.js';
import { isUp } from '../events/container-lookup.js';

export interface ClusterNetworksOptions {
  runtime: Pick<ContainerRuntime, 'get' | 'list' | 'update' | 'watch'>;
  network: Pick<NodeNetwork, 'clusterNetworks' | 'localInterface' | 'plug' | 'unplug'>;
  cluster: Pick<ClusterAccess, 'findNetwork' | 'claimsChanged'>;
  /** See `ContainerNetworks`. */
  inTurn<T>(id: ContainerId, change: (state: ContainerState) => Promise<T>): Promise<T>;
  log(error: unknown, what: string): void;
}

/** The events that can change the claims. `stop` covers a stop between two runs of a restart policy. */
const concerningEvents: ReadonlySet<RuntimeEvent['type']> = new Set([
  'start',
  'die',
  'stop',
  'rename',
  'networks',
]);
const attachWaitMsMax = 20_000;
const attachmentIdBytes = 16;
const noAddresses: ReadonlySet<string> = new Set();

export class ClusterNetworks {
  readonly #options: ClusterNetworksOptions;
  /** Containers that claim attachments before they run, with the interfaces that they will have. */
  readonly #joining = new Map<
    ContainerId,
    { config: ContainerConfig; links: readonly ContainerInterface[] }
  >();
  #items: ReadonlyMap<string, AttachmentItem> = new Map();
  readonly #waiters = new Set<() => void>();
  #unwatch: (() => void) | undefined;

  constructor(options: ClusterNetworksOptions) {
    this.#options = options;
  }

  start(): void {
    this.#unwatch = this.#options.runtime.watch((event) => {
      if (this.#concernsClaims(event)) this.#options.cluster.claimsChanged();
    });
  }

  stop(): void {
    this.#unwatch?.();
  }

  /** Looks up a cluster network. Throws if it is not attachable by standalone containers. */
  async find(reference: string): Promise<FoundNetwork | undefined> {
    if (reference === '') return undefined;
    const known = this.#options.network
      .clusterNetworks()
      .find(({ id, name }) => name === reference || id === reference);
    // While there is no leader, fall back to the node's last assignments.
    const found = (await this.#options.cluster.findNetwork(reference)) ?? known;
    if (found?.attachable === false) {
      throw new EnxameError(
        'forbidden',
        `Could not attach to network ${reference}: rpc error: code = PermissionDenied desc = network ${reference} not manually attachable`,
      );
    }
    return found;
  }

  /** Returns a claim for every attachment that this node's containers have or are waiting for. */
  claims(): AttachmentClaim[] {
    const places = new Map(this.#joining);
    for (const state of this.#options.runtime.list()) {
      const { config } = state;
      if (isUp(state) && !places.has(config.id))
        places.set(config.id, { config, links: config.network.interfaces });
    }
    return [...places.values()].flatMap(({ config, links }) =>
      links.flatMap((link) => claimOf(config, link)),
    );
  }

  /**
   * Claims an attachment and an address for each of `links` that is on a cluster network, and returns all of `links`
   * with their final settings. The attachments are held until `settled`, and after that while the container runs.
   * `kept` lists the interfaces that the container already has.
   */
  async join(
    config: ContainerConfig,
    links: readonly ContainerInterface[],
    kept: readonly ContainerInterface[] = [],
  ): Promise<readonly ContainerInterface[]> {
    if (!links.some(isOfCluster)) return links;
    await this.#requireNetworks(links);
    const claimed = links.map((link) => withNewPlace(link));
    this.#joining.set(config.id, { config, links: [...kept, ...claimed] });
    this.#options.cluster.claimsChanged();
    return Promise.all(claimed.map((link) => this.#addressed(config.id, link)));
  }

  /** Keeps a running container's attachments during its restart. */
  hold(config: ContainerConfig): void {
    if (config.network.interfaces.some(isOfCluster))
      this.#joining.set(config.id, { config, links: config.network.interfaces });
  }

  /** Called when the container has started or has failed to start. */
  settled(id: ContainerId): void {
    if (this.#joining.delete(id)) this.#options.cluster.claimsChanged();
  }

  /**
   * Applies the attachments from the leader once `inKernel` resolves, which is when the node's network includes them.
   */
  take(items: ReadonlyMap<string, AttachmentItem>, inKernel: Promise<void>): void {
    const taken = new Map(items);
    void inKernel.then(() => {
      this.#items = taken;
      for (const look of this.#waiters) look();
      this.#moveAll();
    });
  }

  /**
   * Throws if a network has been removed since the container was created, because the leader would never answer a claim
   * on it.
   */
  async #requireNetworks(links: readonly ContainerInterface[]): Promise<void> {
    for (const { network } of links) {
      if (network?.cluster === undefined || (await this.find(network.id)) !== undefined) continue;
      throw new EnxameError('not-found', `network ${network.name} not found`);
    }
  }

  async #addressed(id: ContainerId, link: ContainerInterface): Promise<ContainerInterface> {
    const { network: place } = link;
    const attachmentId = place?.cluster?.attachmentId;
    if (place === undefined || attachmentId === undefined) return link;
    const { address, error } = await this.#decided(attachmentId, place.name);
    if (address === undefined)
      throw new EnxameError(
        'internal',
        `Could not attach to network ${place.name}: ${error ?? 'no IP address was assigned'}`,
      );
    return this.#linkAt(id, link, address);
  }

  #linkAt(containerId: ContainerId, link: ContainerInterface, address: string): ContainerInterface {
    const { network: place, macAddress, name, defaultRoute } = link;
    const item = this.#options.network.clusterNetworks().find(({ id }) => id === place?.id);
    if (place === undefined || item === undefined)
      throw new EnxameError('not-found', `network ${place?.name} not found`);
    const ipv6 = twinOn(item, address);
    const { subnet, ipv6Subnet = '' } = partWith(partsOf(item), address);
    const made = this.#options.network.localInterface({
      containerId,
      index: interfaceIndexOf(link),
      network: {
        ...item,
        subnet,
        gateway: '',
        ...(ipv6 === undefined ? {} : { ipv6: { subnet: ipv6Subnet, gateway: '' } }),
      },
      wanted: address,
      ...(ipv6 === undefined ? {} : { wantedIpv6: ipv6 }),
      taken: noAddresses,
      // Keep the MAC address only if it was not derived from the old IP address. A derived one must change with it.
      ...(macAddress === undefined || macAddress === containerMacAddress(link.address) ? {} : { macAddress }),
    });
    return { ...link, ...made, ...routesBeside(item, address, made.gateway), name, defaultRoute };
  }

  #decided(id: AttachmentId, networkName: string): Promise<AttachmentItem> {
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const item = this.#items.get(id);
        if (item === undefined) return;
        finish();
        resolve(item);
      };
      const timer = setTimeout(() => {
        finish();
        reject(
          new EnxameError(
            'unavailable',
            `Could not attach to network ${networkName}: the cluster is not responding`,
          ),
        );
      }, attachWaitMsMax);
      const finish = (): void => {
        clearTimeout(timer);
        this.#waiters.delete(look);
      };
      this.#waiters.add(look);
      look();
    });
  }

  /**
   * Moves running containers to their newly assigned addresses. The old ones may have been reassigned while the node
   * was disconnected.
   */
  #moveAll(): void {
    const { runtime, inTurn, log } = this.#options;
    for (const { config, pid } of runtime.list()) {
      const mustMove = config.network.interfaces.some((link) => this.#newAddressOf(link) !== undefined);
      if (!mustMove || pid === 0 || this.#joining.has(config.id)) continue;
      inTurn(config.id, (state) => this.#move(state)).catch((error: unknown) => {
        log(
          describeError(error),
          `cannot give container ${config.id} the new IP addresses that the cluster assigned to it`,
        );
      });
    }
  }

  #newAddressOf({ address: had, network }: ContainerInterface): string | undefined {
    const address = this.#items.get(network?.cluster?.attachmentId ?? '')?.address;
    return address === had ? undefined : address;
  }

  async #move({ config, pid }: ContainerState): Promise<void> {
    const { runtime, network } = this.#options;
    if (pid === 0) return;
    this.hold(config);
    try {
      let { interfaces } = config.network;
      for (const link of config.network.interfaces) {
        const address = this.#newAddressOf(link);
        if (address === undefined) continue;
        const next = this.#linkAt(config.id, link, address);
        await network.unplug(pid, link, []);
        const others = interfaces.filter((each) => each !== link);
        await network.plug(pid, next, others);
        interfaces = interfaces.map((each) => (each === link ? next : each));
        await runtime.update(config.id, { network: { ...config.network, interfaces } });
      }
    } finally {
      this.settled(config.id);
    }
  }

  #concernsClaims({ type, id }: RuntimeEvent): boolean {
    if (!concerningEvents.has(type)) return false;
    // A change of networks always counts, because the container may just have left its last cluster network.
    if (type === 'networks') return true;
    return this.#options.runtime.get(id)?.config.network.interfaces.some(isOfCluster) ?? false;
  }
}

export function isOfCluster({ network }: ContainerInterface): boolean {
  return network?.cluster !== undefined;
}

function withNewPlace(link: ContainerInterface): ContainerInterface {
  const { network } = link;
  if (network?.cluster === undefined) return link;
  const attachmentId = objectIdFromBytes<AttachmentId>(randomBytes(attachmentIdBytes));
  return { ...link, network: { ...network, cluster: { attachmentId } } };
}

function claimOf(config: ContainerConfig, { network, address }: ContainerInterface): AttachmentClaim[] {
  const id = network?.cluster?.attachmentId;
  if (network === undefined || id === undefined) return [];
  return [
    {
      id,
      networkId: network.id as NetworkId,
      containerId: config.id,
      names: namesOf(config, network.aliases),
      ...(address === ''
        ? {}
        : { wanted: { address, isRequired: network.isAddressAsked || network.isIpv6AddressAsked === true } }),
    },
  ];
}
