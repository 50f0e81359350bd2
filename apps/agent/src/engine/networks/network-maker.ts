/**
 * Makes and removes networks of this node: those of its users, and the node's part of a network that the cluster has with a
 * driver other than overlay. That part is made for the first container on it and goes with the last.
 */
import { Turns } from '#libs/concurrency';
import { EnxameError, type ContainerId, type NodeLocalNetwork, type OwnNetworkDefaults } from '#libs/model';
import { hasDevice, type NodeNetwork } from '#libs/network';
import type { ContainerRuntime, NodePlugins, PluginScope } from '#libs/runtime';
import type { Notify } from '../events/notices.js';
import { driverOf, newNetworkId, type LocalNetworkRecord, type LocalNetworks } from './local-networks.js';
import { withConfig, type NetworkConfigRecord, type NetworkConfigs } from './network-configs.js';
import { checkLocalRequest, type LocalNetworkCreateDto } from './network-create.dto.js';
import { recordOf } from './network-create.js';
import { requireParent } from './network-parent.js';

const predefinedNames = ['bridge', 'host', 'none', 'default'];

export interface NetworkMakerOptions {
  network: Pick<NodeNetwork, 'clusterNetworks' | 'findBridge' | 'findSubnet' | 'findIpv6Subnet'>;
  networks: LocalNetworks;
  configs: NetworkConfigs;
  driverOptions?: OwnNetworkDefaults['driverOptions'] | undefined;
  runtime: Pick<ContainerRuntime, 'list' | 'watch'>;
  plugins: Pick<NodePlugins, 'managed' | 'networks'>;
  /** Brings the kernel to the list of networks. */
  apply(): Promise<void>;
  notify: Notify;
  nowMs(): number;
  log(error: unknown, what: string): void;
}

export class NetworkMaker {
  readonly #options: NetworkMakerOptions;
  /** Serialises the making of networks: each gets a subnet that those before it do not have. */
  readonly #turns = new Turns();
  /** Containers that are being made, by what they need of the cluster's networks. */
  readonly #awaited = new Map<ContainerId, string[]>();
  #unwatch: (() => void) | undefined;

  constructor(options: NetworkMakerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#unwatch = this.#options.runtime.watch(({ type, id }) => {
      if (type === 'destroy') this.#sweep(id);
    });
    this.#sweep();
  }

  stop(): void {
    this.#unwatch?.();
  }

  /** `docker network create`: the new network's id. `pluginScope`: what its plugin has said already. */
  create(body: LocalNetworkCreateDto, pluginScope?: PluginScope): Promise<string> {
    return this.#turns.take(async () => {
      const { networks, configs, network } = this.#options;
      const { Name: name } = body;
      if (predefinedNames.includes(name))
        throw new EnxameError('forbidden', `operation is not permitted on predefined ${name} network`);
      // The cluster's networks as the node was last told, so that networks can be made without a leader.
      const others = [...networks.list(), ...configs.list(), ...network.clusterNetworks()];
      if (others.some((other) => other.name === name))
        throw new EnxameError('conflict', `network with name ${name} already exists`);
      return body.ConfigOnly === true ? this.#keepConfig(body) : (await this.#make(body, {}, pluginScope)).id;
    });
  }

  #keepConfig(body: LocalNetworkCreateDto): string {
    if (body.ConfigFrom?.Network)
      throw new EnxameError(
        'forbidden',
        'a configuration network (--config-only) cannot be created from another configuration network (--config-from)',
      );
    checkLocalRequest({ ...body, ConfigOnly: false });
    const record: NetworkConfigRecord = {
      id: newNetworkId(),
      name: body.Name,
      createdAtMs: this.#options.nowMs(),
      body,
    };
    this.#options.configs.add(record);
    return record.id;
  }

  async #make(
    body: LocalNetworkCreateDto,
    own: Pick<LocalNetworkRecord, 'ofCluster'> & { id?: string } = {},
    pluginScope?: PluginScope,
  ): Promise<LocalNetworkRecord> {
    const { networks, configs, driverOptions, apply } = this.#options;
    const configFrom = body.ConfigFrom?.Network;
    const record = {
      ...(await recordOf(withConfig(body, configs, driverOptions), {
        ...this.#options,
        isOfCluster: own.ofCluster === true,
        ...(pluginScope === undefined ? {} : { pluginScope }),
      })),
      ...(configFrom ? { configFrom } : {}),
      ...own,
    };
    networks.add(record);
    try {
      await apply();
      requireParent(record, hasDevice);
      await this.#createByPlugin(record);
    } catch (error) {
      networks.remove(record.id);
      // A network that the kernel refused must not be in its way any longer.
      await apply().catch(() => undefined);
      await this.#releasePool(record).catch(() => undefined);
      throw error;
    }
    this.#tell(record, 'create');
    return record;
  }

  /** Makes this node's part of the networks, unless it is there. It is kept until `settled`, then while a container has it. */
  async require(containerId: ContainerId, wanted: readonly NodeLocalNetwork[]): Promise<void> {
    const before = this.#awaited.get(containerId) ?? [];
    this.#awaited.set(containerId, [...before, ...wanted.map(({ id }) => id as string)]);
    for (const network of wanted) {
      await this.#turns.take(async () => {
        if (this.#options.networks.list().some(({ id }) => id === network.id)) return;
        await this.#make(bodyOf(network), { id: network.id, ofCluster: true });
      });
    }
  }

  /** The container's record is there, or never will be. */
  settled(containerId: ContainerId): void {
    if (this.#awaited.delete(containerId)) this.#sweep();
  }

  async remove(record: LocalNetworkRecord): Promise<void> {
    if (record.plugin !== undefined)
      await this.#options.plugins.networks.remove(record.plugin.driver, record.id);
    await this.#releasePool(record);
    this.#options.networks.remove(record.id);
    await this.#options.apply();
    this.#tell(record, 'destroy');
  }

  /** Throws while a network is made from it. */
  removeConfig({ id, name }: NetworkConfigRecord): void {
    const user = this.#options.networks
      .list()
      .find(({ configFrom }) => configFrom === name || configFrom === id);
    if (user !== undefined)
      throw new EnxameError('forbidden', `configuration network ${JSON.stringify(name)} is in use`);
    this.#options.configs.remove(id);
  }

  /** `gone`: a container that the runtime may still list. */
  #sweep(gone?: ContainerId): void {
    const { networks, runtime, log } = this.#options;
    const unused = (): LocalNetworkRecord[] => {
      const ofCluster = networks.list().filter((record) => record.ofCluster === true);
      if (ofCluster.length === 0) return [];
      const used = new Set<string | undefined>([...this.#awaited.values()].flat());
      for (const { config } of runtime.list()) {
        if (config.id === gone) continue;
        for (const { network } of config.network.interfaces) used.add(network?.id);
      }
      return ofCluster.filter(({ id }) => !used.has(id));
    };
    if (unused().length === 0) return;
    this.#turns
      .take(async () => {
        for (const record of unused()) await this.remove(record);
      })
      .catch((error: unknown) => log(error, 'cannot remove an unused cluster network from this node'));
  }

  async #createByPlugin(record: LocalNetworkRecord): Promise<void> {
    const { id, plugin, internal, options, ipv6, isIpv6Only } = record;
    if (plugin === undefined) return;
    await this.#options.plugins.networks.create({
      id,
      driver: plugin.driver,
      options,
      internal,
      ...(isIpv6Only ? {} : { ipv4: record }),
      ...(ipv6 === undefined ? {} : { ipv6 }),
    });
  }

  async #releasePool({ plugin, gateway }: LocalNetworkRecord): Promise<void> {
    if (plugin?.pool !== undefined)
      await this.#options.plugins.networks.releasePool(plugin.pool.driver, plugin.pool.id, gateway);
  }

  #tell(record: LocalNetworkRecord, action: string): void {
    const { id, name, ofCluster } = record;
    // The manager tells of the cluster's networks.
    if (ofCluster) return;
    this.#options.notify({ type: 'network', action, id, attributes: { name, type: driverOf(record) } });
  }
}

function bodyOf({ name, driver, configFrom, spec }: NodeLocalNetwork): LocalNetworkCreateDto {
  return {
    Name: name,
    Driver: driver,
    Internal: spec.Internal ?? false,
    Attachable: spec.Attachable ?? false,
    Labels: spec.Labels ?? {},
    ...(configFrom === '' ? {} : { ConfigFrom: { Network: configFrom } }),
    ...(spec.Options === undefined ? {} : { Options: spec.Options }),
    ...(spec.IPAM === undefined ? {} : { IPAM: spec.IPAM }),
  };
}
