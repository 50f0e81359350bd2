/** Decides whether a new container gets a user namespace, and which one. Pure. */
import { invalidArgument, type ContainerId } from '#libs/model';
import type { ContainerConfig } from '../contract.js';
import { ownUsers, type OwnUsers } from '../sandbox/own-users.js';
import type { UserNamespace } from '../sandbox/user-namespace.js';

export interface UsersOfNode {
  /** The default user namespace of containers. `own` gives each container its own. Undefined means no remapping. */
  usual: UserNamespace | 'own' | undefined;
  /** The ID range that containers' own namespaces are allocated from. */
  pool: UserNamespace;
  /** The namespaces of all containers, including stopped ones, which keep their IDs. */
  taken(): readonly UserNamespace[];
  peer(id: ContainerId): ContainerConfig | undefined;
}

/**
 * Returns the config with its user namespace. A container that should get one and joins another's namespaces shares
 * that container's user namespace instead. Throws with Docker's messages for incompatible settings.
 */
export function withUsers(config: ContainerConfig, node: UsersOfNode): ContainerConfig {
  const asked = config.namespaces?.user;
  if (asked === 'host' || (asked === undefined && node.usual === undefined)) return config;
  refuseNamespacesOfNode(config);
  const { namespaces = {} } = config;
  const joined = [namespaces.network, namespaces.pid, namespaces.ipc].find(
    (mode) => typeof mode === 'object',
  );
  const users = joined === undefined ? newUsers(asked, node) : node.peer(joined.container)?.userNamespace;
  if (users !== undefined) return { ...config, userNamespace: users };
  if (asked === undefined) return config;
  throw invalidArgument(
    "cannot share the other container's network, PID or IPC namespace: this container uses a user namespace, and the other one does not",
  );
}

function newUsers(
  asked: OwnUsers | undefined,
  { usual, pool, taken }: UsersOfNode,
): UserNamespace | undefined {
  if (asked === undefined && usual !== 'own') return usual;
  const others = usual === undefined || usual === 'own' ? [] : [usual];
  return ownUsers(asked ?? {}, pool, [...others, ...taken()]);
}

function refuseNamespacesOfNode({ namespaces, security, network }: ContainerConfig): void {
  if (security.privileged) {
    throw invalidArgument(
      'privileged mode is incompatible with user namespaces.  You must run the container in the host namespace when running privileged mode',
    );
  }
  if (network.mode === 'host')
    throw invalidArgument("cannot share the host's network namespace when user namespaces are enabled");
  if (namespaces?.pid === 'host')
    throw invalidArgument('cannot share the host PID namespace when user namespaces are enabled');
}
