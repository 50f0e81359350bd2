/** Why a canary or blue-green rollout stands still, for `enxame status` and `enxame why`. */
import { isUndecided, type ClusterView, type RolloutWait, type Service } from '#libs/model';
import { comparisonOf } from './request-counts.js';
import { rolloutSettings } from './settings.js';
import { judge } from './verdict.js';

export function rolloutWaitOf(view: ClusterView, service: Readonly<Service>): RolloutWait | undefined {
  const { rollout, revisionId, spec } = service;
  if (rollout?.revisionId !== revisionId || rollout.phase !== 'waiting' || rollout.promotedBy !== undefined)
    return undefined;
  const { reason } = judge(comparisonOf(view, service), rolloutSettings(spec).maxErrors, 'end');
  return { awaits: isUndecided(rollout) ? 'verdict' : 'promotion', figures: reason };
}
