/** What a service stores about its rollouts, its history, and the steps of a canary or blue-green rollout. */
import type { RevisionId, TaskId } from './ids.js';

/**
 * Every state but `running` is final. An `untried` rollout had no task to judge: the service is scheduled, is stopped
 * on purpose, or is global and no node meets its constraints.
 */
export const rolloutStates = [
  'running',
  'succeeded',
  'failed',
  'rolled-back',
  'superseded',
  'untried',
] as const;
export type RolloutState = (typeof rolloutStates)[number];

/**
 * `retry` and `check` leave the task template unchanged. A `retry` evaluates a version that is not proven, and a
 * `check` evaluates a proven one.
 */
export const rolloutKinds = ['create', 'update', 'retry', 'check', 'rollback'] as const;

/** `checked`: its tasks passed a health check or `enxame.check`. `visited`: they answered visitors. `ran`: they only ran. */
export const rolloutEvidence = ['checked', 'visited', 'ran'] as const;
export type RolloutEvidence = (typeof rolloutEvidence)[number];

/** The response header of Docker's create and update routes that holds the ID of the write's rollout. */
export const rolloutHeader = 'Enxame-Rollout';

/** The saved progress of a long wait: `ms` had passed when the leader's clock showed `atMs`. */
export interface Waited {
  ms: number;
  atMs: number;
}

/** The source or target version of a rollout. `number` is the spec's entry in the history. */
export interface RolloutEnd {
  number: number;
  revisionId: RevisionId;
}

/** Which tasks of a version listened on a port. `every` needs at least two. */
export type ServedBy = 'every' | 'one' | 'some';

/**
 * One attempt to bring a service to its spec. Its timestamps are for display and pacing, and never decide the outcome.
 */
export interface Rollout {
  /** `SERVICE_ID.N` */
  id: string;
  kind: (typeof rolloutKinds)[number];
  from?: RolloutEnd;
  to: RolloutEnd;
  /** As in `Release`. */
  author?: string;
  state: RolloutState;
  /** Why it did not succeed. */
  reason?: string;
  /**
   * Set for a reason that code must recognise. `no-node`: no node meets a global service's constraints. `requests`: the
   * tasks run, but fail more requests than before. `check`: they listen, but fail their `enxame.check`.
   */
  code?: 'no-node' | 'requests' | 'check';
  /** Other services depend on this one, and its earlier ports are unknown, so its new tasks wait a while for any port to open. */
  awaitsAnyPort?: true;
  /** A deployment ordered it, which gives it time limits. */
  isDeployed?: true;
  /** Its deployment accepts failed requests and checks, as for a maintenance page. */
  allowsErrors?: true;
  /** Since when a task has been unable to start. */
  blockedSinceMs?: number | undefined;
  /** Why it has exceeded a time limit of its deployment. It keeps running until the deployment rolls it back. */
  overdue?: string | undefined;
  /** Set once it has succeeded. */
  evidence?: RolloutEvidence;
  /** The task that caused the failure. An automatic rollback starts with the failed task of the update. */
  failedTask?: { id: TaskId; error?: string };
  /** For a rollback: the ID of the rollout that it undoes. */
  undoes?: string;
  /** Why a rollback was started. */
  cause?: string;
  /** Set if a user asked for this rollback with an undo, or with `docker service rollback`. */
  request?: 'undo' | 'rollback';
  /**
   * Overrides a rollback's order: start-first if both versions update that way and the spec names no order for rollbacks,
   * and stop-first if only the version that it leaves declares its data exclusive. The latter holds for an update too.
   */
  order?: 'start-first' | 'stop-first';
  startedAtMs: number;
  endedAtMs?: number;
  /**
   * The progress of replacing old tasks. A rollout that finds no old tasks stays `watching`, and Docker's clients see
   * no `UpdateStatus`.
   */
  stage: 'watching' | 'replacing' | 'paused' | 'replaced';
  replacingSinceMs?: number;
  /** When the leader began to count towards the deadline. The other times may come from any manager's clock. */
  timedSinceMs?: number;
  /** Docker's message while it replaces tasks. */
  message?: string;
  /** The final Docker message of this rollback should name the cause. */
  repeatsCause?: true;
  /**
   * The ports that the old tasks served, by the program's TCP port, or by `exposed` for a route that names none. Those
   * tasks may be gone when a new leader takes over, or when a failed update is tried again. Once the rollout has
   * succeeded, these are the ports that its own tasks served.
   */
  servedPorts?: Record<string, ServedBy>;
  /** Set while the rollout waits for a task to open this port, or to pass its check there. */
  awaitedPort?: number | undefined;
  /** For a change that keeps the tasks, or joins a rollout: they serve the ports of the new spec, so the gateways may use those. */
  arePortsChecked?: true;
  /** What was not seen to work when the rollout succeeded, such as a published port that no task had opened. */
  unconfirmed?: string[];
}

/** A spec's entry in the history of its service. */
export interface Release {
  /** Counts from 1. */
  number: number;
  atMs: number;
  /** `root`, `token NAME`, or `enxame` for an automatic rollback. Absent for a spec that was stored without a history. */
  author?: string;
  /** Set if the spec came from a rollback: the number under which it was first deployed. */
  restores?: number;
  /** The steps of its canary or blue-green rollout, once that has ended. */
  steps?: StepResult[];
}

export const verdicts = ['pass', 'fail', 'too-little-traffic'] as const;
export type Verdict = (typeof verdicts)[number];

export interface VersionFigures {
  requests: number;
  errors: number;
  /** Estimated from a histogram. Absent without requests. */
  p95Ms?: number;
}

export interface StepResult {
  percent: number;
  verdict: Verdict;
  /** The verdict with its numbers, in words. */
  reason: string;
  old: VersionFigures;
  new: VersionFigures;
}

export interface RolloutProgress {
  /** The new version. */
  revisionId: RevisionId;
  strategy: 'canary' | 'blue-green';
  /** The new version's share of the traffic at each step, in percent. */
  steps: number[];
  /** Index into `steps`. */
  step: number;
  /**
   * `starting`: the step's tasks are not all running yet. `testing`: the step's timer is running. `waiting`: for a
   * manual promotion or, if the step has no result yet, for enough requests to judge the new version's errors.
   * `replacing`: the new version was accepted, and the remaining old tasks are being replaced.
   */
  phase: 'starting' | 'testing' | 'waiting' | 'replacing';
  /** When the phase began. */
  sinceMs: number;
  /** Requests are counted from this time. */
  windowMs: number;
  /** The part of the step time that has passed. */
  waited?: Waited | undefined;
  results: StepResult[];
  /** Set by `enxame rollout promote`, and removed by the leader when it has acted on it. */
  promotedBy?: string | undefined;
}

/** True while a step's time is over but it has no verdict yet, because the new version had errors or seems to hang. */
export function isUndecided({ phase, step, results }: RolloutProgress): boolean {
  return phase === 'waiting' && results.length <= step;
}
