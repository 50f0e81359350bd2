/** Input and output of every planner. */
import type { Change, ClusterView, EnxameError, IdSource, Service, ServiceId, Task } from '#libs/model';
import type { Failure } from './rollouts/record.js';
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
  /** The manager's writer of specs: the changes that take a failed update back to the previous spec, unless admission refuses that. */
  planRollback(service: Readonly<Service>, failure: Failure): { changes: Change[]; refusals: EnxameError[] };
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
