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
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { hasWritableData, isHalted, isScheduled, stableVersion } from '#libs/orchestrator';
import { historyOf, type Deployment } from '../../releases/deployments/deployment-table.js';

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
    if (!writes(spec, volume) || writes(live?.spec, volume)) continue;
    const owner = [...view.services.all()].find((other) => {
      if (other === live || isJob(other.spec) || !writes(other.spec, volume)) return false;
      const next = nextOf(other);
      const isInUse = stableVersion(other) && !isHalted(other) && !isScheduled(view, other);
      const isRival = isInUse && next && writes(next, volume) && (declares || isExclusive(next));
      return isRival && !(live && mayHaveShared(view, live, other.spec, volume));
    });
    if (owner !== undefined)
      return new EnxameError(
        'failed-precondition',
        `service ${spec.Name} would write to the exclusive volume ${volume} while ${owner.spec.Name} does. Mount it read-only, ${isJob(spec) ? `let ${owner.spec.Name} depend on this job, ` : ''}or set ${serviceLabels.volumes.isExclusive.name}=false on ${declares ? spec.Name : owner.spec.Name} if sharing is safe`,
      );
  }
  return undefined;
}

/**
 * A writer that was stopped may be started again, unless its stack's history shows that the two only ever took turns.
 * Nothing records that of other services.
 */
function mayHaveShared(
  view: ClusterView,
  service: Readonly<Service>,
  owner: ServiceSpec,
  volume: string,
): boolean {
  const { spec } = service;
  const wasWriter =
    replicasMaxOf(spec) === 0 &&
    stableVersion(service) !== undefined &&
    writes({ ...spec, Mode: { Replicated: { Replicas: 1 } } }, volume);
  if (!wasWriter) return false;
  const stack = spec.Labels?.[stackLabel];
  const history = stack !== undefined && stack === owner.Labels?.[stackLabel] ? historyOf(view, stack) : [];
  const hasBoth = ({ content }: Readonly<Deployment>): boolean =>
    [spec, owner].every(({ Name }) =>
      content.services.some((each) => each.spec.Name === Name && writes(each.spec, volume)),
    );
  return history.length === 0 || history.some(hasBoth);
}
