/** The user-defined networks that exist only on this node. All of them are stored in one file. */
import type { ParentKind } from '#libs/model';
import type { LocalNetworkItem } from '#libs/network';
import { randomBytes } from 'node:crypto';
import { NamedRecords } from './named-records.js';

export interface LocalNetworkRecord extends LocalNetworkItem {
  name: string;
  createdAtMs: number;
  attachable: boolean;
  labels: Record<string, string>;
  options: Record<string, string>;
  /** The IPAM options in the request, if any. */
  ipamOptions?: Record<string, string>;
  /**
   * The user's spelling of IPv6 addresses and subnets, keyed by their canonical form. Clients compare the shown values
   * with the ones that they sent.
   */
  writings?: Record<string, string>;
  /** The configuration network (`--config-from`) that the settings came from. */
  configFrom?: string;
  /** The plugin that creates the network and its devices, and the IPAM plugin that allocates its addresses. */
  plugin?: { driver: string; pool?: { driver: string; id: string } };
  /**
   * True if this is the node's instance of a cluster network with the same ID, created for the node's tasks and
   * containers.
   */
  ofCluster?: boolean;
}

const idBytes = 32;

/** Returns the driver name of a network or of a container's interface. */
export function driverOf({
  parent,
  plugin,
}: {
  parent?: { kind: ParentKind };
  plugin?: { driver: string };
}): string {
  if (plugin !== undefined) return plugin.driver;
  if (parent === undefined) return 'bridge';
  return parent.kind.startsWith('macvlan') ? 'macvlan' : 'ipvlan';
}

export function newNetworkId(): string {
  return randomBytes(idBytes).toString('hex');
}

export class LocalNetworks extends NamedRecords<LocalNetworkRecord> {
  constructor(folder: string) {
    super(folder, 'local-networks.json');
  }
}
