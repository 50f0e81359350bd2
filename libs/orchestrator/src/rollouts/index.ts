export {
  lastGoodEntry,
  outcomes,
  pastSpecs,
  specHistory,
  specOfRevision,
  type HistoryEntry,
} from './history.js';
export { pausedRollout } from './failure.js';
export { heldSpecOf, isHeldAgain } from './held-spec.js';
export {
  archiveAll,
  archivedRollouts,
  findRollout,
  planArchiveTrim,
  rolloutsAround,
  stableVersion,
  usesEarlierPorts,
} from './lookup.js';
export { hasJustLostTask, nodesOnTrial } from './lost-nodes.js';
export { nodesMeantFor } from './no-node.js';
export type { Entrance, PortFinding } from './entrance.js';
export { phaseText } from './progress-message.js';
export {
  keepsTasks,
  amended,
  appended,
  latestRollout,
  rolloutRules,
  serviceOfRollout,
  type Failure,
} from './record.js';
export { comparisonOf, countRequests, requestCounts } from './request-counts.js';
export { isRescue, undoesProven } from './record.js';
export { restoredSpec, withNewFields } from './restored-spec.js';
export { rolloutRule, rolloutSettings } from './settings.js';
export {
  inheritsStartFirst,
  leavesSoleWriter,
  rolloutCheck,
  specCreation,
  specUpdate,
  type SpecChange,
} from './spec-update.js';
export { isAsleepWithUpdate } from './sleeping.js';
export { dockerStatusOf, isOnTrial, isRolloutActive, taskFailure } from './status.js';
export { errorsIn, judge, type Sample } from './verdict.js';
export { rolloutWaitOf } from './wait.js';
export {
  hasTagMoved,
  isTaskOf,
  keptDigestWarnings,
  runsImageOf,
  tasksOf,
  unpinnedImageOf,
  withEarlierImage,
  withImage,
} from './earlier-image.js';
export { portSpecOf } from './task-ports.js';
export { blockageOf } from './deadline.js';
export { limits } from './limits.js';
export {
  failsRequests,
  releaseRequests,
  requestFailure,
  sumOf,
  requestsDuring,
  withRequests,
  type Release,
  type ReleaseCounts,
} from './release-requests.js';
export { isJudgedByRequests } from './traffic-rule.js';
