/** Questions about a step's state. Pure. */
import type { Step } from './deployment-table.js';

export const isBusy = ({ state }: Step): boolean =>
  state === 'running' || state === 'ready' || state === 'failing';

/** True from the moment at which the step has failed, also while its service is still going back. */
export const hasFailed = ({ state, failure }: Step): boolean =>
  state === 'failed' ||
  state === 'rolled-back' ||
  state === 'refused' ||
  (failure !== undefined && state !== 'done');

/** Adds what has become of the service of a step that has failed or was cancelled. */
export const withOutcome = (step: Step, text: string, isWarning?: true): Step => ({
  ...step,
  text: `${step.text}; ${text}`,
  outcome: { text, ...(isWarning && { isWarning }) },
});

export const withWarnings = (step: Step, ...added: string[]): Step =>
  added.length === 0 ? step : { ...step, warnings: [...(step.warnings ?? []), ...added] };

/** The step as an ended deployment shows it. */
export const closed = (step: Step): Step => (step.state === 'queued' ? { ...step, state: 'skipped' } : step);
