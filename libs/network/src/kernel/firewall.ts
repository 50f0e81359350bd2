/**
 * Keeps containers' way through the machine's firewall open. Whoever loads a firewall anew (`ufw reload`, `systemctl restart
 * nftables`) takes our rules with the old ones and tells nobody, so we look: one short `nft` every few seconds.
 */
import { readFile } from 'node:fs/promises';
import { runCommand } from './command.js';
import {
  closedPorts,
  devicesWithoutZone,
  firewalldTable,
  foreignBaseChains,
  needsPortMarks,
  planPassage,
  planRemoval,
  portMarksScript,
  portMarksTable,
  tableOf,
  withPlus,
  zonedDevices,
} from './firewall-plan.js';
import type { BaseChain, FirewallTable, Passage } from './firewall-plan.js';
import { hasGlobalIpv6 } from './ipv6-ports.js';
import { needsLegacyPortMarks, planLegacyPassage, planLegacyRemoval } from './legacy-firewall-plan.js';
import type { LegacyFamily } from './legacy-firewall-plan.js';
import { containerPrefix, namedBridges, overlayPrefix } from './names.js';
import type { LocalNetworkItem, NodeNetworkOptions, NodePort } from '../contract.js';

const lookIntervalMs = 5_000;

export function passageOf(
  { tag, linkLocalGateway }: Pick<NodeNetworkOptions, 'tag' | 'linkLocalGateway'>,
  networks: readonly LocalNetworkItem[],
  links?: Passage['links'],
): Passage {
  const bridges = namedBridges(tag, networks);
  const devices = [`${containerPrefix(tag)}*`, `${overlayPrefix(tag)}*`, ...bridges];
  return { tag, devices, dnsAddress: linkLocalGateway, links };
}

interface SeenChain {
  base: BaseChain;
  table: FirewallTable;
}

/** Which commands bring each kind of firewall to what is wanted. */
interface Edits {
  chain(base: BaseChain, table: FirewallTable): string[];
  legacy(listing: string, family: LegacyFamily): string[];
  zones(table: FirewallTable): string[];
  /** `areThere`: the table that gives packets their marks. */
  portMarks(areNeeded: boolean, areThere: boolean): string[];
}

const legacyFamilies: readonly LegacyFamily[] = ['ip', 'ip6'];

export class Firewall {
  readonly #passage: () => Passage;
  readonly #warn: (reason: string) => void;
  #timer: NodeJS.Timeout | undefined;
  #looking: Promise<void> | undefined;
  /** Chains that the newest look found. */
  #seen: readonly SeenChain[] = [];
  #complaint = '';

  /** `passage`: as it is at each look. `warn`: told once about each failure. */
  constructor(passage: () => Passage, warn: (reason: string) => void) {
    this.#passage = passage;
    this.#warn = warn;
  }

  async start(): Promise<void> {
    await this.look();
    this.#timer = setInterval(() => void this.look(), lookIntervalMs);
    this.#timer.unref();
  }

  /** The rules stay: containers live on. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#looking;
  }

  async remove(): Promise<void> {
    await this.stop();
    const { tag } = this.#passage();
    await this.#edit({
      chain: (base, table) => planRemoval(base, table, tag),
      legacy: (listing) => planLegacyRemoval(listing, tag),
      zones: () => zonedDevices(this.#passage()).map((device) => `--remove-interface=${withPlus(device)}`),
      portMarks: (_, areThere) => (areThere ? [`delete table inet ${portMarksTable(tag)}`] : []),
    });
  }

  /** Puts back what is missing. Never rejects. */
  look(): Promise<void> {
    this.#looking ??= this.#edit({
      chain: (base, table) => planPassage(base, table, this.#passage()),
      legacy: (listing, family) => planLegacyPassage(listing, this.#passage(), family),
      zones: (table) =>
        devicesWithoutZone(table, this.#passage()).map((device) => `--add-interface=${device}`),
      portMarks: (areNeeded, areThere) =>
        areNeeded && !areThere ? portMarksScript(this.#passage().tag) : [],
    }).finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  /**
   * Warns of ports that the machine's firewall closes to other nodes, or to IPv6 clients of published ports, and names the
   * chain.
   */
  warnings(needed: readonly NodePort[], published: readonly NodePort[]): string[] {
    return this.#seen.flatMap(({ base, table }) => [
      ...this.#closed('other nodes', needed, { base, table }),
      // firewalld takes no rule of ours for packets to the node itself.
      ...(base.table === firewalldTable && hasGlobalIpv6()
        ? this.#closed('IPv6 clients', published, { base, table })
        : []),
    ]);
  }

  #closed(whom: string, ports: readonly NodePort[], { base, table }: SeenChain): string[] {
    const closed = closedPorts(base, table, ports, zonedDevices(this.#passage()));
    if (closed.length === 0) return [];
    const list = closed.map(({ port, protocol }) => `${port}/${protocol}`).join(', ');
    const chain = `chain ${base.name} of table ${base.family} ${base.table}`;
    return [`WARNING: The firewall keeps ${whom} from ${list}: ${chain} has no rule that accepts it`];
  }

  async #edit(edits: Edits): Promise<void> {
    try {
      const { stdout, code } = await runCommand('nft', ['-j', 'list', 'chains']);
      if (code !== 0) return;
      const seen: SeenChain[] = [];
      for (const base of foreignBaseChains(stdout)) {
        const listing = await runCommand('nft', ['-j', '-t', 'list', 'table', base.family, base.table]);
        // The table went since the chains were listed.
        if (listing.code !== 0) continue;
        const table = tableOf(listing.stdout);
        seen.push({ base, table });
        if (base.table === firewalldTable) {
          if (base.hook === 'forward') await this.#editZones(edits.zones(table));
          continue;
        }
        await this.#nft(edits.chain(base, table), `table ${base.family} ${base.table}, chain ${base.name}`);
      }
      this.#seen = seen;
      let areMarksNeeded = seen.some(
        ({ base, table }) => base.table !== firewalldTable && needsPortMarks(base, table),
      );
      for (const family of legacyFamilies) {
        const listing = await this.#editLegacy(family, edits.legacy);
        if (family === 'ip6' && needsLegacyPortMarks(listing)) areMarksNeeded = true;
      }
      const marks = portMarksTable(this.#passage().tag);
      await this.#nft(edits.portMarks(areMarksNeeded, stdout.includes(`"${marks}"`)), `table inet ${marks}`);
    } catch (error) {
      this.#complain(error instanceof Error ? error.message : String(error));
    }
  }

  /** Warns once of a repeated failure: every look meets it again. */
  #complain(reason: string): void {
    if (reason !== this.#complaint) this.#warn(`the machine's firewall: ${reason}`);
    this.#complaint = reason;
  }

  /** Edits the running configuration alone, until firewalld's next start: the administrator's own settings stay as they are. */
  async #editZones(changes: readonly string[]): Promise<void> {
    for (const change of changes) {
      const { code, stderr } = await runCommand('firewall-cmd', ['--zone=trusted', change]);
      if (code !== 0) this.#complain(`firewall-cmd --zone=trusted ${change}: ${stderr}`);
    }
  }

  async #nft(script: readonly string[], subject: string): Promise<void> {
    if (script.length === 0) return;
    const { stderr } = await runCommand('nft', ['-f', '-'], `${script.join('\n')}\n`);
    if (stderr !== '') this.#complain(`${subject}: ${stderr}`);
  }

  /**
   * The old tables are there only where somebody uses them: their programs would make them by looking. Resolves with the rules
   * as they were.
   */
  async #editLegacy(family: LegacyFamily, plan: Edits['legacy']): Promise<string> {
    const tables = await readFile(`/proc/net/${family}_tables_names`, 'utf8').catch(() => '');
    if (!tables.split('\n').includes('filter')) return '';
    const program = `${family}tables-legacy`;
    const { stdout } = await runCommand(program, ['-S']);
    const script = plan(stdout, family);
    if (script.length === 0) return stdout;
    const { stderr } = await runCommand(`${program}-restore`, ['--noflush'], `${script.join('\n')}\n`);
    if (stderr !== '') this.#complain(`${program}: ${stderr}`);
    return stdout;
  }
}
