/** Facts of the machine, as defaults for settings that a node's configuration leaves out. */
import { existsSync, readFileSync } from 'node:fs';
import os from 'node:os';
import { readIpv6Addresses, routedIpv6Address } from './ipv6-addresses.js';

export interface Machine {
  hostname: string;
  /**
   * IPv4 address of the interface of the default route; without one any that others may reach, else that of the IPv6 way out, or
   * loopback.
   */
  address: string;
  /** A dockerd starts with the machine. */
  hasDockerd: boolean;
  /** Enxame was installed before any dockerd, which therefore listens at another socket. */
  keepsUsualSocket?: boolean;
  /** The address of an interface, that of IPv4 if it has one. */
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

/** The links by which systemd starts Docker with the machine. */
const dockerUnits = [
  '/etc/systemd/system/sockets.target.wants/docker.socket',
  '/etc/systemd/system/multi-user.target.wants/docker.service',
];

/** The bridge of a `bridge` network has that network's gateway address, which other machines cannot reach. */
const containerBridge = /^e[a-z0-9]{4}-b-/;

type Interfaces = NodeJS.Dict<Pick<os.NetworkInterfaceInfo, 'address' | 'family' | 'internal'>[]>;

/** `routes`: as in /proc/net/route, whose numbers are hexadecimal. `ipv6`: for a machine that has no other. */
export function usualAddress(routes: string, interfaces: Interfaces, ipv6?: string): string {
  return ipv4Address(routes, interfaces) ?? ipv6 ?? '127.0.0.1';
}

/** That of the default route; without one any that others may reach. */
export function ipv4Address(
  routes = readFileSync('/proc/net/route', 'utf8'),
  interfaces: Interfaces = os.networkInterfaces(),
): string | undefined {
  const others = Object.keys(interfaces).filter((device) => !containerBridge.test(device));
  return firstAddress([...defaultDevices(routes), ...others], interfaces);
}

/**
 * As it is now. Undefined while no interface has a default route and an address: it may still come. `before`: what the node's
 * cluster knows it by, whose other nodes may have no way to the other family.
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
