/** Asks a standby's node what would keep the services from starting there. */
import { hostConfigLabel, type ClusterView, type ServiceSpec } from '#libs/model';
import { fixedVolumesOf, isPerNode, type NodeReference, type Obstacle } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { standbySteps } from './standby-steps.js';

type Question = Parameters<typeof firstObstacle>[1];

export async function findObstacle(
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>,
  view: ClusterView,
  question: Question,
  signal: AbortSignal,
): Promise<Obstacle | undefined> {
  const obstacle = await firstObstacle(nodes, question, signal);
  const group = { ...question.group, services: mainServicesOf(view, question.group) };
  if (obstacle === undefined || group.services.length === question.group.services.length) return obstacle;
  return (await firstObstacle(nodes, { ...question, group }, signal)) ?? sparingMainServices(obstacle);
}

export const obstacleOn = ({ hostname }: NodeReference, why: string): Obstacle => ({
  error: `the services could not start on ${hostname}: ${why}`,
});

export const sparingMainServices = ({ error }: Obstacle): Obstacle => ({
  error: `${error}. That would not hold up a failover`,
  sparesMainServices: true,
});

/**
 * Asks the node about its volumes, host paths and ports. The scheduler does not know them, and a pinned task cannot
 * try another node.
 */
export async function firstObstacle(
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>,
  {
    kind,
    standbyId,
    group,
    from,
    to,
  }: { kind?: string; standbyId: string; group: VolumeGroup; from: NodeReference; to: NodeReference },
  signal: AbortSignal,
): Promise<Obstacle | undefined> {
  for (const name of group.volumes) {
    const { users = [], isLocal, isMountPoint } = (await nodes.facts(to, name, signal)).volume ?? {};
    if (isLocal === false || isMountPoint)
      return obstacleOn(
        to,
        `it has another volume named ${name}, ${isMountPoint ? 'on a disk of its own. Unmount or unlink that' : 'with a plugin or a device. Remove that'}`,
      );
    const user = users.find(
      ({ isRunning, taskId, isByPath }) => isRunning && (taskId === undefined || isByPath),
    );
    if (user) return obstacleOn(to, `container ${user.name} uses another volume named ${name}`);
  }
  const specs = group.services.flatMap(({ spec }) => (isPerNode(spec) ? [] : spec));
  // A volume that was created beforehand with options is not copied, and the node would create a plain one instead.
  for (const [name, isWritable] of specs.flatMap(({ TaskTemplate }) => [...fixedVolumesOf(TaskTemplate)])) {
    const { volume } = group.volumes.includes(name) ? {} : await nodes.facts(from, name, signal);
    if (volume === undefined || volume.isLocal) continue;
    if (volume.isOnHost && isWritable)
      return obstacleOn(
        to,
        `volume ${name} is on a host path or another disk of ${from.hostname}, which is not copied`,
      );
    if ((await nodes.facts(to, name, signal)).volume?.isLocal !== false)
      return obstacleOn(
        to,
        `volume ${name} must first be created there, with the options that it has on ${from.hostname}`,
      );
  }
  const mounts = specs.flatMap(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Mounts ?? []);
  for (const { Source = '' } of mounts) {
    const name = /^\/var\/lib\/docker\/volumes\/([\w.-]+)\/_data/.exec(Source)?.[1];
    if (name && !group.volumes.includes(name) && !(await nodes.facts(to, name, signal)).volume)
      return obstacleOn(to, `the host path ${Source} does not exist`);
  }
  const volumes = mounts.flatMap(({ Type, Source: name, VolumeOptions }) => {
    const { Name: driver, Options: options = {} } = VolumeOptions?.DriverConfig ?? {};
    const isLocal = Type === 'volume' && (driver || 'local') === 'local';
    return name && isLocal && !JSON.stringify(options).includes('{{') ? { name, options } : [];
  });
  const paths = specs.flatMap(hostPathsOf);
  const ports = specs
    .flatMap(({ EndpointSpec }) => EndpointSpec?.Ports ?? [])
    .flatMap(({ PublishMode, PublishedPort: port, Protocol: protocol = 'tcp' }) =>
      PublishMode === 'host' && port ? { port, protocol } : [],
    );
  const [ask, needs] = [standbySteps(nodes, standbyId, { signal }), { ports, paths, volumes }];
  const obstacle = await ask<string | null>(to, `obstacle${kind === 'handover' ? '?start=1' : ''}`, needs);
  if (!obstacle && paths.length > 0) {
    // Compare both nodes, because `docker run -v` may have created a directory in place of a missing file.
    const kindsOn = (node: NodeReference) => ask<(boolean | null)[]>(node, 'directories', needs);
    const [here, there] = await Promise.all([kindsOn(from), kindsOn(to)]);
    const odd = paths.find((_path, at) => typeof here[at] === 'boolean' && there[at] === !here[at]);
    if (odd !== undefined)
      return obstacleOn(to, `the host path ${odd} is a file on one node and a directory on the other`);
  }
  return obstacle ? obstacleOn(to, obstacle) : undefined;
}

/** The paths that must exist on a node of the service. */
export function hostPathsOf(spec: ServiceSpec): string[] {
  // The node maps templates and Docker's own socket and directories to other paths.
  const paths = (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(
    ({ Type, Source = '', BindOptions }) =>
      Type === 'bind' &&
      !BindOptions?.CreateMountpoint &&
      !/\{\{|^\/var\/lib\/docker(\/|$)|\/docker\.sock$/.test(Source)
        ? Source
        : [],
  );
  return [...paths, ...devicesOf(spec)];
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
