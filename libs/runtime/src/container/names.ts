/**
 * Name resolution in a container: its hostname, hosts and resolv.conf files, and the DNS resolver in its network
 * namespace.
 */
import { resolvedFile, resolverFile, type ResolverAsker } from '#libs/model';
import { readFileSync } from 'node:fs';
import { writeSmallFile } from '../files/small-file.js';
import { unlessMissing } from '../files/errno.js';
import type { Resolver } from '../launcher/launch-plan.js';
import type { ShimClient } from '../launcher/shim-client.js';
import type { ContainerPaths } from '../plan/container-plan.js';
import { nameFilesOf, type NodeNameFiles } from '../plan/name-files.js';
import { asksNode, givenServers } from '../plan/resolver-file.js';
import type { ContainerConfig } from '../contract.js';

const nameFileMode = 0o644;

/** Writes hostname, hosts and resolv.conf before a start. Returns the resolver that the container needs, if any. */
export function prepareNames(
  config: ContainerConfig,
  { nameFiles }: ContainerPaths,
  resolverSocket: string | undefined,
): Resolver | undefined {
  const node = readNodeNames(config);
  const files = nameFilesOf(config, node);
  // The files are overwritten in place. As in Docker, a restart discards the program's own changes to them.
  writeSmallFile(nameFiles.hostname, files.hostname, nameFileMode);
  writeSmallFile(nameFiles.hosts, files.hosts, nameFileMode);
  writeSmallFile(nameFiles.resolvConf, files.resolvConf, nameFileMode);
  return resolverOf(config, node, resolverSocket);
}

/**
 * Updates the DNS setup of a running container whose networks have changed. A resolv.conf that its user has edited is
 * left alone.
 */
export async function updateNames(change: {
  before: ContainerConfig;
  now: ContainerConfig;
  paths: ContainerPaths;
  resolverSocket: string | undefined;
  shim: Pick<ShimClient, 'openResolver'>;
}): Promise<void> {
  const { before, now, paths } = change;
  const node = readNodeNames(now);
  const file = nameFilesOf(now, node).resolvConf;
  const previous = nameFilesOf(before, node).resolvConf;
  if (file === previous) return;
  const resolver = resolverOf(now, node, change.resolverSocket);
  if (resolver !== undefined) await change.shim.openResolver(resolver);
  if (readOrEmpty(paths.nameFiles.resolvConf) === previous)
    writeSmallFile(paths.nameFiles.resolvConf, file, nameFileMode);
}

function resolverOf(
  { id, network }: ContainerConfig,
  node: NodeNameFiles,
  path: string | undefined,
): Resolver | undefined {
  if (path === undefined || !asksNode(network, node.resolver)) return undefined;
  const address = network.interfaces[0]?.address;
  const asker = { container: id, address, servers: givenServers(network) } satisfies ResolverAsker;
  return { kind: 'resolver', path, asker: JSON.stringify(asker) };
}

/** Reads synchronously, because these small files are read faster than the thread pool would respond. */
function readNodeNames({ network }: ContainerConfig): NodeNameFiles {
  return {
    hosts: network.mode === 'host' ? readOrEmpty('/etc/hosts') : '',
    resolver: { own: readOrEmpty(resolverFile), resolved: readOrEmpty(resolvedFile) },
  };
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    return unlessMissing(error) ?? '';
  }
}
