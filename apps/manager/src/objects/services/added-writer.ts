/**
 * Refuses a change that adds a writer to an exclusive volume which is already in use. Services that are created together,
 * or that already share the volume, only get admission's warning, so that their files can still be deployed. Pure.
 */
import { replicasMaxOf, sharableDataOf, writes } from '#libs/compose/changes';
import {
  EnxameError,
  isExclusive,
  isJob,
  serviceLabels,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { hasWritableData, isHalted, isScheduled, stableVersion } from '#libs/orchestrator';

/** `nextOf` gives another service's spec once the change is complete, or undefined if it will not run beside `spec`. */
export function addedWriterError(
  view: ClusterView,
  spec: ServiceSpec,
  nextOf: (other: Readonly<Service>) => ServiceSpec | undefined = (other) => other.spec,
): EnxameError | undefined {
  const live = view.serviceByName(spec.Name);
  // `enxame deploy` gives the label to sites without a writable mount, for their image's VOLUME.
  const declares =
    isExclusive(spec) && !(live && isExclusive(live.spec) && !hasWritableData(live.spec.TaskTemplate));
  for (const { name: volume } of sharableDataOf(spec)) {
    if (!writes(spec, volume) || (live && hasWritten(view, live, volume))) continue;
    const owner = [...view.services.all()].find((other) => {
      if (other === live || isJob(other.spec) || !writes(other.spec, volume)) return false;
      const next = nextOf(other);
      const isInUse = stableVersion(view, other) && !isHalted(other) && !isScheduled(view, other);
      return isInUse && next && writes(next, volume) && (declares || isExclusive(next));
    });
    if (owner !== undefined)
      return new EnxameError(
        'failed-precondition',
        `service ${spec.Name} would write to the exclusive volume ${volume} while ${owner.spec.Name} does. Mount it read-only, ${isJob(spec) ? `let ${owner.spec.Name} depend on this job, ` : ''}or set ${serviceLabels.volumes.isExclusive.name}=false on ${declares ? spec.Name : owner.spec.Name} if sharing is safe`,
      );
  }
  return undefined;
}

/** A service that has run with the mount may be stopped and started again. */
function hasWritten(view: ClusterView, service: Readonly<Service>, volume: string): boolean {
  const isPaused = replicasMaxOf(service.spec) === 0 && stableVersion(view, service) !== undefined;
  return writes(isPaused ? { ...service.spec, Mode: { Replicated: { Replicas: 1 } } } : service.spec, volume);
}
