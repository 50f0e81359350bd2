/** The sets and maps of an nftables table. Their elements change while the base chains stay the same. */
import type { BalancedNetwork } from './program.js';

/** A set (values are empty) or a map, by key. */
export interface ElementSet {
  kind: 'set' | 'map';
  /** The `type ...` or `typeof ...` line. */
  type: string;
  /** True when the elements are ranges. */
  interval: boolean;
  elements: ReadonlyMap<string, string>;
}

export function keys(values: Iterable<string>): Map<string, string> {
  return new Map([...values].sort().map((value) => [value, '']));
}

export function setOf(type: string, elements: ReadonlyMap<string, string>, interval = false): ElementSet {
  return { kind: 'set', type: `type ${type}`, elements, interval };
}

/** `type` is the complete `type ...` or `typeof ...` line. */
export function mapOf(type: string, elements: ReadonlyMap<string, string>): ElementSet {
  return { kind: 'map', type, elements, interval: false };
}

/** Returns the sets that a forward chain uses to distinguish networks. */
export function networkSets(
  address: 'ipv4_addr' | 'ipv6_addr',
  networks: readonly BalancedNetwork[],
): [string, ElementSet][] {
  const subnets = (which: (network: BalancedNetwork) => boolean): string[] =>
    networks.filter(which).map(({ subnet }) => subnet);
  const pairs = networks
    .filter(({ isClosed }) => isClosed !== true)
    .flatMap(({ subnet, more = [] }) => {
      const own = [subnet, ...more];
      return own.flatMap((from) => own.map((to) => `${from} . ${to}`));
    });
  return [
    ['subnets', setOf(address, keys(subnets(() => true)), true)],
    ['internal_subnets', setOf(address, keys(subnets(({ internal }) => internal)), true)],
    ['masked_subnets', setOf(address, keys(subnets(({ keepsSource }) => keepsSource !== true)), true)],
    ['same_network', setOf(`${address} . ${address}`, keys(pairs), true)],
  ];
}
