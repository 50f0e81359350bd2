/**
 * The machine's own routes. They determine whether the machine can route a container subnet to containers, or already
 * uses those addresses for something else. Reading them starts no process, and the rest is pure.
 */
import { readFileSync } from 'node:fs';
import { chooseAddressPool } from '../allocation/address-pools.js';
import { contains, formatPrefix, overlap, parseIpv4, parsePrefix, prefixAt, type Prefix } from '../ipv4.js';

export interface HostRoutes {
  /** Destinations of the machine's own routes, without default routes. */
  prefixes: readonly Prefix[];
  /** Networks and routers on the devices that default routes lead to. Empty: there is no default route. */
  uplinks: readonly Prefix[];
}

/**
 * Private address ranges. A machine with an address in one of them may reach the rest of that range through its default
 * route.
 */
const privateBlocks = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'].map(
  (text) => parsePrefix(text)!,
);
/** Prefixes up to this length count as default routes, because full-tunnel VPNs use two /1 routes instead of one. */
const defaultLengthMax = 7;
const rejected = 0x200;
/** Matches container and overlay devices of every cluster on this machine, and the `*` of routes without a device. */
const containerDevicePattern = /^((x[a-z0-9]{1,8}|e[a-z0-9]{4})-|\*$)/;

export function isContainerDevice(name: string): boolean {
  return containerDevicePattern.test(name);
}

/**
 * Parses the main table from /proc/net/route, where addresses are little-endian hexadecimal words. `ownDevices` are
 * container bridges with user-chosen names.
 */
export function parseHostRoutes(text: string, ownDevices: readonly string[] = []): HostRoutes {
  const routes = text
    .split('\n')
    .slice(1)
    .flatMap((line) => {
      const [device = '', destination = '', gateway = '', flags = '', , , , mask = ''] = line.split(/\s+/);
      const isOwn = isContainerDevice(device) || ownDevices.includes(device);
      if (mask === '' || isOwn || (parseInt(flags, 16) & rejected) !== 0) return [];
      return [{ device, prefix: prefixAt(word(destination), lengthOf(word(mask))), gateway: word(gateway) }];
    });
  const isDefault = ({ prefix }: { prefix: Prefix }): boolean => prefix.length <= defaultLengthMax;
  const ways = routes.filter(isDefault);
  const devices = new Set(ways.map(({ device }) => device));
  const own = routes.filter((route) => !isDefault(route));
  return {
    prefixes: own.map(({ prefix }) => prefix),
    uplinks: [
      ...own.filter(({ device }) => devices.has(device)).map(({ prefix }) => prefix),
      ...ways.map(({ gateway }) => prefixAt(gateway, 32)),
    ],
  };
}

function word(text: string): number {
  return Buffer.from(text, 'hex').readUInt32LE();
}

function lengthOf(mask: number): number {
  return 32 - Math.log2(2 ** 32 - mask);
}

export function readHostRoutes(ownDevices: readonly string[]): HostRoutes {
  return parseHostRoutes(readFileSync('/proc/self/net/route', 'latin1'), ownDevices);
}

/**
 * Returns true if no route of the machine overlaps the subnet. That suffices for a node-local network, which takes
 * precedence over the default route, as in Docker.
 */
export function isFreeOnHost(subnet: string, { prefixes }: HostRoutes): boolean {
  const asked = parsePrefix(subnet);
  return asked !== undefined && !prefixes.some((prefix) => overlap(prefix, asked));
}

/**
 * Like `isFreeOnHost`, but the subnet must not overlap the site's ranges behind the default route either. An overlay's
 * subnet is chosen cluster-wide, so it may clash with this node's cloud or company network. `site` lists those ranges,
 * and defaults to the private range that the node's uplink is in.
 */
export function isFreeOnSite(subnet: string, host: HostRoutes, site?: readonly string[]): boolean {
  const asked = parsePrefix(subnet);
  if (asked === undefined || !isFreeOnHost(subnet, host)) return false;
  if (host.uplinks.length === 0) return true;
  const blocks =
    site?.flatMap((text) => parsePrefix(text) ?? []) ??
    privateBlocks.filter((block) => host.uplinks.some(({ base }) => contains(block, base)));
  return !blocks.some((block) => overlap(block, asked));
}

/**
 * Chooses the address pool for a new cluster. `own` are this node's networks. A name server rules out a pool only if it
 * is in the pool's first /16, from which the first 256 networks come. See `used-addresses.ts` for later ones.
 */
export function freeAddressPool(
  own: readonly { subnet: string; bridge?: { device: string } }[],
  { site, nameServers = [] }: { site?: readonly string[] | undefined; nameServers?: readonly string[] } = {},
  host = readHostRoutes(own.flatMap(({ bridge }) => bridge?.device ?? [])),
): string {
  const prefixes = [...host.prefixes, ...own.flatMap(({ subnet }) => parsePrefix(subnet) ?? [])];
  const servers = nameServers.flatMap((address) => parseIpv4(address) ?? []);
  const hasServer = ({ base, length }: Prefix): boolean =>
    servers.some((server) => contains(prefixAt(base, Math.max(length, 16)), server));
  return chooseAddressPool(
    (pool) => isFreeOnSite(pool, { ...host, prefixes }, site) && !hasServer(parsePrefix(pool)!),
  );
}

/** Returns a key that changes whenever the relevant routes do. */
export function hostRoutesKey({ prefixes, uplinks }: HostRoutes): string {
  return [prefixes, uplinks].map((list) => list.map(formatPrefix).sort().join(' ')).join('|');
}
