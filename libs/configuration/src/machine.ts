/** Facts about the machine, used as defaults for settings that a node's configuration omits. */
import { existsSync, readFileSync } from 'node:fs';
import os from 'node:os';
import { readIpv6Addresses, routedIpv6Address } from './ipv6-addresses.js';

export interface Machine {
  hostname: string;
  /**
   * The first of these that exists: the IPv4 address of the default route's interface, any other IPv4 address that
   * other machines may reach, the address of the IPv6 default route's interface, and loopback.
   */
  address: string;
  /** True if systemd starts dockerd at boot. */
  hasDockerd: boolean;
  /**
   * True if Enxame was installed before dockerd and keeps Docker's default socket. dockerd then listens on another
   * socket.
   */
  keepsUsualSocket?: boolean;
  /** Returns the address of an interface, preferring IPv4. */
  addressOf(device: string): string | undefined;
}

export function readMachine(): Machine {
  return {
    hostname: os.hostname(),
    address: usualAddress(
      readFileSync('/proc/net/route', 'utf8'),
      os.networkInterfaces(),
      routedIpv6Address(),
    ),
    hasDockerd: dockerUnits.some((unit) => existsSync(unit)),
    keepsUsualSocket: existsSync('/etc/systemd/system/docker.socket.d/10-enxame.conf'),
    addressOf: (device) =>
      os.networkInterfaces()[device]?.find(({ family }) => family === 'IPv4')?.address ??
      readIpv6Addresses().find((each) => each.device === device && each.isGlobal && !each.isTemporary)
        ?.address,
  };
}

/** The symlinks that make systemd start Docker at boot. */
const dockerUnits = [
  '/etc/systemd/system/sockets.target.wants/docker.socket',
  '/etc/systemd/system/multi-user.target.wants/docker.service',
];

/** Matches the devices of `bridge` networks. They are skipped, because other machines cannot reach their addresses. */
const containerBridge = /^e[a-z0-9]{4}-b-/;

type Interfaces = NodeJS.Dict<Pick<os.NetworkInterfaceInfo, 'address' | 'family' | 'internal'>[]>;

/**
 * `routes` is the content of /proc/net/route, whose numbers are hexadecimal. `ipv6` is the fallback for a machine
 * without an IPv4 address.
 */
export function usualAddress(routes: string, interfaces: Interfaces, ipv6?: string): string {
  return ipv4Address(routes, interfaces) ?? ipv6 ?? '127.0.0.1';
}

/**
 * Returns the IPv4 address of the default route's interface, or else any IPv4 address that other machines may reach.
 */
export function ipv4Address(
  routes = readFileSync('/proc/net/route', 'utf8'),
  interfaces: Interfaces = os.networkInterfaces(),
): string | undefined {
  const others = Object.keys(interfaces).filter((device) => !containerBridge.test(device));
  return firstAddress([...defaultDevices(routes), ...others], interfaces);
}

/**
 * Returns the current address of the default route's interface. Undefined if there is none yet. `before` is the address
 * by which the cluster knows this node. The result stays in the same address family, because the other nodes may have
 * no route to the other family.
 */
export function routedAddress(before?: string): string | undefined {
  if (before?.includes(':')) return routedIpv6Address();
  const devices = defaultDevices(readFileSync('/proc/net/route', 'utf8'));
  const address = firstAddress(devices, os.networkInterfaces());
  return address ?? (before === undefined ? routedIpv6Address() : undefined);
}

/** Devices of default routes, the preferred one first. */
function defaultDevices(routes: string): string[] {
  return routes
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/\s+/))
    .filter(([, destination, , , , , , mask]) => destination === '00000000' && mask === '00000000')
    .sort((one, other) => Number(one[6]) - Number(other[6]))
    .map(([device = '']) => device);
}

function firstAddress(devices: readonly string[], interfaces: Interfaces): string | undefined {
  const addresses = devices.flatMap((device) => interfaces[device] ?? []);
  return addresses.find(({ family, internal }) => family === 'IPv4' && !internal)?.address;
}
