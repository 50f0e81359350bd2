/** Maintains the table that filters IPv6 clients of private ports. It exists only while there are such ports. */
import { buildRelayRuleset, relayTable } from '#libs/balancer';
import type { ServicePort } from '../contract.js';
import { isRelayed } from './ipv6-ports.js';
import { OptionalTable, type NftScripts } from './nft-scripts.js';
import type { RuleListings } from './rule-listings.js';

export class RelayGuard {
  readonly #tag: string;
  readonly table: OptionalTable;

  constructor(tag: string, nft: NftScripts) {
    this.#tag = tag;
    this.table = new OptionalTable(relayTable(tag), nft);
  }

  /**
   * Runs the balancer's script and the guard's changes as one transaction, so that the relay never forwards to an
   * unguarded port. `fresh` means that the kernel's state is unknown.
   */
  async applyWith(balancerScript: string, ports: readonly ServicePort[], fresh: boolean): Promise<void> {
    const limits = ports.filter((port) => (port.allowedClients ?? port.addresses) && isRelayed(port));
    const ruleset = limits.length === 0 ? undefined : buildRelayRuleset(this.#tag, limits);
    await this.table.apply(ruleset, fresh, balancerScript);
  }

  /** False for a private port that the table does not check yet. */
  covers({ protocol, publishedPort, allowedClients, addresses }: ServicePort): boolean {
    if ((allowedClients ?? addresses) === undefined) return true;
    return [...(this.table.ruleset?.sets.values() ?? [])].some(({ elements }) =>
      elements.has(`${protocol} . ${publishedPort}`),
    );
  }

  /** False if another program has removed or flushed the table. */
  async isWhole(listings: RuleListings): Promise<boolean> {
    if (this.table.ruleset === undefined) return true;
    const { stdout } = await listings.list('nft', [
      'list',
      'chain',
      'ip6',
      relayTable(this.#tag),
      'incoming',
    ]);
    return stdout.includes('vmap');
  }
}
