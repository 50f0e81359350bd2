/**
 * The kernel's flow table, where it has one: established connections of published ports go from device to device there, past
 * conntrack, rules and routing. The balancer's table says which; here are the devices at whose door the kernel looks them up.
 */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { flowTableName, tableName, type BalancerProgram } from '#libs/balancer';
import { mustRun, runCommand } from './command.js';
import { isContainerDevice } from './host-routes.js';
import { containerPrefix, overlayPrefix } from './names.js';
import { PacedWork } from './paced-work.js';
import type { RuleListings } from './rule-listings.js';

/** The kernel takes 256 with one command. */
const devicesPerCommandMax = 200;
const ethernet = 'ether';
/** A rule that somebody adds meets established connections after this time at the latest. */
const lookIntervalMs = 5_000;

interface LinkJson {
  ifname?: string;
  link_type?: string;
  /** Of a port: its bridge. */
  master?: string;
}

/** Pure. Ports of bridges are left to these, and devices of other clusters to them. */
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

/** Whether packets of a connection may meet anything in this table. Address translation decides with the first one. Pure. */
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

/** Rules of the machine's administrator, whichever program set them, that packets in the flow table would not meet. */
async function hasOtherRules(rules: RuleListings): Promise<boolean> {
  // There when tables of the kernel's older packet filter are.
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
  /** Connections may be in it. */
  #isUsed = true;
  /** Those that the kernel has. */
  #devices = new Set<string>();
  readonly #work = new PacedWork(() => this.#addDevices());

  /** `changed`: what `use` says is no longer what it said. */
  constructor(tag: string, rules: RuleListings, changed: () => void) {
    this.#rules = rules;
    this.#tag = tag;
    this.#changed = changed;
  }

  /** Connections go past rules only where nobody else has any. */
  async use(): Promise<BalancerProgram['flowTable']> {
    this.#isThere ??= hasFlowTables(this.#tag).catch(() => false);
    if (!(await this.#isThere)) return undefined;
    this.#timer ??= setInterval(() => void this.#look(), lookIntervalMs).unref();
    if (this.#use === undefined) await this.#look();
    return this.#use;
  }

  async #look(): Promise<void> {
    const before = this.#use;
    // Where they cannot be read there may be some. The balancer must not wait for it.
    this.#use = (await hasOtherRules(this.#rules).catch(() => true)) ? 'closed' : 'open';
    if (before !== undefined && before !== this.#use) this.#changed();
  }

  /** The balancer's table says what `use` said. `isNew`: it was made anew, without devices. */
  async follow(isNew: boolean): Promise<void> {
    if (this.#use === undefined) return;
    if (isNew) this.#devices.clear();
    if (this.#use === 'open') {
      this.#isUsed = true;
      // Nobody waits for it: until then packets take the long way, and the next program tries again.
      void this.#work.ask().catch(() => undefined);
    } else if (this.#isUsed) {
      // A failure leaves it for the next program.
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

  /** A device that is gone has left by itself. */
  async #addDevices(): Promise<void> {
    const links = JSON.parse((await mustRun('ip', ['-j', 'link', 'show', 'up'])) || '[]') as LinkJson[];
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
 * Asks the kernel without a change, since nft refuses a script as a whole for one word that the kernel does not know. Before 5.14, which
 * brought the setting, a connection that was in the flow table was forgotten after two silent minutes.
 */
async function hasFlowTables(tag: string): Promise<boolean> {
  const chain = 'chain c { type filter hook forward priority filter; flow add @f; }';
  const script = `table ip ${tableName(tag)}-trial { flowtable f { hook ingress priority filter; }; ${chain}; }`;
  const { code } = await runCommand('nft', ['-c', script]);
  return code === 0 && existsSync('/proc/sys/net/netfilter/nf_flowtable_tcp_timeout');
}

/**
 * Sends all connections back to conntrack with their next packet: they keep the routes that they had in the flow table, and leave it when
 * these are no longer valid. Those that may be there come back by themselves.
 */
export async function emptyFlowTable(): Promise<void> {
  await writeFile('/proc/sys/net/ipv4/route/flush', '1');
}
