/** What a change means for the services that it calls, or whose volumes it shares. Pure. */
import {
  addressesInFile,
  hostNamesOf,
  isExclusive,
  isJob,
  serviceLabels,
  urlsOf,
  type NamedUrl,
  type ServiceSpec,
} from '#libs/model';
import { replicasMaxOf, sharableDataOf } from '../convert/service-data.js';
import { writes } from './data.js';
import type { SpecChange } from './sites.js';

export function addressesOf(dependency: ServiceSpec, caller: ServiceSpec): NamedUrl[] {
  const names = hostNamesOf(dependency);
  return urlsOf(caller).filter(({ host }) => names.includes(host));
}

/** True if the caller's next version looks for the dependency under another name or port, which no deployment can bridge. */
export function hasOtherAddress({ before: present, after: next }: SpecChange, caller: SpecChange): boolean {
  if (!present || !next || !caller.before || !caller.after) return false;
  const used = addressesOf(present, caller.before);
  const isOtherPort = (port: string): boolean =>
    port !== '' && used.length > 0 && used.every((each) => each.port !== '' && each.port !== port);
  const wanted = addressesOf(next, caller.after);
  return (
    wanted.length > 0 &&
    wanted.every(({ host, port }) => !hostNamesOf(present).includes(host) || isOtherPort(port))
  );
}

export const cutOffLine = ({ Name }: ServiceSpec): string => `may not reach ${Name} until both have changed`;

export function cutOffLines(caller: SpecChange, all: readonly SpecChange[]): string[] {
  if (caller.before === undefined) return renamedCallerLines(caller.after, all);
  const [old, next] = [caller.before, caller.after].map((spec) => JSON.stringify(spec && urlsOf(spec)));
  return (old === next ? [] : all)
    .filter((each) => each !== caller && hasOtherAddress(each, caller))
    .map(({ after }) => cutOffLine(after!));
}

/** A renamed caller serves until it is pruned, and keeps the old address. */
function renamedCallerLines(after: ServiceSpec | undefined, all: readonly SpecChange[]): string[] {
  const pruned = all.flatMap((each) => (each.after === undefined && each.before) || []);
  return pruned.flatMap((before) =>
    all
      .filter(
        (each) => hasOtherAddress(each, { before, after }) && addressesOf(each.before!, before).length > 0,
      )
      .map((each) => `its predecessor ${before.Name} ${cutOffLine(each.after!)}`),
  );
}

/** The hosts that a proxy's config looks up only at its start, because it sets no resolver. */
export function fixedHostsIn(base64: string): string[] {
  const text = Buffer.from(base64, 'base64').toString('latin1');
  return /\bresolvers?\s/.test(text) ? [] : addressesInFile(text).map(({ host }) => host);
}

export const staleAddressLine = (host: string, { Name }: ServiceSpec): string =>
  `the name ${host} gets another address. If ${Name} looks it up only once, as nginx does without a resolver, it fails until "docker service update --force ${Name}"`;

/** A job works beside its database on purpose, unless one of them declares its volumes exclusive. */
export function exclusiveVolumeOf(owner: ServiceSpec, job: ServiceSpec): string | undefined {
  if (!isJob(job) || isJob(owner) || !(isExclusive(owner) || isExclusive(job))) return undefined;
  return sharableDataOf(owner).find(({ name }) => writes(owner, name) && writes(job, name))?.name;
}

/** The same for a service that is about to change. Its next version may be the first to declare the volume exclusive. */
export function contestedVolumeOf({ before, after }: SpecChange, job: ServiceSpec): string | undefined {
  const claimed = after && exclusiveVolumeOf(after, job);
  return claimed && writes(before, claimed) ? claimed : before && exclusiveVolumeOf(before, job);
}

/** `waiting` names the services that wait for the job. A deployment stops those, and any other may be needed by the job. */
export function jobWriterLines(job: ServiceSpec, all: readonly SpecChange[], waiting: string[]): string[] {
  return all.flatMap(({ before: owner, after: next }) => {
    const volume = contestedVolumeOf({ before: owner, after: next }, job);
    if (volume === undefined) return next ? laterWriterLines(job, next, all, waiting) : [];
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

/** The cluster starts no job or scheduled run beside another one on a named volume. */
const takeTurns = (other: ServiceSpec, volume: string): boolean =>
  (isJob(other) || serviceLabels.cron.schedule.isSetOn(other)) &&
  sharableDataOf(other).some(({ kind, name }) => kind === 'volume' && name === volume);

/** For a writer that does not use the volume yet, or that is a job with a schedule. */
function laterWriterLines(
  job: ServiceSpec,
  other: ServiceSpec,
  all: readonly SpecChange[],
  waiting: string[],
): string[] {
  const specs = all.flatMap(({ after }) => after ?? []);
  const volume = isJob(job) && other.Name !== job.Name ? exclusiveVolumeIn(specs, job, other) : undefined;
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

/** A volume that both write to, and that one of its writers among `specs` declares exclusive. */
export function exclusiveVolumeIn(
  specs: readonly ServiceSpec[],
  one: ServiceSpec,
  other: ServiceSpec,
): string | undefined {
  return sharableDataOf(one).find(
    ({ name }) => writes(other, name) && specs.some((each) => isExclusive(each) && writes(each, name)),
  )?.name;
}
