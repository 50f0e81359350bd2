/**
 * Lists the machine's interfaces with all their addresses. Node.js omits interfaces without a carrier, such as a bridge
 * without ports or a briefly unplugged cable, although their addresses still belong to the machine.
 */
import { readIpv6Addresses } from '#libs/configuration';
import { readFileSync } from 'node:fs';
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os';

export type OwnInterfaces = Record<string, NetworkInterfaceInfo[] | undefined>;

const tableOfAddresses = '/proc/net/fib_trie';
const hostMask = 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff';

export function ownInterfaces(): OwnInterfaces {
  const ipv6 = readIpv6Addresses().filter(({ isGlobal }) => isGlobal);
  return withoutCarrier(
    networkInterfaces(),
    readFileSync(tableOfAddresses, 'utf8'),
    ipv6.map(({ address }) => address),
  );
}

/**
 * Cheap enough to call often. Reading the kernel's table takes microseconds, whereas listing the interfaces takes
 * milliseconds with a hundred containers.
 */
export function hasAddress(address: string): boolean {
  if (address.includes(':')) return readIpv6Addresses().some((own) => own.address === address);
  return localAddresses(readFileSync(tableOfAddresses, 'utf8')).has(address);
}

function localAddresses(fibTrie: string): Set<string> {
  return new Set(
    Array.from(fibTrie.matchAll(/\|-- ([\d.]+)\n\s+\/32 host LOCAL/g), ([, address = '']) => address),
  );
}

/**
 * Adds the local addresses that only the kernel's table lists. The table does not name their interfaces, so they go
 * under an empty name.
 */
export function withoutCarrier(
  listed: OwnInterfaces,
  fibTrie: string,
  ipv6: readonly string[] = [],
): OwnInterfaces {
  const known = new Set(
    Object.values(listed).flatMap((entries) => entries?.map(({ address }) => address) ?? []),
  );
  const others = [...localAddresses(fibTrie), ...ipv6].filter(
    (address) => !known.has(address) && !address.startsWith('127.'),
  );
  if (others.length === 0) return listed;
  const entries = others.map((address): NetworkInterfaceInfo => {
    const common = { address, mac: '', internal: false };
    return address.includes(':')
      ? { ...common, netmask: hostMask, family: 'IPv6', cidr: `${address}/128`, scopeid: 0 }
      : { ...common, netmask: '255.255.255.255', family: 'IPv4', cidr: `${address}/32` };
  });
  return { ...listed, '': entries };
}
