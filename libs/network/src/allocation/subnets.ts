/** Subnets and VXLAN identifiers of networks. */
import { memoized, type ClusterView, type Network, type NetworkSpec } from '#libs/model';
import { formatPrefix, overlap, parseIpv4, parsePrefix } from '../ipv4.js';
import type { Prefix } from '../ipv4.js';
import { formatIpv6Prefix, ipv6Overlap, isIpv6, parseIpv6Prefix, type Ipv6Prefix } from '../ipv6.js';
import { ipv6SubnetOf } from '../overlay-ipv6.js';
import { askedSubnets } from '../subnet-parts.js';
import { storedPrefix } from './address-plan.js';
import { TakenAddresses } from './taken-addresses.js';

/** SwarmKit's first identifier. */
const vniFirst = 4096;
const vniLast = 2 ** 24 - 1;
/** The smallest subnet still has room for a gateway, a VIP and a few tasks. */
const prefixLengthMax = 29;

function takenIn(view: ClusterView): TakenAddresses {
  const taken = new TakenAddresses(addressesOf(view.nodes));
  for (const network of view.networks.all()) {
    for (const prefix of prefixesOf(network)) taken.add(prefix, network.spec.Name);
    if (network.vni !== undefined) taken.vnis.add(network.vni);
  }
  return taken;
}

/**
 * The prefixes of all the network's subnets, or none before they are allocated. Memoized, because every new network is
 * checked against all others.
 */
const prefixesOf = memoized(({ subnet, spec }: Readonly<Network>): readonly Prefix[] => {
  const texts = subnet === undefined ? [] : [subnet, ...askedSubnets(spec).slice(1)];
  return texts.flatMap((text) => parsePrefix(text) ?? []);
});

/** In ascending order. */
const addressesOf = memoized((nodes: ClusterView['nodes']): Uint32Array => {
  const texts = [...nodes.all()].flatMap(({ status }) => [status.address, status.dataPathAddress ?? '']);
  return Uint32Array.from(texts.flatMap((text) => parseIpv4(text) ?? [])).sort();
});

/** Returns only the IPv4 subnets. */
function requestedSubnets({ IPAM }: NetworkSpec): string[] {
  return (IPAM?.Config ?? []).flatMap(({ Subnet = '' }) => (Subnet === '' || isIpv6(Subnet) ? [] : Subnet));
}

/** Returns the first requested subnet if all of them are available, or else an error message. */
function checkAllRequested(spec: NetworkSpec, taken: TakenAddresses): Prefix | string {
  const own: Prefix[] = [];
  for (const text of requestedSubnets(spec)) {
    const prefix = checkRequested(text, taken);
    if (typeof prefix === 'string') return prefix;
    const other = own.find((each) => overlap(each, prefix));
    if (other) return `subnet ${text} overlaps with ${formatPrefix(other)} of the same network`;
    own.push(prefix);
  }
  return own[0] ?? 'no subnet';
}

function checkRequested(text: string, taken: TakenAddresses): Prefix | string {
  const prefix = parsePrefix(text);
  if (!prefix) return `invalid subnet ${text}: not an IPv4 CIDR`;
  if (prefix.length > prefixLengthMax) {
    return `invalid subnet ${text}: the prefix length must be /${prefixLengthMax} or shorter`;
  }
  const other = taken.overlapping(prefix);
  if (other) return `subnet ${text} overlaps with ${formatPrefix(other.prefix)} of network ${other.owner}`;
  if (taken.hasNodeIn(prefix)) {
    return `subnet ${text} contains the address of a node`;
  }
  return prefix;
}

/**
 * Returns an error message if the network cannot get its subnets, or else undefined. The API checks before proposing,
 * and the allocator checks again, because two networks may be requested concurrently.
 */
export function findSubnetConflict(
  view: ClusterView,
  network: { id?: string; spec: NetworkSpec },
): string | undefined {
  if (requestedSubnets(network.spec).length === 0) return findPoolConflict(view);
  const taken = takenIn(view);
  if (network.id !== undefined && view.networks.get(network.id)?.subnet !== undefined) return undefined;
  const result = checkAllRequested(network.spec, taken);
  return typeof result === 'string' ? result : undefined;
}

/**
 * Returns an error message if the pools would have no subnet left for one more network, after all waiting networks get
 * theirs.
 */
function findPoolConflict(view: ClusterView): string | undefined {
  if (view.cluster === undefined) return undefined;
  const taken = takenIn(view);
  planSubnets(view, taken);
  const result = freeSubnet(view, taken);
  return typeof result === 'string' ? result : undefined;
}

function freeSubnet({ cluster }: ClusterView, taken: TakenAddresses): Prefix | string {
  if (!cluster) return 'the cluster is not initialised';
  for (const text of cluster.addressPools) {
    const pool = parsePrefix(text);
    const free = pool && taken.freeIn(pool, Math.max(pool.length, cluster.subnetSize));
    if (free) return free;
  }
  return `no free /${cluster.subnetSize} subnet is left in the address pools`;
}

export interface NetworkPlan {
  /** New subnet and identifier by network id. */
  subnets: Map<string, { subnet: string; vni: number }>;
  /** The reason why each remaining network got no subnet, by network ID. */
  failures: Map<string, string>;
}

/** Returns an error message if one of the network's IPv6 subnets overlaps a subnet of the `others`. */
export function findIpv6Conflict(
  network: { id: string; spec: NetworkSpec },
  others: Iterable<Readonly<Network>>,
): string | undefined {
  for (const own of ipv6SubnetsOf(network)) {
    for (const other of others) {
      const taken = other.id === network.id ? [] : ipv6SubnetsOf(other);
      if (taken.some((subnet) => ipv6Overlap(own, subnet)))
        return `subnet ${formatIpv6Prefix(own)} overlaps with a subnet of network ${other.spec.Name}`;
    }
  }
  return undefined;
}

/** Returns the IPv6 subnets that the user specified, or else the generated one. */
function ipv6SubnetsOf(network: { id: string; spec: NetworkSpec }): Ipv6Prefix[] {
  const first = ipv6SubnetOf(network);
  if (first === undefined) return [];
  const [, ...more] = (network.spec.IPAM?.Config ?? []).filter(({ Subnet = '' }) => isIpv6(Subnet));
  return [first, ...more.map(({ Subnet = '' }) => Subnet)].flatMap((text) => parseIpv6Prefix(text) ?? []);
}

/**
 * Assigns a subnet and a VNI to every network that lacks them: first to those that request a subnet, then to the rest,
 * each group in ascending order of ID. `known` holds what is taken in the view, and the new assignments are added to it.
 */
export function planSubnets(view: ClusterView, known?: TakenAddresses): NetworkPlan {
  const plan: NetworkPlan = { subnets: new Map(), failures: new Map() };
  const waiting = [...view.networksOfKind('waiting')];
  if (waiting.length === 0) return plan;
  const hasIpv6 = waiting.some((network) => ipv6SubnetOf(network) !== undefined);
  const served = hasIpv6 ? [...view.networks.all()].filter(({ subnet }) => subnet !== undefined) : [];
  const taken = known ?? takenIn(view);
  // Subnets that users named come first, so that no pool allocation of this same pass takes one away.
  const isChosen = ({ spec }: Readonly<Network>): boolean => requestedSubnets(spec).length > 0;
  waiting.sort((a, b) => Number(isChosen(b)) - Number(isChosen(a)));
  let vniNext = vniFirst;
  for (const network of waiting) {
    const result =
      findIpv6Conflict(network, served) ??
      (isChosen(network) ? checkAllRequested(network.spec, taken) : freeSubnet(view, taken));
    while (taken.vnis.has(vniNext)) vniNext++;
    if (typeof result === 'string' || vniNext > vniLast) {
      plan.failures.set(
        network.id,
        typeof result === 'string'
          ? result
          : 'the cluster has too many overlay networks: all VXLAN IDs are in use',
      );
      continue;
    }
    plan.subnets.set(network.id, { subnet: formatPrefix(result), vni: vniNext });
    taken.add(result, network.spec.Name);
    for (const subnet of askedSubnets(network.spec).slice(1))
      taken.add(storedPrefix(subnet), network.spec.Name);
    taken.vnis.add(vniNext);
    served.push(network);
  }
  return plan;
}
