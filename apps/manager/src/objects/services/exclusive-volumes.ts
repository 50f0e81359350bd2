/** Keeps a service from becoming the second writer of a volume that changes hands. Pure. */
import {
  exclusiveVolumeOf,
  isExclusiveData,
  mountedDataOf,
  replicasMaxOf,
  sharableDataOf,
  writes as writesData,
} from '#libs/compose/changes';
import {
  becomesExclusive,
  compareTaskStates,
  endsExclusive,
  EnxameError,
  isCommandRun,
  isJob,
  isTerminal,
  isWanted,
  serviceLabels,
  settingsOf,
  type ClusterView,
  type Objections,
  type RuleInput,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import {
  homeOf,
  isHalted,
  isPerNode,
  isScheduled,
  jobsBefore,
  keepsEarlierPins,
  latestRollout,
  needsSeveralNodes,
  pinsVolumes,
} from '#libs/orchestrator';
import { addedWriterError, newlyShared } from './added-writer.js';

/**
 * Host paths and remote volumes count as volumes here. Always false for a job, which may be meant to work beside its
 * database.
 */
export const writes = (spec: ServiceSpec | undefined, volume: string): boolean =>
  spec !== undefined && !isJob(spec) && writesData(spec, volume);

/** The volumes that `spec` writes to, and `other` does not. */
export const writtenOnlyBy = (spec: ServiceSpec, other: ServiceSpec | undefined): string[] =>
  mountedDataOf(spec).flatMap(({ kind, name }) =>
    kind !== 'template' && writes(spec, name) && !writes(other, name) ? name : [],
  );

const allowSharing = `set ${serviceLabels.volumes.isExclusive.name}=false if sharing is safe`;

type SpecChange = Partial<Record<'before' | 'after', ServiceSpec | undefined>>;

/**
 * The volume for which `second` must wait until `first` has been updated, although both write to it at some time: it
 * becomes exclusive and `first` gives it up, or `second` begins to share what `first` still has to itself.
 */
export function sharedInTurn(first: SpecChange, second: SpecChange): string | undefined {
  const { before, after } = first;
  if (!before || !after || !second.after || after.Name === second.after.Name) return undefined;
  const [isClaimed, isReleased] = [
    becomesExclusive(second.before, second.after),
    endsExclusive(before, after),
  ];
  return writtenOnlyBy(before, undefined).find(
    (volume) =>
      writes(second.after, volume) &&
      (writes(after, volume) ? isReleased && !writes(second.before, volume) : isClaimed),
  );
}

export interface Rival {
  service: Readonly<Service>;
  volume: string;
  /** Either of the two services declares the volume exclusive. */
  isExclusive: boolean;
}

/** The other writers of the volumes that `spec` adds to its service, even if only an old task still writes. */
export function rivalsOf(view: ClusterView, spec: ServiceSpec): Rival[] {
  const live = view.serviceByName(spec.Name);
  return otherWriters(view, spec, live && !isHalted(live) ? live.spec : undefined);
}

/** The writers that should stop before `spec` starts: its rivals, and all others if it makes its volumes exclusive. */
export function earlierWritersOf(view: ClusterView, spec: ServiceSpec): Rival[] {
  const live = view.serviceByName(spec.Name)?.spec;
  return becomesExclusive(live, spec) ? otherWriters(view, spec) : rivalsOf(view, spec);
}

function otherWriters(view: ClusterView, spec: ServiceSpec, running?: ServiceSpec): Rival[] {
  if (replicasMaxOf(spec) === 0) return [];
  const isWriter = (other: Readonly<Service>, volume: string): boolean =>
    writes(other.spec, volume)
      ? !isHalted(other)
      : view
          .tasksOfService(other.id)
          .filter((task) => isWanted(task) && !isTerminal(task.status.state))
          .flatMap(({ revisionId }) => view.revisions.get(revisionId)?.taskTemplate ?? [])
          .some((TaskTemplate) => writes({ ...other.spec, TaskTemplate }, volume));
  return writtenOnlyBy(spec, running).flatMap((volume) =>
    [...view.services.all()]
      .filter((other) => other.spec.Name !== spec.Name && !isJob(other.spec))
      .filter((other) => writes(other.spec, volume) || writes(other.previousSpec, volume))
      .filter((other) => isWriter(other, volume) && !isScheduled(view, other))
      .map((service) => ({
        service,
        volume,
        isExclusive: [spec, writes(service.spec, volume) ? service.spec : service.previousSpec!].some(
          (each) => isExclusiveData(each, volume),
        ),
      })),
  );
}

export const secondWriterError = (rival: Rival): EnxameError =>
  new EnxameError(
    'failed-precondition',
    `service ${rival.service.spec.Name} now writes to volume ${rival.volume}${rival.isExclusive ? ', which is exclusive' : ''}. Stop that service or take it back first`,
  );

/**
 * Objects if another service's old task still writes to a volume that `spec` adds. The usual check for a second writer
 * reads only specs, and misses that task.
 */
export function* lingeringWriterRule({ view, spec }: RuleInput): Objections {
  for (const { service, volume, isExclusive: isRefused } of rivalsOf(view, spec)) {
    // Object only once the other service's update has started a task. Before that, this is a deployment's plan, which
    // orders the handover itself. A task of the stable version that outlived a failed update does not count as started.
    const hasStayed = (task: Readonly<Task>): boolean =>
      task.revisionId === service.stableRevisionId && task.rolloutId !== latestRollout(service).id;
    const hasBegun = view
      .tasksOfService(service.id)
      .filter((task) => !hasStayed(task))
      .some(
        ({ revisionId, status }) =>
          revisionId === service.revisionId &&
          !isTerminal(status.state) &&
          (compareTaskStates(status.state, 'assigned') > 0 || status.error !== undefined),
      );
    if (!hasBegun || writes(service.spec, volume)) continue;
    const fact = `an old task of service ${service.spec.Name} writes to volume ${volume} until its update has ended`;
    yield isRefused
      ? new EnxameError(
          'failed-precondition',
          `${fact}, and the volume is exclusive. Wait for that, or stop the service`,
        )
      : `${fact}. If ${spec.Name} starts before then, both write to it, which corrupts a database`;
  }
}

/**
 * Refuses a second replica that would write to the same exclusive data. Unpinned replicas pass, because the scheduler
 * gives each its own node and directory.
 */
export function* secondReplicaRule({ view, spec, before }: RuleInput): Objections {
  const sharedBy = (each: ServiceSpec, isPinned = pinsVolumes(each)): string[] => {
    if (replicasMaxOf(each) <= 1 || isJob(each) || isScheduled(view, { spec: each })) return [];
    const mayPin = !isPerNode(each) && !needsSeveralNodes(each);
    return sharableDataOf(each).flatMap(({ kind, name, isExclusive: isOwn }) =>
      isOwn && (kind === 'shared' || (mayPin && (isPinned || homeOf(view, name)?.node !== undefined)))
        ? name
        : [],
    );
  };
  // A deployment drops the label from a service with a host path when it gets a second replica.
  const staysPinned = before !== undefined && pinsVolumes(before.spec) && keepsEarlierPins(spec);
  // If the service is stopped, compare with the spec before the stop, because a stop does not make a second replica
  // safe.
  const earlier = before && replicasMaxOf(before.spec) === 0 ? before.previousSpec : before?.spec;
  for (const volume of sharedBy(spec, pinsVolumes(spec) || staysPinned))
    if (!(earlier && sharedBy(earlier, pinsVolumes(earlier) || keepsEarlierPins(earlier)).includes(volume)))
      yield new EnxameError(
        'failed-precondition',
        `a second replica would write to volume ${volume}, which is exclusive. Keep one replica, or ${allowSharing}`,
      );
}

export function* overlappingRunsRule({ spec }: RuleInput): Objections {
  const shared = sharableDataOf(spec).find((data) => data.isExclusive);
  if (shared !== undefined && settingsOf(spec).cron.overlap === 'allow')
    yield serviceLabels.cron.overlap.invalid(
      spec,
      `several runs would write to volume ${shared.name}, which is exclusive. Use skip or replace, or ${allowSharing}`,
    );
}

/** A service that was stopped for a repair with `enxame run --write` must not start beside it. */
export function* repairRule({ view, spec, before }: RuleInput): Objections {
  if (replicasMaxOf(spec) === 0 || isScheduled(view, before ?? { spec })) return;
  const added = writtenOnlyBy(spec, before && replicasMaxOf(before.spec) > 0 ? before.spec : undefined);
  if (added.length === 0) return;
  for (const { id, spec: run } of view.services.all()) {
    const volume = isCommandRun(run) && added.find((each) => writesData(run, each));
    const tasks = view.tasksOfService(id);
    if (!volume || (tasks.length > 0 && tasks.every(({ status }) => isTerminal(status.state)))) continue;
    const fact = `a command of "enxame run" still writes to volume ${volume}`;
    yield isExclusiveData(spec, volume)
      ? new EnxameError(
          'failed-precondition',
          `${fact}, which is exclusive. Wait for it, or run: docker service rm ${run.Name}`,
        )
      : `${fact}, and ${spec.Name} starts beside it`;
  }
}

/**
 * Objects to starting a job by hand that writes to a running service's exclusive volume. If the job shared the volume
 * before, that is only a warning, unless a deployment would stop the service for it.
 */
export function* jobWriterObjections(view: ClusterView, job: ServiceSpec): Objections {
  if (!isJob(job)) return;
  for (const { id, spec: owner } of view.services.all()) {
    const volume = exclusiveVolumeOf(owner, job);
    const runs = (task: Readonly<Task>): boolean => isWanted(task) && task.desiredState !== 'ready';
    if (volume === undefined || !view.tasksOfService(id).some(runs)) continue;
    const advice = `scale ${owner.Name} to 0 first`;
    if (newlyShared(view, job, owner).length > 0) return yield addedWriterError(view, job, [owner])!;
    const isAwaited = jobsBefore(view, owner).some(({ spec }) => spec.Name === job.Name);
    yield isAwaited && !isScheduled(view, { spec: job })
      ? new EnxameError(
          'failed-precondition',
          `job ${job.Name} would write to the exclusive volume ${volume} while ${owner.Name} does. Change it with "enxame deploy", or ${advice}`,
        )
      : `this job writes to the exclusive volume ${volume} while ${owner.Name} does. To prevent that, ${advice}`;
  }
}
