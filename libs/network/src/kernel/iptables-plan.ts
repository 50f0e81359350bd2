/**
 * The equivalent of firewall-plan.ts for tables that belong to iptables, with either backend. These are edited with
 * iptables' own programs, because iptables 1.8.7 saves a rule written by nft without the matches that it does not know,
 * so that the rule accepts everything. Pure.
 */
import { dnsServerPort } from '#libs/balancer';
import { ownChain, usersChain, withPlus, type BaseChain, type Passage } from './firewall-plan.js';
import { deniesByDefault, hasCatchAll } from './iptables-rules.js';
import { ipv6PortsMark } from './names.js';

export interface IptablesTable {
  family: 'ip' | 'ip6';
  backend: 'nft' | 'legacy';
  name: string;
  /** What `iptables -S` prints. */
  listing: string;
}

const hooks: Record<string, BaseChain['hook']> = { FORWARD: 'forward', INPUT: 'input' };

/** The table in which iptables-nft keeps this chain. Undefined for chains that were written for nft. */
export function iptablesTableOf({
  family,
  table,
  name,
}: BaseChain): Omit<IptablesTable, 'listing'> | undefined {
  if (family === 'inet' || !(name in hooks) || !['filter', 'mangle', 'security'].includes(table))
    return undefined;
  return { family, backend: 'nft', name: table };
}

/** Matches and targets exactly as iptables prints them, so that they can be compared. */
function rulesOf({ family, listing }: IptablesTable, hook: BaseChain['hook'], passage: Passage): string[] {
  const { links, dnsAddress } = passage;
  const devices = passage.devices.map(withPlus);
  const accept = (match: string): string => `${match} -j ACCEPT`;
  if (hook === 'forward') {
    const asksUser = family === 'ip' && listing.split('\n').includes(`-N ${usersChain}`);
    return [
      ...(asksUser ? [`-j ${usersChain}`] : []),
      ...(links === undefined ? [] : [accept(`-i ${links.device} -o ${links.device}`)]),
      ...devices.flatMap((device) => [`-i ${device}`, `-o ${device}`]).map(accept),
    ];
  }
  const gateway = (passage.gatewayPorts ?? []).map((port) => accept(`-p tcp -m tcp --dport ${port}`));
  if (family === 'ip6') return [accept(`-m mark --mark 0x${Number(ipv6PortsMark).toString(16)}`), ...gateway];
  const to = (device: string, protocol: string, port: number): string =>
    accept(`-i ${device} -p ${protocol} -m ${protocol} --dport ${port}`);
  return [
    ...devices.flatMap((device) =>
      ['udp', 'tcp'].map((protocol) => `-d ${dnsAddress}/32 ${to(device, protocol, dnsServerPort)}`),
    ),
    ...(links === undefined
      ? []
      : [
          to(links.device, 'udp', links.port),
          ...links.tcpPorts.map((port) => to(links.device, 'tcp', port)),
        ]),
    ...gateway,
  ];
}

/** Returns true if IPv6 clients can reach published ports only if their packets are marked. */
export function needsIptablesPortMarks({ family, listing }: IptablesTable): boolean {
  return family === 'ip6' && deniesByDefault(listing.split('\n'), 'INPUT');
}

function script({ name }: IptablesTable, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [`*${name}`, ...lines, 'COMMIT'];
}

/** Returns the lines for `iptables-restore --noflush`, or none if the rules are in place. */
export function planIptablesPassage(table: IptablesTable, passage: Passage): string[] {
  const rules = table.listing.split('\n');
  const lines = Object.entries(hooks).flatMap(([chain, hook]) => {
    const own = ownChain(passage.tag, hook);
    // If our chain exists, for example from the machine's saved rules, keep it correct even if it is no longer needed.
    if (!deniesByDefault(rules, chain) && !rules.includes(`-N ${own}`)) return [];
    const wanted = rulesOf(table, hook, passage).map((rule) => `-A ${own} ${rule}`);
    const present = rules.filter((rule) => rule.startsWith(`-A ${own} `));
    const jumpAt = rules.indexOf(`-A ${chain} -j ${own}`);
    const beforeJump = rules.filter((rule, at) => at < jumpAt || !rule.startsWith(`-A ${chain} `));
    const isReached = jumpAt >= 0 && !hasCatchAll(beforeJump, chain);
    if (isReached && present.join('\n') === wanted.join('\n')) return [];
    const jump = [...(jumpAt < 0 ? [] : [`-D ${chain} -j ${own}`]), `-I ${chain} 1 -j ${own}`];
    // Declaring a chain creates or empties it.
    return [`:${own} - [0:0]`, ...wanted, ...(isReached ? [] : jump)];
  });
  return script(table, lines);
}

export function planIptablesRemoval(table: IptablesTable, tag: string): string[] {
  const rules = table.listing.split('\n');
  const lines = Object.entries(hooks).flatMap(([chain, hook]) => {
    const own = ownChain(tag, hook);
    if (!rules.includes(`-N ${own}`)) return [];
    const jumps = rules.filter((rule) => rule === `-A ${chain} -j ${own}`);
    return [...jumps.map(() => `-D ${chain} -j ${own}`), `-F ${own}`, `-X ${own}`];
  });
  return script(table, lines);
}
