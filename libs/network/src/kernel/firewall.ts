/**
 * Keeps the machine's firewall open for containers. Reloading a firewall (`ufw reload`, `systemctl restart nftables`)
 * silently removes our rules, so they are checked every few seconds.
 */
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
import {
  iptablesTableOf,
  needsIptablesPortMarks,
  planIptablesPassage,
  planIptablesRemoval,
  type IptablesTable,
} from './iptables-plan.js';
import { portsClosedByIptables } from './iptables-rules.js';
import { containerPrefix, namedBridges, overlayPrefix } from './names.js';
import type { RuleListings } from './rule-listings.js';
import type { LocalNetworkItem, NodeNetworkOptions, NodePort } from '../contract.js';
import { readOrEmpty } from '../read-or-empty.js';

const lookIntervalMs = 5_000;

export function passageOf(
  {
    tag,
    linkLocalGateway,
    gatewayPorts,
  }: Pick<NodeNetworkOptions, 'tag' | 'linkLocalGateway' | 'gatewayPorts'>,
  networks: readonly LocalNetworkItem[],
  links?: Passage['links'],
): Passage {
  const bridges = namedBridges(tag, networks);
  const devices = [`${containerPrefix(tag)}*`, `${overlayPrefix(tag)}*`, ...bridges];
  // Open only the ports on which the gateway listens on all addresses. Otherwise another program may have the same port
  // on the remaining addresses.
  const open = (gatewayPorts?.() ?? [])
    .filter(({ address }) => address === '0.0.0.0')
    .map(({ port }) => port);
  return { tag, devices, dnsAddress: linkLocalGateway, links, gatewayPorts: open };
}

interface SeenChain {
  base: BaseChain;
  table: FirewallTable;
}

/** Computes the commands that bring each kind of firewall to the desired state. */
interface Edits {
  chain(base: BaseChain, table: FirewallTable): string[];
  iptables(table: IptablesTable): string[];
  zones(table: FirewallTable): string[];
  /** `areThere` is true if the table that marks packets exists. */
  portMarks(areNeeded: boolean, areThere: boolean): string[];
}

function programOf({ family, backend }: Pick<IptablesTable, 'family' | 'backend'>): string {
  return `${family}tables-${backend}`;
}

/** Undefined where iptables is not installed, or cannot read the table because somebody has changed it with nft. */
async function listIptables(
  table: Omit<IptablesTable, 'listing'>,
  run = runCommand,
): Promise<IptablesTable | undefined> {
  try {
    const { code, stdout } = await run(programOf(table), ['-w', '5', '-t', table.name, '-S']);
    return code === 0 && /^-P /m.test(stdout) ? { ...table, listing: stdout } : undefined;
  } catch (error) {
    if (((error as Error).cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Lists only tables that exist, because iptables-legacy creates a table when asked to list it. */
async function listLegacyTables(): Promise<IptablesTable[]> {
  const found = [];
  for (const family of ['ip', 'ip6'] as const) {
    if (readOrEmpty(`/proc/net/${family}_tables_names`).split('\n').includes('filter'))
      found.push(await listIptables({ family, backend: 'legacy', name: 'filter' }));
  }
  return found.filter((table) => table !== undefined);
}

/**
 * Reads the table of each foreign base chain, with iptables if that owns it and can read it, or else with nft.
 * `listing` is the output of `nft -j list chains`.
 */
async function readFirewalls(
  listing: string,
  rules: RuleListings,
): Promise<{ chains: SeenChain[]; iptables: IptablesTable[] }> {
  const chains: SeenChain[] = [];
  const iptables = await listLegacyTables();
  for (const base of foreignBaseChains(listing)) {
    const place = iptablesTableOf(base);
    if (place !== undefined) {
      if (iptables.some((each) => programOf(each) === programOf(place) && each.name === place.name)) continue;
      const table = await listIptables(place, (program, args) => rules.list(program, args));
      if (table !== undefined) {
        iptables.push(table);
        continue;
      }
    }
    const { code, stdout } = await rules.list('nft', ['-j', '-t', 'list', 'table', base.family, base.table]);
    // Skip a table that has gone since the chains were listed.
    if (code === 0) chains.push({ base, table: tableOf(stdout) });
  }
  return { chains, iptables };
}

function closedWarning(whom: string, closed: readonly NodePort[], chain: string): string[] {
  if (closed.length === 0) return [];
  const list = closed.map(({ port, protocol }) => `${port}/${protocol}`).join(', ');
  return [
    `WARNING: The firewall blocks ${list} for ${whom}: chain ${chain} has no rule that accepts this traffic`,
  ];
}

export class Firewall {
  readonly #rules: RuleListings;
  readonly #passage: () => Passage;
  readonly #warn: (reason: string) => void;
  #timer: NodeJS.Timeout | undefined;
  #looking: Promise<void> | undefined;
  /** The result of the latest check. */
  #seen: { chains: SeenChain[]; iptables: IptablesTable[] } = { chains: [], iptables: [] };
  #complaint = '';

  /** `passage` is called for each check. `warn` is called once per distinct failure. */
  constructor(rules: RuleListings, passage: () => Passage, warn: (reason: string) => void) {
    this.#rules = rules;
    this.#passage = passage;
    this.#warn = warn;
  }

  async start(): Promise<void> {
    await this.look();
    this.#timer = setInterval(() => void this.look(), lookIntervalMs);
    this.#timer.unref();
  }

  /** Leaves the rules in place, because containers keep running. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#looking;
  }

  async remove(): Promise<void> {
    await this.stop();
    const { tag } = this.#passage();
    await this.#edit({
      chain: (base, table) => planRemoval(base, table, tag),
      iptables: (table) => planIptablesRemoval(table, tag),
      zones: () => zonedDevices(this.#passage()).map((device) => `--remove-interface=${withPlus(device)}`),
      portMarks: (_, areThere) => (areThere ? [`delete table inet ${portMarksTable(tag)}`] : []),
    });
  }

  /** Restores missing rules. Never rejects. */
  look(): Promise<void> {
    this.#looking ??= this.#edit({
      chain: (base, table) => planPassage(base, table, this.#passage()),
      iptables: (table) => planIptablesPassage(table, this.#passage()),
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
   * Warns of ports that the machine's firewall closes to other nodes, and names the chain. With firewalld, also warns
   * of ports that are closed to the gateway's clients or to IPv6 clients of published ports.
   */
  warnings(needed: readonly NodePort[], published: readonly NodePort[]): string[] {
    const ofIptables = this.#seen.iptables
      .filter(({ family }) => family === 'ip')
      .flatMap(({ listing, name, backend }) => {
        const chain = `INPUT of table ip ${name}${backend === 'legacy' ? ' (iptables-legacy)' : ''}`;
        return closedWarning('other nodes', portsClosedByIptables(listing, needed), chain);
      });
    const ofNft = this.#seen.chains.flatMap(({ base, table }) => {
      const warn = (whom: string, ports: readonly NodePort[]): string[] => {
        const closed = closedPorts(base, table, ports, zonedDevices(this.#passage()));
        return closedWarning(whom, closed, `${base.name} of table ${base.family} ${base.table}`);
      };
      // With firewalld, we add no rules for packets to the node itself.
      const closesIpv6 = base.table === firewalldTable && hasGlobalIpv6();
      const { gatewayPorts = [] } = base.table === firewalldTable ? this.#passage() : {};
      const gateway = gatewayPorts.map((port): NodePort => ({ protocol: 'tcp', port }));
      return [
        ...warn('other nodes', needed),
        ...(closesIpv6 ? warn('IPv6 clients', published) : []),
        ...warn("the gateway's clients", gateway),
      ];
    });
    return [...ofIptables, ...ofNft];
  }

  async #edit(edits: Edits): Promise<void> {
    try {
      const { stdout, code } = await this.#rules.list('nft', ['-j', 'list', 'chains']);
      if (code !== 0) return;
      this.#seen = await readFirewalls(stdout, this.#rules);
      const { chains, iptables } = this.#seen;
      for (const { base, table } of chains) {
        if (base.table !== firewalldTable)
          await this.#nft(edits.chain(base, table), `table ${base.family} ${base.table}, chain ${base.name}`);
        else if (base.hook === 'forward') await this.#editZones(edits.zones(table));
      }
      for (const table of iptables) await this.#restore(table, edits.iptables(table));
      const areMarksNeeded =
        iptables.some(needsIptablesPortMarks) ||
        chains.some(({ base, table }) => base.table !== firewalldTable && needsPortMarks(base, table));
      const marks = portMarksTable(this.#passage().tag);
      await this.#nft(edits.portMarks(areMarksNeeded, stdout.includes(`"${marks}"`)), `table inet ${marks}`);
    } catch (error) {
      this.#complain(error instanceof Error ? error.message : String(error));
    }
  }

  /** Warns only once about a failure that recurs on every check. */
  #complain(reason: string): void {
    if (reason !== this.#complaint) this.#warn(`cannot update the machine's firewall: ${reason}`);
    this.#complaint = reason;
  }

  /**
   * Changes only firewalld's runtime configuration, which lasts until it restarts. The administrator's permanent
   * settings are untouched.
   */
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

  async #restore(table: IptablesTable, script: readonly string[]): Promise<void> {
    if (script.length === 0) return;
    const program = `${programOf(table)}-restore`;
    const { code, stderr } = await runCommand(program, ['-w', '5', '--noflush'], `${script.join('\n')}\n`);
    if (code !== 0) this.#complain(`${program}: ${stderr}`);
  }
}
