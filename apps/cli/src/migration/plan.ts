/**
 * Plans `enxame migrate`: what moves to Enxame, what stays with dockerd, and which problems prevent the migration.
 * Pure.
 */
import { formatBytes } from '#libs/model';
import { containerBody } from './container-body.js';
import type {
  Container,
  Image,
  Kind,
  Network,
  NewEngine,
  OldEngine,
  Payload,
  RestartPolicy,
  Service,
  Volume,
} from './facts.js';
import { ImageNames, tagsOf } from './image-names.js';
import { isJob } from './service-spec.js';

export interface MigrationRequest {
  old: OldEngine;
  new: NewEngine;
  /** The names of the services and containers that the user excluded. */
  except: readonly string[];
  /** Objects that an earlier, interrupted run created in Enxame; this run continues with them. */
  made: Readonly<Record<Kind, readonly string[]>>;
  /** Names of secrets whose values are known. */
  knownSecrets: ReadonlySet<string>;
}

/** Body of `POST /networks/create`. */
type NetworkBody = Pick<Network, 'Name'> & Partial<Network>;

export interface MigrationPlan {
  problems: string[];
  /** The ports of the cluster to create. Undefined if Enxame is already in a cluster or needs none. */
  cluster?: { port: number; dataPathPort: number };
  images: Image[];
  /** Names for images that had none, by their ids in dockerd. */
  imageNames: { id: string; name: string }[];
  volumes: (Pick<Volume, 'Name' | 'Options' | 'Labels' | 'Mountpoint'> & { isCopied: boolean })[];
  networks: NetworkBody[];
  configs: Payload[];
  secrets: Payload[];
  /** The specs still contain dockerd's IDs of networks, configs and secrets. */
  services: Service[];
  containers: { name: string; body: object; restart: RestartPolicy; isRunning: boolean }[];
  /** The names of the services and running containers that stay with dockerd. */
  staying: string[];
  bytes: number;
  /** The longest stop grace period of any service or container. */
  graceSeconds: number;
}

/** Docker's Swarm already uses ports 2377 and 4789. */
const portsBesideSwarm = { port: 2387, dataPathPort: 4799 };
const graceSecondsDefault = 10;
const ownNetworks = ['bridge', 'host', 'none', 'docker_gwbridge'];

export function planMigration(request: MigrationRequest): MigrationPlan {
  const { old } = request;
  const isLeft = (name: string): boolean => request.except.includes(name);
  const services = old.services.filter(({ Spec }) => !isJob(Spec) && !isLeft(Spec.Name));
  const own = old.containers
    .filter(({ Config }) => Config.Labels?.['com.docker.swarm.task.id'] === undefined)
    // Oldest first: a container can only share a namespace with, or link to, an older one.
    .sort((a, b) => a.Created.localeCompare(b.Created));
  const containers = own.filter((one) => !isLeft(nameOf(one)) && restarts(one));
  const staying = [
    ...old.services.filter((service) => !services.includes(service)).map(({ Spec }) => Spec.Name),
    ...own.filter((one) => one.State.Running && !containers.includes(one)).map(nameOf),
  ];
  const names = new ImageNames(old.images);
  const moving = { services: services.map((service) => renamed(service, names)), containers };
  const volumes = volumesFor(old, containers);
  const used = new Set(
    [
      ...services.map(({ Spec }) => names.find(Spec.TaskTemplate.ContainerSpec?.Image ?? '')),
      ...containers.map(({ Config, Image }) => names.find(Config.Image, Image)),
    ].map((image) => image?.Id),
  );
  const needed = new Set(
    services.flatMap(({ Spec }) =>
      (Spec.TaskTemplate.ContainerSpec?.Secrets ?? []).map(({ SecretID }) => SecretID),
    ),
  );
  const needsCluster = old.swarm !== undefined;
  const plan: MigrationPlan = {
    problems: [],
    ...(needsCluster && request.new.clusterState === 'inactive' ? { cluster: portsBesideSwarm } : {}),
    images: old.images.filter(({ Id, RepoTags }) => used.has(Id) || tagsOf(RepoTags).length > 0),
    volumes,
    networks: old.networks
      .filter(({ Name, Ingress }) => !Ingress && !ownNetworks.includes(Name))
      .sort((a, b) => Number(b.ConfigOnly) - Number(a.ConfigOnly))
      .map(networkBody),
    configs: old.configs,
    secrets: old.secrets.filter(({ ID, Spec }) => needed.has(ID) || request.knownSecrets.has(Spec.Name)),
    services: moving.services,
    containers: containers.map((container) => ({
      name: nameOf(container),
      body: containerBody(container, names.nameFor(container.Config.Image, container.Image), (id) =>
        nameOf(old.containers.find(({ Id }) => Id === id) ?? { Name: id }),
      ),
      restart: container.HostConfig.RestartPolicy,
      isRunning: container.State.Running,
    })),
    imageNames: names.given,
    staying,
    bytes:
      volumes.reduce((sum, { Name, isCopied }) => sum + (isCopied ? (old.volumeBytes[Name] ?? 0) : 0), 0) +
      // Enxame stores both an image's layer archives and its unpacked files.
      2 * old.layerBytes,
    graceSeconds: Math.max(
      0,
      ...services.map(({ Spec }) => {
        const nanoseconds = Spec.TaskTemplate.ContainerSpec?.StopGracePeriod;
        return nanoseconds === undefined ? graceSecondsDefault : nanoseconds / 1e9;
      }),
      ...containers.map(({ Config }) => Config.StopTimeout ?? graceSecondsDefault),
    ),
  };
  return { ...plan, problems: problemsOf(plan, request) };
}

export function nameOf({ Name }: Pick<Container, 'Name'>): string {
  return Name.replace(/^\//, '');
}

function restarts({ HostConfig }: Container): boolean {
  return !['', 'no'].includes(HostConfig.RestartPolicy.Name);
}

function renamed(service: Service, names: ImageNames): Service {
  const { Spec } = service;
  const { ContainerSpec } = Spec.TaskTemplate;
  if (ContainerSpec === undefined) return service;
  const TaskTemplate = {
    ...Spec.TaskTemplate,
    ContainerSpec: { ...ContainerSpec, Image: names.nameFor(ContainerSpec.Image) },
  };
  return { ...service, Spec: { ...Spec, TaskTemplate } };
}

/** An anonymous volume is migrated only together with a container that mounts it. */
function volumesFor(old: OldEngine, containers: readonly Container[]): MigrationPlan['volumes'] {
  const mounted = new Set(containers.flatMap(({ Mounts }) => Mounts.map(({ Name }) => Name)));
  return old.volumes
    .filter(({ Name, Driver }) => Driver === 'local' && (!/^[0-9a-f]{64}$/.test(Name) || mounted.has(Name)))
    .map(({ Name, Options, Labels, Mountpoint }) => ({
      Name,
      Options,
      Labels,
      Mountpoint,
      // A volume with a type or device refers to a share or directory that both engines can mount, so there is nothing
      // to copy.
      isCopied: Options?.['type'] === undefined && Options?.['device'] === undefined,
    }));
}

function networkBody(network: OldEngine['networks'][number]): NetworkBody {
  const { Name, Driver, Internal, Attachable, EnableIPv6, ConfigOnly, ConfigFrom, IPAM, Labels } = network;
  const common = { Name, Driver, Internal, Attachable, Labels: Labels ?? {} };
  const isOverlay = Driver === 'overlay';
  const Options = Object.fromEntries(
    Object.entries(network.Options ?? {}).filter(
      ([option]) =>
        // Omit the bridge name, because dockerd owns that device, and the VXLAN IDs, which dockerd allocated.
        option !== 'com.docker.network.bridge.name' &&
        !(isOverlay && (option === 'encrypted' || option.endsWith('.vxlanid_list'))),
    ),
  );
  if (isOverlay) return { ...common, Options };
  if (ConfigFrom?.Network) return { ...common, ConfigFrom };
  return { ...common, EnableIPv6, ConfigOnly, IPAM, Options };
}

function problemsOf(plan: MigrationPlan, request: MigrationRequest): string[] {
  const { old, new: target, made } = request;
  const problems: string[] = [];
  if (old.swarm !== undefined && !old.swarm.isManager)
    problems.push('dockerd is a Swarm worker, and only managers can list the services to migrate');
  if ((old.swarm?.nodes ?? 1) > 1)
    problems.push(
      `the Swarm has ${old.swarm!.nodes} nodes, but only a single-node Swarm can be migrated; create a cluster with "enxame up" and deploy your stack files there`,
    );
  if (old.mapsUsers)
    problems.push(
      'dockerd remaps user IDs (userns-remap or rootless), so the files in its volumes would have the wrong owners',
    );
  if (plan.services.length > 0 && target.clusterState === 'active' && !target.isManager)
    problems.push('this Enxame node is a worker: run this on a manager, or leave the cluster first');
  if (plan.services.length > 0 && target.nodes > 1)
    problems.push(
      `the Enxame cluster has ${target.nodes} nodes, but the volumes would exist only on this node: migrate before adding nodes`,
    );
  const names = [...old.services.map(({ Spec }) => Spec.Name), ...old.containers.map(nameOf)];
  for (const name of request.except.filter((one) => !names.includes(one)))
    problems.push(`--except ${name}: dockerd has no such service or container`);
  for (const { Spec } of plan.secrets.filter((secret) => !request.knownSecrets.has(secret.Spec.Name)))
    problems.push(
      `cannot read secret ${Spec.Name}: it is not mounted in a running container, and Swarm does not reveal secrets; add --secret ${Spec.Name}=FILE`,
    );
  const driven = new Map(old.volumes.map(({ Name, Driver }) => [Name, Driver]));
  for (const { Spec } of plan.services)
    for (const { Source = '' } of Spec.TaskTemplate.ContainerSpec?.Mounts ?? [])
      if ((driven.get(Source) ?? 'local') !== 'local')
        problems.push(
          `${Spec.Name} uses the volume plugin ${driven.get(Source)}, which is not installed in Enxame: add --except ${Spec.Name}`,
        );
  const planned: Record<Kind, string[]> = namesIn(plan);
  for (const kind of ['volumes', 'configs', 'secrets', 'services', 'containers'] as const)
    for (const name of planned[kind])
      if (target.taken[kind].includes(name) && !made[kind].includes(name))
        problems.push(
          `Enxame already has a different ${kind.slice(0, -1)} named ${name}: remove or rename one of them`,
        );
  if (plan.bytes > target.freeBytes)
    problems.push(
      `images and volumes need ${formatBytes(plan.bytes)}, but Enxame's disk has only ${formatBytes(target.freeBytes)} free`,
    );
  return problems;
}

export function namesIn(plan: MigrationPlan): Record<Kind, string[]> {
  const ofSpecs = (all: readonly { Spec: { Name: string } }[]): string[] => all.map(({ Spec }) => Spec.Name);
  return {
    volumes: plan.volumes.map(({ Name }) => Name),
    networks: plan.networks.map(({ Name }) => Name),
    configs: ofSpecs(plan.configs),
    secrets: ofSpecs(plan.secrets),
    services: ofSpecs(plan.services),
    containers: plan.containers.map(({ name }) => name),
  };
}
