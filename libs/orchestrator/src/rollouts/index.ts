export {
  keepsHistory,
  lastGoodEntry,
  outcomes,
  pastSpecs,
  recordSpecChange,
  specHistory,
  specOfRevision,
  type HistoryEntry,
} from './history.js';
export { hasJustLostTask, nodesOnTrial } from './lost-nodes.js';
export { phaseText } from './progress-message.js';
export { comparisonOf, countRequests, requestCounts } from './request-counts.js';
export { rolloutRule, rolloutSettings, rolloutsFeature } from './settings.js';
export { withKeptLabelsOf, withScaleOf } from './restored-spec.js';
export { specUpdate } from './spec-update.js';
export { judge } from './verdict.js';
export { rolloutWaitOf } from './wait.js';
