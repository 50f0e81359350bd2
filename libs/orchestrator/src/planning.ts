/** Input and output of every planner. */
import type { Change, ClusterView, IdSource, ServiceId, Task } from '#libs/model';
import type { StoppingWriters } from './stopping-writers.js';

export interface PlanningInput {
  view: ClusterView;
  /** The leader's clock, milliseconds since the epoch. */
  nowMs: number;
  /** When this manager became the leader. Absent: long ago. */
  ledSinceMs?: number;
  newId: IdSource;
  /** Those of `view`. If absent, they are searched for. */
  stoppingWriters?: StoppingWriters;
  /**
   * The scheduler's answer: could `incoming` run on the node of `outgoing` once that one has left? Stopping a task
   * helps its waiting successor only then.
   */
  fitsInPlaceOf(view: ClusterView, tasks: { incoming: Readonly<Task>; outgoing: Readonly<Task> }): boolean;
}

export interface Plan {
  changes: Change[];
  /** Nothing may happen until then, but then it must be planned again. */
  wakeAtMs?: number;
}

export interface OrchestrationPlan extends Plan {
  /** When each service must be planned again, of those that said so. */
  wakes: Map<ServiceId, number>;
  /** Services that wait for another service: a task's exit, or a dependency. Plan them again after every change. */
  waiting: ServiceId[];
}
