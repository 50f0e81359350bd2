/** Which traffic between nodes is encrypted, in addition to that of networks created with `--opt encrypted`. */
import { isEncrypted, type NetworkSpec } from './docker-spec.js';
import type { Cluster } from './objects.js';

/**
 * `on`: all traffic. `auto`: traffic between two nodes if one of them has a public address, or if they are behind
 * different NAT routers.
 */
export const trafficEncryptions = ['on', 'off', 'auto'] as const;
export type TrafficEncryption = (typeof trafficEncryptions)[number];

/** Returns `off` for a cluster without the setting, because its firewalls may block the encrypted traffic. */
export function trafficEncryptionOf(cluster: Pick<Cluster, 'spec'> | undefined): TrafficEncryption {
  return cluster?.spec.EncryptionConfig?.DataPath ?? 'off';
}

/** Whether the network's packets never leave a node unencrypted. */
export function isWhollyEncrypted(cluster: Pick<Cluster, 'spec'> | undefined, spec: NetworkSpec): boolean {
  const { Driver = 'overlay' } = spec;
  return isEncrypted(spec) || (Driver === 'overlay' && trafficEncryptionOf(cluster) === 'on');
}

/** RFC 1918, 6598 (carrier-grade NAT), 3927 (link-local) and 1122 (this host, loopback). */
const privatePattern =
  /^(0|10|127)\.|^169\.254\.|^192\.168\.|^172\.(1[6-9]|2\d|3[01])\.|^100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\./;

/** RFC 4193 (unique local) and 4291 (link-local, loopback). */
const privateIpv6Pattern = /^(f[cd]..:|fe[89ab].:|::1?$)/i;

export function isPublicAddress(address: string): boolean {
  return address !== '' && !(address.includes(':') ? privateIpv6Pattern : privatePattern).test(address);
}

export interface Linked {
  address: string;
  linkKey?: string;
  /** The address of the NAT router that the node is behind. */
  site?: string;
}

/** Whether `auto` encrypts the traffic between these two nodes. The result is symmetric, so both nodes agree. */
export function isLinkEncrypted(one: Linked, other: Linked): boolean {
  const isPublic = isPublicAddress(one.address) || isPublicAddress(other.address);
  return (isPublic || areApart(one, other)) && canLink(one) && canLink(other);
}

export function canLink({ linkKey }: Linked): boolean {
  return linkKey !== undefined;
}

/** Whether two nodes are behind different NAT routers, so that neither can connect to the other. */
export function areApart(one: Linked, other: Linked): boolean {
  return !isPublicAddress(one.address) && !isPublicAddress(other.address) && one.site !== other.site;
}

/**
 * Returns the address of the NAT router of a node that reports `address` but connects from `remote`. Undefined if the
 * two show no NAT.
 */
export function siteOf(address: string, remote: string): string | undefined {
  return remote !== address && !isPublicAddress(address) && isPublicAddress(remote) ? remote : undefined;
}
