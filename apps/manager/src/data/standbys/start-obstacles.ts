/** Asks a standby's node what would keep the services from starting there. */
import { errorCodeOf, hostConfigLabel, type ServiceSpec } from '#libs/model';
import { isPerNode, type NodeReference } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { cannotStart } from './standby-nodes.js';
import type { VolumeGroup } from './volume-groups.js';

/** The scheduler knows neither host paths nor the ports of other programs, and a pinned task cannot try another node. */
export async function findObstacle(
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>,
  { kind, standbyId, group, to }: { kind?: string; standbyId: string; group: VolumeGroup; to: NodeReference },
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
  paths.push(...specs.flatMap(devicesOf));
  const ports = specs
    .flatMap(({ EndpointSpec }) => EndpointSpec?.Ports ?? [])
    .flatMap(({ PublishMode, PublishedPort: port, Protocol: protocol = 'tcp' }) =>
      PublishMode === 'host' && port ? { port, protocol } : [],
    );
  const path = `/${standbyId}/standby/obstacle${kind === 'handover' ? '?start=1' : ''}`;
  // Nodes up to 0.9.0 lack the route.
  const obstacle = await nodes
    .ask<string | null>({ node: to, method: 'POST', path, body: { ports, paths }, signal })
    .catch((error: unknown) => (errorCodeOf(error) === 'not-found' ? null : Promise.reject(error)));
  return obstacle ? `${cannotStart} ${to.hostname}: ${obstacle}` : undefined;
}

/** The host's devices that the tasks use, and the directories that their volumes bind. */
function devicesOf({ TaskTemplate: { ContainerSpec } }: ServiceSpec): string[] {
  const { Devices }: { Devices?: { PathOnHost?: string }[] } = JSON.parse(
    ContainerSpec?.Labels?.[hostConfigLabel] || '{}',
  );
  const bound = (ContainerSpec?.Mounts ?? []).map(({ VolumeOptions }) => {
    const { o = '', device } = VolumeOptions?.DriverConfig?.Options ?? {};
    return o.includes('bind') ? device : undefined;
  });
  return [...(Devices ?? []).map(({ PathOnHost }) => PathOnHost), ...bound].flatMap((path) =>
    path?.startsWith('/') && !path.includes('{{') ? path : [],
  );
}
