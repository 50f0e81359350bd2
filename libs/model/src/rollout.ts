/** What a service stores about its history and about a canary or blue-green rollout. */
import type { RevisionId } from './ids.js';

/** A spec's entry in the history of its service. */
export interface Release {
  /** Counts from 1. */
  number: number;
  atMs: number;
  /** `root`, `token NAME`, or `enxame` for an automatic rollback. Absent for a spec from before there was a history. */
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
   * `starting`: the step's tasks are not all running yet. `testing`: the step's time runs. `waiting`: for a manual promotion, or,
   * if the step has no result yet, for enough requests to judge the new version's errors.
   * `replacing`: the new version was accepted and the remaining old tasks are replaced.
   */
  phase: 'starting' | 'testing' | 'waiting' | 'replacing';
  /** When the phase began. */
  sinceMs: number;
  /** Requests are counted from this time. */
  windowMs: number;
  results: StepResult[];
  /** Set by `enxame rollout promote`, and removed by the leader when it has acted on it. */
  promotedBy?: string | undefined;
}

/** True while a step waits beyond its time, because the new version had errors or seems to hang, and there is no verdict. */
export function isUndecided({ phase, step, results }: RolloutProgress): boolean {
  return phase === 'waiting' && results.length <= step;
}
