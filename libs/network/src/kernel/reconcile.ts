/** Changes from one kernel state to another, as lines for `ip -batch` and `bridge -batch`. Pure. */
import { hostMacAddress } from '#libs/model';
import type { MadeDevice } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import type { KernelState, OverlayDevice } from './desired-state.js';

/** Additions run before the balancer's rules change and removals after, so that no rule ever lacks its route. */
export interface KernelChanges {
  addIp: string[];
  addBridge: string[];
  /** Devices that were just made, for their sysctls. */
  newDevices: string[];
  removeIp: string[];
}

/**
 * The range of VXLAN source ports, excluding the upper bound. The kernel picks a port for each inner connection, so
 * that network cards and routers can spread the load. But conntrack on both nodes, and every firewall between them,
 * keeps an entry per port, so the range is small. An existing device that uses any port is not recreated.
 */
const sourcePorts = '49152 49216';

function sameDevice(a: OverlayDevice | undefined, b: OverlayDevice): boolean {
  return (
    a !== undefined &&
    a.vni === b.vni &&
    a.port === b.port &&
    a.localAddress === b.localAddress &&
    a.macAddress === b.macAddress &&
    a.below === b.below
  );
}

/**
 * Returns the commands that create networks' parent devices. They run first and separately, so that one that fails
 * because its underlying device is gone affects nothing else.
 */
export function parentAdditions(observed: KernelState, wanted: KernelState, alias: string): string[] {
  return [...wanted.parents].flatMap(([name, made]) => {
    const present = observed.parents.get(name);
    if (present === undefined) return [...parentLines(name, made), `link set ${name} alias ${alias}`];
    // An agent that was killed may have left a bridge half configured.
    return present.bridge === undefined && made.bridge !== undefined ? bridgeSettings(name, made.bridge) : [];
  });
}

function bridgeSettings(name: string, { addresses }: NonNullable<MadeDevice['bridge']>): string[] {
  return [
    `link set ${name} up`,
    ...addresses.map((address) => `addr replace ${address} dev ${name}${isIpv6(address) ? ' nodad' : ''}`),
  ];
}

/** A dummy parent is a veth pair with an unused peer, because that has a carrier and every kernel supports it. */
function parentLines(name: string, { vlan, bridge }: MadeDevice): string[] {
  const up = `link set ${name} up`;
  if (vlan !== undefined) return [`link add link ${vlan.of} name ${name} type vlan id ${vlan.id}`, up];
  if (bridge === undefined) {
    const far = farEnd(name);
    const ends = [name, far].map((end) => `name ${end} address ${hostMacAddress(end)}`);
    return [`link add ${ends[0]} type veth peer ${ends[1]}`, `link set ${far} up`, up];
  }
  // Turn snooping off, so that multicast reaches every port even if no container acts as an IGMP querier.
  return [
    `link add ${name} address ${bridge.macAddress} type bridge mcast_snooping 0`,
    ...bridgeSettings(name, bridge),
  ];
}

/** Added to our routes and rules, because systemd-networkd removes foreign ones with any other protocol. */
const kept = 'protocol kernel';

/**
 * Returns commands, by device, that copy the routes to running containers from the main table to the container
 * table. The old routes are removed later, like any other unwanted route.
 */
export function movedRoutes({ routes }: KernelState, containers: string, table: number): Map<string, string> {
  const moved = new Map<string, string>();
  for (const [key, route] of routes) {
    const [from, address = ''] = key.split(' ');
    const device = deviceOf(route);
    if (from !== 'main' || !device?.startsWith(containers)) continue;
    moved.set(device, `route replace ${address} ${route} table ${table} ${kept}`);
  }
  return moved;
}

function farEnd(name: string): string {
  return name.replace(/^dm-/, 'dn-');
}

function routeDestination(key: string): string {
  const [table = 'main', ...words] = key.split(' ');
  const destination = words.join(' ');
  return table === 'main' ? destination : `${destination} table ${table}`;
}

function deviceOf(route: string): string | undefined {
  return / dev (\S+)/.exec(` ${route}`)?.[1];
}

/**
 * `fresh` means that `observed` came from the kernel's listing, which has the keys but not every detail. Every wanted
 * object is then set again, which `replace` makes harmless.
 */
export function diffKernelStates(observed: KernelState, wanted: KernelState, fresh: boolean): KernelChanges {
  const changes: KernelChanges = { addIp: [], addBridge: [], newDevices: [], removeIp: [] };
  const remade = new Set<string>();
  const leaving = new Set<string>();
  for (const [name, device] of observed.devices) {
    const next = wanted.devices.get(name);
    if (!next) leaving.add(name);
    else if (!sameDevice(device, next)) changes.addIp.push(`link del ${name}`);
  }
  for (const [name, device] of wanted.devices) {
    const before = observed.devices.get(name);
    if (!sameDevice(before, device)) {
      const { vni, port, localAddress, macAddress, mtu, below } = device;
      const lower = below === undefined ? '' : ` dev ${below}`;
      changes.addIp.push(
        `link add ${name} address ${macAddress} mtu ${mtu} type vxlan id ${vni} dstport ${port} srcport ${sourcePorts} local ${localAddress}${lower} nolearning`,
        `link set ${name} addrgenmode none`,
        `link set ${name} up`,
      );
      changes.newDevices.push(name);
      remade.add(name);
    } else if (before?.mtu !== device.mtu) {
      changes.addIp.push(`link set ${name} mtu ${device.mtu}`);
    }
  }
  const stale = (device: string | undefined): boolean =>
    fresh || (device !== undefined && remade.has(device));
  for (const [key, macAddress] of wanted.neighbours) {
    const [device = '', address = ''] = key.split(' ');
    if (!stale(device) && observed.neighbours.get(key) === macAddress) continue;
    changes.addIp.push(`neigh replace ${address} lladdr ${macAddress} dev ${device} nud permanent`);
  }
  for (const [key, underlay] of wanted.forwarding) {
    const [device = '', macAddress = ''] = key.split(' ');
    if (!stale(device) && observed.forwarding.get(key) === underlay) continue;
    changes.addBridge.push(`fdb replace ${macAddress} dev ${device} dst ${underlay} self permanent`);
  }
  for (const [key, route] of wanted.routes) {
    if (!stale(deviceOf(route)) && observed.routes.get(key) === route) continue;
    changes.addIp.push(`route replace ${routeDestination(key)} ${route} ${kept}`);
  }
  for (const rule of wanted.rules) {
    if (!observed.rules.has(rule)) changes.addIp.push(`rule add pref ${rule} ${kept}`);
  }
  for (const rule of observed.rules) {
    if (!wanted.rules.has(rule)) changes.removeIp.push(`rule del pref ${rule}`);
  }
  for (const [key, route] of observed.routes) {
    const device = deviceOf(route);
    // Deleting a device also removes its routes and neighbours.
    if (wanted.routes.has(key) || (device !== undefined && (leaving.has(device) || remade.has(device))))
      continue;
    changes.removeIp.push(
      `route del ${routeDestination(key)}${device === undefined ? '' : ` dev ${device}`}`,
    );
  }
  for (const key of observed.neighbours.keys()) {
    const [device = '', address = ''] = key.split(' ');
    if (wanted.neighbours.has(key) || leaving.has(device) || remade.has(device)) continue;
    changes.removeIp.push(`neigh del ${address} dev ${device}`);
  }
  for (const name of observed.parents.keys()) if (!wanted.parents.has(name)) leaving.add(name);
  for (const name of leaving) changes.removeIp.push(`link del ${name}`);
  return changes;
}

/** Returns the commands that remove forwarding entries. They need a separate batch for the `bridge` tool. */
export function forwardingRemovals(observed: KernelState, wanted: KernelState): string[] {
  const lines: string[] = [];
  for (const key of observed.forwarding.keys()) {
    const [device = '', macAddress = ''] = key.split(' ');
    if (wanted.forwarding.has(key) || !wanted.devices.has(device)) continue;
    lines.push(`fdb del ${macAddress} dev ${device} self`);
  }
  return lines;
}
