/** The subnets, node addresses and VNIs that a new network must avoid. */
import { contains, overlap } from '../ipv4.js';
import type { Prefix } from '../ipv4.js';

interface TakenSubnet {
  prefix: Prefix;
  owner: string;
}

/**
 * The address space divided into subnets of one size: the indexes of those that are taken, and the prefixes that cover
 * too many to list.
 */
interface Cut {
  numbers: Set<number>;
  large: Prefix[];
}

const numbersMax = 256;
/**
 * The default prefix length of subnets, as in Docker. If the cluster is set to use larger subnets, they are taken from
 * the end of a pool, because stack files often name subnets near its start, such as `10.0.9.0/24`.
 */
const dockersLength = 24;

export class TakenAddresses {
  readonly vnis = new Set<number>();
  readonly #subnets: TakenSubnet[] = [];
  readonly #nodes: Uint32Array;
  /** By the size of the subnets. */
  readonly #cuts = new Map<number, Cut>();

  /** `nodes`: their addresses in ascending order. */
  constructor(nodes: Uint32Array) {
    this.#nodes = nodes;
  }

  add(prefix: Prefix, owner: string): void {
    this.#subnets.push({ prefix, owner });
    for (const [size, cut] of this.#cuts) take(cut, size, prefix);
  }

  overlapping(prefix: Prefix): TakenSubnet | undefined {
    return this.#subnets.find((entry) => overlap(entry.prefix, prefix));
  }

  hasNodeIn(prefix: Prefix): boolean {
    let [low, high] = [0, this.#nodes.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#nodes[middle]! < prefix.base) low = middle + 1;
      else high = middle;
    }
    return low < this.#nodes.length && contains(prefix, this.#nodes[low]!);
  }

  /** A free subnet of this length. */
  freeIn(pool: Prefix, length: number): Prefix | undefined {
    const size = 2 ** (32 - length);
    const { numbers, large } = this.#cutInto(size);
    const isFromEnd = length < dockersLength;
    let base = isFromEnd ? pool.base + pool.size - size : pool.base;
    while (base >= pool.base && base < pool.base + pool.size) {
      const candidate = { base, length, size };
      const other =
        numbers.has(base / size) || this.hasNodeIn(candidate)
          ? candidate
          : large.find((prefix) => overlap(prefix, candidate));
      if (other === undefined) return candidate;
      base = isFromEnd ? other.base - size : other.base + other.size;
    }
    return undefined;
  }

  #cutInto(size: number): Cut {
    let cut = this.#cuts.get(size);
    if (cut === undefined) {
      cut = { numbers: new Set(), large: [] };
      for (const { prefix } of this.#subnets) take(cut, size, prefix);
      this.#cuts.set(size, cut);
    }
    return cut;
  }
}

function take({ numbers, large }: Cut, size: number, prefix: Prefix): void {
  if (prefix.size > numbersMax * size) {
    large.push(prefix);
    return;
  }
  const end = prefix.base + prefix.size;
  for (let number = Math.floor(prefix.base / size); number * size < end; number++) numbers.add(number);
}
