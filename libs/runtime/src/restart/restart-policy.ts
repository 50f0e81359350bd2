/** Docker's restart policies and their backoff: whether and when an exited container is restarted. Pure. */
import type { RestartPolicy } from '../contract.js';

const firstDelayMs = 100;
const delayMsMax = 60_000;
/** A run of this length counts as a successful start, and resets the backoff. */
const settledMs = 10_000;

export interface EndedRun {
  policy: RestartPolicy;
  /** How often the policy has restarted the container since it was last started manually. */
  restartCount: number;
  exitCode: number;
  ranMs: number;
  /** The delay before the run that has ended. Undefined if that run was started manually. */
  lastDelayMs: number | undefined;
  /** `docker stop` or `docker kill` ended it. */
  stoppedByUser: boolean;
}

/** Returns the delay before the restart, or undefined if there is no restart. */
export function restartDelayMs(run: EndedRun): number | undefined {
  if (run.stoppedByUser || !isWanted(run)) return undefined;
  if (run.lastDelayMs === undefined || run.ranMs >= settledMs) return firstDelayMs;
  return Math.min(run.lastDelayMs * 2, delayMsMax);
}

/** Whether a stopped container is started when the node starts. Only `always` overrides the user's stop. */
export function isWantedAtStart(run: Omit<EndedRun, 'ranMs' | 'lastDelayMs'>): boolean {
  if (run.policy.name === 'always') return true;
  return !run.stoppedByUser && isWanted(run);
}

function isWanted({ policy, exitCode, restartCount }: Omit<EndedRun, 'ranMs' | 'lastDelayMs'>): boolean {
  switch (policy.name) {
    case 'no':
      return false;
    case 'always':
    case 'unless-stopped':
      return true;
    case 'on-failure':
      return exitCode !== 0 && (policy.retriesMax === 0 || restartCount < policy.retriesMax);
  }
}
