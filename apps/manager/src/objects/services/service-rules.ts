/**
 * Validates a service spec beyond the types of its fields. Pure: the view says which names and ports are taken. Every
 * error names the field and the rule. Docker features that this version lacks are rejected as `not-implemented`. Checks
 * that SwarmKit's managers leave to the node are left to it here too: the node rejects the tasks with a reason, and the
 * stack's other services still start.
 * Source: SwarmKit `manager/controlapi/service.go`.
 */
import { parseReference } from '#libs/images/reference';
import {
  constraintWarning,
  describeError,
  EnxameError,
  hooksIn,
  invalidArgument,
  isJob,
  memoryLimitMin,
  nanoCpusMin,
  parseConstraint,
  serviceNameLengthMax,
  serviceNamePattern,
  type ClusterView,
  type ContainerSpec,
  type HealthConfig,
  type Objections,
  type Placement,
  type ResourceRequirements,
  type RuleInput,
  type ServiceSpec,
  type TaskSpec,
} from '#libs/model';
import { findPortConflict, ingressNetwork, isOnEveryNode } from '#libs/network';
import { checkTemplate } from '#libs/template';
import { checkMounts } from './mount-rules.js';
import { pluginRuntime } from './plugin-spec.js';
import { checkPayloadReferences } from './payload-references.js';

/** A spec must fit into a Raft entry and an assignment with room to spare. */
const specBytesMax = 1024 * 1024;
const healthDurationMin = 1_000_000;

/** Fields that a client may send, but that the stored spec does not have. */
type UncheckedTask = TaskSpec & {
  NetworkAttachmentSpec?: unknown;
};

export function checkServiceSpec(view: ClusterView, spec: ServiceSpec, serviceId?: string): void {
  if (JSON.stringify(spec).length > specBytesMax) {
    throw invalidArgument(`the service spec is larger than ${specBytesMax} bytes`);
  }
  checkName(spec.Name);
  checkMode(spec);
  checkTask(spec.TaskTemplate);
  checkPayloadReferences(view, spec.TaskTemplate.ContainerSpec ?? {});
  checkEndpoint(spec);
  if (isOnEveryNode(spec) && ingressNetwork(view) === undefined) {
    throw new EnxameError(
      'failed-precondition',
      'rpc error: code = FailedPrecondition desc = service needs ingress network, but no ingress network is present',
    );
  }
  const conflict = findPortConflict(view, { spec, id: serviceId });
  if (conflict !== undefined) throw invalidArgument(conflict);
}

function checkName(name: string): void {
  if (name.length > serviceNameLengthMax) {
    throw invalidArgument(`invalid Name: name must be ${serviceNameLengthMax} characters or fewer`);
  }
  if (!serviceNamePattern.test(name)) {
    throw invalidArgument(
      'invalid Name: name must be valid as a DNS name component (letters, digits, and - or _ between them)',
    );
  }
}

function checkMode(spec: ServiceSpec): void {
  const modes = Object.keys(spec.Mode ?? {});
  if (modes.length > 1)
    throw invalidArgument(`invalid Mode: must specify only one service mode, not ${modes.join(' and ')}`);
  if (isJob(spec) && spec.UpdateConfig !== undefined) {
    throw invalidArgument(
      'invalid UpdateConfig: a job cannot have rolling update settings, because every update runs the job again',
    );
  }
}

export function checkTask(task: UncheckedTask): void {
  if (task.NetworkAttachmentSpec !== undefined) {
    throw missing('a network attachment (TaskTemplate.NetworkAttachmentSpec)');
  }
  checkResources(task.Resources ?? {});
  checkPlacement(task.Placement ?? {});
  if (task.Runtime === pluginRuntime) return;
  if ((task.Runtime ?? '') !== '' && task.Runtime !== 'container') {
    throw missing(`the runtime ${task.Runtime} (TaskTemplate.Runtime)`);
  }
  if (task.ContainerSpec === undefined) {
    throw invalidArgument('invalid TaskTemplate: missing container spec (TaskTemplate.ContainerSpec)');
  }
  checkContainer(task.ContainerSpec);
}

function checkContainer(container: NonNullable<TaskSpec['ContainerSpec']>): void {
  const at = 'TaskTemplate.ContainerSpec';
  if ((container.Image ?? '') === '')
    throw invalidArgument(`invalid ${at}.Image: image reference must be provided`);
  try {
    parseReference(container.Image);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw invalidArgument(`invalid ${at}.Image: "${container.Image}" is not a valid repository/tag: ${why}`);
  }
  const privileges: Record<string, unknown> = { ...container.Privileges };
  if (privileges['CredentialSpec'] !== undefined) throw missing(`${at}.Privileges.CredentialSpec`);
  if (container.Privileges?.Seccomp?.Mode === 'custom' && !container.Privileges.Seccomp.Profile) {
    throw invalidArgument(
      `invalid ${at}.Privileges.Seccomp.Profile: the seccomp mode "custom" requires a profile`,
    );
  }
  checkTemplates(container);
  for (const stage of ['postStart', 'preStop'] as const) hooksIn(container.Env, stage);
  checkHealth(container.Healthcheck ?? {});
  checkMounts(container.Mounts ?? []);
}

/** Rejects a typo in a placeholder when the spec is submitted, instead of letting every task fail. */
function checkTemplates({ Env = [], Hostname = '', Mounts = [] }: ContainerSpec): void {
  const texts: [string, string][] = [
    ['Hostname', Hostname],
    ...(Env ?? []).map((text, index): [string, string] => [`Env[${index}]`, text]),
    ...(Mounts ?? []).map(({ Source = '' }, index): [string, string] => [`Mounts[${index}].Source`, Source]),
  ];
  for (const [field, text] of texts) {
    try {
      checkTemplate(text);
    } catch (error) {
      throw invalidArgument(`invalid TaskTemplate.ContainerSpec.${field}: ${describeError(error)}`);
    }
  }
}

function checkHealth(health: HealthConfig): void {
  const at = 'TaskTemplate.ContainerSpec.Healthcheck';
  for (const field of ['Interval', 'Timeout', 'StartPeriod', 'StartInterval'] as const) {
    const value = health[field] ?? 0;
    if (value !== 0 && value < healthDurationMin) {
      throw invalidArgument(`invalid ${at}.${field}: cannot be less than 1ms`);
    }
  }
}

function checkResources(resources: ResourceRequirements): void {
  for (const part of ['Limits', 'Reservations'] as const) {
    const { NanoCPUs = 0, MemoryBytes = 0 } = resources[part] ?? {};
    const at = `TaskTemplate.Resources.${part}`;
    if (NanoCPUs !== 0 && NanoCPUs < nanoCpusMin) {
      throw invalidArgument(
        `${at}.NanoCPUs: invalid cpu value ${NanoCPUs / 1e9}: Must be at least ${nanoCpusMin / 1e9}`,
      );
    }
    if (MemoryBytes !== 0 && MemoryBytes < memoryLimitMin) {
      throw invalidArgument(`${at}.MemoryBytes: invalid memory value ${MemoryBytes}: Must be at least 4MiB`);
    }
  }
  if (resources.SwapBytes !== undefined && !resources.Limits?.MemoryBytes)
    throw invalidArgument(
      'TaskTemplate.Resources.SwapBytes: a swap limit needs a memory limit (--limit-memory)',
    );
  if ((resources.MemorySwappiness ?? 0) > 100)
    throw invalidArgument('TaskTemplate.Resources.MemorySwappiness: must be from 0 to 100, or -1');
  for (const [index, resource] of (resources.Reservations?.GenericResources ?? []).entries()) {
    const at = `TaskTemplate.Resources.Reservations.GenericResources[${index}]`;
    const kind = (resource.DiscreteResourceSpec ?? resource.NamedResourceSpec)?.Kind ?? '';
    if (kind === '') throw invalidArgument(`invalid ${at}: must have a Kind and a Value`);
  }
}

/** Warns about constraints that are valid but almost certainly a mistake. */
export function constraintRule({ spec }: RuleInput): Objections {
  return (spec.TaskTemplate.Placement?.Constraints ?? []).flatMap((text) => constraintWarning(text) ?? []);
}

function checkPlacement(placement: Placement): void {
  const at = 'TaskTemplate.Placement';
  for (const [index, text] of (placement.Constraints ?? []).entries()) {
    const parsed = parseConstraint(text);
    if ('error' in parsed) throw invalidArgument(`invalid ${at}.Constraints[${index}]: ${parsed.error}`);
  }
}

function checkEndpoint(spec: ServiceSpec): void {
  const { Mode: mode, Ports: ports = [] } = spec.EndpointSpec ?? {};
  for (const [index, port] of ports.entries()) {
    const at = `EndpointSpec.Ports[${index}]`;
    if (port.TargetPort === undefined)
      throw invalidArgument(`invalid ${at}.TargetPort: must be from 1 to 65535`);
    const publishMode = port.PublishMode ?? 'ingress';
    if (mode === 'dnsrr' && publishMode === 'ingress') {
      throw invalidArgument(`invalid ${at}: port published with ingress mode can't be used with dnsrr mode`);
    }
  }
}

function missing(feature: string): EnxameError {
  return new EnxameError('not-implemented', `${feature}: not implemented yet`);
}
