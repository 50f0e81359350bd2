/**
 * An update by hand goes on whatever its requests get, as in Swarm, where a script may migrate the data afterwards. But it
 * is no success while all of them fail, or none has been answered yet.
 */
import type { Change, Rollout, Service } from '#libs/model';
import { latestRollout, rolloutRules } from './record.js';

export type RequestVerdict = 'failing' | 'awaited' | undefined;

/** A success also clears the mark of a rollout that has ended, so that its retry does not inherit it. */
export function markRequests(service: Readonly<Service>, verdict: RequestVerdict): Change[] {
  const latest = latestRollout(service);
  const failsRequests = verdict === 'failing' || undefined;
  const awaitsAnswers = verdict === 'awaited' || undefined;
  if (failsRequests === latest.failsRequests && awaitsAnswers === latest.awaitsAnswers) return [];
  const fields = { rollouts: service.rollouts!.with(-1, { ...latest, failsRequests, awaitsAnswers }) };
  return [{ op: 'patch', table: 'services', id: service.id, ifVersion: service.version, fields }];
}

/** The outcome of a rollout whose tasks and ports are proven. */
export const provenOutcome = (service: Readonly<Service>): Pick<Rollout, 'state' | 'reason'> =>
  latestRollout(service).failsRequests && rolloutRules(service).failureAction !== 'continue'
    ? {
        state: 'failed',
        reason: 'an error or no answer for every request to the new version, which keeps running',
      }
    : { state: 'succeeded' };
