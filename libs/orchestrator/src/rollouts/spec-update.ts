/** What a user's update writes to a service besides the spec. The API and the leader's simulation share it. */
import { canScaleToZero, type Change, type ClusterView, type RevisionId, type Service } from '#libs/model';
import { isRolloutActive, rolloutStates } from '../rollout-status.js';
import { outcomeOf, recordSpecChange, type SpecChange } from './history.js';
import { withNewGuards, withScaleOf } from './restored-spec.js';
import { rolloutSettings } from './settings.js';

export function specUpdate(
  view: ClusterView,
  service: Readonly<Service>,
  change: SpecChange & { revisionId: RevisionId },
): Change[] {
  const { spec, revisionId } = change;
  const { release, rows } = recordSpecChange(view, service, change);
  const fields = { spec, revisionId, release, ...rolloutFields(view, service, change) };
  return [{ op: 'patch', table: 'services', id: service.id, ifVersion: service.version, fields }, ...rows];
}

/**
 * In Swarm every update restarts the rollout and becomes the target of the next rollback, so scaling during a bad update hides its
 * failure. Here, scaling or a new label leaves an update running. With a rollout strategy, and for a service that can sleep, the target
 * also stays the last spec that was fully rolled out.
 */
function rolloutFields(
  view: ClusterView,
  service: Readonly<Service>,
  { spec, revisionId }: SpecChange & { revisionId: RevisionId },
): Partial<Service> {
  const { updateStatus, previousSpec, rollout } = service;
  const guarded = previousSpec && withNewGuards(service.spec, spec, previousSpec);
  if (rolloutSettings(spec).strategy !== undefined || rollout !== undefined || canScaleToZero(spec)) {
    if (revisionId === service.revisionId && isRolloutActive(service)) return { previousSpec: guarded };
    const isRollback = updateStatus !== undefined && rolloutStates[updateStatus.state].rollingBack;
    if (previousSpec !== undefined && !isRollback && outcomeOf(view, service) !== 'succeeded')
      return { updateStatus: undefined };
  }
  if (revisionId === service.revisionId && updateStatus?.state === 'updating') {
    const isScaled = spec.Mode?.Replicated?.Replicas !== service.spec.Mode?.Replicated?.Replicas;
    return { previousSpec: guarded && isScaled ? withScaleOf(spec, guarded) : guarded };
  }
  return { previousSpec: service.spec, previousRevisionId: service.revisionId, updateStatus: undefined };
}
