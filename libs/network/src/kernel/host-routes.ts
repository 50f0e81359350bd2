/**
 * The machine's own routes, which decide about the subnet of a containers' network: whether the machine may look for
 * containers there, or has something else at these addresses. Reading takes no process; the rest is pure.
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

/** Addresses that only a site's own routers know. A machine that has one may reach the others through its default route. */
const privateBlocks = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10'].map(
  (text) => parsePrefix(text)!,
);
/** VPNs that take everything put two routes of length 1 before the default one. */
const defaultLengthMax = 7;
const rejected = 0x200;
/** Devices of containers and overlays, of every cluster on this machine, and those of routes that lead nowhere. */
const containerDevicePattern = /^((x[a-z0-9]{1,8}|e[a-z0-9]{4})-|\*$)/;

export function isContainerDevice(name: string): boolean {
  return containerDevicePattern.test(name);
}

/**
 * The main table as /proc/net/route shows it: addresses as the machine's own words in hexadecimal, little-endian. `ownDevices`:
 * bridges of containers that have names of their users' choice.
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

/** A network of one node alone has a subnet that was free on the node, and is found before the default route, as Docker's. */
export function isFreeOnHost(subnet: string, { prefixes }: HostRoutes): boolean {
  const asked = parsePrefix(subnet);
  return asked !== undefined && !prefixes.some((prefix) => overlap(prefix, asked));
}

/**
 * The subnet of an overlay was chosen elsewhere, so here it may belong to machines that only a router knows: other subnets of a
 * cloud's network, or of a company's. `site`: all that is reached so, instead of the private addresses like the node's own.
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
 * For a new cluster's networks. `own`: this node's networks. A name server rules out a pool only if it is in the pool's first /16, from
 * which the first 256 networks come: see `used-addresses.ts` for later ones.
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

/** Equal when nothing that matters here has changed. */
export function hostRoutesKey({ prefixes, uplinks }: HostRoutes): string {
  return [prefixes, uplinks].map((list) => list.map(formatPrefix).sort().join(' ')).join('|');
}
