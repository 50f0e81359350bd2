/** Adds and removes interfaces of a running container, as the launcher does at its start. */
import { hostMacAddress, kernelLinksOf, type ContainerInterface, type KernelLink } from '#libs/model';
import { isIpv6 } from '../ipv6.js';
import { mustRun, runCommand } from './command.js';
import { acceptAnySource } from './sysctls.js';

export interface Plug {
  /** Any process in the container's network namespace. */
  pid: number;
  link: ContainerInterface;
  /** The container's other interfaces. */
  others: readonly ContainerInterface[];
  /** The routing table that holds the node's IPv4 routes to containers. */
  table: number;
}

/** Adds the interface and its routes to the container. Leaves nothing behind on failure. */
export async function plug(request: Plug): Promise<void> {
  const { pid, link } = request;
  try {
    await make(request);
  } catch {
    // An agent that was killed partway through may have left an interface with the same name.
    await unplug(pid, link, []);
    await make(request).catch(async (error: unknown) => {
      await unplug(pid, link, []);
      throw error;
    });
  }
}

async function make({ pid, link, others, table }: Plug): Promise<void> {
  const links = kernelLinksOf(link);
  await mustRun('ip', ['-batch', '-'], text(links.flatMap((each) => outside(pid, each, table))));
  for (const { hostName } of links) if (hostName !== '') await acceptAnySource(hostName);
  // The default route may have moved to another interface.
  await inNamespace(pid, [...links.flatMap(inside), ...others.flatMap(kernelLinksOf).flatMap(routesOf)]);
  for (const [name, value] of Object.entries(link.sysctls ?? {})) {
    const write = ['sh', '-c', 'printf %s "$2" > "/proc/sys/$1"', 'sh', name, value];
    await mustRun('nsenter', [...networkOf(pid), ...write]);
  }
}

/** Deleting the interface also removes its peer and its routes. It may already be gone. */
export async function unplug(
  pid: number,
  link: ContainerInterface,
  left: readonly ContainerInterface[],
): Promise<void> {
  await runCommand('ip', ['link', 'del', link.hostName]);
  // macvlan and ipvlan interfaces have no peer on the node: delete them inside the container.
  if (link.parent !== undefined) {
    // A device that a plugin created is moved back to the node for the plugin.
    const back = ['set', link.name, 'down', 'netns', String(process.pid), 'name', link.parent.device];
    const words = link.parent.kind === 'moved' ? back : ['del', link.name];
    await runCommand('nsenter', [...networkOf(pid), 'ip', 'link', ...words]);
  }
  const lines = left.flatMap(kernelLinksOf).flatMap(routesOf);
  if (lines.length > 0) await inNamespace(pid, lines);
}

function outside(
  pid: number,
  { hostName, name, addresses, ...link }: KernelLink,
  routeTable: number,
): string[] {
  const { macAddress, mtu, hostAddresses = [], parent, bridge, isSwitched } = link;
  const peer = `${name}${macAddress === undefined ? '' : ` address ${macAddress}`}${mtu === 0 ? '' : ` mtu ${mtu}`}`;
  if (parent !== undefined) {
    if (parent.kind === 'moved') {
      const address = macAddress === undefined ? [] : [`link set ${parent.device} address ${macAddress}`];
      return [...address, `link set ${parent.device} netns ${pid} name ${name}`];
    }
    const [driver = '', ...mode] = parent.kind.split(' ');
    return [`link add link ${parent.device} name ${peer} netns ${pid} type ${driver} mode ${mode.join(' ')}`];
  }
  return [
    `link add ${hostName} address ${hostMacAddress(hostName)} mtu ${mtu} type veth peer name ${peer} netns ${pid}`,
    `link set ${hostName} up`,
    ...hostAddresses.map((address) => `addr add ${address} dev ${hostName}${untried(address)}`),
    ...(bridge === undefined
      ? addresses.map((address) => {
          const table = isIpv6(address) ? 'main' : routeTable;
          return `route replace ${address.split('/')[0]} dev ${hostName} table ${table}`;
        })
      : [
          `link set ${hostName} master ${bridge}`,
          `link set ${hostName} type bridge_slave ${isSwitched ? 'hairpin' : 'isolated'} on`,
        ]),
  ];
}

function inside(link: KernelLink): string[] {
  const { name, addresses, parent, isSwitched } = link;
  // A routed veth's address has the subnet's prefix length, but only the node is on its link, so skip the prefix route.
  const flags = parent === undefined && !isSwitched ? ' noprefixroute' : '';
  return [
    `link set ${name} up`,
    ...addresses.map(
      (address) =>
        `addr add ${address}${isIpv6(address) ? '' : ' broadcast +'} dev ${name}${untried(address)}${flags}`,
    ),
    ...routesOf(link),
  ];
}

function routesOf({ name, routes }: KernelLink): string[] {
  return routes.map(({ destination, gateway }) =>
    gateway === undefined
      ? `route replace ${destination} dev ${name}`
      : `route replace ${destination} via ${gateway} dev ${name} onlink`,
  );
}

/** Skips duplicate address detection, because the node ensures that the address is unique. */
function untried(address: string): string {
  return isIpv6(address) ? ' nodad' : '';
}

function inNamespace(pid: number, lines: readonly string[]): Promise<string> {
  return mustRun('nsenter', [...networkOf(pid), 'ip', '-batch', '-'], text(lines));
}

export function networkOf(pid: number): string[] {
  return [`--net=/proc/${pid}/ns/net`];
}

function text(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`;
}
