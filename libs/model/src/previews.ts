/**
 * What a preview makes of a service: rules 4 to 6 of docs/deploy/previews.md. `enxame deploy` applies this before it plans,
 * and admission applies it again to every write, so a second time must change nothing. Pure.
 */
import type { ContainerSpec, ServiceMode, ServiceSpec, TaskSpec } from './docker-spec.js';
import { hostConfigLabel, serviceLabels, settingsOf, type Label } from './labels/index.js';
import { invalidArgument } from './errors.js';

export const previewAllowances = ['outgoing', 'cron', 'ports', 'backups', 'standbys', 'alerts'] as const;
export type PreviewAllowance = (typeof previewAllowances)[number];

export interface PreviewRules {
  stack: string;
  name: string;
  domain: string;
  memoryBytes: number;
  allows: readonly PreviewAllowance[];
  /** The value of `enxame.http.login`, which replaces the password. */
  login?: string | undefined;
}

export const previewStackOf = (project: string, name: string): string => `${project}--${name}`;
/** Among a token's stacks, this stands for the project's previews. No stack can have such a name. */
export const allPreviewsOf = (project: string): string => previewStackOf(project, '*');
export const previewUser = 'preview';
export const passwordSecretOf = (stack: string): string => `${stack}_preview-password`;
/** On a built image: the stack of the preview that it was built for. */
export const previewImageLabel = 'com.enxame.preview';

/** A sixteenth of the default weight. */
const cpuShares = 64;
/** When a node runs out of memory, the kernel kills a preview's processes first. */
const oomScoreMin = 800;
const localLogDrivers = ['json-file', 'local', 'none'];
const sleepingRange = '0..1';

export function asPreview(spec: ServiceSpec, rules: PreviewRules): ServiceSpec {
  const { Ports = [], ...endpoint } = spec.EndpointSpec ?? {};
  // Let the cluster choose the published ports, because production uses those in the Compose file.
  const ports = rules.allows.includes('ports')
    ? Ports.map(({ PublishedPort: _number, ...port }) => port)
    : [];
  const Labels = labelsOf(spec, rules);
  const dropped = Object.keys(spec.Labels ?? {}).filter((name) => !(name in Labels));
  return {
    ...spec,
    Labels,
    Mode: modeOf(spec.Mode ?? {}),
    TaskTemplate: templateOf(spec.TaskTemplate, rules, dropped),
    ...(Ports.length > 0 && { EndpointSpec: { ...endpoint, Ports: ports } }),
  };
}

function labelsOf(spec: ServiceSpec, { stack, allows, login }: PreviewRules): Record<string, string> {
  const { http, certificate, ports, rollout, scale, placement, volumes, backup, standby, cron } =
    serviceLabels;
  const dropped: Label[] = [
    http.redirectFrom,
    volumes.takesSnapshot,
    ports.bindings,
    ...[certificate, rollout, scale, placement].flatMap((group) => Object.values(group)),
    ...(allows.includes('ports') ? [] : Object.values(ports)),
    ...(allows.includes('backups') ? [] : Object.values(backup)),
    ...(allows.includes('standbys') ? [] : Object.values(standby)),
  ].filter((label) => label !== scale.idleMs && label !== rollout.deadlineMs);
  const isDropped = (name: string): boolean =>
    name.startsWith('traefik.') ||
    (name.startsWith('swarm.cronjob.') && !allows.includes('cron')) ||
    dropped.some((label) => label.name === name);
  const labels = Object.fromEntries(Object.entries(spec.Labels ?? {}).filter(([name]) => !isDropped(name)));
  // Make a scheduled service manual instead of dropping its schedule, because it would then run all the time.
  const isScheduled =
    cron.schedule.isSetOn(spec) || /^(1|t|true)$/i.test(spec.Labels?.['swarm.cronjob.enable'] ?? '');
  if (isScheduled && !allows.includes('cron')) labels[cron.schedule.name] = '@manual';
  const hasRoute = http.sites.isSetOn(spec);
  if (hasRoute) labels[http.auth.name] = login ? 'off' : passwordSecretOf(stack);
  if (hasRoute && login) labels[http.login.name] = login;
  const { range } = settingsOf(spec).scale;
  const isServer = !isScheduled && !spec.Mode?.ReplicatedJob && !spec.Mode?.GlobalJob;
  const isWanted = range !== undefined || spec.Mode?.Replicated?.Replicas !== 0;
  if (isServer && isWanted && (hasRoute || range?.min === 0)) labels[scale.range.name] = sleepingRange;
  else delete labels[scale.idleMs.name];
  return labels;
}

function modeOf({ Replicated, ReplicatedJob, GlobalJob }: ServiceMode): ServiceMode {
  if (!ReplicatedJob && !GlobalJob)
    return { Replicated: { Replicas: Math.min(Replicated?.Replicas ?? 1, 1) } };
  const TotalCompletions = ReplicatedJob?.TotalCompletions ?? ReplicatedJob?.MaxConcurrent ?? 1;
  return { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions } };
}

function templateOf(
  { LogDriver, Resources, ContainerSpec, ...rest }: TaskSpec,
  { memoryBytes }: PreviewRules,
  dropped: readonly string[],
): TaskSpec {
  const own = Resources?.Limits?.MemoryBytes ?? 0;
  const MemoryBytes = own > 0 ? Math.min(own, memoryBytes) : memoryBytes;
  return {
    ...rest,
    ...(ContainerSpec && { ContainerSpec: containerOf(ContainerSpec, dropped) }),
    ...(localLogDrivers.includes(LogDriver?.Name ?? '') && { LogDriver }),
    Resources: { Limits: { ...Resources?.Limits, MemoryBytes } },
  };
}

/** A Compose file's `labels` are on the service and on its containers, so the `dropped` ones leave both. */
function containerOf(container: ContainerSpec, dropped: readonly string[]): ContainerSpec {
  const kept = Object.entries(container.Labels ?? {}).filter(([name]) => !dropped.includes(name));
  const { DeviceRequests: _gpus, MemoryReservation: _reserved, ...settings } = hostConfigOf(container);
  return {
    ...container,
    OomScoreAdj: Math.max(container.OomScoreAdj ?? 0, oomScoreMin),
    Labels: {
      ...Object.fromEntries(kept),
      [hostConfigLabel]: JSON.stringify({ ...settings, CpuShares: cpuShares }),
    },
  };
}

function hostConfigOf({ Labels }: ContainerSpec): Record<string, unknown> {
  try {
    return { ...(JSON.parse(Labels?.[hostConfigLabel] ?? '{}') as object) };
  } catch {
    throw invalidArgument(`invalid label ${hostConfigLabel}: it must be a JSON object`);
  }
}
