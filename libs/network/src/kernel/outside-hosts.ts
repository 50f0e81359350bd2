/** Resolves and remembers the addresses of the outside servers that the node connects to. */
import type { OutsideHost } from '#libs/model';
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { keepNewest } from '../keep-newest.js';

const lookupIntervalMs = 5 * 60_000;
/** A server that is not in the settings is forgotten a day after its last use, which is longer than any download. */
const contactMs = 24 * 3_600_000;
const contactsMax = 100;

export interface OutsideHostsOptions {
  /** The servers that the settings of the node and of the cluster name now. */
  named(): readonly OutsideHost[];
  nowMs(): number;
  lookUp?(name: string): Promise<string[]>;
}

const lookUpOnHost = async (name: string): Promise<string[]> =>
  (await lookup(name, { all: true })).map(({ address }) => address);

export class OutsideHosts {
  readonly #options: OutsideHostsOptions;
  /** By host, least recently used first. */
  readonly #contacts = new Map<string, OutsideHost & { atMs: number }>();
  readonly #names = new Map<string, { addresses: string[]; atMs: number; pending: Promise<void> }>();

  constructor(options: OutsideHostsOptions) {
    this.#options = options;
  }

  addresses(): { address: string; what: string }[] {
    return this.#all().flatMap(({ host, what }) =>
      (isIP(host) === 0 ? (this.#names.get(host)?.addresses ?? []) : [host]).map((address) => ({
        address,
        what,
      })),
    );
  }

  /** Resolves when the server's addresses are known, or cannot be found. */
  contact(server: OutsideHost): Promise<void> {
    keepNewest(this.#contacts, server.host, { ...server, atMs: this.#options.nowMs() }, contactsMax);
    return this.#lookUp(server.host);
  }

  /** Resolves the settings' host names again when due. One at a time, because each lookup occupies a thread. */
  async refresh(): Promise<void> {
    const { named, nowMs } = this.#options;
    for (const [host, { atMs }] of this.#contacts)
      if (nowMs() - atMs > contactMs) this.#contacts.delete(host);
    const hosts = new Set(this.#all().map(({ host }) => host));
    for (const name of this.#names.keys()) if (!hosts.has(name)) this.#names.delete(name);
    for (const { host } of named()) await this.#lookUp(host);
  }

  #all(): OutsideHost[] {
    const named = this.#options.named();
    const others = [...this.#contacts.values()].filter(
      ({ host }) => !named.some((each) => each.host === host),
    );
    return [...named, ...others];
  }

  /** A failed lookup keeps the last answer. */
  async #lookUp(name: string): Promise<void> {
    const { nowMs, lookUp = lookUpOnHost } = this.#options;
    if (isIP(name) !== 0) return;
    const known = this.#names.get(name);
    if (known !== undefined && nowMs() - known.atMs < lookupIntervalMs) return known.pending;
    const entry = { addresses: known?.addresses ?? [], atMs: nowMs(), pending: Promise.resolve() };
    entry.pending = lookUp(name).then(
      (addresses) => void (entry.addresses = addresses),
      () => undefined,
    );
    this.#names.set(name, entry);
    return entry.pending;
  }
}
