/** Decides which data may have only one writer. The deployment plan, admission and the orchestrator all use this. */
import type { Mount, ServiceSpec } from '../docker-spec.js';
import { isDatabaseDirectory } from '../well-known.js';
import { serviceLabels, settingsOf } from './settings.js';

type Spec = Pick<ServiceSpec, 'Labels' | 'TaskTemplate'>;

const holdsDatabase = ({ Type = 'bind', Target = '', ReadOnly }: Mount): boolean =>
  (Type === 'volume' || Type === 'bind') && !ReadOnly && isDatabaseDirectory(Target);

/**
 * Whether the mount may have only one writer. The label decides if it is set, and otherwise database directories are
 * exclusive.
 */
export function isExclusiveMount(spec: Pick<Spec, 'Labels'>, mount: Mount): boolean {
  return serviceLabels.volumes.isExclusive.isSetOn(spec)
    ? settingsOf(spec).volumes.isExclusive === true && !mount.ReadOnly
    : holdsDatabase(mount);
}

/** True if a task that writes data must stop before its successor starts. */
export function isExclusive(spec: Spec): boolean {
  const { volumes } = settingsOf(spec);
  return serviceLabels.volumes.isExclusive.isSetOn(spec)
    ? volumes.isExclusive === true
    : volumes.stopsFirst || spec.TaskTemplate.ContainerSpec?.Mounts?.some(holdsDatabase) === true;
}

/** False for a new service, which has shared nothing before. */
export const becomesExclusive = (before: Spec | undefined, after: Spec): boolean =>
  before !== undefined && !isExclusive(before) && isExclusive(after);

export const endsExclusive = (before: Spec, after: Spec): boolean => becomesExclusive(after, before);
