/** The clients for all of a node's plugins, by type. */
import { VolumePlugins } from '../volumes/volume-plugins.js';
import { ManagedPlugins } from './managed-plugins.js';
import { NetworkPlugins } from './network-plugins.js';
import { PluginClient, type PluginPlaces } from './plugin-client.js';

export class NodePlugins {
  readonly managed: ManagedPlugins;
  readonly volumes: VolumePlugins;
  readonly networks: NetworkPlugins;
  readonly logs: PluginClient;

  constructor({ managed = new ManagedPlugins(), ...folders }: PluginPlaces = {}) {
    const places = { managed, ...folders };
    this.managed = managed;
    this.volumes = new VolumePlugins(places);
    this.networks = new NetworkPlugins(places);
    this.logs = new PluginClient('LogDriver', places);
  }
}
