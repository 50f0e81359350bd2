/** The labels `enxame.scale*`. Pure. */
import {
  bridgeNetwork,
  hostNetwork,
  scaleRangeOf,
  serviceLabels,
  settingsOf,
  type LoadRequestItem,
  type Objections,
  type RuleInput,
  type ScaleRange,
  type ServiceSpec,
} from '#libs/model';

export const scaleMetrics = ['cpu', 'memory', 'requests', 'url'] as const;
export type ScaleMetric = (typeof scaleMetrics)[number];

export interface ScaleSettings {
  range: ScaleRange;
  /** Per task: percent for `cpu` and `memory`, open requests, or the share of the reported number. */
  targets: Partial<Record<ScaleMetric, number>>;
  /** The usage that counts as 100%. */
  full: { cpuMillicores: number; memoryBytes: number };
  url: LoadRequestItem['url'];
  downAfterMs: number;
  idleMs: number;
  warmUpMs: number;
  /** Other containers can call the service, because it is attached to a network of the cluster. */
  isCallable: boolean;
}

const labels = serviceLabels.scale;

/** Undefined for a service that is not autoscaled. A service whose stored label is invalid keeps its count. */
export function scaleSettingsOf(spec: ServiceSpec): ScaleSettings | undefined {
  const range = scaleRangeOf(spec);
  const { error, cpu, memory, requests, url, urlTarget, downAfterMs, idleMs } = settingsOf(spec).scale;
  if (range === undefined || error !== undefined) return undefined;
  const usesCpu = labels.cpu.isSetOn(spec) || (memory ?? requests ?? url) === undefined;
  const targets = { cpu: usesCpu ? cpu : undefined, memory, requests, url: url && urlTarget };
  const { Reservations: reserved, Limits: limit } = spec.TaskTemplate.Resources ?? {};
  const full = {
    cpuMillicores: (reserved?.NanoCPUs || limit?.NanoCPUs || 1e9) / 1e6,
    memoryBytes: reserved?.MemoryBytes || limit?.MemoryBytes || 0,
  };
  return {
    range,
    targets,
    full,
    url,
    downAfterMs,
    idleMs,
    warmUpMs: warmUpMsOf(spec),
    isCallable: isCallable(spec),
  };
}

function warmUpMsOf(spec: ServiceSpec): number {
  const { warmUpMs } = settingsOf(spec).scale;
  const startPeriodMs = (spec.TaskTemplate.ContainerSpec?.Healthcheck?.StartPeriod ?? 0) / 1e6;
  return labels.warmUpMs.isSetOn(spec) ? warmUpMs : Math.max(warmUpMs, startPeriodMs);
}

function isCallable({ TaskTemplate: { Networks = [] } }: ServiceSpec): boolean {
  return Networks.some(({ Target }) => Target !== hostNetwork && Target !== bridgeNetwork);
}

export function* scaleRule({ spec }: RuleInput): Objections {
  if (labels.range.isSetOn(spec) && spec.Mode?.Replicated === undefined)
    yield labels.range.invalid(spec, 'only services in replicated mode can be autoscaled');
  const settings = scaleSettingsOf(spec);
  if (settings === undefined) return;
  if (settings.targets.memory !== undefined && settings.full.memoryBytes === 0)
    yield labels.memory.invalid(
      spec,
      'the value is a percentage of the memory reservation or memory limit, but the service has neither. Set --reserve-memory',
    );
  if (settings.url && spec.TaskTemplate.Networks?.some(({ Target }) => Target === hostNetwork))
    yield labels.url.invalid(
      spec,
      'this label cannot be used on the host network, where tasks have no IP address of their own',
    );
}
