/** Remembers `IPV6_V6ONLY` by the socket's inode. It cannot change, and reading it takes a process. */

const socketsMax = 10_000;
const triesMax = 3;

export class Ipv6Sockets {
  readonly #list: (pid: number) => Promise<string>;
  /** The option, or how often it could not be read. */
  readonly #known = new Map<string, boolean | number>();

  /** `list` returns what `ss` prints in the network namespace of `pid`. */
  constructor(list: (pid: number) => Promise<string>) {
    this.#list = list;
  }

  /** For a socket that is bound to `::`. Undefined if the kernel does not say. */
  async refusesIpv4(pid: number, inode: string): Promise<boolean | undefined> {
    const tries = this.#known.get(inode) ?? 0;
    if (typeof tries === 'number' && tries < triesMax) {
      if (this.#known.size >= socketsMax) this.#known.clear();
      this.#known.set(inode, tries + 1);
      const listing = await this.#list(pid).catch(() => '');
      for (const [, each = '', option] of listing.matchAll(/ ino:(\d+).* v6only:(\d)/g))
        this.#known.set(each, option === '1');
    }
    const known = this.#known.get(inode);
    return typeof known === 'boolean' ? known : undefined;
  }
}
