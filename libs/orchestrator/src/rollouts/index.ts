export {
  lastGoodEntry,
  outcomes,
  pastSpecs,
  specHistory,
  specOfRevision,
  type HistoryEntry,
} from './history.js';
export { mayReturnFromUndo } from './failed-undo.js';
export { pausedRollout } from './failure.js';
export { heldSpecOf, isHeldAgain } from './held-spec.js';
export {
  archiveAll,
  archivedRollouts,
  findRollout,
  planArchiveTrim,
  refutationOf,
  rolloutsAround,
  stableVersion,
  usesEarlierPorts,
} from './lookup.js';
export { hasJustLostTask, nodesOnTrial } from './lost-nodes.js';
export { nodesMeantFor } from './no-node.js';
export type { Entrance, PortFinding } from './entrance.js';
export { phaseText } from './progress-message.js';
export {
  crashCause,
  keepsTasks,
  amended,
  appended,
  latestRollout,
  rolloutRules,
  serviceOfRollout,
  type Failure,
} from './record.js';
export { comparisonOf, countRequests, requestCounts } from './request-counts.js';
export { isRescue, rollbackAction, undoAction, undoesProven } from './record.js';
export { restoredSpec, withNewFields, withNewGuards } from './restored-spec.js';
export { rolloutRule, rolloutSettings } from './settings.js';
export {
  inheritsStartFirst,
  leavesSoleWriter,
  refutation,
  rolloutCheck,
  specCreation,
  specUpdate,
  type SpecChange,
} from './spec-update.js';
export { isAsleepWithUpdate } from './sleeping.js';
export { dockerStatusOf, isOnTrial, isRolloutActive } from './status.js';
export { judge, mayMissByChance } from './verdict.js';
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
export { markRequests, type RequestVerdict } from './failing-requests.js';
export { changesRoute, mayRepairRoute } from './route-trial.js';
