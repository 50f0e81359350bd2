/**
 * The node's default network for standalone containers, Docker's `bridge`. Its subnet is routed only on this node, so
 * all nodes may use the same one, and outgoing packets are masqueraded.
 *
 * The subnet is claimed with an unreachable route in the kernel. Other clusters on this machine, and Docker itself, see
 * the route and choose another subnet. The route also stops packets for unassigned addresses from taking the default
 * route.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceDurably } from '#libs/files';
import { EnxameError, invalidArgument, type OwnNetworkDefaults } from '#libs/model';
import { hash32 } from '../hash.js';
import {
  contains,
  formatIpv4,
  formatPrefix,
  isEnd,
  overlap,
  parseIpv4,
  parsePrefix,
  prefixAt,
} from '../ipv4.js';
import type { Prefix } from '../ipv4.js';
import { gatewayOf, probe, withEnds } from '../allocation/address-plan.js';
import type { AddressPlan, BridgePlan, LocalInterfaceRequest } from '../contract.js';
import { listJson, runCommand, type RouteJson } from './command.js';
import { bridgeIpv6Of } from './local-ipv6.js';
import { poolOverlap } from '../address-config.js';
import { readOrEmpty } from '../read-or-empty.js';

const file = 'local-subnet';
const attemptsMax = 8;

/** Yields candidate subnets from `pools`, or else Docker's default local subnets in Docker's order. */
export function* localSubnets(pools?: OwnNetworkDefaults['addressPools']): Generator<Prefix> {
  for (const { base, size } of pools ?? []) {
    const pool = parsePrefix(base);
    if (pool === undefined) continue;
    const step = 2 ** (32 - size);
    for (let start = pool.base; start < pool.base + pool.size; start += step) yield prefixAt(start, size);
  }
  if (pools !== undefined) return;
  for (let second = 17; second < 32; second++) yield prefixAt(ipv4(172, second, 0), 16);
  for (let third = 0; third < 256; third += 16) yield prefixAt(ipv4(192, 168, third), 20);
}

function ipv4(first: number, second: number, third: number): number {
  return ((first * 256 + second) * 256 + third) * 256;
}

/** The remembered subnet if nothing else has it, else the first that is free. Pure. */
export function chooseLocalSubnet(
  remembered: Prefix | undefined,
  taken: readonly Prefix[],
  candidates: Iterable<Prefix> = localSubnets(),
): Prefix | undefined {
  const isFree = (candidate: Prefix): boolean => !taken.some((other) => overlap(candidate, other));
  if (remembered && isFree(remembered)) return remembered;
  for (const candidate of candidates) if (isFree(candidate)) return candidate;
  return undefined;
}

/** Returns the address that the container requested, or else a free one. Throws with Docker's messages. */
export function chooseAddress(
  plan: AddressPlan,
  { containerId, taken, wanted }: Pick<LocalInterfaceRequest, 'containerId' | 'taken' | 'wanted'>,
): string {
  const { subnet, gateway, addressRange, auxiliaryAddresses = {} } = plan;
  const reserved = [gateway, ...Object.values(auxiliaryAddresses)];
  const isUsed = (address: string): boolean => reserved.includes(address) || taken.has(address);
  const range = parsePrefix(subnet);
  const isOfAll = (value: number): boolean => range !== undefined && isEnd(range, value);
  if (wanted === undefined) {
    const pool = parsePrefix(addressRange ?? subnet);
    const isFree = (value: number): boolean => !isOfAll(value) && !isUsed(formatIpv4(value));
    // A container gets the same address each time, as long as it is free.
    const address =
      pool && probe(addressRange === undefined ? pool : withEnds(pool), hash32(containerId), isFree);
    if (address !== undefined) return formatIpv4(address);
    throw new EnxameError(
      'resource-exhausted',
      `no available IPv4 addresses on this network's address pool: ${addressRange ?? subnet}`,
    );
  }
  const value = parseIpv4(wanted);
  if (value === undefined) throw invalidArgument(`invalid IPv4 address: ${wanted}`);
  if (!range || !contains(range, value)) {
    throw invalidArgument(`no configured subnet contains IP address ${wanted}`);
  }
  if (isUsed(wanted) || isOfAll(value)) throw new EnxameError('conflict', 'Address already in use');
  return wanted;
}

export interface SubnetSurroundings {
  taken: readonly string[];
  pools: readonly string[];
  containers: string;
  own?: OwnNetworkDefaults | undefined;
}

/**
 * See `NodeNetwork.findSubnet`. An automatic choice avoids the machine's routes and `pools`, which the cluster may use
 * later. A wanted subnet may overlap both, because containers have their own routing table and no other route is
 * affected. `taken` holds the subnets of other container networks. `containers` is the name prefix of this node's
 * container devices, whose routes are ignored because they linger for a few seconds after a container exits.
 */
export async function findLocalSubnet(
  wanted: string | undefined,
  { taken, pools, containers, own }: SubnetSurroundings,
): Promise<string> {
  const used = taken.flatMap((subnet) => parsePrefix(subnet) ?? []);
  const avoided = pools.flatMap((subnet) => parsePrefix(subnet) ?? []);
  for (const { type, prefix, dev } of await readRoutes()) {
    if (dev?.startsWith(containers)) continue;
    // An unreachable route is another cluster's claim on the subnet. Even a requested subnet must not overlap it,
    // because the machine can route a subnet to only one cluster's containers.
    (type === 'unreachable' ? used : avoided).push(prefix);
  }
  if (wanted === undefined) {
    const chosen = chooseLocalSubnet(undefined, [...used, ...avoided], localSubnets(own?.addressPools));
    if (chosen !== undefined) return formatPrefix(chosen);
    throw new EnxameError('resource-exhausted', 'all predefined address pools have been fully subnetted');
  }
  const asked = parsePrefix(wanted);
  if (asked === undefined) throw invalidArgument(`invalid subnet ${wanted}: not an IPv4 CIDR`);
  if (!used.some((other) => overlap(asked, other))) return formatPrefix(asked);
  throw poolOverlap();
}

/** The IPv4 routes of all tables, except default routes. */
async function readRoutes(): Promise<(RouteJson & { prefix: Prefix })[]> {
  const routes = await listJson<RouteJson>('ip', ['-4', 'route', 'show', 'table', 'all']);
  return routes.flatMap(({ dst = '', ...route }) => {
    const prefix = parsePrefix(dst.includes('/') ? dst : `${dst}/32`);
    return prefix && prefix.length > 0 ? { ...route, prefix } : [];
  });
}

export class LocalNetwork {
  readonly #options: { stateDir: string; markBase: number; own?: OwnNetworkDefaults };
  readonly ipv6: AddressPlan | undefined;
  #subnet: Prefix | undefined;
  #hasDropped = false;

  /** `markBase` is unique among the nodes in this namespace, so it identifies this node's claim. */
  constructor(options: { stateDir: string; markBase: number; own?: OwnNetworkDefaults }) {
    this.#options = options;
    this.ipv6 = bridgeIpv6Of(options);
  }

  /** The network's addresses, or undefined until it has a subnet. */
  get plan(): BridgePlan | undefined {
    const { subnet, address: gateway, ipv6 } = this;
    if (subnet === undefined || gateway === undefined) return undefined;
    return { subnet, gateway, ...(ipv6 === undefined ? {} : { ipv6 }) };
  }

  /** CIDR, once there is one. */
  get subnet(): string | undefined {
    return this.#subnet && formatPrefix(this.#subnet);
  }

  /** The node's own address in that subnet. */
  get address(): string | undefined {
    const [wanted] = this.#options.own?.bridgeAddress?.split('/') ?? [];
    return this.#subnet && (wanted ?? formatIpv4(gatewayOf(this.#subnet)));
  }

  /**
   * Claims a subnet that overlaps neither `avoid` nor anything else on this node. If all are taken, the network has no
   * subnet. If the subnet has to change, containers that are already attached keep their addresses.
   */
  async claim(avoid: readonly string[]): Promise<void> {
    if (this.#options.own?.hasNoBridge) return this.#dropClaim();
    const prefixes = avoid.flatMap((text) => parsePrefix(text) ?? []);
    const own = this.#subnet;
    if (own && !prefixes.some((prefix) => overlap(prefix, own))) return;
    const { bridgeAddress, addressPools } = this.#options.own ?? {};
    const wanted = bridgeAddress === undefined ? undefined : parsePrefix(bridgeAddress);
    // Without the file, as on the first start, any free subnet will do.
    const remembered = wanted ?? own ?? parsePrefix(readOrEmpty(join(this.#options.stateDir, file)).trim());
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { others, claims } = await this.#readRoutes();
      const candidates = wanted === undefined ? localSubnets(addressPools) : [];
      const chosen = chooseLocalSubnet(remembered, [...prefixes, ...others], candidates);
      if (!chosen) return this.#giveUp(claims);
      for (const claim of claims) if (claim !== formatPrefix(chosen)) await this.#release(claim);
      if (!claims.includes(formatPrefix(chosen)) && !(await this.#take(chosen))) continue;
      await this.#remember(chosen);
      this.#subnet = chosen;
      return;
    }
  }

  /** Releases the subnet of an earlier run that had a `bridge`, once. */
  async #dropClaim(): Promise<void> {
    if (this.#hasDropped) return;
    await this.#giveUp((await this.#readRoutes()).claims);
    this.#hasDropped = true;
  }

  async #giveUp(claims: readonly string[]): Promise<void> {
    for (const claim of claims) await this.#release(claim);
    this.#subnet = undefined;
  }

  /** Releases the subnet. */
  async destroy(): Promise<void> {
    await this.#giveUp((await this.#readRoutes()).claims);
    await rm(join(this.#options.stateDir, file), { force: true });
  }

  async #remember(subnet: Prefix): Promise<void> {
    const path = join(this.#options.stateDir, file);
    try {
      await mkdir(this.#options.stateDir, { recursive: true });
      await replaceDurably(path, `${formatPrefix(subnet)}\n`);
    } catch {
      // If the disk is full, the kernel's route records the subnet until the machine restarts.
    }
  }

  async #readRoutes(): Promise<{ others: Prefix[]; claims: string[] }> {
    const others: Prefix[] = [];
    const claims: string[] = [];
    for (const { type, prefix, metric } of await readRoutes()) {
      if (type === 'unreachable' && metric === this.#options.markBase) claims.push(formatPrefix(prefix));
      else others.push(prefix);
    }
    // Routes to this node's own containers lie inside the claim, and are not conflicts.
    const held = claims.flatMap((claim) => parsePrefix(claim) ?? []);
    return {
      others: others.filter(
        (other) => other.length < 32 || !held.some((claim) => contains(claim, other.base)),
      ),
      claims,
    };
  }

  /** Returns false if something else has taken the subnet since the routes were read. */
  async #take(subnet: Prefix): Promise<boolean> {
    // Use protocol `kernel`, because systemd-networkd removes all other routes that it did not create.
    const route = [...this.#route(formatPrefix(subnet)), 'protocol', 'kernel'];
    const { code } = await runCommand('ip', ['route', 'add', ...route]);
    if (code !== 0) return false;
    const { others } = await this.#readRoutes();
    if (!others.some((other) => other.length < 32 && overlap(other, subnet))) return true;
    await this.#release(formatPrefix(subnet));
    return false;
  }

  /** The route may be gone already. */
  async #release(subnet: string): Promise<void> {
    await runCommand('ip', ['route', 'del', ...this.#route(subnet)]);
  }

  #route(subnet: string): string[] {
    return ['unreachable', subnet, 'metric', String(this.#options.markBase)];
  }
}
