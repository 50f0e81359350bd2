/**
 * Creates and removes this node's networks: user-defined ones, and the node's instances of cluster networks whose
 * driver is not overlay. Such an instance is created for its first container and removed with its last.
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
  /** Applies the list of networks to the kernel. */
  apply(): Promise<void>;
  notify: Notify;
  nowMs(): number;
  log(error: unknown, what: string): void;
}

export class NetworkMaker {
  readonly #options: NetworkMakerOptions;
  /** Serializes network creation, so that no two networks get the same subnet. */
  readonly #turns = new Turns();
  /** The IDs of the cluster networks that each container being created needs. */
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

  /**
   * `docker network create`. Returns the new network's ID. `pluginScope` is the plugin's scope, if it is already known.
   */
  create(body: LocalNetworkCreateDto, pluginScope?: PluginScope): Promise<string> {
    return this.#turns.take(async () => {
      const { networks, configs, network } = this.#options;
      const { Name: name } = body;
      if (predefinedNames.includes(name))
        throw new EnxameError('forbidden', `operation is not permitted on predefined ${name} network`);
      // Use the last known list of cluster networks, so that networks can be created without a leader.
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
      // Apply again, to remove the failed network from the kernel's program.
      await apply().catch(() => undefined);
      await this.#releasePool(record).catch(() => undefined);
      throw error;
    }
    this.#tell(record, 'create');
    return record;
  }

  /**
   * Creates the node's instances of the networks if they are missing. They are kept until `settled`, and after that
   * while a container uses them.
   */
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

  /** Called when the runtime has stored the container's record, or has failed to. */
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

  /** Throws if a network uses the configuration. */
  removeConfig({ id, name }: NetworkConfigRecord): void {
    const user = this.#options.networks
      .list()
      .find(({ configFrom }) => configFrom === name || configFrom === id);
    if (user !== undefined)
      throw new EnxameError('forbidden', `configuration network ${JSON.stringify(name)} is in use`);
    this.#options.configs.remove(id);
  }

  /** Removes unused instances of cluster networks. `gone` is a removed container that the runtime may still list. */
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
    // The manager emits the events of cluster networks.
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
