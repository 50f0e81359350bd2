/** Which namespaces a container shares with the node or with another container. */
import { EnxameError, isEnxameError, type ContainerId, invalidArgument } from '#libs/model';
import type { ContainerConfig, ContainerNamespaces, NamespaceMode } from '#libs/runtime';
import type { ContainerCreateDto, HostConfigDto } from './create-body.dto.js';
import { usersAsked } from './users.js';

/** Resolves a reference to a container. Throws `not-found`. */
export type FindContainer = (reference: string) => ContainerConfig;

export function namespacesOf(
  body: ContainerCreateDto,
  host: HostConfigDto,
  find: FindContainer,
): ContainerNamespaces | undefined {
  const chosen: ContainerNamespaces = {};
  const pid = modeOf(host.PidMode ?? '', 'PID', ['', 'private'], find);
  const ipc = modeOf(host.IpcMode ?? '', 'IPC', ['', 'private', 'shareable', 'none'], find);
  if (pid !== 'private') chosen.pid = pid;
  if (ipc !== 'private') chosen.ipc = ipc;
  if (host.UTSMode === 'host') {
    if (body.Hostname) throw invalidArgument('conflicting options: hostname and the UTS mode');
    chosen.uts = 'host';
  } else if (host.UTSMode) throw invalidArgument(`invalid UTS mode: ${host.UTSMode}`);
  if (host.CgroupnsMode === 'host') chosen.cgroup = 'host';
  else if (host.CgroupnsMode && host.CgroupnsMode !== 'private')
    throw invalidArgument(`invalid cgroup namespace mode: ${host.CgroupnsMode}`);
  const joined = containerOf(host.NetworkMode ?? '');
  if (body.MacAddress && (joined !== undefined || host.NetworkMode === 'host'))
    throw invalidArgument('conflicting options: mac-address and the network mode');
  if (joined !== undefined) {
    checkJoinedNetwork(body, host);
    chosen.network = { container: idOrName(joined, find) };
  }
  const user = usersAsked(host);
  if (user !== undefined) chosen.user = user;
  return Object.keys(chosen).length === 0 ? undefined : chosen;
}

/**
 * Returns the `container:ID` modes. They use the ID, because the joined container may be renamed and another may take
 * its name.
 */
export function joinedModes({ pid, ipc, network }: ContainerNamespaces = {}): Record<string, string> {
  const modes = Object.entries({ PidMode: pid, IpcMode: ipc, NetworkMode: network });
  return Object.fromEntries(
    modes.flatMap(([name, mode]) =>
      typeof mode === 'object' ? [[name, `container:${mode.container}`] as const] : [],
    ),
  );
}

/** The reference in `container:NAME`. */
export function containerOf(mode: string): string | undefined {
  if (mode !== 'container' && !mode.startsWith('container:')) return undefined;
  const reference = mode.slice('container:'.length);
  if (reference === '') throw invalidArgument('invalid container format container:<name|id>');
  return reference;
}

function modeOf(text: string, what: string, own: readonly string[], find: FindContainer): NamespaceMode {
  if (own.includes(text)) return 'private';
  if (text === 'host') return 'host';
  const joined = text.startsWith('container:') ? text.slice('container:'.length) : '';
  if (joined === '') throw invalidArgument(`invalid ${what} mode: ${text}`);
  return { container: named(joined, find).id };
}

/** Keeps the name if the container does not exist yet. It may be created later, and is looked up again at the start. */
function idOrName(reference: string, find: FindContainer): ContainerId {
  try {
    return find(reference).id;
  } catch (error) {
    if (!isEnxameError(error) || error.code !== 'not-found') throw error;
    return reference as ContainerId;
  }
}

/** Reports a missing container as `invalid-argument` instead of `not-found`, because the request itself is wrong. */
export function named(reference: string, find: FindContainer): ContainerConfig {
  try {
    return find(reference);
  } catch (error) {
    if (!isEnxameError(error) || error.code !== 'not-found') throw error;
    throw new EnxameError('invalid-argument', error.message, { cause: error });
  }
}

function checkJoinedNetwork(body: ContainerCreateDto, host: HostConfigDto): void {
  const conflict = (what: string): EnxameError =>
    invalidArgument(`conflicting options: ${what} and the network mode`);
  if (body.Hostname) throw conflict('hostname');
  if (host.Links?.length)
    throw invalidArgument(
      "conflicting options: container type network can't be used with links. This would result in undefined behavior",
    );
  if (host.Dns?.length) throw conflict('dns');
  if (host.ExtraHosts?.length)
    throw invalidArgument('conflicting options: custom host-to-IP mapping and the network mode');
  if (Object.keys(host.PortBindings ?? {}).length > 0 || host.PublishAllPorts)
    throw invalidArgument('conflicting options: port publishing and the container type network mode');
  if (Object.keys(body.ExposedPorts ?? {}).length > 0)
    throw invalidArgument('conflicting options: port exposing and the container type network mode');
}
