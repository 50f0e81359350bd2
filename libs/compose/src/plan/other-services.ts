/** What a change means for the services whose volumes it shares. Pure. */
import { isExclusive, isJob, serviceLabels, type ServiceSpec } from '#libs/model';
import { contestedDataOf, isExclusiveData, replicasMaxOf, sharableDataOf } from '../convert/service-data.js';
import { writes } from './data.js';
import type { SpecChange } from './sites.js';

/** A volume that both write to, and one declares exclusive. Otherwise a job works beside its database on purpose. */
export function exclusiveVolumeOf(owner: ServiceSpec, job: ServiceSpec): string | undefined {
  if (!isJob(job) || isJob(owner)) return undefined;
  return contestedDataOf(owner, job).find((name) => writes(owner, name) && writes(job, name));
}

/** The same for a service that is about to change. Its next version may be the first to declare the volume exclusive. */
export function contestedVolumeOf({ before, after }: SpecChange, job: ServiceSpec): string | undefined {
  const claimed = after && exclusiveVolumeOf(after, job);
  return claimed && writes(before, claimed) ? claimed : before && exclusiveVolumeOf(before, job);
}

/** `waiting` names the services that wait for the job. A deployment stops those, and any other may be needed by the job. */
export function jobWriterLines(job: ServiceSpec, all: readonly SpecChange[], waiting: string[]): string[] {
  const exclusive = exclusiveVolumesIn(
    all.flatMap(({ after }) => after ?? []),
    job,
  );
  return all.flatMap(({ before: owner, after: next }) => {
    const volume = contestedVolumeOf({ before: owner, after: next }, job);
    if (volume === undefined) return next ? laterWriterLines(job, next, exclusive, waiting) : [];
    const { Name: name } = owner!;
    if (takeTurns(owner!, volume) && !waiting.includes(name)) return [];
    const hasWaitingSuccessor =
      next === undefined &&
      all.some(({ after }) => after && waiting.includes(after.Name) && writes(after, volume));
    return waiting.includes(name) || hasWaitingSuccessor
      ? `stops ${name} while it runs, because both write to the exclusive volume ${volume}`
      : `writes to the exclusive volume ${volume} while ${name} does. To prevent that, let ${name} depend on this job`;
  });
}

/** True for a job or scheduled service on a named volume. The cluster never starts two such runs side by side. */
const takeTurns = (other: ServiceSpec, volume: string): boolean =>
  (isJob(other) || serviceLabels.cron.schedule.isSetOn(other)) &&
  sharableDataOf(other).some(({ kind, name }) => kind === 'volume' && name === volume);

/** For a writer that does not use the volume yet, or that is a job with a schedule. */
function laterWriterLines(
  job: ServiceSpec,
  other: ServiceSpec,
  exclusive: string[],
  waiting: string[],
): string[] {
  const volume =
    isJob(job) && other.Name !== job.Name ? exclusive.find((name) => writes(other, name)) : undefined;
  if (volume === undefined || takeTurns(other, volume)) return [];
  if (isJob(other))
    return [job, other].some((each) => serviceLabels.cron.schedule.isSetOn(each))
      ? [
          `may write to the exclusive volume ${volume} while ${other.Name} does, because one of them has a schedule`,
        ]
      : [];
  if (!waiting.includes(other.Name))
    return [
      `writes to the exclusive volume ${volume} while ${other.Name} does. To prevent that, let ${other.Name} depend on this job`,
    ];
  return replicasMaxOf(job) > 1 && isExclusive(other) && !isExclusive(job)
    ? [
        `its replicas write to the exclusive volume ${volume} at the same time. To let them take turns, give it ${serviceLabels.volumes.isExclusive.name}=true too`,
      ]
    : [];
}

/** The volumes that `one` writes to, and that one of their writers among `specs` declares exclusive. */
export function exclusiveVolumesIn(specs: readonly ServiceSpec[], one: ServiceSpec): string[] {
  return sharableDataOf(one)
    .map(({ name }) => name)
    .filter((name) => specs.some((each) => isExclusiveData(each, name) && writes(each, name)));
}
