/** Namespaces of a container: new ones, the node's own, or those of another container. */
import { EnxameError, type ContainerId } from '#libs/model';
import { dirname, join } from 'node:path/posix';
import type { IdMaps, JoinNamespace, LaunchOperation, Namespaces } from '../launcher/launch-plan.js';
import type { ContainerConfig, NamespaceMode } from '../contract.js';
import { mapLines } from '../sandbox/user-namespace.js';

/** Returns the pid of a container's first process, or undefined if the container is not running. */
export type PidOf = (id: ContainerId) => number | undefined;

/** Plans which namespaces a new container creates and which it joins. Throws if a container to join is not running. */
export function planNamespaces(config: ContainerConfig, pidOf: PidOf): LaunchOperation[] {
  const { namespaces = {} } = config;
  const wanted: [keyof typeof procNames, NamespaceMode][] = [
    ['pid', namespaces.pid ?? 'private'],
    ['ipc', namespaces.ipc ?? 'private'],
    ['network', networkMode(config)],
  ];
  const joins = wanted.flatMap(([namespace, mode]): JoinNamespace[] => {
    if (typeof mode === 'string') return [];
    const pid = pidOf(mode.container);
    if (pid === undefined) {
      if (namespace === 'network')
        throw new EnxameError(
          'conflict',
          `cannot join network of a non running container: ${mode.container}`,
        );
      // The code is `internal` because Docker also responds with a server error here.
      throw new EnxameError(
        'internal',
        `failed to join ${namespace.toUpperCase()} namespace: cannot join namespace of a non running container: container ${mode.container} is not running`,
      );
    }
    return [{ kind: 'join-namespace', namespace, path: `/proc/${pid}/ns/${procNames[namespace]}` }];
  });
  const isNew = (mode: NamespaceMode): boolean => mode === 'private';
  return [
    {
      kind: 'namespaces',
      pid: isNew(namespaces.pid ?? 'private'),
      network: isNew(networkMode(config)),
      ipc: isNew(namespaces.ipc ?? 'private'),
      mount: true,
      uts: namespaces.uts !== 'host',
      cgroup: ownsCgroups(config),
    },
    ...joins,
    ...joinedUsers(config, joins),
    ...idMapsOf(config),
  ];
}

/** Namespaces of another container can be joined only from within its user namespace: join that, too. */
function joinedUsers(config: ContainerConfig, [first]: readonly JoinNamespace[]): JoinNamespace[] {
  if (config.userNamespace === undefined || first === undefined) return [];
  return [{ kind: 'join-namespace', namespace: 'user', path: join(dirname(first.path), 'user') }];
}

export function idMapsOf({ userNamespace }: ContainerConfig): IdMaps[] {
  if (userNamespace === undefined) return [];
  return [{ kind: 'id-maps', uids: mapLines(userNamespace.uids), gids: mapLines(userNamespace.gids) }];
}

const procNames = { pid: 'pid', ipc: 'ipc', network: 'net' } as const;

function networkMode(config: ContainerConfig): NamespaceMode {
  if (config.namespaces?.network !== undefined) return config.namespaces.network;
  return config.network.mode === 'host' ? 'host' : 'private';
}

/** In a user namespace, the kernel mounts cgroups only for a process that also has its own cgroup namespace. */
function ownsCgroups({ namespaces, userNamespace }: ContainerConfig): boolean {
  return namespaces?.cgroup !== 'host' || userNamespace !== undefined;
}

/** Returns the namespaces that an exec enters: those of the container's first process, except the node's own. */
export function enteredNamespaces(config: ContainerConfig): Namespaces {
  const { namespaces = {} } = config;
  return {
    kind: 'namespaces',
    pid: namespaces.pid !== 'host',
    network: networkMode(config) !== 'host',
    ipc: namespaces.ipc !== 'host',
    mount: true,
    uts: namespaces.uts !== 'host',
    cgroup: ownsCgroups(config),
  };
}

/** True for a network namespace of the container's own: its sysctls may be set, and its loopback must be brought up. */
export function ownsNetwork(config: ContainerConfig): boolean {
  return networkMode(config) === 'private';
}
