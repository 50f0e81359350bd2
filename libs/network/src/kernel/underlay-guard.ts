/** Keeps strangers out of the overlay where the nodes reach each other by IPv6. With IPv4 the balancer's own table does. */
import {
  buildUnderlayRuleset,
  diffRulesets,
  underlayTable,
  type BalancerProgram,
  type Ruleset,
} from '#libs/balancer';
import type { NetworkProgram } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { runCommand } from './command.js';
import type { NftScripts } from './nft-scripts.js';

export class UnderlayGuard {
  readonly #tag: string;
  readonly #nft: NftScripts;
  /** Absent: there is no such table, or nothing is known of it. */
  #ruleset: Ruleset | undefined;

  constructor(tag: string, nft: NftScripts) {
    this.#tag = tag;
    this.#nft = nft;
  }

  /** `fresh`: whatever the kernel has is of an earlier run, or was spoiled by others. `address`: of this node. */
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
    const script = diffRulesets(before, ruleset);
    if (script !== '') await this.#nft.run(script);
    this.#ruleset = ruleset;
  }

  /** The table may not be there, and a kernel without IPv6 cannot have it. */
  async remove(): Promise<void> {
    await runCommand('nft', ['delete', 'table', 'ip6', underlayTable(this.#tag)]);
    this.#ruleset = undefined;
  }
}
