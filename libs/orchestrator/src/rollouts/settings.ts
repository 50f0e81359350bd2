/** The `enxame.rollout` labels: their values, and the services that may have them. */
import {
  isExclusive,
  isJob,
  memoized,
  serviceLabels,
  settingsOf,
  type Labelled,
  type Objections,
  type RolloutProgress,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';
import { hasWritableData } from '../task-data.js';
import { holdsAnonymousVolumes } from '../task-predicates.js';
import { templateText } from '../template.js';

export interface RolloutSettings {
  /** Undefined for a rolling update as in Swarm. */
  strategy?: RolloutProgress['strategy'];
  steps: number[];
  stepTimeMs: number;
  /** By how much the new version's share of errors may exceed the old one's, from 0 to 1. */
  maxErrors: number;
  isManual: boolean;
  /** If undefined, the rollout waits forever. */
  deadlineMs?: number;
}

const labels = serviceLabels.rollout;
/** Blue-green: no traffic while the new tasks are tested, then all of it while the old ones stand by. */
const blueGreenSteps = [0, 100];
/** Two versions that serve side by side can be compared more closely than one with the minutes before it. */
const trialErrorsMax = 0.01;

/** Labels that were stored before they had a meaning may be invalid. Such a service is updated as in Swarm. */
export const rolloutSettings = memoized((spec: Labelled): RolloutSettings => {
  const valid = settingsOf(spec).rollout.error === undefined ? spec : {};
  const { strategy, steps, stepTimeMs, maxErrors, promote, deadlineMs } = settingsOf(valid).rollout;
  return {
    strategy,
    steps: strategy === 'blue-green' ? blueGreenSteps : steps,
    stepTimeMs,
    maxErrors: strategy === undefined || labels.maxErrors.isSetOn(valid) ? maxErrors : trialErrorsMax,
    isManual: promote === 'manual',
    ...((strategy !== undefined || labels.deadlineMs.isSetOn(valid)) && { deadlineMs }),
  };
});

/** Why two versions of this service cannot run side by side. Undefined if they can. */
export function sideBySideRefusal(spec: Readonly<ServiceSpec>): string | undefined {
  if (isJob(spec)) return 'a job cannot use a rollout strategy, because every update runs the job again';
  if (hasWritableData(spec.TaskTemplate) && spec.UpdateConfig?.Order !== 'start-first')
    return 'the old and the new version would write to the same mount at the same time. Make the mount read-only, or set --update-order start-first if both versions can safely write to it';
  if (spec.Mode?.Global && spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host'))
    return 'the old and the new task of a global service cannot share a port that is published in host mode';
  return undefined;
}

/**
 * Returns why the exclusive label forbids running two versions side by side, if it does. The spec alone cannot tell,
 * because only a task's node knows about its image's `VOLUME`.
 */
export function exclusiveRefusal(
  spec: Readonly<ServiceSpec>,
  hasAnonymousVolumes: boolean,
): string | undefined {
  if (!isExclusive(spec)) return undefined;
  if (!hasWritableData(spec.TaskTemplate) && !hasAnonymousVolumes) return undefined;
  const { name } = serviceLabels.volumes.isExclusive;
  return `the old and the new version would write to the same volume (or the image's VOLUME), which is exclusive. Remove the label ${labels.strategy.name}, or set ${name}=false if sharing is safe`;
}

export function* rolloutRule({ view, spec, before }: RuleInput): Objections {
  const { strategy } = settingsOf(spec).rollout;
  const replaced =
    strategy && before && templateText(before.spec.TaskTemplate) !== templateText(spec.TaskTemplate)
      ? view.tasksOfService(before.id)
      : [];
  const refusal =
    strategy && (sideBySideRefusal(spec) ?? exclusiveRefusal(spec, replaced.some(holdsAnonymousVolumes)));
  if (refusal) yield labels.strategy.invalid(spec, refusal);
  if (strategy === 'blue-green' && labels.steps.isSetOn(spec))
    yield `label ${labels.steps.name} has no effect without ${labels.strategy.name}=canary`;
}
