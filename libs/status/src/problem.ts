/** A finding as the API, `enxame status --json`, metrics and alerts show it. */
import type { ClusterFacts } from './facts.js';
import { clusterFindings } from './findings.js';
import { forLogin, type Finding, type Identity } from './findings/finding.js';

type Shown<Each extends Finding> = Omit<Each, 'kind' | 'what' | 'details' | 'isPast' | 'beganAtMs'> & {
  message: string;
  /** May hold a task's log lines. */
  details: string[];
};

export type Problem = Shown<Finding & Identity>;

export function presentFindings<Each extends Finding>(
  findings: readonly Each[],
  wanted: Finding['kind'],
): Shown<Each>[] {
  return findings.flatMap(({ kind, what, details = [], isPast: _isPast, beganAtMs: _beganAtMs, ...rest }) =>
    kind === wanted ? [{ message: what, details, ...rest }] : [],
  );
}

export function problemsOf(facts: ClusterFacts, kind: Finding['kind'] = 'wrong'): Problem[] {
  return presentFindings(forLogin(clusterFindings(facts), 'root'), kind);
}
