/** The settings stored by `enxame gateway enable` and `disable`. A cluster that has run neither has no row. */
import type { GatewaySettings, TraefikConfig } from '#libs/gateway';
import { FeatureTable, type ClusterView, type ObjectMeta } from '#libs/model';

export interface Settings extends GatewaySettings {
  /** If false, no node listens, even if there are routes. */
  isEnabled: boolean;
}

export const settingsId = 'settings';
export const settingsTable = new FeatureTable<ObjectMeta & Settings & { id: string }>({
  name: 'gateway/settings',
});

const defaults: Settings = {
  isEnabled: true,
  readsTraefikLabels: false,
  trustedPeers: [],
  expectsProxyProtocol: false,
  writesAccessLog: false,
};

export function gatewaySettings(view: ClusterView): Readonly<Settings> {
  return settingsTable.rows(view).get(settingsId) ?? defaults;
}

export interface KeptTraefik extends TraefikConfig {
  /** Some options came from the user, so reading Traefik's service again would lose them. */
  isEdited: boolean;
}

export const traefikTable = new FeatureTable<ObjectMeta & KeptTraefik & { id: string }>({
  name: 'sites/traefik',
});

const noTraefik: KeptTraefik = { options: {}, isEdited: false };

export function traefikConfig(view: ClusterView): Readonly<KeptTraefik> {
  return traefikTable.rows(view).get(settingsId) ?? noTraefik;
}
