/**
 * The nftables table and sysctls for IPv6 networks. They are separate, so that a node without such networks needs no
 * IPv6 support.
 */
import { buildIpv6Ruleset, tableName, type Ipv6Program, type Ruleset } from '#libs/balancer';
import { runCommand } from './command.js';
import type { NftScripts } from './nft-scripts.js';
import type { RoutingGuard } from './routing-guard.js';
import { applyIpv6Sysctls } from './sysctls.js';

export class Ipv6Table {
  readonly #options: { tag: string; stateDir: string };
  readonly #nft: NftScripts;
  readonly #routing: RoutingGuard;
  /** Undefined if the table does not exist or its state is unknown. */
  #ruleset: Ruleset | undefined;

  constructor(options: { tag: string; stateDir: string }, nft: NftScripts, routing: RoutingGuard) {
    this.#routing = routing;
    this.#options = options;
    this.#nft = nft;
  }

  /**
   * `fresh` means that the kernel's state cannot be trusted, because it is from an earlier run or was changed by
   * others.
   */
  async reconcile(program: Ipv6Program, fresh: boolean): Promise<void> {
    const before = fresh ? undefined : this.#ruleset;
    const ruleset = buildIpv6Ruleset(program);
    if (ruleset === undefined) {
      if (fresh || before !== undefined) await this.remove();
      return;
    }
    if (before === undefined) {
      await this.#routing.prepare('ipv6');
      await applyIpv6Sysctls(this.#options.stateDir);
    }
    const script = await this.#nft.between(before, ruleset);
    if (script !== '') await this.#nft.run(script);
    this.#ruleset = ruleset;
  }

  /** Ignores errors, because the table may not exist or the kernel may lack IPv6. */
  async remove(): Promise<void> {
    await runCommand('nft', ['delete', 'table', 'ip6', tableName(this.#options.tag)]);
    this.#ruleset = undefined;
  }
}
