/**
 * Blocks overlay packets from non-members when nodes reach each other over IPv6. With IPv4, the balancer's table does
 * this.
 */
import { buildUnderlayRuleset, underlayTable, type BalancerProgram, type Ruleset } from '#libs/balancer';
import type { NetworkProgram } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { runCommand } from './command.js';
import type { NftScripts } from './nft-scripts.js';

export class UnderlayGuard {
  readonly #tag: string;
  readonly #nft: NftScripts;
  /** Undefined if the table does not exist or its state is unknown. */
  #ruleset: Ruleset | undefined;

  constructor(tag: string, nft: NftScripts) {
    this.#tag = tag;
    this.#nft = nft;
  }

  /**
   * `fresh` means that the kernel's state cannot be trusted, because it is from an earlier run or was changed by
   * others. `address` is this node's.
   */
  async reconcile(
    { peers, self }: NetworkProgram,
    { dataPathPort, encrypted, isStandalone }: BalancerProgram,
    state: { address: string; linked: ReadonlySet<string>; fresh: boolean },
  ): Promise<void> {
    const before = state.fresh ? undefined : this.#ruleset;
    if (!isIpv6(state.address) || isStandalone) {
      if (state.fresh || before !== undefined) await this.remove();
      return;
    }
    const others = peers.filter(({ id, address }) => id !== self && isIpv6(address));
    const ruleset = buildUnderlayRuleset({
      tag: this.#tag,
      dataPathPort,
      ...(encrypted === undefined ? {} : { encrypted }),
      peers: others.map(({ id, address }) => ({ address, isLinked: state.linked.has(id) })),
    });
    const script = await this.#nft.between(before, ruleset);
    if (script !== '') await this.#nft.run(script);
    this.#ruleset = ruleset;
  }

  /** Ignores errors, because the table may not exist or the kernel may lack IPv6. */
  async remove(): Promise<void> {
    await runCommand('nft', ['delete', 'table', 'ip6', underlayTable(this.#tag)]);
    this.#ruleset = undefined;
  }
}
