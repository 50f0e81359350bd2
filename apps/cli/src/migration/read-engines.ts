/** Reads the facts that the plan needs from both engines, without changing anything. */
import { productName } from '#libs/configuration';
import { statfsSync } from 'node:fs';
import { UserError } from '../user-error.js';
import { Engine } from './engine.js';
import type { Container, Image, NewEngine, OldEngine, Payload, Service, Volume } from './facts.js';
import type { Journal } from './journal.js';
import { nameOf } from './plan.js';

interface Version {
  Version: string;
  Components?: { Name: string }[];
}

interface Info {
  DockerRootDir: string;
  SecurityOptions: string[] | null;
  Swarm: {
    NodeID: string;
    LocalNodeState: string;
    ControlAvailable: boolean;
    Nodes?: number;
  };
}

interface DiskUsage {
  LayersSize: number;
  Volumes: { Name: string; UsageData?: { Size: number } }[] | null;
}

/** Returns the engine at a socket. Throws if it is unreachable or is not the expected product. */
export async function engineAt(socket: string, product: 'dockerd' | 'Enxame'): Promise<Engine> {
  const engine = new Engine(product, socket);
  let version: Version;
  try {
    version = await engine.get<Version>('/version');
  } catch (error) {
    if (error instanceof UserError) throw error;
    const why = error instanceof Error ? error.message : String(error);
    const fix =
      product === 'dockerd'
        ? 'start it, or pass its socket with --from FILE'
        : 'start it with "systemctl start enxame"';
    throw new UserError(`cannot reach ${product} at ${socket} (${why}): ${fix}`, { cause: error });
  }
  const isEnxame = version.Components?.some(({ Name }) => Name === productName.toLowerCase()) === true;
  if (isEnxame === (product === 'Enxame')) return engine;
  throw new UserError(
    product === 'dockerd'
      ? `${socket} belongs to Enxame, not dockerd: start dockerd on another socket and pass that socket with --from FILE`
      : `${socket} belongs to another engine, not Enxame: unset DOCKER_HOST`,
  );
}

/** State of dockerd; containers that an interrupted run stopped count as running. */
export async function readOldEngine(engine: Engine, { stopped }: Journal): Promise<OldEngine> {
  const { Version: version } = await engine.get<Version>('/version');
  const { Swarm, SecurityOptions } = await engine.get<Info>('/info');
  const isManager = Swarm.ControlAvailable;
  const ofCluster = <T>(path: string): Promise<T[]> =>
    isManager ? engine.get<T[]>(path) : Promise.resolve([]);
  const shown = await engine.get<{ Id: string }[]>('/containers/json?all=1');
  const containers = await Promise.all(
    shown.map(({ Id }) => engine.get<Container>(`/containers/${Id}/json`)),
  );
  const { Volumes } = await engine.get<{ Volumes: Volume[] | null }>('/volumes');
  const usage = await engine.get<DiskUsage>('/system/df');
  const node = isManager
    ? await engine.get<{ Spec: { Labels: Record<string, string> | null } }>(`/nodes/${Swarm.NodeID}`)
    : undefined;
  return {
    version,
    ...(Swarm.LocalNodeState === 'inactive'
      ? {}
      : {
          swarm: {
            nodeId: Swarm.NodeID,
            isManager,
            nodes: Swarm.Nodes ?? 1,
            labels: node?.Spec.Labels ?? {},
          },
        }),
    mapsUsers: (SecurityOptions ?? []).some((option) => /name=(userns|rootless)/.test(option)),
    images: await engine.get<Image[]>('/images/json'),
    volumes: Volumes ?? [],
    volumeBytes: Object.fromEntries(
      (usage.Volumes ?? []).map(({ Name, UsageData }) => [Name, Math.max(0, UsageData?.Size ?? 0)]),
    ),
    layerBytes: usage.LayersSize,
    networks: await engine.get('/networks'),
    configs: await ofCluster<Payload>('/configs'),
    secrets: await ofCluster<Payload>('/secrets'),
    services: (await ofCluster<Service>('/services')).map((service) => {
      const before = stopped.services.find(({ name }) => name === service.Spec.Name);
      return before === undefined ? service : { ...service, Spec: before.spec };
    }),
    containers: containers.map((container) => {
      const before = stopped.containers.find(({ name }) => name === nameOf(container));
      if (before === undefined) return container;
      return {
        ...container,
        State: { ...container.State, Running: before.isRunning },
        HostConfig: { ...container.HostConfig, RestartPolicy: before.restart },
      };
    }),
  };
}

export async function readNewEngine(engine: Engine): Promise<NewEngine & { stateDir: string }> {
  const { DockerRootDir, Swarm } = await engine.get<Info>('/info');
  const { bavail, bsize } = statfsSync(DockerRootDir);
  const isManager = Swarm.ControlAvailable;
  const named = async (path: string): Promise<string[]> =>
    isManager ? (await engine.get<{ Spec: { Name: string } }[]>(path)).map(({ Spec }) => Spec.Name) : [];
  const { Volumes } = await engine.get<{ Volumes: Volume[] | null }>('/volumes');
  const containers = await engine.get<{ Names: string[] }[]>('/containers/json?all=1');
  return {
    stateDir: DockerRootDir,
    clusterState: Swarm.LocalNodeState,
    isManager,
    nodes: Swarm.Nodes ?? 1,
    freeBytes: bavail * bsize,
    taken: {
      volumes: (Volumes ?? []).map(({ Name }) => Name),
      networks: (await engine.get<{ Name: string }[]>('/networks')).map(({ Name }) => Name),
      configs: await named('/configs'),
      secrets: await named('/secrets'),
      services: await named('/services'),
      containers: containers.map(({ Names }) => nameOf({ Name: Names[0] ?? '' })),
    },
  };
}
