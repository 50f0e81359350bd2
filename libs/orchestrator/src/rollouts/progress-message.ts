/** Describes the progress of a canary or blue-green rollout in text. */
import { isUndecided, type RolloutProgress, type StepResult } from '#libs/model';

/**
 * The message for `UpdateStatus.Message` and events: the current phase, and its cause if that was a verdict or a user.
 */
export function progressMessage(next: RolloutProgress, before: RolloutProgress | undefined): string {
  const result = next.results[before?.results.length ?? 0];
  const cause =
    next.promotedBy === undefined ? result && resultText(result) : `promoted by ${next.promotedBy}`;
  return cause === undefined ? phaseText(next) : `${phaseText(next)} (${cause})`;
}

/** At most 74 characters, which is what `docker service update` shows of a task. */
export function phaseText(rollout: RolloutProgress): string {
  const { strategy, steps, step, phase } = rollout;
  const percent = steps[step]!;
  const share = percent === 0 ? 'ready for testing, no traffic yet' : `${percent}% of traffic`;
  const name = strategy === 'canary' ? `canary step ${step + 1} of ${steps.length}` : strategy;
  switch (phase) {
    case 'starting':
      return `${name}: ${strategy === 'blue-green' && step > 0 ? 'switching' : 'starting new tasks'}`;
    case 'testing':
      return `${name}: ${share}`;
    case 'waiting':
      if (isUndecided(rollout))
        return `${strategy}: waiting at ${percent}%: the new version has errors or hangs`;
      return `${strategy}: ${percent}% of traffic, waiting for "enxame rollout promote"`;
    case 'replacing':
      return `${strategy}: replacing the old tasks`;
  }
}

function resultText({ percent, verdict, reason }: StepResult): string {
  const words =
    verdict === 'pass'
      ? 'passed'
      : 'passed on task health alone, because there was too little traffic to compare the versions';
  return `the step at ${percent}% ${words}: ${reason}`;
}
