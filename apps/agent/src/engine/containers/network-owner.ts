/**
 * `--network container:NAME`. If the network's owner did not exist when the joining container was created, it is looked
 * up at the start. The joining container gets the owner's hostname, which is the one in /etc/hosts.
 */
import { EnxameError } from '#libs/model';
import type { ContainerRuntime, ContainerState } from '#libs/runtime';
import { existingContainer } from '../events/container-lookup.js';

/**
 * Called at a container's start, to resolve the container whose network it joins. Throws `not-found` if that container
 * still does not exist.
 */
export async function settleNetworkOwner(
  runtime: Pick<ContainerRuntime, 'get' | 'list' | 'update'>,
  { config }: ContainerState,
): Promise<void> {
  const { id, namespaces = {}, network, inspect } = config;
  const said = namespaces.network?.container;
  if (said === undefined) return;
  const known = runtime.get(said)?.config;
  const owner = known ?? existingContainer(runtime, said).config;
  if (owner.id === id) throw new EnxameError('internal', 'cannot join own network');
  const hostname = namespaces.uts === 'host' ? config.hostname : owner.hostname;
  if (known !== undefined && hostname === config.hostname) return;
  await runtime.update(id, {
    network,
    namespaces: { ...namespaces, network: { container: owner.id } },
    ...(owner.userNamespace === undefined ? {} : { userNamespace: owner.userNamespace }),
    hostname,
    inspect: { ...inspect, config: { ...(inspect?.config as object), Hostname: hostname } },
  });
}
