/** Reads the kernel state that an earlier run of this node left. Used at the start and after a failure. */
import { existsSync } from 'node:fs';
import { listJson, runCommand, type RouteJson } from './command.js';
import {
  emptyKernelState,
  unreachableKey,
  unreachableRoute,
  ownAddressKey,
  ownAddressRoute,
} from './desired-state.js';
import type { KernelState } from './desired-state.js';
import {
  bridgePrefix,
  containerPrefix,
  deviceAlias,
  unreachableMetric,
  overlayPrefix,
  rulePriorities,
} from './names.js';
import {
  encryptedReplyRule,
  isAmongRows,
  jumpRule,
  lastRule,
  markRule,
  outsideReplyRule,
  ownPacketsRule,
  passingRules,
} from './routing-rules.js';

interface LinkJson {
  ifname?: string;
  ifalias?: string;
  mtu?: number;
  address?: string;
  linkinfo?: {
    info_kind?: string;
    info_data?: { id?: number; port?: number; local?: string; local6?: string; link?: string };
  };
}
interface NeighbourJson {
  dst?: string;
  dev?: string;
  lladdr?: string;
}
interface ForwardingJson {
  mac?: string;
  ifname?: string;
  dst?: string;
  viaIf?: string;
}
interface RuleJson {
  priority?: number;
  dport?: number;
  fwmark?: string;
  fwmask?: string;
  goto?: number;
  nop?: null;
  iif?: string;
  dst?: string;
  dstlen?: number;
  src?: string;
  srclen?: number;
  table?: string;
}
interface AddressJson {
  ifname?: string;
  mtu?: number;
  addr_info?: { family?: string; local?: string }[];
}

export async function readKernelState(tag: string, markBase: number): Promise<KernelState> {
  const prefix = overlayPrefix(tag);
  const ours = (device: string | undefined): device is string => device?.startsWith(prefix) === true;
  const containers = (device = ''): boolean => device.startsWith(containerPrefix(tag));
  const [links, every, neighbours, ipv6Neighbours, forwarding, routes, ipv6Routes, rules] = await Promise.all(
    [
      listJson<LinkJson>('ip', ['-d', 'link', 'show', 'type', 'vxlan']),
      listJson<LinkJson>('ip', ['link', 'show']),
      listJson<NeighbourJson>('ip', ['-4', 'neigh', 'show', 'nud', 'permanent']),
      listJson<NeighbourJson>('ip', ['-6', 'neigh', 'show', 'nud', 'permanent']),
      listJson<ForwardingJson>('bridge', ['fdb', 'show']),
      listJson<RouteJson>('ip', ['-4', 'route', 'show', 'table', 'all']),
      listJson<RouteJson>('ip', ['-6', 'route', 'show', 'table', 'all']),
      listJson<RuleJson>('ip', ['-4', 'rule', 'show']),
    ],
  );
  const state = emptyKernelState();
  for (const link of links) {
    const data = link.linkinfo?.info_data;
    if (!ours(link.ifname)) continue;
    state.devices.set(link.ifname, {
      vni: data?.id ?? 0,
      port: data?.port ?? 0,
      localAddress: data?.local ?? data?.local6 ?? '',
      macAddress: link.address ?? '',
      mtu: link.mtu ?? 0,
      ...(data?.link === undefined ? {} : { below: data.link }),
    });
  }
  for (const { ifname = '', ifalias } of every)
    if (ifalias === deviceAlias(tag) || ifname.startsWith(bridgePrefix(tag))) state.parents.set(ifname, {});
  for (const { dev, dst = '', lladdr = '' } of [...neighbours, ...ipv6Neighbours]) {
    if (ours(dev)) state.neighbours.set(`${dev} ${dst}`, lladdr);
  }
  for (const { ifname, mac = '', dst, viaIf } of forwarding) {
    const way = viaIf === undefined ? '' : ` via ${viaIf}`;
    if (ours(ifname) && dst !== undefined) state.forwarding.set(`${ifname} ${mac}`, `${dst}${way}`);
  }
  for (const route of ipv6Routes) {
    readBounds(state, route, markBase);
    const { dev, table = 'main', gateway, dst = '' } = route;
    if (ours(dev) && table === 'main' && gateway !== undefined)
      state.routes.set(`main ${dst}`, `via ${gateway} dev ${dev}`);
  }
  for (const route of routes) {
    readBounds(state, route, markBase);
    // Containers that have run since format 1 may have their routes in the main table.
    const isOld = route.table === undefined && (containers(route.dev) || state.parents.has(route.dev ?? ''));
    if (!(ours(route.dev) || isOld) || route.table === 'local') continue;
    const via = route.gateway === undefined ? '' : `via ${route.gateway} `;
    state.routes.set(`${route.table ?? 'main'} ${route.dst ?? ''}`, `${via}dev ${route.dev}`);
  }
  for (const rule of rules) state.rules.add(ruleText(rule, markBase) ?? '');
  state.rules.delete('');
  return state;
}

/** Unreachable and local routes have no device of ours, so they are recognized by our metric. */
function readBounds(
  state: KernelState,
  { type, metric, dst = '', table }: RouteJson,
  markBase: number,
): void {
  if (metric !== unreachableMetric(markBase)) return;
  if (type === 'unreachable') state.routes.set(unreachableKey(dst, table), unreachableRoute(markBase));
  if (type === 'local') state.routes.set(ownAddressKey(dst), ownAddressRoute(markBase));
}

/** Returns undefined for a foreign rule. */
function ruleText(rule: RuleJson, markBase: number): string | undefined {
  const { priority = 0, dport, fwmark, iif, dst, dstlen = 32, src, srclen = 32, table } = rule;
  const priorities = rulePriorities(markBase);
  if (isAmongRows(markBase, rule.goto ?? priority)) return rowRuleText(priority, rule);
  if (priority === priorities.overlay && rule.goto === priorities.passed && fwmark !== undefined)
    return outsideReplyRule(markBase);
  if (rule.goto !== undefined || rule.nop !== undefined)
    return passingRules(markBase).find((passing) => passing.startsWith(`${priority} `));
  // Recognized only to be removed: such a rule makes the kernel dissect every packet before the route lookup.
  if (priority === priorities.overlay && dport !== undefined)
    return `${priority} ipproto 17 dport ${dport} lookup main`;
  if (priority === priorities.overlay && fwmark !== undefined)
    return encryptedReplyRule(priority, `${src}/${srclen}`, Number(fwmark), Number(table));
  if (priority === priorities.last && iif === 'lo') return lastRule(priority, Number(table));
  if (priority !== priorities.marks) return undefined;
  if (fwmark !== undefined) return markRule(priority, Number(fwmark));
  return dst === undefined ? undefined : ownPacketsRule(priority, `${dst}/${dstlen}`, Number(table));
}

function rowRuleText(priority: number, { fwmark, fwmask, goto, src, srclen = 32, table }: RuleJson): string {
  if (fwmark === undefined) return `${priority} nop`;
  const mark = Number(fwmark);
  if (goto !== undefined) return jumpRule(priority, { mark, mask: Number(fwmask) }, goto);
  if (src === 'all') return markRule(priority, mark);
  return encryptedReplyRule(priority, `${src}/${srclen}`, mark, Number(table));
}

/** Returns true if every rule is present. Other programs on the machine may remove rules that they do not know. */
export async function hasRules(wanted: ReadonlySet<string>, markBase: number): Promise<boolean> {
  const rules = await listJson<RuleJson>('ip', ['-4', 'rule', 'show']);
  const found = new Set(rules.map((rule) => ruleText(rule, markBase)));
  return [...wanted].every((rule) => found.has(rule));
}

/** Entries in the `conf` directory that are not devices. */
const noDevices: readonly string[] = ['all', 'default', '.', '..'];

/** Looks in the network namespace of this process, unlike /sys/class/net, which shows the one it was mounted in. */
export function hasDevice(name: string): boolean {
  return !noDevices.includes(name) && existsSync(`/proc/sys/net/ipv4/conf/${name}`);
}

/** Returns the names of the host ends of containers' interfaces. */
export async function containerDevices(tag: string): Promise<string[]> {
  const links = await listJson<LinkJson>('ip', ['link', 'show', 'type', 'veth']);
  const prefix = containerPrefix(tag);
  return links.flatMap((link) => (link.ifname?.startsWith(prefix) ? [link.ifname] : []));
}

/** Returns the names of all VXLAN devices in this namespace that are up. */
export async function overlayDevicesUp(): Promise<Set<string>> {
  const links = await listJson<LinkJson>('ip', ['link', 'show', 'type', 'vxlan', 'up']);
  return new Set(links.flatMap((link) => link.ifname ?? []));
}

/** Returns the MTU of the device with this address, or Ethernet's 1500 if there is none. */
export async function underlayMtu(address: string): Promise<number> {
  const entries = await listJson<AddressJson>('ip', ['addr', 'show']);
  const entry = entries.find((candidate) => candidate.addr_info?.some((info) => info.local === address));
  return entry?.mtu ?? 1500;
}

/**
 * Returns true if another node has a table in this namespace. Looks for a `generation` set, which only a node's main
 * table has, because other tables share the name's prefix.
 */
export async function othersShareNamespace(): Promise<boolean> {
  const { stdout } = await runCommand('nft', ['-j', 'list', 'sets', 'ip']);
  return /"name": ?"generation", ?"table": ?"enxame_/.test(stdout);
}
