/**
 * The IPv6 side of the node's own networks: a table and settings apart, so that a node without such networks needs nothing
 * of IPv6.
 */
import { buildIpv6Ruleset, diffRulesets, tableName, type Ipv6Program, type Ruleset } from '#libs/balancer';
import { runCommand } from './command.js';
import type { NftScripts } from './nft-scripts.js';
import type { RoutingGuard } from './routing-guard.js';
import { applyIpv6Sysctls } from './sysctls.js';

export class Ipv6Table {
  readonly #options: { tag: string; stateDir: string };
  readonly #nft: NftScripts;
  readonly #routing: RoutingGuard;
  /** Absent: there is no such table, or nothing is known of it. */
  #ruleset: Ruleset | undefined;

  constructor(options: { tag: string; stateDir: string }, nft: NftScripts, routing: RoutingGuard) {
    this.#routing = routing;
    this.#options = options;
    this.#nft = nft;
  }

  /** `fresh`: whatever the kernel has is of an earlier run, or was spoiled by others. */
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
    const script = diffRulesets(before, ruleset);
    if (script !== '') await this.#nft.run(script);
    this.#ruleset = ruleset;
  }

  /** The table may not be there, and a kernel without IPv6 cannot have it. */
  async remove(): Promise<void> {
    await runCommand('nft', ['delete', 'table', 'ip6', tableName(this.#options.tag)]);
    this.#ruleset = undefined;
  }
}
