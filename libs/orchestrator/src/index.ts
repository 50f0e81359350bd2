/** Decides which tasks should exist: replicated and global services, restarts, rollouts, moves, history. Pure. */
export * from './cron/index.js';
export { isHalted } from './job.js';
export { rebalancePatienceMs } from './moves.js';
export { planOrchestration, revisionOf } from './plan.js';
export type { Plan, PlanningInput, Term } from './planning.js';
export { exitsOnPurpose, restartConditionOf, updateRules } from './policy.js';
export * from './rollouts/index.js';
export { StoppingWriters } from './stopping-writers.js';
export { hasDependents, isWorker, mayExit, takesRequests } from './takes-requests.js';
export { fixedVolumesOf, hasWritableData, isWriter } from './task-data.js';
export { canonical, TemplateComparison, withDigest } from './template.js';
export { beginTerm } from './term.js';
export { dependenciesOf, dependencyRule, findDependency, jobsBefore } from './dependencies/label.js';
export * from './scaling/index.js';
export * from './volumes/index.js';
export {
  endedByItself,
  hasLostLease,
  isDisplaced,
  isUnplaceable,
  mayBeRunning,
  mayRunUnseen,
  wasInterrupted,
  isLive,
  currentTasksOf,
  liveTasksOf,
  runningTasksOf,
  runs,
} from './task-predicates.js';
export { isRollbackWaiting } from './handover.js';
