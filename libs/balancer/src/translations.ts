/** Renders virtual addresses and published ports as DNAT chains, and as the maps that dispatch to those chains. */
import { memoized } from '#libs/model';
import { mapOf, type ElementSet } from './element-set.js';
import type { PublishedPort, VirtualAddress } from './program.js';

/**
 * Up to this many backends get one rule each, and more than that share a map. The kernel scans all of a table's maps to
 * name or find one, so with one map per service, 4,000 published services take 19 s to load.
 */
const backendRulesMax = 32;

type PortOf = (backend: string) => number;

export function targetPortOf({ ownPorts, targetPort }: PublishedPort, backend: string): number {
  return ownPorts?.[backend] ?? targetPort;
}

/**
 * Round robin with per-rule counters: of n backends, the first rule takes every nth connection, the second every (n -
 * 1)th of the rest, and so on. The port is translated only for published ports. A virtual address keeps the port that
 * the client asked for.
 *
 * The rule after a map is a fallback for a packet that is inside the chain just as a transaction takes effect. That
 * packet still runs through the old rules, whose map already appears empty, and would otherwise be rejected.
 */
function toBackends(backends: readonly string[], match: string, portOf?: PortOf): string[] {
  if (backends.length <= backendRulesMax) {
    return backends.map((address, index) => {
      const left = backends.length - index;
      return `${match}${left === 1 ? '' : `numgen inc mod ${left} == 0 `}${translation(address, portOf?.(address))}`;
    });
  }
  return [
    `${match}${byMap(backends, portOf)}`,
    `${match}${translation(backends[0]!, portOf?.(backends[0]!))}`,
  ];
}

function byMap(backends: readonly string[], portOf: PortOf | undefined): string {
  const map = backends.map(
    (address, index) => `${index} : ${address}${portOf === undefined ? '' : ` . ${portOf(address)}`}`,
  );
  const family = backends[0]!.includes(':') ? 'ip6' : 'ip';
  return `dnat ${family} to numgen inc mod ${backends.length} map { ${map.join(', ')} }`;
}

/**
 * Returns rules that send `share.percent` of new connections to the share's backends. The choice is random, because a
 * counter would send them in bursts and would restart with every change of the chain.
 */
function toShares(
  { backends, share }: Pick<VirtualAddress, 'backends' | 'share'>,
  match: string,
  portOf?: PortOf,
): string[] {
  if (share === undefined) return toBackends(backends, match, portOf);
  const inShare = new Set(share.backends);
  const others = backends.filter((address) => !inShare.has(address));
  if (inShare.size === 0 || others.length === 0) return toBackends(backends, match, portOf);
  return [
    `${match}numgen random mod 100 < ${share.percent} ${byMap(share.backends, portOf)}`,
    ...toBackends(others, match, portOf),
  ];
}

function translation(address: string, port: number | undefined): string {
  if (port === undefined) return `dnat to ${address}`;
  return `dnat to ${address.includes(':') ? `[${address}]` : address}:${port}`;
}

/**
 * All ports that go to a single container with their number unchanged share one chain, because a container may publish
 * tens of thousands.
 */
function isShared(port: PublishedPort): boolean {
  return port.backends.length === 1 && port.publishedPort === targetPortOf(port, port.backends[0]!);
}

function chainOf(port: PublishedPort): string {
  const named = (address: string): string => address.replaceAll(/[.:]/g, '_');
  if (isShared(port)) return `to_${named(port.backends[0] ?? '')}`;
  const place = port.address === undefined ? '' : `_${named(port.address)}`;
  return `port_${port.protocol}_${port.publishedPort}${place}`;
}

interface Chain {
  name: string;
  rules: readonly string[];
  verdict: string;
}

function chain(name: string, rules: readonly string[]): Chain {
  return { name, rules, verdict: `goto ${name}` };
}

/**
 * Returns the rules for a sleeping service, which log and drop its packets. Only packets from the service's own network
 * are logged, because a logged packet is resent later and then skips the forward chain.
 */
function toLog({ address, logGroup }: VirtualAddress): string[] {
  const ip = address.includes(':') ? 'ip6' : 'ip';
  const callers = `${ip} saddr . ${ip} daddr @same_network`;
  return [
    `${callers} limit rate 200/second burst 1000 packets log group ${logGroup} queue-threshold 1`,
    `${callers} drop`,
    'jump refuse',
  ];
}

const virtualChain = memoized((virtual: VirtualAddress) =>
  chain(
    `vip_${virtual.serviceId}_${virtual.networkId}`,
    virtual.logGroup === undefined ? toShares(virtual, '') : toLog(virtual),
  ),
);

const renderedPort = memoized((port: PublishedPort) => {
  const { address, protocol, publishedPort, backends } = port;
  const rules = isShared(port)
    ? toBackends(backends, '')
    : toShares(port, `meta l4proto ${protocol} `, (backend) => targetPortOf(port, backend));
  const key = `${address === undefined ? '' : `${address} . `}${protocol} . ${publishedPort}`;
  return { key, chain: chain(chainOf(port), rules) };
});

/** Returns the port's key in sets and maps, which is unique on a node. */
export function portKey(port: PublishedPort): string {
  return renderedPort(port).key;
}

/**
 * Omits ports without backends, and virtual addresses with neither backends nor a log group. `address` is the table's
 * address type.
 */
export function translations(
  address: 'ipv4_addr' | 'ipv6_addr',
  program: { virtualAddresses: readonly VirtualAddress[]; publishedPorts: readonly PublishedPort[] },
): { chains: Map<string, readonly string[]>; virtual: ElementSet; published: [string, ElementSet][] } {
  const chains = new Map<string, readonly string[]>();
  const verdictOf = ({ name, rules, verdict }: Chain): string => {
    chains.set(name, rules);
    return verdict;
  };
  const virtual = new Map<string, string>();
  for (const each of program.virtualAddresses)
    if (each.backends.length > 0 || each.logGroup !== undefined)
      virtual.set(each.address, verdictOf(virtualChain(each)));
  const everywhere = new Map<string, string>();
  const addresses = new Map<string, string>();
  for (const port of program.publishedPorts) {
    if (port.backends.length === 0) continue;
    const rendered = renderedPort(port);
    (port.address === undefined ? everywhere : addresses).set(rendered.key, verdictOf(rendered.chain));
  }
  return {
    chains,
    virtual: mapOf(`type ${address} : verdict`, virtual),
    published: [
      ['published_ports', mapOf('type inet_proto . inet_service : verdict', everywhere)],
      ['published_addresses', mapOf(`type ${address} . inet_proto . inet_service : verdict`, addresses)],
    ],
  };
}
