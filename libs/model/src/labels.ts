/** Service labels that configure Enxame's features. Each feature declares its labels once, for validation and for the manual. */
import type { ClusterView } from './changes.js';
import type { ServiceSpec } from './docker-spec.js';
import { invalidArgument, type EnxameError } from './errors.js';
import type { FeatureName } from './features.js';

export interface LabelDefinition {
  /** `enxame.scale.cpu` */
  name: string;
  /** One or two sentences for the manual, in Markdown. */
  summary: string;
  /** A valid value. */
  example: string;
  default?: string;
}

export interface LabelGroup {
  /** Heading in the manual: `Autoscaling`. */
  title: string;
  /** The guide in `docs/`: `scaling.md`. */
  page: string;
  labels: readonly LabelDefinition[];
  /** A service cannot get one of these labels until all managers support the feature, because an older leader would ignore it. */
  feature?: FeatureName;
  /** Throws `invalidLabel` for a wrong value or combination. Called for every spec that is created or updated. */
  check(spec: ServiceSpec, view: ClusterView): void;
  /** Problems that do not refuse the spec. The docker CLI prints them. */
  warnings?(spec: ServiceSpec, view: ClusterView): string[];
}

const shownValueLengthMax = 200;

/** A 400 that names the label: `invalid label enxame.scale=ten: REASON`. */
export function invalidLabel(name: string, value: string, reason: string): EnxameError {
  const shown = value.length > shownValueLengthMax ? `${value.slice(0, shownValueLengthMax)}...` : value;
  return invalidArgument(`invalid label ${name}=${shown}: ${reason}`);
}

const unitsMs: Record<string, number> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** `90s`, `1h30m`, `0.5s` or `0` in milliseconds. Undefined for anything else, including other numbers without a unit. */
export function parseDurationMs(text: string): number | undefined {
  const trimmed = text.trim();
  if (trimmed === '0') return 0;
  if (trimmed.length > 40 || !/^(?:\d+(?:\.\d+)?(?:ms|[smhd]))+$/.test(trimmed)) return undefined;
  let sum = 0;
  for (const [, count, unit] of trimmed.matchAll(/([\d.]+)(ms|[smhd])/g))
    sum += Number(count) * unitsMs[unit!]!;
  return Math.round(sum);
}
