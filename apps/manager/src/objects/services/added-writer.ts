/** Refuses a change that gives an exclusive directory a second writer. Services that share one already may go on. Pure. */
import { contestedDataOf, isExclusiveData, sharableDataOf, writes } from '#libs/compose/changes';
import { EnxameError, isJob, serviceLabels, type ClusterView, type ServiceSpec } from '#libs/model';
import { isHalted, isScheduled } from '#libs/orchestrator';

/** The specs of the services that may have tasks. */
export const activeSpecs = (view: ClusterView): ServiceSpec[] =>
  [...view.services.all()].flatMap((service) => (isHalted(service) ? [] : service.spec));

/** `others` will run beside `spec` once the change is complete. */
export function addedWriterError(
  view: ClusterView,
  spec: ServiceSpec,
  others: readonly ServiceSpec[] = activeSpecs(view),
): EnxameError | undefined {
  if (sharableDataOf(spec).length === 0) return undefined;
  const runsAtTimes = (each: ServiceSpec): boolean => isJob(each) || isScheduled(view, { spec: each });
  for (const other of others) {
    const [volume] = other.Name === spec.Name ? [] : newlyShared(view, spec, other);
    // Skip two jobs or scheduled services, because they take turns. Also skip a job without a schedule, which is
    // checked when it is started.
    if (
      volume === undefined ||
      (runsAtTimes(other) && (runsAtTimes(spec) || !isScheduled(view, { spec: other })))
    )
      continue;
    const owner = isExclusiveData(other, volume) ? other : spec;
    const dependency =
      isJob(spec) && !isScheduled(view, { spec }) ? `let ${other.Name} depend on this job, ` : '';
    return new EnxameError(
      'failed-precondition',
      `service ${spec.Name} would write to the exclusive volume ${volume} while ${other.Name} does. Mount it read-only, ${dependency}or set ${serviceLabels.volumes.isExclusive.name}=false on ${owner.Name} if sharing is safe`,
    );
  }
  return undefined;
}

/** The exclusive data that the two would write to, unless their stored versions do so already. */
export function newlyShared(view: ClusterView, one: ServiceSpec, other: ServiceSpec): string[] {
  const sharedBy = (a?: ServiceSpec, b?: ServiceSpec): string[] =>
    a && b ? contestedDataOf(a, b).filter((name) => writes(a, name) && writes(b, name)) : [];
  const shared = sharedBy(one, other);
  if (shared.length === 0) return [];
  const known = sharedBy(view.serviceByName(one.Name)?.spec, view.serviceByName(other.Name)?.spec);
  return shared.filter((name) => !known.includes(name));
}
