/** What a rollback keeps of the spec that it replaces. */
import {
  formatBindings,
  hasPrivatePorts,
  serviceLabels,
  settingsOf,
  shownTaskSpec,
  type ServiceSpec,
} from '#libs/model';
import { canonical } from '../template.js';
import { sideBySideRefusal } from './settings.js';

const isRolloutLabel = ([label]: [string, string]): boolean =>
  Object.values(serviceLabels.rollout).some(({ name }) => name === label);

/** An earlier spec with today's number of replicas. */
export function withScaleOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  return current.Mode?.Replicated === undefined ? earlier : { ...earlier, Mode: current.Mode };
}

/** An earlier spec with the login and the allowed clients that a change sets. The failure of an unrelated update must not open the site. */
export function withNewGuards(
  before: Readonly<ServiceSpec>,
  after: Readonly<ServiceSpec>,
  earlier: Readonly<ServiceSpec>,
): ServiceSpec {
  const { sites, auth, allow } = serviceLabels.http;
  const guards = Object.entries(after.Labels ?? {}).filter(
    ([name, text]) => (name === auth.name || name === allow.name) && text !== before.Labels?.[name],
  );
  if (guards.length === 0 || !sites.isSetOn(earlier)) return earlier;
  return { ...earlier, Labels: { ...earlier.Labels, ...Object.fromEntries(guards) } };
}

export function withKeptLabelsOf(
  current: Readonly<ServiceSpec>,
  earlier: Readonly<ServiceSpec>,
): ServiceSpec {
  return withPortLimitsOf(current, withRolloutLabelsOf(current, earlier));
}

function hasSameTasks(a: Readonly<ServiceSpec>, b: Readonly<ServiceSpec>): boolean {
  return canonical(shownTaskSpec(a.TaskTemplate)) === canonical(shownTaskSpec(b.TaskTemplate));
}

/** A rollback never makes a private port public. Today's limits win over earlier ones, unless the rollback is only about the labels. */
function withPortLimitsOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  if (!hasPrivatePorts(current)) return earlier;
  const { allow, bindings } = serviceLabels.ports;
  const [weaker, stronger] = hasSameTasks(current, earlier) ? [current, earlier] : [earlier, current];
  const allowed = allow.textIn(stronger) ?? allow.textIn(weaker);
  const bound = new Map([weaker, stronger].flatMap((spec) => [...(settingsOf(spec).ports.bindings ?? [])]));
  return {
    ...earlier,
    Labels: {
      ...earlier.Labels,
      ...(allowed !== undefined && { [allow.name]: allowed }),
      ...(bound.size > 0 && { [bindings.name]: formatBindings(bound) }),
    },
  };
}

/**
 * An earlier spec with today's rollout labels, which the attempt after a failed one needs most. A rollback that leaves the tasks as they
 * are is about the labels themselves, and restores them.
 */
function withRolloutLabelsOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  const kept = Object.entries(current.Labels ?? {}).filter(isRolloutLabel);
  if (
    kept.length === 0 ||
    serviceLabels.cron.schedule.isSetOn(earlier) ||
    sideBySideRefusal(earlier) !== undefined
  )
    return earlier;
  if (hasSameTasks(current, earlier)) return earlier;
  return { ...earlier, Labels: { ...earlier.Labels, ...Object.fromEntries(kept) } };
}

export function withoutRolloutLabels(spec: Readonly<ServiceSpec>): ServiceSpec {
  const others = Object.entries(spec.Labels ?? {}).filter((label) => !isRolloutLabel(label));
  return { ...spec, Labels: Object.fromEntries(others) };
}
