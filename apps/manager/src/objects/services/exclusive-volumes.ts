/** Keeps a service from becoming the second writer of a volume that changes hands. Pure. */
import {
  EnxameError,
  isJob,
  settingsOf,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { fixedVolumesOf, isHalted, isScheduled, servicesMounting } from '#libs/orchestrator';

const writes = (spec: ServiceSpec | undefined, volume: string): boolean =>
  spec !== undefined && !isJob(spec) && fixedVolumesOf(spec.TaskTemplate).get(volume) === true;

export const isExclusive = (spec: ServiceSpec): boolean => settingsOf(spec).volumes.isExclusive;

/** The volumes that `spec` writes to, and `other` does not. */
export const writtenOnlyBy = (spec: ServiceSpec, other: ServiceSpec | undefined): string[] =>
  [...fixedVolumesOf(spec.TaskTemplate).keys()].filter((name) => writes(spec, name) && !writes(other, name));

/** Refuses a rollback to `spec` if that returns to an exclusive volume which another service writes to by now. */
export function secondWriterRefusals(
  view: ClusterView,
  service: Readonly<Service>,
  spec: ServiceSpec,
): EnxameError[] {
  const mayRun = (other: Readonly<Service>): boolean =>
    other.spec.Mode?.Replicated?.Replicas !== 0 && !isHalted(other) && !isScheduled(view, other);
  return writtenOnlyBy(spec, service.spec).flatMap((volume) =>
    servicesMounting(view, volume)
      .filter((other) => writes(other.spec, volume) && mayRun(other) && [spec, other.spec].some(isExclusive))
      .map(
        ({ spec: { Name: name } }) =>
          new EnxameError(
            'failed-precondition',
            `service ${name} now writes to volume ${volume}, which is exclusive. Take that service back first, or undo the whole stack`,
          ),
      ),
  );
}
