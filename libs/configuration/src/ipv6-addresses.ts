/**
 * The machine's IPv6 addresses and default routes, as the kernel lists them. Includes the addresses of interfaces
 * without a carrier.
 */
import { readFileSync } from 'node:fs';
import { SocketAddress } from 'node:net';

export interface Ipv6Address {
  address: string;
  device: string;
  /** The address has global scope: it is neither link-local nor loopback. */
  isGlobal: boolean;
  /** A short-lived address for outgoing connections (RFC 8981). */
  isTemporary: boolean;
}

const flags = { temporary: 0x01, duplicate: 0x08, tentative: 0x40 } as const;
/** Matches a default route in /proc/net/ipv6_route, and captures its metric, flags and device. */
const defaultRoute = /^0{32} 00 0{32} 00 [0-9a-f]{32} ([0-9a-f]{8}) \S+ \S+ ([0-9a-f]{8}) +(\S+)$/gm;
const rejected = 0x200;

/**
 * Parses /proc/net/if_inet6. Skips addresses that have not passed duplicate address detection, because they cannot be
 * used.
 */
export function parseIpv6Addresses(listing: string): Ipv6Address[] {
  return listing.split('\n').flatMap((line) => {
    const [digits = '', , , scope, flagText = '', device = ''] = line.trim().split(/\s+/);
    const set = parseInt(flagText, 16);
    if (digits.length !== 32 || (set & (flags.tentative | flags.duplicate)) !== 0) return [];
    const text = digits.replace(/(.{4})(?!$)/g, '$1:');
    const { address } = new SocketAddress({ address: text, family: 'ipv6' });
    return [{ address, device, isGlobal: scope === '00', isTemporary: (set & flags.temporary) !== 0 }];
  });
}

export function readIpv6Addresses(): Ipv6Address[] {
  return parseIpv6Addresses(readOrNothing('/proc/net/if_inet6'));
}

/**
 * Returns the machine's global, non-temporary address on the device of its preferred default route. `routes` is the
 * content of /proc/net/ipv6_route.
 */
export function routedIpv6Address(
  routes = readOrNothing('/proc/net/ipv6_route'),
  addresses = readIpv6Addresses(),
): string | undefined {
  const ways = Array.from(routes.matchAll(defaultRoute), ([, metric = '', set = '', device = '']) => ({
    metric: parseInt(metric, 16),
    isOpen: (parseInt(set, 16) & rejected) === 0,
    device,
  }));
  const devices = ways
    .filter(({ isOpen }) => isOpen)
    .sort((one, other) => one.metric - other.metric)
    .map(({ device }) => device);
  const own = addresses.filter(({ isGlobal, isTemporary }) => isGlobal && !isTemporary);
  return devices.flatMap((device) => own.filter((each) => each.device === device))[0]?.address;
}

/** Returns an empty string if the file cannot be read, as on a kernel without IPv6. */
function readOrNothing(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
