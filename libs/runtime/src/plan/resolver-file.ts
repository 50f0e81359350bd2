/** /etc/resolv.conf of a container, in the form that programs know from Docker. Pure. */
import {
  EnxameError,
  isLoopbackAddress,
  parseResolverConfig,
  resolverFile,
  type ResolverConfig,
} from '#libs/model';
import { isIPv6 } from 'node:net';
import type { ContainerNetwork } from '../contract.js';

/** The address of the DNS resolver in a container's own network namespace. */
export const containerResolver = '127.0.0.11';

/** The node's resolver files as they are now. */
export interface NodeResolverFiles {
  /** /etc/resolv.conf. */
  own: string;
  /** Upstream file of systemd-resolved; empty where it does not run. */
  resolved: string;
}

/**
 * Whether the node's resolver answers the container's queries. Otherwise the container queries its servers directly.
 */
export function asksNode(asked: ContainerNetwork, files: NodeResolverFiles): boolean {
  const { mode, names, nameservers, interfaces } = ofNow(asked);
  if (mode !== 'routed' || names === undefined) return false;
  if (names === 'networks' || interfaces.some(({ network }) => network !== undefined)) return true;
  return nameservers.length === 0 && reachable(files).length === 0;
}

/** Upstream servers of this container (`--dns`), instead of the node's own. */
export function givenServers(network: ContainerNetwork): string[] {
  return ofNow(network).nameservers;
}

/** Converts a stored record that has no `names`, and has the node's own address as its only server. */
function ofNow(network: ContainerNetwork): ContainerNetwork {
  const { names, nameservers, interfaces } = network;
  const isEarlier =
    names === undefined && nameservers.length === 1 && nameservers[0] === interfaces[0]?.gateway;
  return isEarlier ? { ...network, names: 'node', nameservers: [] } : network;
}

/** Returns the node's servers that a container can query directly, which excludes loopback and IPv6 addresses. */
function reachable({ own, resolved }: NodeResolverFiles): string[] {
  for (const text of [own, resolved]) {
    const servers = parseResolverConfig(text).nameservers.filter(
      (server) => !isLoopbackAddress(server) && !isIPv6(server.replace(/%.*/, '')),
    );
    if (servers.length > 0) return servers;
  }
  return [];
}

export function resolverFileOf(asked: ContainerNetwork, files: NodeResolverFiles): string {
  const network = ofNow(asked);
  const { mode, searchDomains, resolverOptions, nameservers } = network;
  const overrides = [
    ...(nameservers.length > 0 ? ['nameservers'] : []),
    ...(searchDomains.length > 0 ? ['search'] : []),
    ...(resolverOptions.length > 0 ? ['options'] : []),
  ];
  if (mode === 'host' && overrides.length === 0) return files.own;
  const node = parseResolverConfig(files.own);
  const config: ResolverConfig = {
    ...node,
    ...(nameservers.length > 0 ? { nameservers } : {}),
    ...(searchDomains.length > 0 ? { searchDomains } : {}),
    ...(resolverOptions.length > 0 ? { options: resolverOptions } : {}),
  };
  if (asksNode(network, files)) {
    const servers = nameservers.length > 0 ? nameservers : node.nameservers.map(onNode);
    return linesOf(withNode(config), [
      `# Based on host file: '${resolverFile}' (internal resolver)`,
      `# ExtServers: [${servers.join(' ')}]`,
      `# Overrides: [${overrides.join(' ')}]`,
      `# Option ndots from: ${ndotsFrom(network, node)}`,
    ]);
  }
  const servers = nameservers.length > 0 || mode === 'host' ? config.nameservers : reachable(files);
  return linesOf({ ...config, nameservers: servers }, [
    `# Based on host file: '${resolverFile}' (legacy)`,
    `# Overrides: [${overrides.join(' ')}]`,
  ]);
}

const onNode = (server: string): string => (isLoopbackAddress(server) ? `host(${server})` : server);

const isNdots = (option: string): boolean => /^ndots:\d+$/.test(option);

/** With `ndots:0`, single-label names are tried without a search domain first, because they are service names. */
function withNode(config: ResolverConfig): ResolverConfig {
  const options = config.options.filter((option) => !option.startsWith('ndots') || isNdots(option));
  return {
    ...config,
    nameservers: [containerResolver],
    options: options.some(isNdots) ? options : [...options, 'ndots:0'],
  };
}

function ndotsFrom({ resolverOptions }: ContainerNetwork, node: ResolverConfig): string {
  if (resolverOptions.length > 0) return resolverOptions.some(isNdots) ? 'override' : 'internal';
  return node.options.some(isNdots) ? 'host' : 'internal';
}

function linesOf(config: ResolverConfig, comments: readonly string[]): string {
  const { nameservers, options, otherLines } = config;
  // A single dot stands for no domain at all.
  const searchDomains = config.searchDomains.filter((name) => name !== '.');
  const lines = [
    ...nameservers.map((server) => `nameserver ${oneLine(server, 'DNS servers')}`),
    ...(searchDomains.length > 0 ? [`search ${oneLine(searchDomains.join(' '), 'DNS search domains')}`] : []),
    ...(options.length > 0 ? [`options ${oneLine(options.join(' '), 'DNS options')}`] : []),
    ...otherLines,
    '',
    ...comments,
  ];
  return lines.map((line) => `${line}\n`).join('');
}

export function oneLine(text: string, field: string): string {
  if (/[\n\r\0]/.test(text))
    throw new EnxameError('invalid-argument', `${field} must not contain a line break`);
  return text;
}
