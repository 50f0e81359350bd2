/**
 * Converts a task into the request that `docker run` would send for the same container, so that the same code creates
 * both. Features that only services have (secrets, overlay addresses, draining) are handled by the task.
 */
import {
  EnxameError,
  genericResourceVariables,
  hostConfigLabel,
  hostNetwork,
  isCommandRun,
  isHookVariable,
  nanosecondsPerMillisecond,
  parseDeviceName,
  runTerminalLabel,
  serviceStackLabel,
  settingsOf,
  stackLabel,
  stopGracePeriodDefault,
  taskNameOf,
  type ContainerSpec,
  type Mount,
  type NodeId,
  type RevisionItem,
  type TaskItem,
  type TaskSpec,
} from '#libs/model';
import { expandTemplate, type TemplateContext } from '#libs/template';
import type { ContainerCreateDto, HostConfigDto } from '../engine/containers/request/create-body.dto.js';
import { memoryBytesMin } from '../engine/containers/request/resources.js';
import { withLabel } from './host-config-label.js';

export interface TaskNode {
  id: NodeId;
  hostname: string;
  os: string;
  architecture: string;
  cpus: number;
}

export interface TaskOnNode {
  task: TaskItem;
  revision: RevisionItem;
  node: TaskNode;
  defaultLogDriver?: TaskSpec['LogDriver'];
  /** The cluster is a rehearsal, so the task's log must stay on the node. */
  blocksOutside?: boolean;
}

/** Returns the task's container spec. Throws `not-implemented` for an unsupported task runtime. */
export function containerSpecOf(revision: RevisionItem): ContainerSpec {
  const { ContainerSpec: spec, Runtime } = revision.taskTemplate;
  if (!spec || (Runtime && Runtime !== 'container')) {
    throw new EnxameError(
      'not-implemented',
      Runtime && Runtime !== 'container'
        ? `task runtime ${Runtime} is not supported`
        : 'internal error: the task has no ContainerSpec',
    );
  }
  return spec;
}

export function contextOf({ task, revision, node }: TaskOnNode): TemplateContext {
  return {
    service: { id: task.serviceId, name: revision.serviceName, labels: revision.serviceLabels },
    node,
    task: {
      id: task.id,
      name: taskNameOf(revision.serviceName, { ...task, nodeId: node.id }),
      slot: task.slot === 0 ? node.id : String(task.slot),
    },
  };
}

export function stopGraceMsOf(revision: RevisionItem): number {
  const grace = revision.taskTemplate.ContainerSpec?.StopGracePeriod ?? stopGracePeriodDefault;
  return Math.round(grace / nanosecondsPerMillisecond);
}

/**
 * Returns the body of `POST /containers/create`. Throws an EnxameError whose message is meant for the task's status.
 */
export function createRequestOf(place: TaskOnNode): ContainerCreateDto {
  const { revision, node } = place;
  const spec = containerSpecOf(revision);
  const context = contextOf(place);
  const expand = (text: string): string => expandTemplate(text, context);
  const isOnHost = revision.taskTemplate.Networks?.some(({ Target }) => Target === hostNetwork) ?? false;
  const [rows, columns] = spec.Labels?.[runTerminalLabel]?.split('x').map(Number) ?? [];
  return {
    Image: spec.Image,
    ...programOf(spec),
    Env: [
      ...(spec.Env ?? []).filter((each) => !isHookVariable(each)).map(expand),
      ...genericResourceVariables(place.task.genericResources ?? {}),
    ],
    WorkingDir: spec.Dir,
    User: spec.User,
    Hostname: expand(spec.Hostname || (isOnHost ? node.hostname : '')),
    Labels: labelsOf(place, context.task.name),
    Tty: spec.TTY,
    OpenStdin: spec.OpenStdin,
    ...(isCommandRun(spec) && { StdinOnce: true }),
    StopSignal: spec.StopSignal,
    StopTimeout: Math.ceil(stopGraceMsOf(revision) / 1_000),
    Healthcheck: spec.Healthcheck,
    HostConfig: {
      ...hostConfigOf(place, spec, expand),
      ...(isOnHost ? { NetworkMode: 'host' } : {}),
      ...(rows && columns ? { ConsoleSize: [rows, columns] } : {}),
    },
  };
}

/**
 * A service's command replaces the image's entrypoint and command. A single empty string only clears the entrypoint.
 */
function programOf({
  Command: command,
  Args,
}: ContainerSpec): Pick<ContainerCreateDto, 'Entrypoint' | 'Cmd'> {
  if (!command?.length) return { Cmd: Args };
  return {
    Entrypoint: command.length === 1 && command[0] === '' && !Args?.length ? [] : command,
    Cmd: Args ?? [],
  };
}

function labelsOf({ task, revision, node }: TaskOnNode, taskName: string): Record<string, string> {
  const own = revision.taskTemplate.ContainerSpec?.Labels;
  const stack = revision.serviceLabels[stackLabel];
  return {
    ...own,
    // Record the service's stack, which decides which tokens may read the log after the service is removed.
    ...((own?.[serviceStackLabel] ?? own?.[stackLabel]) !== stack && { [serviceStackLabel]: stack ?? '' }),
    'com.docker.swarm.node.id': node.id,
    'com.docker.swarm.service.id': task.serviceId,
    'com.docker.swarm.service.name': revision.serviceName,
    'com.docker.swarm.task': '',
    'com.docker.swarm.task.id': task.id,
    'com.docker.swarm.task.name': taskName,
  };
}

function hostConfigOf(
  { task, revision, node, defaultLogDriver, blocksOutside }: TaskOnNode,
  spec: ContainerSpec,
  expand: (text: string) => string,
): HostConfigDto {
  const { LogDriver: ownLog, Resources: resources } = revision.taskTemplate;
  const log = ownLog?.Name || Object.keys(ownLog?.Options ?? {}).length > 0 ? ownLog : defaultLogDriver;
  const { MemoryBytes: memory = 0, NanoCPUs: cpus = 0, Pids: pids = 0 } = resources?.Limits ?? {};
  const own: HostConfigDto = {
    // A service spec applies to all nodes, so a limit that this node cannot apply is clamped to the nearest valid
    // value.
    ...(memory > 0 ? memoryOf(Math.max(memory, memoryBytesMin), resources?.SwapBytes) : {}),
    ...(resources?.MemorySwappiness === undefined ? {} : { MemorySwappiness: resources.MemorySwappiness }),
    ...(cpus > 0 ? { NanoCpus: Math.min(cpus, node.cpus * 1e9) } : {}),
    ...(pids > 0 ? { PidsLimit: pids } : {}),
    Mounts: (spec.Mounts ?? []).map((mount) => expandedMount(mount, expand)),
    GroupAdd: spec.Groups,
    ReadonlyRootfs: spec.ReadOnly,
    Isolation: spec.Isolation,
    Init: spec.Init,
    OomScoreAdj: spec.OomScoreAdj,
    Ulimits: spec.Ulimits,
    Sysctls: spec.Sysctls,
    CapAdd: spec.CapabilityAdd,
    CapDrop: spec.CapabilityDrop,
    Dns: spec.DNSConfig?.Nameservers,
    DnsSearch: spec.DNSConfig?.Search,
    DnsOptions: spec.DNSConfig?.Options,
    ExtraHosts: [...(spec.Hosts ?? []).flatMap(extraHostsOf), ...ownHostsOf(task, revision)],
    ...reservedGpusOf(task),
    LogConfig: { Type: log?.Name, Config: log?.Options },
    SecurityOpt: securityOptionsOf(spec),
  };
  const whole = withLabel(own, spec.Labels?.[hostConfigLabel]);
  // An empty type counts as sending, because the node's default driver would apply.
  const maySend = !['json-file', 'local', 'none'].includes(whole.LogConfig?.Type ?? '');
  return blocksOutside && maySend ? { ...whole, LogConfig: { Type: 'json-file' } } : whole;
}

/**
 * Maps the service's own names to the task's addresses, because the virtual IP has no task until this one is healthy,
 * and no program can listen on it.
 */
function ownHostsOf({ networks }: TaskItem, { serviceLabels: Labels }: RevisionItem): string[] {
  const { ownNames = [] } = settingsOf({ Labels }).compose;
  return ownNames.flatMap((name) => networks.map(({ address }) => `${name}:${address}`));
}

/**
 * Attaches the task's reserved GPUs. Other reserved devices are not attached, because any deployer may reserve them.
 */
function reservedGpusOf({ genericResources }: TaskItem): HostConfigDto {
  const DeviceIDs = [genericResources?.['gpu']]
    .flat()
    .filter((unit): unit is string => parseDeviceName(String(unit)) !== undefined);
  return DeviceIDs.length > 0 ? { DeviceRequests: [{ Driver: 'cdi', DeviceIDs }] } : {};
}

/** A service's limit is for swap alone, whereas a container's is for memory plus swap. -1 means unlimited in both. */
function memoryOf(bytes: number, swapBytes: number | undefined): HostConfigDto {
  if (swapBytes === undefined) return { Memory: bytes };
  return { Memory: bytes, MemorySwap: swapBytes < 0 ? -1 : bytes + swapBytes };
}

/** Converts a line of /etc/hosts, `ADDRESS NAME...`, to `--add-host` entries. */
function extraHostsOf(line: string): string[] {
  const [address = '', ...names] = line.trim().split(/\s+/);
  return names.map((name) => `${name}:${address}`);
}

function expandedMount(mount: Mount, expand: (text: string) => string): Mount {
  const expandAll = (map: Record<string, string> | null | undefined): Record<string, string> =>
    Object.fromEntries(Object.entries(map ?? {}).map(([name, value]) => [name, expand(value)]));
  const { VolumeOptions: options } = mount;
  const driver = options?.DriverConfig;
  return {
    ...mount,
    Source: expand(mount.Source ?? ''),
    Target: expand(mount.Target),
    ...(options && {
      VolumeOptions: {
        ...options,
        Labels: expandAll(options.Labels),
        ...(driver && { DriverConfig: { ...driver, Options: expandAll(driver.Options) } }),
      },
    }),
  };
}

function securityOptionsOf({ Privileges: privileges }: ContainerSpec): string[] {
  const { Seccomp: seccomp, AppArmor: appArmor, SELinuxContext: label } = privileges ?? {};
  return [
    ...(privileges?.NoNewPrivileges ? ['no-new-privileges'] : []),
    ...(seccomp?.Mode === 'unconfined' ? ['seccomp=unconfined'] : []),
    ...(seccomp?.Mode === 'custom'
      ? [`seccomp=${Buffer.from(seccomp.Profile ?? '', 'base64').toString('utf8')}`]
      : []),
    ...(appArmor?.Mode === 'disabled' ? ['apparmor=unconfined'] : []),
    ...(label?.Disable ? ['label=disable'] : []),
    ...(['User', 'Role', 'Type', 'Level'] as const).flatMap((name) =>
      label?.[name] ? [`label=${name.toLowerCase()}:${label[name]}`] : [],
    ),
  ];
}
