/** /etc/hosts, /etc/hostname and /etc/resolv.conf of a container. */
import type { ContainerConfig } from '../contract.js';
import { oneLine, resolverFileOf, type NodeResolverFiles } from './resolver-file.js';

/** The content of the node's own files. */
export interface NodeNameFiles {
  hosts: string;
  resolver: NodeResolverFiles;
}

const wellKnown = [
  '127.0.0.1\tlocalhost',
  '::1\tlocalhost ip6-localhost ip6-loopback',
  'fe00::\tip6-localnet',
  'ff00::\tip6-mcastprefix',
  'ff02::1\tip6-allnodes',
  'ff02::2\tip6-allrouters',
];

/** A container in the node's network gets the content of the node's files, unless its configuration overrides it. */
export function nameFilesOf(
  config: Pick<ContainerConfig, 'hostname' | 'domainName' | 'network'>,
  node: NodeNameFiles,
): Record<'hostname' | 'hosts' | 'resolvConf', string> {
  const { network, hostname, domainName } = config;
  const full = domainName ? `${hostname}.${domainName}` : hostname;
  const [short = ''] = full.split('.');
  const names = short === full ? full : `${full} ${short}`;
  const own = network.interfaces
    .flatMap(({ address, ipv6, isIpv6Only }) => [
      ...(isIpv6Only ? [] : [address]),
      ...(ipv6 === undefined ? [] : [ipv6.address]),
    ])
    .map((address) => `${address}	${names}`);
  const asked = network.hosts.map((line) => oneLine(line, 'extra hosts').replace(/\s+/, '\t'));
  const base = network.mode === 'host' ? node.hosts.split('\n').filter((line) => line !== '') : wellKnown;
  return {
    hostname: `${hostname}\n`,
    hosts: linesOf([...base, ...own, ...asked]),
    resolvConf: resolverFileOf(network, node.resolver),
  };
}

function linesOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
