/** Asks a standby's node what would keep the services from starting there. */
import { errorCodeOf } from '#libs/model';
import { isPerNode, type NodeReference } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { cannotStart } from './standby-nodes.js';
import type { VolumeGroup } from './volume-groups.js';

/** The scheduler knows neither host paths nor the ports of other programs, and a pinned task cannot try another node. */
export async function findObstacle(
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>,
  { standbyId, group, to }: { standbyId: string; group: VolumeGroup; to: NodeReference },
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const name of group.volumes) {
    const { users = [] } = (await nodes.facts(to, name, signal)).volume ?? {};
    const user = users.find(({ isRunning, taskId }) => isRunning && taskId === undefined);
    if (user)
      return `${cannotStart} ${to.hostname}: container ${user.name} uses another volume named ${name}`;
  }
  const specs = group.services.flatMap(({ spec }) => (isPerNode(spec) ? [] : spec));
  // The node maps templates, sockets and Docker's own directories to other paths.
  const paths = specs
    .flatMap(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Mounts ?? [])
    .flatMap(({ Type, Source = '', BindOptions }) =>
      Type === 'bind' &&
      !BindOptions?.CreateMountpoint &&
      !/\{\{|^\/var\/lib\/docker(\/|$)|\.sock$/.test(Source)
        ? Source
        : [],
    );
  const ports = specs
    .flatMap(({ EndpointSpec }) => EndpointSpec?.Ports ?? [])
    .flatMap(({ PublishMode, PublishedPort: port, Protocol: protocol = 'tcp' }) =>
      PublishMode === 'host' && port ? { port, protocol } : [],
    );
  if (ports.length + paths.length === 0) return undefined;
  const path = `/${standbyId}/standby/obstacle`;
  // Nodes up to 0.9.0 lack the route.
  const obstacle = await nodes
    .ask<string | null>({ node: to, method: 'POST', path, body: { ports, paths }, signal })
    .catch((error: unknown) => (errorCodeOf(error) === 'not-found' ? null : Promise.reject(error)));
  return obstacle ? `${cannotStart} ${to.hostname}: ${obstacle}` : undefined;
}
