/**
 * The client for Docker's network and IPAM plugin protocols. A plugin creates a device for each of a container's
 * endpoints on its network, and the container owns that device while it runs.
 */
import {
  describeError,
  EnxameError,
  isEnxameError,
  type ContainerInterface,
  type PluginPlace,
} from '#libs/model';
import type { ContainerConfig } from '../contract.js';
import { PluginClient, type PluginAnswer, type PluginPlaces } from './plugin-client.js';
import { portsForPlugins } from './plugin-ports.js';

interface Answer extends PluginAnswer {
  Scope?: string;
  Interface?: { Address?: string; AddressIPv6?: string; MacAddress?: string } | null;
  InterfaceName?: { SrcName?: string; DstPrefix?: string };
  Gateway?: string;
  GatewayIPv6?: string;
  StaticRoutes?: { Destination: string; RouteType: number; NextHop?: string }[] | null;
  PoolID?: string;
  Pool?: string;
  Address?: string;
  LocalDefaultAddressSpace?: string;
}

/** A network and its addresses, as they are sent to its plugin. */
export interface PluginNetwork {
  id: string;
  driver: string;
  options: Readonly<Record<string, string>>;
  internal: boolean;
  ipv4?: { subnet: string; gateway: string };
  ipv6?: { subnet: string; gateway: string };
}

/** The name of the machine-local address space in Docker's own IPAM driver. */
const localSpace = 'LocalDefault';
/** RouteType of a destination that is on the link. */
const connectedRoute = 1;

/** `global` means that a network is the same on all nodes. */
export type PluginScope = 'local' | 'global';

export class NetworkPlugins {
  readonly #drivers: PluginClient;
  readonly #addresses: PluginClient;

  constructor(places?: PluginPlaces) {
    this.#drivers = new PluginClient('NetworkDriver', places);
    this.#addresses = new PluginClient('IpamDriver', places);
  }

  /** Throws `not-found` where there is no such plugin. */
  async scopeOf(driver: string): Promise<PluginScope> {
    const { Scope } = await this.#ask(this.#drivers, driver, 'GetCapabilities', {});
    return Scope === 'global' ? 'global' : 'local';
  }

  async create({ id, driver, options, internal, ipv4, ipv6 }: PluginNetwork): Promise<void> {
    const dataOf = (plan: PluginNetwork['ipv4']): object[] =>
      plan === undefined
        ? []
        : [
            {
              AddressSpace: localSpace,
              Pool: plan.subnet,
              Gateway: inSubnet(plan.gateway, plan.subnet),
              AuxAddresses: {},
            },
          ];
    await this.#ask(this.#drivers, driver, 'CreateNetwork', {
      NetworkID: id,
      Options: {
        'com.docker.network.generic': options,
        'com.docker.network.enable_ipv4': ipv4 !== undefined,
        'com.docker.network.enable_ipv6': ipv6 !== undefined,
        ...(internal ? { 'com.docker.network.internal': true } : {}),
      },
      IPv4Data: dataOf(ipv4),
      IPv6Data: dataOf(ipv6),
    });
  }

  async remove(driver: string, id: string): Promise<void> {
    await this.#ask(this.#drivers, driver, 'DeleteNetwork', { NetworkID: id });
  }

  /** Requests a subnet and a gateway address from an IPAM plugin. */
  async requestPool(
    driver: string,
    { subnet = '', range = '', gateway = '', options = {} as Readonly<Record<string, string>> },
  ): Promise<{ poolId: string; subnet: string; gateway: string }> {
    const { LocalDefaultAddressSpace = '' } = await this.#ask(
      this.#addresses,
      driver,
      'GetDefaultAddressSpaces',
      {},
    );
    const { PoolID: poolId = '', Pool = '' } = await this.#ask(this.#addresses, driver, 'RequestPool', {
      AddressSpace: LocalDefaultAddressSpace,
      Pool: subnet,
      SubPool: range,
      Options: options,
      V6: false,
    });
    const wanted = {
      PoolID: poolId,
      Address: gateway,
      Options: { RequestAddressType: 'com.docker.network.gateway' },
    };
    const { Address = '' } = await this.#ask(this.#addresses, driver, 'RequestAddress', wanted);
    return { poolId, subnet: Pool, gateway: withoutLength(Address) };
  }

  async releasePool(driver: string, poolId: string, gateway: string): Promise<void> {
    await this.#ask(this.#addresses, driver, 'ReleaseAddress', { PoolID: poolId, Address: gateway });
    await this.#ask(this.#addresses, driver, 'ReleasePool', { PoolID: poolId });
  }

  /** Requests devices and addresses for a run. Returns the same array if no interface uses a plugin. */
  async join(config: ContainerConfig): Promise<readonly ContainerInterface[]> {
    const { interfaces } = config.network;
    if (!interfaces.some(({ plugin }) => plugin !== undefined)) return interfaces;
    const joined: ContainerInterface[] = [];
    try {
      for (const link of interfaces)
        joined.push(link.plugin === undefined ? link : await this.#joinOne(config, link, link.plugin));
    } catch (error) {
      await this.leave(joined, () => undefined);
      throw error;
    }
    return joined;
  }

  async #joinOne(
    config: ContainerConfig,
    asked: ContainerInterface,
    { publishes: _before, ...place }: PluginPlace,
  ): Promise<ContainerInterface> {
    const { driver, networkId: NetworkID, endpointId: EndpointID, pool } = place;
    const link = { ...(pool === undefined ? asked : await this.#addressed(asked, pool)), plugin: place };
    const endpoint = { NetworkID, EndpointID };
    const ports = portsForPlugins(config);
    const { Interface: own } = await this.#ask(this.#drivers, driver, 'CreateEndpoint', {
      ...endpoint,
      Options: ports.options,
      Interface: {
        Address: inSubnet(link.address, link.subnet),
        AddressIPv6: link.ipv6 === undefined ? '' : inSubnet(link.ipv6.address, link.ipv6.subnet),
        MacAddress: link.macAddress ?? '',
      },
    });
    try {
      const answer = await this.#ask(this.#drivers, driver, 'Join', {
        ...endpoint,
        SandboxKey: `/var/run/docker/netns/${config.id.slice(0, 12)}`,
        Options: {},
      });
      const device = answer.InterfaceName?.SrcName ?? '';
      if (device === '')
        throw new EnxameError('internal', `network plugin ${driver} returned no interface name`);
      // Ports are published only on the network that has the default route.
      const publishes = ports.arePublished && link.defaultRoute;
      if (publishes) {
        const told = { ...endpoint, Options: ports.options };
        await this.#ask(this.#drivers, driver, 'ProgramExternalConnectivity', told).catch(unlessUnknown);
      }
      const routes = (answer.StaticRoutes ?? []).map(({ Destination, RouteType, NextHop = '' }) =>
        RouteType === connectedRoute || NextHop === ''
          ? { destination: Destination }
          : { destination: Destination, gateway: NextHop },
      );
      return {
        ...link,
        ...(publishes ? { plugin: { ...place, publishes } } : {}),
        gateway: withoutLength(answer.Gateway ?? ''),
        ...(link.ipv6 === undefined
          ? {}
          : { ipv6: { ...link.ipv6, gateway: withoutLength(answer.GatewayIPv6 ?? '') } }),
        ...(own?.MacAddress ? { macAddress: own.MacAddress } : {}),
        ...(routes.length === 0 ? {} : { routes }),
        parent: { device, kind: 'moved', nameserver: link.parent?.nameserver ?? '' },
      };
    } catch (error) {
      await this.leave([link], () => undefined);
      throw error;
    }
  }

  /** Requests the address that the user chose, or else one of the plugin's choice. */
  async #addressed(
    link: ContainerInterface,
    { driver, id: PoolID }: NonNullable<PluginPlace['pool']>,
  ): Promise<ContainerInterface> {
    const Address = link.network?.isAddressAsked ? link.address : '';
    const answer = await this.#ask(this.#addresses, driver, 'RequestAddress', {
      PoolID,
      Address,
      Options: {},
    });
    return { ...link, address: withoutLength(answer.Address ?? '') };
  }

  /**
   * Called when a run has ended, to return devices and addresses to the plugins. Failures go to `log` instead of being
   * thrown.
   */
  async leave(
    interfaces: readonly ContainerInterface[],
    log: (error: unknown, what: string) => void,
  ): Promise<void> {
    for (const { plugin, address } of interfaces) {
      if (plugin === undefined) continue;
      const { driver, networkId: NetworkID, endpointId: EndpointID, pool, publishes } = plugin;
      const tell = async (
        client: PluginClient,
        name: string,
        method: string,
        body: object,
      ): Promise<void> => {
        await this.#ask(client, name, method, body)
          .catch(unlessUnknown)
          .catch((error: unknown) =>
            log(describeError(error), `cannot tell plugin ${name} that a container has left its network`),
          );
      };
      if (publishes)
        await tell(this.#drivers, driver, 'RevokeExternalConnectivity', { NetworkID, EndpointID });
      await tell(this.#drivers, driver, 'Leave', { NetworkID, EndpointID });
      await tell(this.#drivers, driver, 'DeleteEndpoint', { NetworkID, EndpointID });
      if (pool !== undefined)
        await tell(this.#addresses, pool.driver, 'ReleaseAddress', { PoolID: pool.id, Address: address });
    }
  }

  async #ask(client: PluginClient, plugin: string, method: string, body: object): Promise<Answer> {
    try {
      return await client.call<Answer>(plugin, method, body);
    } catch (error) {
      if (!isEnxameError(error) || error.code !== 'not-found') throw error;
      throw new EnxameError(
        'not-found',
        `could not find plugin ${plugin} in v1 plugin registry: plugin not found`,
      );
    }
  }
}

/** Ignores `not-implemented`. Older plugins do not support ports, so their containers publish none, as with Docker. */
function unlessUnknown(error: unknown): void {
  if (!isEnxameError(error) || error.code !== 'not-implemented') throw error;
}

function inSubnet(address: string, subnet: string): string {
  return `${address}/${subnet.split('/')[1] ?? ''}`;
}

function withoutLength(address: string): string {
  return address.split('/', 1)[0] ?? '';
}
