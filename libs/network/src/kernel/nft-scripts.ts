/** Runs nft scripts, each as one kernel transaction. */
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { diffRulesets, isDelta, type Ruleset } from '#libs/balancer';
import { mustRun, runCommand } from './command.js';
import { NftShell } from './nft-shell.js';
import { entriesOf } from './firewall-plan.js';

async function chainsOf(table: string): Promise<string[]> {
  const listing = await mustRun('nft', ['-j', '-t', 'list', 'chains']);
  return entriesOf<{ family: string; table: string; name: string }>(listing, 'chain').flatMap((chain) =>
    `${chain.family} ${chain.table}` === table ? chain.name : [],
  );
}

export class NftScripts {
  readonly #shell = new NftShell();
  readonly #stateDir: string;
  readonly #file: string;
  #hasFailed = false;

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
    this.#file = join(stateDir, 'balancer.nft');
  }

  /** Returns the script from one ruleset to the next. After a failure it recreates the table, which may be damaged. */
  async between(before: Ruleset | undefined, next: Ruleset): Promise<string> {
    const chains = isDelta(before, next) || this.#hasFailed ? [] : await chainsOf(next.table).catch(() => []);
    return diffRulesets(before, next, chains);
  }

  async run(script: string): Promise<void> {
    this.#hasFailed = true;
    await this.#load(script);
    this.#hasFailed = false;
  }

  /**
   * nft reads scripts from a file. If the disk is full, falls back to a pipe, because a full disk must not keep dead
   * endpoints in the balancer. `cat` supplies the pipe, because nft cannot open the socket pair that Node gives a child
   * as stdin.
   */
  async #load(script: string): Promise<void> {
    try {
      await mkdir(this.#stateDir, { recursive: true });
      await writeFile(this.#file, script);
    } catch {
      return this.pipe(script);
    }
    await this.#shell.run(this.#file);
  }

  /** Runs a script without writing a file. */
  async pipe(script: string): Promise<void> {
    await mustRun('sh', ['-c', 'cat | nft -f -'], script);
  }

  close(): void {
    this.#shell.close();
  }

  async remove(): Promise<void> {
    await rm(this.#file, { force: true });
  }
}

/** An `ip6` table that exists only while the node needs it. */
export class OptionalTable {
  readonly #name: string;
  readonly #nft: NftScripts;
  /** Undefined if the table does not exist or its state is unknown. */
  ruleset: Ruleset | undefined;

  constructor(name: string, nft: NftScripts) {
    this.#name = name;
    this.#nft = nft;
  }

  /**
   * Without a ruleset, removes the table. `fresh` means that the kernel's state cannot be trusted, because it is from an
   * earlier run or was changed by others. `otherScript` runs in the same transaction as the table's changes.
   */
  async apply(ruleset: Ruleset | undefined, fresh: boolean, otherScript = ''): Promise<void> {
    const before = fresh ? undefined : this.ruleset;
    const script = otherScript + (ruleset === undefined ? '' : await this.#nft.between(before, ruleset));
    if (script !== '') await this.#nft.run(script);
    if (ruleset === undefined && (fresh || before !== undefined)) await this.remove();
    this.ruleset = ruleset;
  }

  /** Ignores errors, because the table may not exist or the kernel may lack IPv6. */
  async remove(): Promise<void> {
    await runCommand('nft', ['delete', 'table', 'ip6', this.#name]);
    this.ruleset = undefined;
  }
}
