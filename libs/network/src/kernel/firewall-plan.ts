/**
 * Lets containers' packets through the machine's own firewall. An `accept` in one table does not override a `drop` in
 * another, so every foreign table whose base chain would drop them gets a chain of ours and a jump to it. Pure:
 * computes the necessary script from nft's listing of chains and rules.
 */
import { dnsServerPort, tableName } from '#libs/balancer';
import { ipv6PortsMark } from './names.js';
import type { NodePort } from '../contract.js';

type Family = 'ip' | 'ip6' | 'inet';

export interface BaseChain {
  family: Family;
  table: string;
  name: string;
  hook: 'forward' | 'input';
  policy: 'accept' | 'drop';
}

/** A rule as `nft -j` prints it: a list of matches and statements. */
export interface Rule {
  chain: string;
  handle: number;
  expr: readonly Record<string, unknown>[];
}

export interface FirewallTable {
  /** Names of all chains in the table, base chains or not. */
  chains: readonly string[];
  rules: readonly Rule[];
}

export interface Passage {
  tag: string;
  /** Name patterns of containers' devices, and the exact names of their bridges. */
  devices: readonly string[];
  /** The address at which the node answers containers' DNS queries. */
  dnsAddress: string;
  /** TCP ports on which the HTTP gateway takes clients from anywhere. */
  gatewayPorts?: readonly number[];
  /**
   * The device on which encrypted packets from other nodes arrive, and their UDP and TCP ports. Absent without
   * encrypted links.
   */
  links?: { device: string; port: number; tcpPorts: readonly number[] } | undefined;
}

/** The chain for administrators' own container rules, which Docker evaluates first. */
export const usersChain = 'DOCKER-USER';

export function ownChain(tag: string, hook: BaseChain['hook']): string {
  return `${tableName(tag)}_${hook}`;
}

interface ListedChain {
  family: string;
  table: string;
  name: string;
  type?: string;
  hook?: string;
  policy?: string;
}

/**
 * Returns the foreign base chains that may drop containers' traffic. `listing` is the output of `nft -j list chains`.
 */
export function foreignBaseChains(listing: string): BaseChain[] {
  return entriesOf<ListedChain>(listing, 'chain').flatMap(({ family, table, name, type, hook, policy }) => {
    const isOurs = table.startsWith('enxame_');
    const isPacketFilter = type === 'filter' && (hook === 'forward' || hook === 'input');
    if (isOurs || !isPacketFilter || !['ip', 'ip6', 'inet'].includes(family)) return [];
    return [{ family: family as Family, table, name, hook, policy: policy === 'drop' ? 'drop' : 'accept' }];
  });
}

/** `listing`: what `nft -j list table` prints. */
export function tableOf(listing: string): FirewallTable {
  return {
    chains: entriesOf<ListedChain>(listing, 'chain').map(({ name }) => name),
    rules: entriesOf<Rule>(listing, 'rule'),
  };
}

export function entriesOf<T>(listing: string, kind: string): T[] {
  const { nftables } = JSON.parse(listing) as { nftables: Record<string, T>[] };
  return nftables.flatMap((entry) => entry[kind] ?? []);
}

/** Returns the rules that let containers' packets through this chain, in nft syntax. */
function passageRules(base: BaseChain, passage: Passage, table: FirewallTable): string[] {
  const devices = passage.devices.map((device) => `"${device}"`);
  if (base.hook === 'forward') {
    const asked = base.family !== 'ip6' && table.chains.includes(usersChain) ? [`jump ${usersChain}`] : [];
    const link = `"${passage.links?.device}"`;
    return [
      ...asked,
      // Traffic relayed between two nodes behind NAT routers.
      ...(passage.links === undefined ? [] : [`iifname ${link} oifname ${link} accept`]),
      ...devices.flatMap((device) => [`iifname ${device} accept`, `oifname ${device} accept`]),
    ];
  }
  // Any other traffic from a container to the node itself is for the administrator to allow.
  const asked = devices.flatMap((device) =>
    ['udp', 'tcp'].map(
      (protocol) =>
        `iifname ${device} ip daddr ${passage.dnsAddress} ${protocol} dport ${dnsServerPort} accept`,
    ),
  );
  const { links } = passage;
  if (links !== undefined) {
    const ports = [`udp dport ${links.port}`, ...links.tcpPorts.map((port) => `tcp dport ${port}`)];
    asked.push(...ports.map((port) => `iifname "${links.device}" ${port} accept`));
  }
  return [
    ...(base.family === 'ip6' ? [] : asked),
    ...(base.family === 'ip' ? [] : [`meta mark ${ipv6PortsMark} accept`]),
    ...(passage.gatewayPorts ?? []).map((port) => `tcp dport ${port} accept`),
  ];
}

/**
 * The table that marks IPv6 packets for published ports. iptables can match on a packet's mark, but not on the socket
 * that will receive it.
 */
export function portMarksTable(tag: string): string {
  return `${tableName(tag)}-ports`;
}

export function portMarksScript(tag: string): string[] {
  const table = `inet ${portMarksTable(tag)}`;
  return [
    `add table ${table}`,
    `add chain ${table} input { type filter hook input priority -10; }`,
    `flush chain ${table} input`,
    `add rule ${table} input meta nfproto ipv6 socket mark ${ipv6PortsMark} meta mark set ${ipv6PortsMark}`,
  ];
}

/** Returns true if the chain denies by default. */
function isClosing({ name, policy }: BaseChain, table: FirewallTable): boolean {
  return policy === 'drop' || catchAllOf(table, [name]) !== undefined;
}

/** Returns true if IPv6 clients can reach published ports only if their packets are marked. */
export function needsPortMarks(base: BaseChain, table: FirewallTable): boolean {
  return base.hook === 'input' && base.family !== 'ip' && isClosing(base, table);
}

/**
 * Returns the first rule in the path's last chain that denies every packet, either directly or through the chain that
 * it jumps to.
 */
function catchAllOf(table: FirewallTable, path: readonly string[]): Rule | undefined {
  const extension = (part: Record<string, unknown>): unknown =>
    (part['xt'] as { name?: string } | null)?.name;
  const refuses = (part: Record<string, unknown>): boolean => {
    const { target } = (part['jump'] ?? part['goto'] ?? {}) as { target?: string };
    if (target === undefined) return 'drop' in part || 'reject' in part || extension(part) === 'REJECT';
    const hasWayOut = table.rules.some(
      ({ chain, expr }) => chain === target && expr.some((each) => 'return' in each),
    );
    return !hasWayOut && !path.includes(target) && catchAllOf(table, [...path, target]) !== undefined;
  };
  const isCondition = (part: Record<string, unknown>): boolean =>
    'match' in part ||
    'limit' in part ||
    ('xt' in part && !['REJECT', 'comment'].includes(String(extension(part))));
  return table.rules.find(
    ({ chain, expr }) => chain === path.at(-1) && !expr.some(isCondition) && expr.some(refuses),
  );
}

/**
 * Formats a rule in the syntax of `passageRules`, for comparison. The text of a foreign rule never equals one of ours.
 */
function textOf({ expr }: Rule): string {
  const parts = expr.map((part) => {
    if ('accept' in part) return 'accept';
    if ('jump' in part) return `jump ${(part['jump'] as { target: string }).target}`;
    const { op, left, right } = (part['match'] ?? {}) as Match;
    if (op !== '==') return JSON.stringify(part);
    if (left?.payload) return `${left.payload.protocol} ${left.payload.field} ${String(right)}`;
    if (left?.meta?.key === 'mark') return `meta mark 0x${Number(right).toString(16).padStart(8, '0')}`;
    return `${left?.meta?.key} "${String(right)}"`;
  });
  return parts.join(' ');
}

function names(rules: readonly Rule[], device: string): boolean {
  return rules.some(({ expr }) => expr.some((part) => (part.match as { right?: unknown })?.right === device));
}

function jumpsTo(rule: Rule, chain: string): boolean {
  return rule.expr.some((part) => (part.jump as { target?: string } | undefined)?.target === chain);
}

/**
 * Returns the script that lets containers through this chain, or nothing if the rules are in place. In iptables' chains
 * our jump comes first, as Docker's does. In a table written for nft, explicit denials still apply: our jump precedes
 * only the policy or a final catch-all rule.
 */
export function planPassage(base: BaseChain, table: FirewallTable, passage: Passage): string[] {
  const { family, name } = base;
  const inChain = table.rules.filter((rule) => rule.chain === name);
  const lastRefusal = catchAllOf(table, [name]);
  const own = ownChain(passage.tag, base.hook);
  // If our chain exists, for example from the machine's saved rules, keep it correct even if it is no longer needed.
  if (!isClosing(base, table) && !table.chains.includes(own)) return [];
  const rules = passageRules(base, passage, table);
  const path = `${family} ${base.table}`;
  const present = table.rules.filter((rule) => rule.chain === own).map(textOf);
  const reached = lastRefusal === undefined ? inChain : inChain.slice(0, inChain.indexOf(lastRefusal));
  const hasJump = reached.some((rule) => jumpsTo(rule, own));
  if (hasJump && present.join('\n') === rules.join('\n')) return [];
  const isIptables = name === name.toUpperCase();
  let jump = `add rule ${path} ${name} jump ${own}`;
  if (isIptables) jump = `insert rule ${path} ${name} jump ${own}`;
  else if (lastRefusal) jump = `insert rule ${path} ${name} position ${lastRefusal.handle} jump ${own}`;
  return [
    `add chain ${path} ${own}`,
    `flush chain ${path} ${own}`,
    ...rules.map((rule) => `add rule ${path} ${own} ${rule}`),
    ...(hasJump ? [] : [jump]),
  ];
}

/** firewalld can rewrite its table at any time, so it is configured through its zones instead. */
export const firewalldTable = 'firewalld';

export function zonedDevices({ devices, links }: Passage): string[] {
  return links === undefined ? [...devices] : [...devices, links.device];
}

/** Returns the devices that are in no firewalld zone, in firewalld's notation. */
export function devicesWithoutZone(table: FirewallTable, passage: Passage): string[] {
  return zonedDevices(passage)
    .filter((device) => !names(table.rules, device))
    .map(withPlus);
}

/** Patterns end with a star for nft, with a plus for iptables and firewalld. */
export function withPlus(device: string): string {
  return device.replace(/\*$/, '+');
}

/** Returns the script that removes our chain and its jumps from a table. */
export function planRemoval(base: BaseChain, table: FirewallTable, tag: string): string[] {
  const own = ownChain(tag, base.hook);
  if (!table.chains.includes(own)) return [];
  const path = `${base.family} ${base.table}`;
  const jumps = table.rules.filter((rule) => jumpsTo(rule, own));
  return [
    ...jumps.map((rule) => `delete rule ${path} ${rule.chain} handle ${rule.handle}`),
    `flush chain ${path} ${own}`,
    `delete chain ${path} ${own}`,
  ];
}

function includesPort(right: unknown, port: number): boolean {
  if (right === port) return true;
  if (typeof right !== 'object' || right === null) return false;
  const { set, range } = right as { set?: unknown[]; range?: [number, number] };
  if (range) return range[0] <= port && port <= range[1];
  return set?.some((element) => includesPort(element, port)) ?? false;
}

interface Match {
  op?: string;
  left?: { payload?: { protocol: string; field: string }; meta?: { key: string }; ct?: { key: string } };
  right?: unknown;
}

/**
 * An incoming packet from outside. `containers` are the name patterns of containers' devices, which count as inside.
 */
interface Question extends NodePort {
  containers: readonly string[];
}

/** Returns true if the rule may match the packet. Matches that nft cannot display are assumed to succeed. */
function mayMatch({ expr }: Rule, { protocol, port, containers }: Question): boolean {
  const isOf = (part: Record<string, unknown>): boolean =>
    (part['xt'] as { name?: string } | undefined)?.name === 'conntrack';
  // A conntrack match on its own is assumed to select established connections.
  if (expr.some(isOf) && !expr.some((part) => 'match' in part)) return false;
  return expr.every((part) => {
    if (!('match' in part)) return true;
    const { left, right } = part.match as Match;
    const { payload, meta, ct } = left ?? {};
    if (ct?.key === 'state') return JSON.stringify(right).includes('"new"');
    if (payload?.field === 'dport')
      return [protocol, 'th'].includes(payload.protocol) && includesPort(right, port);
    if (payload?.field === 'saddr') return true;
    if (payload?.field === 'protocol' || meta?.key === 'l4proto') return right === protocol;
    return meta?.key === 'iifname' && right !== 'lo' && !containers.includes(right as string);
  });
}

/** Whether a chain, or one that it jumps to, lets such a packet in. */
function mayAccept(
  table: FirewallTable,
  chain: string,
  question: Question,
  from: readonly string[] = [],
): boolean {
  if (from.includes(chain)) return false;
  return table.rules.some((rule) => {
    if (rule.chain !== chain || !mayMatch(rule, question)) return false;
    return rule.expr.some((part) => {
      if ('accept' in part) return true;
      const { target } = (part['jump'] ?? part['goto'] ?? {}) as { target?: string };
      return target !== undefined && mayAccept(table, target, question, [...from, chain]);
    });
  });
}

/**
 * Returns the node's ports that the firewall blocks from outside. `containers` are containers' devices, whose accept
 * rules are ignored.
 */
export function closedPorts(
  base: BaseChain,
  table: FirewallTable,
  ports: readonly NodePort[],
  containers: readonly string[] = [],
): NodePort[] {
  if (base.hook !== 'input' || base.family === 'ip6' || !isClosing(base, table)) return [];
  return ports.filter((port) => !mayAccept(table, base.name, { ...port, containers }));
}
