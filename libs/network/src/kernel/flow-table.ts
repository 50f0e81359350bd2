/**
 * Manages the kernel's flow table, if it supports one. The flow table forwards established connections of published
 * ports directly between devices, bypassing conntrack, rules and routing. The balancer's rules choose the connections,
 * and this class registers the devices whose incoming packets are looked up.
 */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { flowTableName, tableName, type BalancerProgram } from '#libs/balancer';
import { listJson, mustRun, runCommand } from './command.js';
import { isContainerDevice } from './host-routes.js';
import { containerPrefix, overlayPrefix } from './names.js';
import { PacedWork } from './paced-work.js';
import type { RuleListings } from './rule-listings.js';

/** The kernel accepts at most 256 per command. */
const devicesPerCommandMax = 200;
const ethernet = 'ether';
/** How often to check for other programs' firewall rules. Offloaded connections bypass a new rule until then. */
const lookIntervalMs = 5_000;

interface LinkJson {
  ifname?: string;
  link_type?: string;
  /** For a bridge port, its bridge. */
  master?: string;
}

/**
 * Returns the Ethernet devices to register, skipping bridge ports (their bridge covers them) and other clusters'
 * devices. Pure.
 */
export function flowDevices(links: readonly LinkJson[], tag: string): string[] {
  const own = [containerPrefix(tag), overlayPrefix(tag)];
  return links.flatMap(({ ifname = '', link_type, master }) => {
    const isOurs = own.some((prefix) => ifname.startsWith(prefix)) || !isContainerDevice(ifname);
    return link_type === ethernet && master === undefined && isOurs ? [ifname] : [];
  });
}

interface NftObject {
  chain?: { family?: string; table?: string; name: string; hook?: string; type?: string; policy?: string };
  rule?: { chain: string };
}

const hooksOfPackets = new Set(['prerouting', 'forward', 'postrouting']);

/**
 * Returns true if this table may act on packets of established connections. NAT chains do not count, because they see
 * only the first packet. Pure.
 */
export function watchesPackets(objects: readonly NftObject[]): boolean {
  const used = new Set(objects.map(({ rule }) => rule?.chain));
  return objects.some(
    ({ chain }) =>
      chain !== undefined &&
      hooksOfPackets.has(chain.hook ?? '') &&
      chain.type !== 'nat' &&
      (chain.policy === 'drop' || used.has(chain.name)),
  );
}

async function list(rules: RuleListings, ...what: string[]): Promise<NftObject[]> {
  const { code, stdout, stderr } = await rules.list('nft', ['-j', '-t', 'list', ...what]);
  if (code !== 0) throw new Error(stderr);
  return (JSON.parse(stdout) as { nftables: NftObject[] }).nftables;
}

/** Returns true if the machine has foreign rules, from any program, that offloaded packets would bypass. */
async function hasOtherRules(rules: RuleListings): Promise<boolean> {
  // This file lists the tables of legacy iptables, if there are any.
  const older = await readFile('/proc/self/net/ip_tables_names', 'utf8').catch(() => '');
  if (/^(?!nat$)./m.test(older)) return true;
  // Not `list tables`, for which nft 1.0.6 reads every rule of the balancer.
  const seen = new Set<string>();
  for (const { chain } of await list(rules, 'chains')) {
    const { family = '', table = '' } = chain ?? {};
    if (!['ip', 'inet'].includes(family) || table.startsWith(tableName('')) || seen.has(`${family} ${table}`))
      continue;
    seen.add(`${family} ${table}`);
    if (watchesPackets(await list(rules, 'table', family, table))) return true;
  }
  return false;
}

export class FlowTable {
  readonly #tag: string;
  readonly #rules: RuleListings;
  readonly #changed: () => void;
  #isThere: Promise<boolean> | undefined;
  #use: BalancerProgram['flowTable'];
  #timer: NodeJS.Timeout | undefined;
  /** True if connections may be in the flow table. */
  #isUsed = true;
  /** The devices that are registered in the kernel. */
  #devices = new Set<string>();
  readonly #work = new PacedWork(() => this.#addDevices());

  /** `changed` is called when the result of `use` changes. */
  constructor(tag: string, rules: RuleListings, changed: () => void) {
    this.#rules = rules;
    this.#tag = tag;
    this.#changed = changed;
  }

  /**
   * Returns whether connections may be offloaded, which is only so if there are no foreign rules. Undefined if the
   * kernel has no flow tables.
   */
  async use(): Promise<BalancerProgram['flowTable']> {
    this.#isThere ??= hasFlowTables(this.#tag).catch(() => false);
    if (!(await this.#isThere)) return undefined;
    this.#timer ??= setInterval(() => void this.#look(), lookIntervalMs).unref();
    if (this.#use === undefined) await this.#look();
    return this.#use;
  }

  async #look(): Promise<void> {
    const before = this.#use;
    // If the rules cannot be read, turn offloading off instead of failing, so that the balancer is not held up.
    this.#use = (await hasOtherRules(this.#rules).catch(() => true)) ? 'closed' : 'open';
    if (before !== undefined && before !== this.#use) this.#changed();
  }

  /**
   * Call once the balancer's table reflects the result of `use`. `isNew` means that the table may have been recreated,
   * without devices.
   */
  async follow(isNew: boolean): Promise<void> {
    if (this.#use === undefined) return;
    if (isNew) this.#devices.clear();
    if (this.#use === 'open') {
      this.#isUsed = true;
      // Not awaited: packets take the normal path meanwhile, and the next program retries a failure.
      void this.#work.ask().catch(() => undefined);
    } else if (this.#isUsed) {
      // After a failure, the next program retries.
      this.#isUsed = await emptyFlowTable().then(
        () => false,
        () => true,
      );
    }
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    await this.#work.idle();
  }

  /** Only adds devices, because the kernel unregisters deleted ones itself. */
  async #addDevices(): Promise<void> {
    const links = await listJson<LinkJson>('ip', ['link', 'show', 'up']);
    const devices = flowDevices(links, this.#tag);
    const added = devices.filter((device) => !this.#devices.has(device));
    this.#devices = new Set(devices.filter((device) => this.#devices.has(device)));
    for (let start = 0; start < added.length; start += devicesPerCommandMax) {
      const names = added.slice(start, start + devicesPerCommandMax);
      const quoted = names.map((device) => `"${device}"`).join(', ');
      const flowtable = `ip ${tableName(this.#tag)} ${flowTableName}`;
      await mustRun('nft', [`add flowtable ${flowtable} { devices = { ${quoted} }; }`]);
      for (const device of names) this.#devices.add(device);
    }
  }
}

/**
 * Tests for support with a dry run, because nft rejects a whole script for one keyword that the kernel does not know.
 * Also requires the timeout setting from Linux 5.14. Earlier kernels forgot an offloaded connection after two idle
 * minutes.
 */
async function hasFlowTables(tag: string): Promise<boolean> {
  const chain = 'chain c { type filter hook forward priority filter; flow add @f; }';
  const script = `table ip ${tableName(tag)}-trial { flowtable f { hook ingress priority filter; }; ${chain}; }`;
  const { code } = await runCommand('nft', ['-c', script]);
  return code === 0 && existsSync('/proc/sys/net/netfilter/nf_flowtable_tcp_timeout');
}

/**
 * Returns all offloaded connections to conntrack at their next packet, by invalidating the routes that the flow table
 * has cached. Connections that are still eligible are offloaded again automatically.
 */
export async function emptyFlowTable(): Promise<void> {
  await writeFile('/proc/sys/net/ipv4/route/flush', '1');
}
