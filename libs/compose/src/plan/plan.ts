/** Compares a stack with the cluster. The same plan feeds `--dry-run`, the question to the user and the deployment. */
import {
  formerName,
  parkedLabel,
  hookNameOf,
  bridgeNetwork,
  hostNetwork,
  isJob,
  plainVolumeLabel,
  routeSecretsOf,
  serviceLabels,
} from '#libs/model';
import { type ContainerSpec, type Mount, type NetworkSpec, type ServiceSpec } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { ComposeError, type Warning } from '../contract.js';
import { compact } from '../convert/field.js';
import { imageLabel, stackLabel, type PayloadKind, type ResourceKind, type Stack } from '../convert/stack.js';
import type { StackPayload } from '../convert/stack.js';
import { publishedPortsOf } from './changes.js';
import { hasFailed, isActive, isRunComplete, tasksOfRun } from './cluster.js';
import type { ClusterState, LiveNetwork, LivePayload, LiveService } from './cluster.js';
import { isBackedUp } from './consequences.js';
import {
  claimsVolume,
  findTakeover,
  planData,
  refuseSplitTakeover,
  withHandovers,
  type DataPlan,
  type Takeover,
} from './data.js';
import { differences, type Names } from './differences.js';
import { chooseImage, pinnedImageOf, type ImageChoice, type Images } from './images.js';
import type { ServicePlan } from './service-plan.js';
import { withoutPrivatePorts } from './open-ports.js';
import { refuseBlanking } from './unset-variables.js';

export interface Plan {
  services: ServicePlan[];
  /** The networks to create. Existing networks never change. */
  networks: Stack['networks'];
  /** The secrets and configs to create, or to update if `live` is set. */
  payloads: { payload: StackPayload; live: LivePayload | undefined }[];
  /** Parts of the stack that are no longer in the project, in the order of their removal. */
  leftovers: Leftover[];
  /** The specs of the services among `leftovers`. */
  departed: ServiceSpec[];
  /** Stopped services that keep the anonymous volumes of another mode. The deployment's success removes them. */
  formerModes: string[];
  data: DataPlan[];
  warnings: Warning[];
}

export interface Leftover {
  kind: ResourceKind | 'service';
  name: string;
  id: string;
  /** A service whose port or data the project now gives to another one, as after renaming it. It is removed first. */
  isInTheWay?: boolean;
  takeover?: Takeover;
  /** A service whose volumes are backed up on a schedule. */
  isBackedUp?: boolean;
  /** A job or scheduled service that is at work now. */
  hasOpenRun?: boolean;
}

/** Throws `ComposeError` if the project needs something that the cluster lacks. */
export function planStack(stack: Stack, cluster: ClusterState, images: Images): Plan {
  const networks = new Map(cluster.networks.map((network) => [network.Name, network]));
  const payloads = new Map(
    cluster.payloads.map((payload) => [`${payload.kind} ${payload.Spec.Name}`, payload]),
  );
  const services = new Map(cluster.services.map((service) => [service.Spec.Name, service]));
  for (const { kind, name, at } of stack.externals) {
    const exists =
      kind === 'network'
        ? networks.has(name) || name === hostNetwork || name === bridgeNetwork
        : payloads.has(`${kind} ${name}`);
    const command =
      kind === 'network' ? `docker network create -d overlay ${name}` : `docker ${kind} create ${name} FILE`;
    if (!exists)
      throw new ComposeError(
        at,
        `the external ${kind} ${name} does not exist in the cluster. Create it: ${command}`,
      );
  }
  for (const { at, spec } of stack.networks)
    if (networks.has(spec.Name) && !isSameNetwork(spec, networks.get(spec.Name)!))
      throw new ComposeError(
        at,
        `network ${spec.Name} already exists with different settings, and a network cannot be changed. Give it another "name" in the Compose file`,
      );
  const names: Names = {
    networks: new Map(cluster.networks.map(({ Id, Name }) => [Id, Name])),
    payloads: new Map(
      stack.payloads.map(({ kind, title, spec }) => [`${kind} ${spec.Name}`, `${kind} ${title}`]),
    ),
  };
  const idOf = (kind: PayloadKind, name = ''): string | undefined => {
    const live = payloads.get(`${kind} ${name}`);
    return live?.isOutdated ? undefined : live?.ID;
  };
  const [running, portWarnings] = [cluster.services.map(({ Spec }) => Spec), [] as Warning[]];
  const planned = stack.services.map((service) => {
    const live = services.get(service.spec.Name);
    const image = chooseImage(service, live, cluster.services, images);
    const published = withoutPrivatePorts(service, running);
    portWarnings.push(...published.warnings);
    const wanted = wantedSpec(published.spec, live?.Spec, image, idOf);
    const pinned = live && pinnedImageOf(service, live);
    const keepsImage = pinned !== undefined && images.unmoved?.has(pinned) === true;
    const spec = live && keepsImage ? withPinKept(wanted, live.Spec, names) : wanted;
    return {
      service,
      live,
      needsBuild: image.needsBuild ?? false,
      keepsImage,
      ...compare(spec, live, cluster, names),
    };
  });
  const changedPayloads = stack.payloads
    .map((payload) => ({ payload, live: payloads.get(`${payload.kind} ${payload.spec.Name}`) }))
    .filter(({ payload, live }) => live === undefined || needsUpdate(payload, live, stack));
  refuseBlanking(planned, changedPayloads);
  const leftovers = leftoversOf(stack, planned, cluster);
  for (const { takeover } of leftovers) if (takeover) refuseSplitTakeover(takeover, cluster);
  const departed = cluster.services.filter(({ ID }) => leftovers.some(({ id }) => id === ID));
  return {
    services: withHandovers(planned),
    networks: stack.networks.filter(({ spec }) => !networks.has(spec.Name)),
    payloads: changedPayloads,
    leftovers,
    departed: departed.map(({ Spec }) => Spec),
    formerModes: planned
      .map(({ spec }) => formerName(spec.Name, spec.Mode?.Global ? 'replicated' : 'global'))
      .filter((name) =>
        cluster.services.some(({ Spec }) => Spec.Name === name && Spec.Labels?.[parkedLabel]),
      ),
    data: planData(planned, departed, cluster),
    warnings: portWarnings,
  };
}

/**
 * Completes the file's spec with the image, the IDs of secrets and configs, and the fields of a running service that
 * the cluster controls.
 */
function wantedSpec(
  spec: ServiceSpec,
  live: ServiceSpec | undefined,
  { image, platforms, label }: ImageChoice,
  idOf: (kind: PayloadKind, name?: string) => string | undefined,
): ServiceSpec {
  const { TaskTemplate: template } = spec;
  const container = template.ContainerSpec as ContainerSpec;
  const isAutoscaled =
    serviceLabels.scale.range.isSetOn(spec) && spec.Mode?.Replicated && live?.Mode?.Replicated;
  // Keep this label from the live service. A manager adds it when the deploying token is limited to some stacks.
  const { name: limited } = serviceLabels.http.limitedMiddlewares;
  const added = live?.Labels?.[limited];
  return {
    ...spec,
    Labels: {
      ...(added !== undefined && { [limited]: added }),
      ...spec.Labels,
      ...(label && { [serviceLabels.compose.build.name]: label }),
    },
    Mode: isAutoscaled ? live.Mode : spec.Mode,
    TaskTemplate: {
      ...template,
      ContainerSpec: compact({
        ...container,
        Image: image,
        Mounts: container.Mounts?.map((mount) => withPlainLabel(mount, live)),
        Secrets: container.Secrets?.map((each) =>
          compact({ ...each, SecretID: idOf('secret', each.SecretName) }),
        ),
        Configs: container.Configs?.map((each) =>
          compact({ ...each, ConfigID: idOf('config', each.ConfigName) }),
        ),
      }),
      Placement: compact({ Platforms: platforms, ...template.Placement }),
      ForceUpdate: live?.TaskTemplate.ForceUpdate ?? 0,
    },
  };
}

/** Dropping an undo's digest replaces the tasks, so the digest stays until something else replaces them. */
function withPinKept(spec: ServiceSpec, live: ServiceSpec, names: Names): ServiceSpec {
  const { TaskTemplate: template } = spec;
  const Image = live.TaskTemplate.ContainerSpec!.Image!;
  const kept = {
    ...spec,
    Labels: { ...spec.Labels, [imageLabel]: Image },
    TaskTemplate: { ...template, ContainerSpec: { ...template.ContainerSpec, Image } },
  };
  return differences({ ...kept, TaskTemplate: live.TaskTemplate }, kept, names).length === 0 ? kept : spec;
}

/**
 * Copies `plainVolumeLabel` from the live mount. A manager adds that label to the volumes that a deployer's token
 * mounts, so without the copy every plan would show a change.
 */
function withPlainLabel(mount: Mount, live: ServiceSpec | undefined): Mount {
  const { VolumeOptions: options } = mount;
  const before = live?.TaskTemplate.ContainerSpec?.Mounts?.find(({ Source }) => Source === mount.Source);
  const value = before?.VolumeOptions?.Labels?.[plainVolumeLabel];
  if (value === undefined || !isDeepStrictEqual(options?.DriverConfig, before?.VolumeOptions?.DriverConfig))
    return mount;
  return {
    ...mount,
    VolumeOptions: { ...options, Labels: { ...options?.Labels, [plainVolumeLabel]: value } },
  };
}

function compare(
  spec: ServiceSpec,
  live: LiveService | undefined,
  cluster: ClusterState,
  names: Names,
): Pick<ServicePlan, 'action' | 'spec' | 'differences'> {
  if (live === undefined) return { action: 'create', spec, differences: [] };
  const found = differences(live.Spec, spec, names);
  if (found.some(({ field }) => field === 'mode')) return { action: 'recreate', spec, differences: found };
  // Keep the live template if it is equivalent. Other clients spell the same template differently, and managers would
  // treat that as a change.
  const kept = { ...spec, TaskTemplate: live.Spec.TaskTemplate };
  const sent = differences(kept, spec, names).length === 0 ? kept : spec;
  const action = found.length > 0 ? 'update' : needsRetry(live, cluster) ? 'retry' : 'unchanged';
  return { action, spec: sent, differences: found };
}

function needsRetry(live: LiveService, cluster: ClusterState): boolean {
  if (live.isScheduled) return false;
  if (!isJob(live.Spec))
    return (
      live.isStopped === true ||
      live.UpdateStatus?.State === 'paused' ||
      live.UpdateStatus?.State === 'rollback_paused'
    );
  const run = tasksOfRun(live, cluster.tasks);
  return (live.isStopped === true || run.some(hasFailed)) && !run.some(isActive) && !isRunComplete(live, run);
}

function needsUpdate({ kind, at, spec }: StackPayload, live: LivePayload, stack: Stack): boolean {
  if (live.Spec.Labels?.[stackLabel] === stack.name)
    return live.isOutdated || !isDeepStrictEqual(live.Spec.Labels, spec.Labels);
  if (!live.isOutdated) return false;
  throw new ComposeError(
    at,
    `${kind} ${spec.Name} already exists with different content and is not part of this stack. Rename the ${kind} in the Compose file, or mark it as external`,
  );
}

function isSameNetwork(spec: NetworkSpec, live: LiveNetwork): boolean {
  const flags = ['Internal', 'Attachable', 'EnableIPv6'] as const;
  return (
    spec.Driver === live.Driver &&
    flags.every((flag) => (spec[flag] ?? false) === live[flag]) &&
    Object.entries(spec.Options ?? {}).every(([name, value]) => live.Options[name] === value) &&
    (spec.IPAM?.Config ?? []).every(
      ({ Subnet }) => !Subnet || live.IPAM.Config?.some((each) => each.Subnet === Subnet),
    )
  );
}

function leftoversOf(stack: Stack, planned: readonly ServicePlan[], cluster: ClusterState): Leftover[] {
  const wanted = new Set(stack.services.map(({ spec }) => spec.Name));
  const isInactive = ({ Spec: { Name: name } }: LiveService): boolean =>
    stack.inactive.some((each) => name === each || name.startsWith(hookNameOf(each)));
  const ports = new Set(planned.flatMap(({ spec }) => publishedPortsOf(spec)));
  const inUse = new Set(resourcesOf(stack));
  const staying = [
    ...stack.services.map(({ spec }) => spec),
    ...cluster.services.filter(isInactive).map(({ Spec }) => Spec),
  ];
  for (const name of staying.flatMap(routeSecretsOf)) inUse.add(`secret ${name}`);
  for (const { Spec } of cluster.services.filter(isInactive)) {
    const { Networks = [], ContainerSpec: container } = Spec.TaskTemplate;
    for (const { Target } of Networks)
      inUse.add(`network ${cluster.networks.find(({ Id }) => Id === Target)?.Name}`);
    for (const { SecretName } of container?.Secrets ?? []) inUse.add(`secret ${SecretName}`);
    for (const { ConfigName } of container?.Configs ?? []) inUse.add(`config ${ConfigName}`);
  }
  const resources = [
    ...cluster.payloads.map(({ kind, ID, Spec }) => ({ kind, id: ID, name: Spec.Name, labels: Spec.Labels })),
    ...cluster.networks.map(({ Id, Name, Labels }) => ({
      kind: 'network' as const,
      id: Id,
      name: Name,
      labels: Labels,
    })),
  ];
  const isFormerMode = ({ Name, Labels, Mode }: ServiceSpec): boolean =>
    Labels?.[parkedLabel] !== undefined &&
    planned.some(({ spec }) => Name === formerName(spec.Name, Mode?.Global ? 'global' : 'replicated'));
  return [
    ...cluster.services
      .filter((live) => !wanted.has(live.Spec.Name) && !isInactive(live) && !isFormerMode(live.Spec))
      .map((live): Leftover => {
        const takeover = findTakeover(live, planned, cluster);
        const isInTheWay =
          takeover !== undefined ||
          planned.some((each) =>
            claimsVolume({ before: each.live?.Spec, after: each.spec }, { before: live.Spec }),
          ) ||
          publishedPortsOf(live.Spec).some((port) => ports.has(port));
        const { ID: id, Spec: spec } = live;
        return compact({
          kind: 'service',
          name: spec.Name,
          id,
          isInTheWay,
          takeover,
          isBackedUp: isBackedUp(spec) || undefined,
          hasOpenRun:
            ((live.isScheduled || isJob(spec)) &&
              cluster.tasks.some((task) => task.ServiceID === id && isActive(task))) ||
            undefined,
        });
      }),
    ...resources
      .filter(
        ({ kind, name, labels }) => labels?.[stackLabel] === stack.name && !inUse.has(`${kind} ${name}`),
      )
      .map(({ kind, name, id }) => ({ kind, name, id })),
  ];
}

/** Whether a service is unchanged, ignoring its status and the autoscaler's changes. */
function isSameService(before: LiveService | undefined, after: LiveService | undefined): boolean {
  const essence = (live: LiveService | undefined): unknown =>
    live && [
      live.ID,
      serviceLabels.scale.range.isSetOn(live.Spec) ? { ...live.Spec, Mode: undefined } : live.Spec,
    ];
  return isDeepStrictEqual(essence(before), essence(after));
}

/** Returns the first part of the stack that changed between two reads of the cluster, such as `service shop_web`. */
export function changeBetween(stack: Stack, before: ClusterState, after: ClusterState): string | undefined {
  const servicesIn = ({ services }: ClusterState) => new Map(services.map((each) => [each.Spec.Name, each]));
  const [old, next] = [servicesIn(before), servicesIn(after)];
  const service = [...old.keys(), ...next.keys()].find(
    (name) => !isSameService(old.get(name), next.get(name)),
  );
  if (service !== undefined) return `service ${service}`;
  const idsIn = ({ networks, payloads }: ClusterState) =>
    new Map<string, string>([
      ...networks.map(({ Name, Id }) => [`network ${Name}`, Id] as const),
      ...payloads.map(({ kind, Spec, ID }) => [`${kind} ${Spec.Name}`, ID] as const),
    ]);
  const [oldIds, nextIds] = [idsIn(before), idsIn(after)];
  return resourcesOf(stack).find((name) => oldIds.get(name) !== nextIds.get(name));
}

/** Returns each resource as `KIND NAME`. */
function resourcesOf({ networks, payloads, externals }: Stack): string[] {
  return [
    ...networks.map(({ spec }) => `network ${spec.Name}`),
    ...payloads.map(({ kind, spec }) => `${kind} ${spec.Name}`),
    ...externals.map(({ kind, name }) => `${kind} ${name}`),
  ];
}
