/** Tracks one network's addresses and per-node blocks during allocation. */
import type { Change, ClusterView, Network, NetworkId, NodeId } from '#libs/model';
import { hash32 } from '../hash.js';
import { contains, formatIpv4, formatPrefix } from '../ipv4.js';
import type { Prefix } from '../ipv4.js';
import {
  blockLength,
  blocksTaken,
  freeBlocks,
  poolsOf,
  singlesOf,
  storedPrefix,
  type AddressPool,
} from './address-plan.js';
import { FreeAddresses } from './free-addresses.js';

/** A network's addresses during an allocation pass. */
export class AddressSpace {
  readonly #pools: readonly AddressPool[];
  readonly #free: FreeAddresses;
  readonly #view: ClusterView;
  readonly #newBlocks = new Map<NodeId, string[]>();
  /** Each search resumes where the previous one in this pass stopped. */
  readonly #freeBlocks = new Map<AddressPool, Generator<Prefix, void>>();

  constructor(
    view: ClusterView,
    readonly network: Readonly<Network>,
  ) {
    this.#view = view;
    this.#free = new FreeAddresses(view, network.id);
    this.#pools = poolsOf({ ...network, subnet: network.subnet ?? '' });
  }

  #blocksOf(nodeId: NodeId): readonly string[] {
    return [...(this.network.blocks[nodeId] ?? []), ...(this.#newBlocks.get(nodeId) ?? [])];
  }

  #holdsVirtualIp(block: Prefix): boolean {
    const [first, last] = [formatIpv4(block.base), formatIpv4(block.base + block.size - 1)];
    return this.#view.addressHolders(this.network.id, first, last).some((holder) => 'spec' in holder);
  }

  /**
   * Allocates an address for a node from the first subnet that has one, or returns an error message. Tries the node's
   * blocks, then a new block. In small subnets, or if other nodes own all blocks, takes a single address, to which
   * every node then needs a route.
   */
  allocate(ownerId: string, nodeId: NodeId): number | string {
    const hash = hash32(ownerId);
    for (const pool of this.#pools) {
      const address = this.#fromBlocks(pool, hash, nodeId) ?? this.#free.take(pool, singlesOf(pool), hash);
      if (address !== undefined) return address;
    }
    return `network ${this.network.spec.Name} has no free address`;
  }

  #fromBlocks(pool: AddressPool, hash: number, nodeId: NodeId): number | undefined {
    if (blockLength(pool.range) === undefined) return undefined;
    for (const text of this.#blocksOf(nodeId)) {
      const block = storedPrefix(text);
      const address = contains(pool.range, block.base) ? this.#free.take(pool, block, hash) : undefined;
      if (address !== undefined) return address;
    }
    const block = this.#nextBlock(pool);
    if (!block) return undefined;
    const text = formatPrefix(block);
    this.#newBlocks.set(nodeId, [...(this.#newBlocks.get(nodeId) ?? []), text]);
    return this.#free.take(pool, block, hash);
  }

  #nextBlock(pool: AddressPool): Prefix | undefined {
    const free = this.#freeBlocks.get(pool) ?? freeBlocks(pool.range, blocksTaken(this.network.blocks));
    this.#freeBlocks.set(pool, free);
    for (let next = free.next(); !next.done; next = free.next())
      if (!this.#holdsVirtualIp(next.value)) return next.value;
    return undefined;
  }

  /** Takes a given address if it is free. */
  claim(address: number): boolean {
    const pool = this.#poolWith(address);
    return pool !== undefined && this.#free.claim(pool, address);
  }

  #poolWith(address: number): AddressPool | undefined {
    return this.#pools.find(({ subnet }) => contains(subnet, address));
  }

  has(address: number | undefined): boolean {
    return address !== undefined && this.#poolWith(address) !== undefined;
  }

  /**
   * Returns true if the address is in one of the node's blocks, so that other nodes already route it there, or if its
   * subnet has no blocks.
   */
  belongsTo(address: number, nodeId: NodeId): boolean {
    const pool = this.#poolWith(address);
    if (pool === undefined || blockLength(pool.range) === undefined) return true;
    return this.#blocksOf(nodeId).some((text) => contains(storedPrefix(text), address));
  }

  release(address: number): void {
    this.#free.release(address);
  }

  /** The new blocks, if there are any. */
  changes(): Change[] {
    if (this.#newBlocks.size === 0) return [];
    const { id, version } = this.network;
    const blocks = { ...this.network.blocks };
    for (const nodeId of this.#newBlocks.keys()) blocks[nodeId] = [...this.#blocksOf(nodeId)];
    return [{ op: 'patch', table: 'networks', id, fields: { blocks }, ifVersion: version }];
  }
}

/** Returns the address spaces of those wanted networks that have a subnet. */
export function addressSpaces(view: ClusterView, wanted: Iterable<NetworkId>): Map<NetworkId, AddressSpace> {
  const spaces = new Map<NetworkId, AddressSpace>();
  for (const id of wanted) {
    const network = view.networks.get(id);
    if (network?.subnet !== undefined) spaces.set(id, new AddressSpace(view, network));
  }
  return spaces;
}
