/**
 * Builds the temporary job for `enxame run`: a copy of the service's task without its names, ports, routes, health
 * check and restarts. Pure.
 */
import { asTemplate } from '#libs/compose/changes';
import {
  EnxameError,
  hostConfigLabel,
  invalidArgument,
  isTerminal,
  runLabel,
  runTerminalLabel,
  serviceLabels,
  stackLabel,
  tokenStackLabel,
  type ClusterView,
  type ContainerSpec,
  type Mount,
  type NodeId,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { dataPlacementOf, heldSpecOf, isPerNode, stableVersion } from '#libs/orchestrator';
import { expandTemplate } from '#libs/template';
import type { RunCommandDto } from './commands.dto.js';
import { chooseTask } from './task-choice.js';

/** Leaves room for the suffix within the 63 characters of a service's name. */
const namePrefixLengthMax = 52;

/**
 * Chooses the last stable version, unless `latest` is set. A console or a migration must not run failed or unreleased
 * code against live data.
 */
export function versionToRun(
  service: Readonly<Service>,
  { latest }: Pick<RunCommandDto, 'latest'>,
): { service: Readonly<Service>; notice?: string } {
  // If no version is proven yet, fall back to the version that the unfinished update started from.
  const held = heldSpecOf(service);
  const stable = stableVersion(service) ?? (held && { spec: held, revisionId: service.previousRevisionId! });
  if (latest || stable === undefined || stable.revisionId === service.revisionId) return { service };
  return {
    service: { ...service, ...stable },
    notice: `Using the last version of ${service.spec.Name} that worked, because its latest update is not proven. To run that update, add --latest`,
  };
}

export function runSpecOf(
  view: ClusterView,
  service: Readonly<Service>,
  asked: RunCommandDto,
  randomId: string,
): ServiceSpec {
  const { Name: name, Labels: labels, TaskTemplate: template } = service.spec;
  const { ContainerSpec: container, Placement: placement, Resources: resources } = template;
  if (container === undefined) throw invalidArgument(`service ${name} runs a plugin, not a container`);
  requireOneServer(view, service, asked);
  const owners = Object.entries(labels ?? {}).filter(
    ([label]) => label === stackLabel || label === tokenStackLabel,
  );
  const marks = { [runLabel]: name, ...Object.fromEntries(owners) };
  const replica = chooseTask(view, service.id) ?? firstReplicaOf(service);
  const dataNode = hasData(container) ? dataNodeOf(view, replica) : undefined;
  return {
    Name: `${name.slice(0, namePrefixLengthMax)}-run-${randomId.slice(-6)}`,
    Labels: { ...marks, ...(isPerNode(service.spec) && { [serviceLabels.volumes.policy.name]: 'per-node' }) },
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    EndpointSpec: {},
    TaskTemplate: {
      ...template,
      ContainerSpec: containerOf(container, asked, marks, (text) => asReplica(text, service, replica.slot)),
      RestartPolicy: { Condition: 'none' },
      // The output is often a dump or a console session, which must not end up in logs.
      LogDriver: { Name: 'none' },
      Networks: template.Networks?.map(({ Aliases: _aliases, ...network }) => network),
      // Drop the CPU and memory reservations: a database's node rarely has room for them twice.
      Resources: {
        ...resources,
        Reservations: { GenericResources: resources?.Reservations?.GenericResources },
      },
      Placement: {
        ...placement,
        Constraints: [
          ...(placement?.Constraints ?? []),
          ...(dataNode === undefined ? [] : [`node.id==${dataNode}`]),
        ],
      },
    },
  };
}

/**
 * Throws if the run would start a second server on the same data. A database's lock file holds a process ID, which
 * means nothing in another container, so the second server would start and corrupt the data.
 */
function requireOneServer(
  view: ClusterView,
  { id, spec }: Readonly<Service>,
  { write, command, entrypoint }: RunCommandDto,
): void {
  if (!write || command.length > 0 || entrypoint) return;
  const container = spec.TaskTemplate.ContainerSpec;
  if (
    container &&
    hasData(container) &&
    view.tasksOfService(id).some(({ status }) => !isTerminal(status.state))
  )
    throw new EnxameError(
      'failed-precondition',
      `--write without a command would start a second ${spec.Name} on the same data, which can corrupt it. Give a command, or stop the service first`,
    );
}

function containerOf(
  { Hostname: _hostname, ...container }: ContainerSpec,
  { command, entrypoint, env = [], user, terminal, write }: RunCommandDto,
  marks: Record<string, string>,
  expand: (text: string) => string,
): ContainerSpec {
  const hostConfig = container.Labels?.[hostConfigLabel]?.trim();
  const replaced = new Set(env.map((each) => each.split('=')[0]));
  const mounts = container.Mounts?.map((mount) => expandedMount(mount, expand));
  return {
    ...container,
    ...(entrypoint !== undefined && { Command: [entrypoint] }),
    ...((command.length > 0 || entrypoint !== undefined) && { Args: command }),
    Env: [
      ...(container.Env ?? []).filter((each) => !replaced.has(each.split('=')[0])).map(expand),
      // The caller's values are text, not templates.
      ...env.map(asTemplate),
    ],
    User: user ?? container.User,
    // Omit the service's other labels, which could make a proxy route traffic to this container.
    Labels: {
      ...marks,
      ...(hostConfig && { [hostConfigLabel]: write ? hostConfig : readOnlyHostConfig(hostConfig) }),
      ...(terminal && { [runTerminalLabel]: `${terminal.rows}x${terminal.columns}` }),
    },
    Mounts: write ? mounts : mounts?.map(readOnly),
    Healthcheck: { Test: ['NONE'] },
    TTY: terminal !== undefined,
    OpenStdin: true,
    // Use an init, because as PID 1 most commands would ignore Ctrl-C and the stop signal. A custom command also gets
    // its own stop signal: the image's is meant for its server.
    Init: true,
    ...(command.length > 0 && { StopSignal: terminal ? 'SIGHUP' : 'SIGTERM' }),
  };
}

function isLasting({ Type, Source, VolumeOptions }: Mount): boolean {
  return (
    Type !== 'tmpfs' &&
    Type !== 'image' &&
    Boolean(Source || VolumeOptions?.DriverConfig?.Options?.['device'])
  );
}

function hasData({ Mounts, Labels }: ContainerSpec): boolean {
  return Mounts?.some(isLasting) || /"(Binds|Mounts|VolumesFrom)"/.test(Labels?.[hostConfigLabel] ?? '');
}

function readOnly(mount: Mount): Mount {
  return isLasting(mount) ? { ...mount, ReadOnly: true } : mount;
}

function readOnlyHostConfig(text: string): string {
  const withMode = (entry: string, modeAt: number): string => {
    const parts = entry.split(':');
    const others = parts[modeAt]?.split(',').filter((mode) => mode !== 'rw' && mode !== 'ro') ?? [];
    return parts.length < modeAt ? entry : [...parts.slice(0, modeAt), ['ro', ...others].join()].join(':');
  };
  try {
    const config = JSON.parse(text) as { Binds?: string[]; Mounts?: Mount[]; VolumesFrom?: string[] };
    return JSON.stringify({
      ...config,
      Binds: config.Binds?.map((entry) => withMode(entry, 2)),
      VolumesFrom: config.VolumesFrom?.map((entry) => withMode(entry, 1)),
      Mounts: config.Mounts?.map(readOnly),
    });
  } catch {
    throw invalidArgument(`the service's label ${hostConfigLabel} is not a valid HostConfig`);
  }
}

function expandedMount(original: Mount, expand: (text: string) => string): Mount {
  const mount = structuredClone(original);
  mount.Source &&= expand(mount.Source);
  mount.Target = expand(mount.Target);
  const options = mount.VolumeOptions?.DriverConfig?.Options ?? {};
  for (const [name, value] of Object.entries(options)) options[name] = expand(value);
  return mount;
}

/**
 * Expands `{{.Task.Slot}}` and the `{{.Service.*}}` placeholders for the service's replica instead of the job. The node
 * expands the other placeholders.
 */
function asReplica(text: string, { id, spec }: Readonly<Service>, slot: number): string {
  if (!text.includes('{{') || !/\.(Service|Task\.Slot)/.test(text)) return text;
  // The node reads the result as a template again, so its placeholders are marked, and all other braces are escaped.
  const later = (name: string): string => `\0${name}\0`;
  return expandTemplate(text, {
    service: { id, name: spec.Name, labels: spec.Labels ?? {} },
    task: {
      id: later('.Task.ID'),
      name: later('.Task.Name'),
      slot: slot === 0 ? later('.Node.ID') : String(slot),
    },
    node: {
      id: later('.Node.ID'),
      hostname: later('.Node.Hostname'),
      os: later('.Node.Platform.OS'),
      architecture: later('.Node.Platform.Architecture'),
    },
  })
    .split('\0')
    .map((part, at) => (at % 2 === 1 ? `{{${part}}}` : asTemplate(part)))
    .join('');
}

/** The task that a sleeping, scheduled or stopped service would get. */
function firstReplicaOf({ id: serviceId, revisionId, spec }: Readonly<Service>): Task {
  return {
    id: '' as Task['id'],
    serviceId,
    revisionId,
    slot: spec.Mode?.Replicated === undefined ? 0 : 1,
    cause: 'create',
    networks: [],
    desiredState: 'running',
    status: { state: 'new', atMs: 0, message: '' },
    version: 0,
    createdAtMs: 0,
    updatedAtMs: 0,
  };
}

/**
 * Returns the node that has the replica's data. If the data is not pinned, a run on any other node would find an empty
 * directory.
 */
function dataNodeOf(view: ClusterView, replica: Readonly<Task>): NodeId | undefined {
  if (replica.nodeId !== undefined) return replica.nodeId;
  const placement = dataPlacementOf(view, replica);
  if (placement !== undefined && placement.newHome === undefined && placement.nodeIds.length === 0)
    throw new EnxameError(
      'failed-precondition',
      `the service's data is not available: ${placement.waitsFor}`,
    );
  const earlier = view
    .tasksOfService(replica.serviceId)
    .filter(({ status }) => status.container !== undefined);
  return placement?.nodeIds[0] ?? earlier.sort((a, b) => b.createdAtMs - a.createdAtMs)[0]?.nodeId;
}
