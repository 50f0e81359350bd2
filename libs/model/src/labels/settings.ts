/** Turns a service's labels into typed settings. */
import type { ServiceSpec } from '../docker-spec.js';
import { isEnxameError, type EnxameError } from '../errors.js';
import { memoized } from '../memoized.js';
import type { Label, LabelGroup, Labelled } from './label.js';
import { backup } from './backup.js';
import { balance } from './balance.js';
import { certificate } from './certificate.js';
import { check } from './check.js';
import { compose } from './compose.js';
import { cron } from './cron.js';
import { http } from './http.js';
import { placement } from './placement.js';
import { ports } from './ports.js';
import { rollout } from './rollout.js';
import { scale } from './scale.js';
import { standby } from './standby.js';
import { startOrder } from './start-order.js';
import { volumes } from './volumes.js';
import { preview } from './preview.js';

/** In the order of `docs/reference/labels.md`. */
const groups = {
  http,
  certificate,
  ports,
  balance,
  check,
  rollout,
  scale,
  startOrder,
  cron,
  placement,
  volumes,
  standby,
  backup,
  compose,
  preview,
};

type Labels = { readonly [Group in keyof typeof groups]: (typeof groups)[Group]['labels'] };
type ValuesOf<Group> = {
  readonly [Key in keyof Group]: Group[Key] extends Label<infer Value> ? Value : never;
};

/** An invalid label reads as its default, and its group's `error` says what is wrong. Stored specs may have invalid labels. */
export type ServiceSettings = {
  readonly [Group in keyof Labels]: ValuesOf<Labels[Group]> & { readonly error?: string };
};

export const labelGroups: readonly LabelGroup[] = Object.values(groups);

/** The declarations, in the same shape as the settings: `serviceLabels.scale.range.name`. */
export const serviceLabels = Object.fromEntries(
  Object.entries(groups).map(([key, { labels }]) => [key, labels]),
) as Labels;

export const declaredLabels: readonly Label[] = labelGroups.flatMap(({ labels }) => Object.values(labels));

const defaults = Object.fromEntries(
  Object.entries(groups).map(([key, group]) => [key, readGroup(group, {})]),
) as ServiceSettings;

/** Never throws. Each set of labels is parsed once, so it must not be changed afterwards. */
export function settingsOf({ Labels }: Labelled): ServiceSettings {
  return Labels ? settingsOfLabels(Labels) : defaults;
}

/**
 * Returns an earlier spec without its service-scoped labels, whose earlier values no longer apply. Other programs'
 * labels are kept.
 */
export const withRevisionLabels = memoized((spec: ServiceSpec): ServiceSpec => {
  const Labels = { ...spec.Labels };
  for (const { name, scope } of declaredLabels) if (scope !== 'revision') delete Labels[name];
  return { ...spec, Labels };
});

/** Returns one error for each label whose value is invalid. */
export function labelErrors(spec: Labelled): EnxameError[] {
  return declaredLabels.flatMap((label) => readLabel(label, spec).error ?? []);
}

// Parses only the groups that have a label set. Most services use few or none, so the others share their defaults.
const settingsOfLabels = memoized((Labels: Readonly<Record<string, string>>): ServiceSettings => {
  let settings = defaults;
  for (const [key, group] of Object.entries<LabelGroup>(groups))
    if (Object.values(group.labels).some(({ name }) => name in Labels))
      settings = { ...settings, [key]: readGroup(group, { Labels }) };
  return settings;
});

function readGroup({ labels }: LabelGroup, spec: Labelled): object {
  const values: Record<string, unknown> = {};
  for (const [key, label] of Object.entries(labels)) {
    const { value, error } = readLabel(label, spec);
    values[key] = value;
    if (error !== undefined) values['error'] ??= error.message;
  }
  return values;
}

function readLabel(label: Label, spec: Labelled): { value: unknown; error?: EnxameError } {
  const text = label.textIn(spec);
  try {
    return { value: typeof text === 'string' ? label.parse(text.trim()) : label.defaultValue };
  } catch (error) {
    if (!isEnxameError(error)) throw error;
    return { value: label.defaultValue, error: label.invalid(spec, error.message) };
  }
}

/** The names of the secrets that the gateway reads for a service. No task needs to mount them. */
export function routeSecretsOf(spec: Labelled): string[] {
  const { http, certificate } = settingsOf(spec);
  return [http.auth ?? [], certificate.secrets ?? []].flat();
}
