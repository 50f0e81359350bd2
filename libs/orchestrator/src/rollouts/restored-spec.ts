/** What a rollback keeps of the spec that it replaces. */
import { serviceLabels, shownTaskSpec, type ServiceSpec } from '#libs/model';
import { canonical } from '../template.js';
import { sideBySideRefusal } from './settings.js';

const isRolloutLabel = ([label]: [string, string]): boolean =>
  Object.values(serviceLabels.rollout).some(({ name }) => name === label);

/** An earlier spec with today's number of replicas. */
export function withScaleOf(current: Readonly<ServiceSpec>, earlier: Readonly<ServiceSpec>): ServiceSpec {
  return current.Mode?.Replicated === undefined ? earlier : { ...earlier, Mode: current.Mode };
}

/**
 * An earlier spec with today's rollout labels, which the attempt after a failed one needs most. A rollback that leaves the tasks as they
 * are is about the labels themselves, and restores them.
 */
export function withRolloutLabelsOf(
  current: Readonly<ServiceSpec>,
  earlier: Readonly<ServiceSpec>,
): ServiceSpec {
  const kept = Object.entries(current.Labels ?? {}).filter(isRolloutLabel);
  if (
    kept.length === 0 ||
    serviceLabels.cron.schedule.isSetOn(earlier) ||
    sideBySideRefusal(earlier) !== undefined
  )
    return earlier;
  if (canonical(shownTaskSpec(current.TaskTemplate)) === canonical(shownTaskSpec(earlier.TaskTemplate)))
    return earlier;
  return { ...earlier, Labels: { ...earlier.Labels, ...Object.fromEntries(kept) } };
}

export function withoutRolloutLabels(spec: Readonly<ServiceSpec>): ServiceSpec {
  const others = Object.entries(spec.Labels ?? {}).filter((label) => !isRolloutLabel(label));
  return { ...spec, Labels: Object.fromEntries(others) };
}
