/** Questions about `enxame.volumes.exclusive`, for the plan, admission and the orchestrator alike. */
import type { Labelled } from './label.js';
import { settingsOf } from './settings.js';

export const isExclusive = (spec: Labelled): boolean => settingsOf(spec).volumes.isExclusive;

/** False for a new service, which has shared nothing before. */
export const becomesExclusive = (before: Labelled | undefined, after: Labelled): boolean =>
  before !== undefined && !isExclusive(before) && isExclusive(after);

export const endsExclusive = (before: Labelled, after: Labelled): boolean => becomesExclusive(after, before);
