/** The labels `enxame.scale*`. Pure. */
import {
  hostNetwork,
  invalidLabel,
  parseDurationMs,
  scaleLabel,
  scaleRangeOf,
  type LabelGroup,
  type LoadRequestItem,
  type ScaleRange,
  type ServiceSpec,
} from '#libs/model';

export const scaleMetrics = ['cpu', 'memory', 'requests', 'url'] as const;
export type ScaleMetric = (typeof scaleMetrics)[number];

export interface ScaleSettings {
  range: ScaleRange;
  /** Per task: percent for `cpu` and `memory`, open requests, or the share of the reported number. */
  targets: Partial<Record<ScaleMetric, number>>;
  /** What 100% means. */
  full: { cpuMillicores: number; memoryBytes: number };
  url: LoadRequestItem['url'];
  downAfterMs: number;
  idleMs: number;
}

const label = {
  cpu: `${scaleLabel}.cpu`,
  memory: `${scaleLabel}.memory`,
  requests: `${scaleLabel}.requests`,
  url: `${scaleLabel}.url`,
  urlTarget: `${scaleLabel}.url.target`,
  downAfter: `${scaleLabel}.down-after`,
  idle: `${scaleLabel}.idle`,
} as const;

const defaults = { cpu: 70, urlTarget: 1, downAfter: '5m', idle: '5m' } as const;
const replicasMax = 10_000;
const pathLengthMax = 1_000;

/** Undefined for a service that is not autoscaled. Throws `invalidLabel`. */
export function scaleSettingsOf(spec: ServiceSpec): ScaleSettings | undefined {
  const labels = spec.Labels ?? {};
  const read = <Value>(name: string, parse: (text: string) => Value | undefined, expected: string) => {
    const text = labels[name];
    if (text === undefined) return undefined;
    const value = parse(text.trim());
    if (value === undefined) throw invalidLabel(name, text, `expected ${expected}`);
    return value;
  };
  const percent = (name: string) =>
    read(name, (text) => parseAmount(text.replace(/ *%$/, '')), 'a percentage above 0, such as 70');
  const amount = (name: string) => read(name, parseAmount, 'a number above 0, such as 10');
  const duration = (name: string, fallback: string) =>
    read(name, parseDurationMs, 'a duration such as 30s or 5m') ?? parseDurationMs(fallback)!;
  const url = read(
    label.url,
    parseUrl,
    "a port and a path, such as :8080/queue. Leave out the host name: the request always goes to the service's own tasks",
  );
  const urlTarget = amount(label.urlTarget) ?? defaults.urlTarget;
  const targets = {
    cpu: percent(label.cpu),
    memory: percent(label.memory),
    requests: amount(label.requests),
    url: url && urlTarget,
  };
  if (Object.values(targets).every((target) => target === undefined)) targets.cpu = defaults.cpu;
  const downAfterMs = duration(label.downAfter, defaults.downAfter);
  const idleMs = duration(label.idle, defaults.idle);
  if (idleMs < 1_000) throw invalidLabel(label.idle, labels[label.idle]!, 'expected at least 1s');
  const range = rangeOf(spec);
  if (range === undefined) return undefined;
  const { Reservations: reserved, Limits: limit } = spec.TaskTemplate.Resources ?? {};
  const full = {
    cpuMillicores: (reserved?.NanoCPUs || limit?.NanoCPUs || 1e9) / 1e6,
    memoryBytes: reserved?.MemoryBytes || limit?.MemoryBytes || 0,
  };
  return { range, targets, full, url, downAfterMs, idleMs };
}

function rangeOf(spec: ServiceSpec): ScaleRange | undefined {
  const text = spec.Labels?.[scaleLabel];
  if (text === undefined) return undefined;
  if (spec.Mode?.Replicated === undefined)
    throw invalidLabel(scaleLabel, text, 'only services in replicated mode can be autoscaled');
  const range = scaleRangeOf(spec);
  if (range === undefined || range.max > replicasMax)
    throw invalidLabel(
      scaleLabel,
      text,
      `expected MIN..MAX, such as 2..20. MAX must be between 1 and ${replicasMax}, and not below MIN`,
    );
  return range;
}

function parseAmount(text: string): number | undefined {
  return /^\d{1,12}(\.\d{1,6})?$/.test(text) && Number(text) > 0 ? Number(text) : undefined;
}

/** `:8080/queue`. People also write `8080/queue` and `http://localhost:8080/queue`, which mean the same. */
function parseUrl(text: string): ScaleSettings['url'] {
  const match = /^(?:(?:http:\/\/)?(?:localhost|127\.0\.0\.1)?:)?(\d{1,5})(\/[!-~]*)?$/.exec(
    text.replace(/^http:\/\/(localhost|127\.0\.0\.1)(?=\/|$)/, ':80'),
  );
  const [port, path] = [Number(match?.[1]), match?.[2] ?? '/'];
  return port >= 1 && port <= 65_535 && path.length <= pathLengthMax ? { port, path } : undefined;
}

function check(spec: ServiceSpec): void {
  const settings = scaleSettingsOf(spec);
  if (settings === undefined) return;
  const labels = spec.Labels ?? {};
  const refuse = (name: string, reason: string): never => {
    throw invalidLabel(name, labels[name]!, reason);
  };
  if (settings.targets.memory !== undefined && settings.full.memoryBytes === 0)
    refuse(
      label.memory,
      'the value is a percentage of the memory reservation or memory limit, but the service has neither. Set --reserve-memory',
    );
  if (settings.url && spec.TaskTemplate.Networks?.some(({ Target }) => Target === hostNetwork))
    refuse(
      label.url,
      'this label cannot be used on the host network, where tasks have no IP address of their own',
    );
}

export const scaleLabels: LabelGroup = {
  title: 'Autoscaling',
  page: 'scaling.md',
  feature: 'autoscaling',
  labels: [
    {
      name: scaleLabel,
      summary: 'The minimum and maximum number of replicas. With a minimum of 0, an idle service stops.',
      example: '2..20',
    },
    {
      name: label.cpu,
      summary:
        "Target CPU use per task, as a percentage of the task's CPU reservation. If the task has no reservation, the percentage refers to its CPU limit, or to one CPU if it has no limit either. The default applies only if you do not scale on memory, requests or a URL.",
      example: '50',
      default: String(defaults.cpu),
    },
    {
      name: label.memory,
      summary:
        "Target memory use per task, as a percentage of the task's memory reservation. If the task has no reservation, the percentage refers to its memory limit.",
      example: '80',
    },
    {
      name: label.requests,
      summary: 'Target number of concurrent requests per task, as counted by the gateway.',
      example: '10',
    },
    {
      name: label.url,
      summary:
        'The port and path of an HTTP endpoint in your service that returns a number to scale on, such as a queue length. The number must be the total for the whole service.',
      example: ':8080/queue',
    },
    {
      name: label.urlTarget,
      summary:
        'Target value per task for the number from `enxame.scale.url`. For example, `100` runs one task for every 100 queued jobs.',
      example: '100',
      default: String(defaults.urlTarget),
    },
    {
      name: label.downAfter,
      summary: 'How long to wait after the load drops before removing replicas.',
      example: '1m',
      default: defaults.downAfter,
    },
    {
      name: label.idle,
      summary:
        'How long the service keeps running after its last request. Applies only if the minimum in `enxame.scale` is 0.',
      example: '30m',
      default: defaults.idle,
    },
  ],
  check,
  warnings({ Labels: labels = {} }) {
    const needs = (name: string): string => (name === label.urlTarget ? label.url : scaleLabel);
    return Object.values(label)
      .filter((name) => labels[name] !== undefined && labels[needs(name)] === undefined)
      .map((name) => `label ${name} has no effect without the label ${needs(name)}`);
  },
};
