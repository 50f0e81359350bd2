/**
 * Describes the effects of a change that users will notice, such as downtime, which the list of changed fields does not
 * show.
 */
import {
  endsExclusive,
  isExclusive,
  isJob,
  scaleRangeOf,
  serviceLabels,
  settingsOf,
  withinRange,
  type ServiceSpec,
} from '#libs/model';
import { mountedDataOf } from '../convert/service-data.js';
import type { DataPlan } from './data.js';
import type { Difference } from './differences.js';
import { labelConsequences, openedPortLines } from './label-consequences.js';
import type { ServicePlan } from './service-plan.js';

export interface ServiceChange {
  before: ServiceSpec;
  after: ServiceSpec;
  differences: readonly Difference[];
  /** How many tasks should run now. It is 0 for a scheduled service. */
  tasks: number;
  isRecreated: boolean;
  /** An undo has no canary or blue-green steps. */
  goesBack?: boolean;
  /** Also for an image's `VOLUME`, which no spec shows. */
  hasAnonymousVolumes?: boolean;
  /** Its only task is to start first, but no node has room for a second one. */
  lacksRoom?: boolean;
}

export function consequencesOf(
  { live, spec, action, differences }: ServicePlan,
  data: readonly DataPlan[] = [],
  lacksRoom = false,
): string[] {
  if (live === undefined) return openedPortLines(undefined, spec);
  const tasks = live.ServiceStatus?.DesiredTasks ?? live.Spec.Mode?.Replicated?.Replicas ?? 0;
  return consequencesOfChange({
    before: live.Spec,
    after: spec,
    // If the template is unchanged, the plan reuses the live object, and only a port can replace a task.
    differences: differences.filter(
      ({ field }) => spec.TaskTemplate !== live.Spec.TaskTemplate || field.startsWith('port '),
    ),
    tasks: live.isScheduled ? 0 : tasks,
    isRecreated: action === 'recreate',
    lacksRoom,
    hasAnonymousVolumes: data.some(
      ({ kind, name, state, services }) =>
        kind === 'anonymous' && services.includes(spec.Name) && (state !== 'new' || name.endsWith(':VOLUME')),
    ),
  });
}

export function consequencesOfChange(change: ServiceChange): string[] {
  const { before, after, tasks } = change;
  const { schedule } = serviceLabels.cron;
  if (tasks > 0 && !isJob(before) && !schedule.isSetOn(before) && schedule.isSetOn(after))
    return ['stops, and then runs only on its schedule', ...labelConsequences(before, after)];
  const from = scaleRangeOf(before) === undefined ? before.Mode?.Replicated?.Replicas : tasks;
  const range = scaleRangeOf(after);
  const to = range === undefined ? after.Mode?.Replicated?.Replicas : withinRange(range, from ?? 0);
  const replacesTasks = tasks > 0 && (change.isRecreated || change.differences.some(replacesAllTasks));
  const isFewer = from !== undefined && to !== undefined && to < from;
  return [
    isFewer && (to === 0 ? 'stops, because it has 0 replicas' : `goes from ${from} replicas to ${to}`),
    tasks > 0 &&
      after.Mode?.Global &&
      hasNewConstraint(change) &&
      'stops on the nodes that do not meet its new constraints',
    change.isRecreated &&
      !change.goesBack &&
      hadAnonymous(change) &&
      'loses the data of its anonymous volumes once the deployment has succeeded',
    to !== 0 && downtimeOf(change, leavesSoleWriter(change) ? tasks : (to ?? tasks)),
    ...secondWriterLines(before, after),
    ...(to === 0 ? [] : [...hostPortLines(before, after, replacesTasks), ...lostNames(change)]),
    ...labelConsequences(before, after),
  ].filter((each) => typeof each === 'string');
}

const hadAnonymous = ({ before, hasAnonymousVolumes }: ServiceChange): boolean =>
  hasAnonymousVolumes || mountedDataOf(before).some(({ kind }) => kind === 'anonymous');

export function isBackedUp(spec: ServiceSpec): boolean {
  return settingsOf(spec).backup.schedule !== undefined;
}

export function secondWriterLines(before: ServiceSpec, after: ServiceSpec): string[] {
  const [from = 0, to = 0] = [before, after].map(({ Mode }) => Mode?.Replicated?.Replicas);
  const written = mountedDataOf(after).find(
    ({ kind, isWritable }) => (kind === 'volume' || kind === 'host-path') && isWritable,
  );
  if (from > 1 || to <= 1 || written === undefined) return [];
  const elsewhere =
    settingsOf(after).volumes.policy === 'pinned' ? '' : '. A replica on another node may get other files';
  return [
    `gets several replicas that write to ${written.kind === 'volume' ? 'volume ' : ''}${written.name}, which damages most databases${elsewhere}`,
  ];
}

function hasNewConstraint({ before, after }: Pick<ServiceChange, 'before' | 'after'>): boolean {
  const [old = [], next = []] = [before, after].map(
    ({ TaskTemplate }) => TaskTemplate.Placement?.Constraints,
  );
  return next.some((constraint) => !old.includes(constraint));
}

/**
 * Whether a difference replaces every task. A new placement replaces only the tasks that no longer fit, and a port
 * change replaces tasks only in host mode.
 */
function replacesAllTasks({ field, before, after }: Difference): boolean {
  if (field.startsWith('port ')) return before === 'host' || after === 'host';
  return !/^(placement\.|label |replicas$|(update|rollback)_config\.)/.test(field);
}

function hostPortsOf({ EndpointSpec }: ServiceSpec, isHost = true): string[] {
  return (EndpointSpec?.Ports ?? []).flatMap(({ PublishMode, PublishedPort, Protocol }) =>
    PublishedPort && (PublishMode === 'host') === isHost ? `${PublishedPort}/${Protocol || 'tcp'}` : [],
  );
}

/** Warns if a port in host mode may move, because clients reach it only at its task's node. */
export function hostPortLines(before: ServiceSpec, after: ServiceSpec, replacesTasks: boolean): string[] {
  const among = (earlier: string[]) => hostPortsOf(after).filter((port) => earlier.includes(port));
  const [narrowed, kept] = [among(hostPortsOf(before, false)), among(hostPortsOf(before))];
  const staysOnItsNodes =
    after.Mode?.Global !== undefined ||
    after.TaskTemplate.Placement?.Constraints?.some((each) => /^\s*node\.(id|hostname)\s*==/.test(each)) ||
    settingsOf(after).volumes.policy === 'pinned';
  const mayMove =
    before.Mode?.Global && after.Mode?.Global
      ? false
      : hasNewConstraint({ before, after }) || (!staysOnItsNodes && replacesTasks);
  return [
    narrowed.length > 0 && `publishes ${narrowed.join(', ')} only on the nodes that run its tasks`,
    mayMove && kept.length > 0 && `its host port ${kept.join(', ')} may move to another node`,
  ].filter((each) => typeof each === 'string');
}

/** The DNS names under which other services no longer find this one. */
function lostNames({ before, after, differences }: ServiceChange): string[] {
  const everywhere = (spec: ServiceSpec) => settingsOf(spec).compose.aliases ?? [];
  // A network's difference lists its aliases and its options.
  const aliasesIn = (text = '') =>
    text.split(', ').filter((each) => each !== 'attached' && !each.includes('='));
  const line = (old: readonly string[], next: readonly string[], where = ''): string[] => {
    const kept = [...next, ...everywhere(after)].map((name) => name.toLowerCase());
    const lost = old.filter((name) => !kept.includes(name.toLowerCase()));
    return lost.length === 0 ? [] : [`no longer has the name ${lost.join(', ')}${where}`];
  };
  return [
    ...differences.flatMap(({ field, change, before: old, after: next }) => {
      if (!field.startsWith('network ') || change === 'added') return [];
      return change === 'removed'
        ? `can no longer be reached on ${field}`
        : line(aliasesIn(old), aliasesIn(next), ` on ${field}`);
    }),
    ...line(
      everywhere(before),
      (after.TaskTemplate.Networks ?? []).flatMap(({ Aliases = [] }) => Aliases),
    ),
  ];
}

/** True if the change ends exclusive writing. Added replicas then wait for the old task, and cannot serve meanwhile. */
const leavesSoleWriter = ({ goesBack = false, before, after }: ServiceChange): boolean =>
  (goesBack || !serviceLabels.volumes.isExclusive.isSetOn(after)) &&
  endsExclusive(before, after) &&
  mountedDataOf(before).some(({ isWritable }) => isWritable);

/** `count` is the number of tasks that can serve during the change. */
function downtimeOf(change: ServiceChange, count: number): string | undefined {
  const { before, after, differences, tasks, isRecreated } = change;
  if (tasks === 0 || isJob(before)) return undefined;
  if (isRecreated) return 'is down until its new tasks have started';
  if (change.lacksRoom)
    return 'is down while its only task is replaced, because no node has room for a second one';
  const replacesTasks = differences.some(replacesAllTasks);
  const { Order: order, Parallelism: atOnce = 0 } = after.UpdateConfig ?? { Parallelism: 1 };
  const hasSteps = !change.goesBack && serviceLabels.rollout.strategy.isSetOn(after);
  if (hasSteps || (atOnce > 0 && atOnce < count))
    return replacesTasks && hostPortsOf(after).length > 0
      ? `its host port ${hostPortsOf(after).join(', ')} does not answer on a node while the task there is replaced`
      : undefined;
  const which = count === 1 ? 'its only task is replaced' : 'all its tasks are replaced at once';
  // Only the node knows whether the next image declares the same volume.
  const isSingleWriter =
    isExclusive(after) && (hadAnonymous(change) || mountedDataOf(after).some(({ isWritable }) => isWritable));
  if (order === 'start-first' && !isSingleWriter && !leavesSoleWriter(change)) {
    return replacesTasks && hostPortsOf(after).length > 0
      ? `is down while ${which}, unless another node has its host port free`
      : undefined;
  }
  const mayOverlap = !change.goesBack && !change.hasAnonymousVolumes && mountedDataOf(after).length === 0;
  const advice =
    mayOverlap && order === undefined && after.EndpointSpec?.Ports?.length && hostPortsOf(after).length === 0
      ? '. To avoid that, set update_config.order: start-first'
      : '';
  if (replacesTasks)
    return `is down while ${which} (${order === 'start-first' ? 'its data has one writer at a time' : 'stop-first'})${advice}`;
  return count === 1 && !after.Mode?.Global && hasNewConstraint(change)
    ? 'is down while its only task moves, if its node does not meet the new constraints'
    : undefined;
}
