/** Input and output of every planner. */
import type { Change, ClusterView, EnxameError, IdSource, Service, ServiceId, Task } from '#libs/model';
import type { Entrance } from './rollouts/entrance.js';
import type { Failure } from './rollouts/record.js';
import type { StoppingWriters } from './stopping-writers.js';

/** The period during which one manager is the leader. See `term.ts`. */
export interface Term {
  /** When this manager became the leader. */
  sinceMs: number;
  /**
   * The inherited times that are later than `sinceMs`, by the ID of their task or service. They come from a faster
   * clock, and could otherwise be mistaken for this leader's own.
   */
  timesAhead: ReadonlyMap<string, readonly number[]>;
}

export interface PlanningInput {
  view: ClusterView;
  /** The leader's clock, milliseconds since the epoch. */
  nowMs: number;
  /** If undefined, this leader has written every stored time. */
  term?: Term;
  newId: IdSource;
  /** The tasks in `view` that are stopping and have a writable mount. Computed from the view if undefined. */
  stoppingWriters?: StoppingWriters;
  /**
   * Asks the scheduler whether `incoming` could run on the node of `outgoing` once `outgoing` has stopped. Only then
   * does stopping a task help its waiting successor.
   */
  fitsInPlaceOf(view: ClusterView, tasks: { incoming: Readonly<Task>; outgoing: Readonly<Task> }): boolean;
  /**
   * Supplied by the manager. Returns the changes that roll a failed update back to the previous spec, or the reasons
   * why that spec is no longer admitted.
   */
  planRollback(service: Readonly<Service>, failure: Failure): { changes: Change[]; refusals: EnxameError[] };
  /**
   * Supplied by the manager. Returns the ways in which clients reach the service, with what the nodes say about them.
   * Undefined until it is known what the earlier version served. The service is planned again after each answer.
   */
  entrancesOf?(view: ClusterView, service: Readonly<Service>): readonly Entrance[] | undefined;
  /** Supplied by the manager. True while an open deployment has a step for the service. */
  isBeingDeployed?(view: ClusterView, service: Readonly<Service>): boolean;
  /** Supplied by the manager. True for a job whose run a deployment is watching, such as a migration. */
  isDeployedJob?(view: ClusterView, service: Readonly<Service>): boolean;
  /** Supplied by the manager. True while such a job runs and depends on the service. */
  isNeededByJob?(view: ClusterView, service: Readonly<Service>): boolean;
}

export interface Plan {
  changes: Change[];
  /** The time at which to plan again, even if nothing has changed by then. */
  wakeAtMs?: number;
}

export interface OrchestrationPlan extends Plan {
  /** The time at which each service must be planned again, for the services that set one. */
  wakes: Map<ServiceId, number>;
  /** Services that wait for another service: a task's exit, or a dependency. Plan them again after every change. */
  waiting: ServiceId[];
}
