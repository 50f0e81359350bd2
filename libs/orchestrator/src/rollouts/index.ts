export {
  keepsHistory,
  lastGoodEntry,
  outcomes,
  pastSpecs,
  recordSpecChange,
  specHistory,
  withScaleOf,
  type HistoryEntry,
} from './history.js';
export { phaseText } from './progress-message.js';
export { comparisonOf, countRequests, requestCounts } from './request-counts.js';
export { rolloutRule, rolloutSettings, rolloutsFeature } from './settings.js';
export { specUpdate } from './spec-update.js';
export { judge } from './verdict.js';
