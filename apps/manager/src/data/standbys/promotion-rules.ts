/** Decides whether a standby can be promoted and what that loses. Pure. */
import {
  describeLoss,
  EnxameError,
  formatSpan,
  isTerminal,
  serviceLabels,
  stackLabel,
  type Change,
  type ClusterView,
  type Service,
  type VolumeLoss,
} from '#libs/model';
import {
  beforeReplacement,
  completeStandbysOf,
  dataMountsOf,
  dataNodesOf,
  isSameNode,
  missingImagesOf,
  promotions,
  referenceTo,
  rejoinAdvice,
  replacedVolumesOf,
  resolveNode,
  standbyFaultsOf,
  standbyOwners,
  usersOf,
  volumeDataOf,
  type NodeReference,
  type Promotion,
  type Standby,
  type StandbyCopy,
} from '#libs/orchestrator';
import { isTold } from '../../cluster/sessions/assignment-items.js';
import { jobsCutShortBy } from '../../releases/deployments/deployment-table.js';
import { arrivalsOf } from './failed-arrivals.js';
import { copiesUsedBy, splitOf } from './split-groups.js';
import { fallbackOf } from './stalled-updates.js';
import { takesTasks, whyUnsuitable } from './standby-nodes.js';
import { strandedOutcome } from './stranded-standbys.js';
import { uncopiedDataOf } from './uncopied-data.js';
import { groupsIn, isFinished, mainServicesOf, type VolumeGroup } from './volume-groups.js';
import { overlap } from './volume-sets.js';
import { isRebooting, isUp, sourceOf, type Source } from './volume-sources.js';

export type PromotionRequest = Pick<
  Promotion,
  | 'id'
  | 'volumes'
  | 'from'
  | 'to'
  | 'cause'
  | 'isDataMissing'
  | 'isAutomatic'
  | 'isReturn'
  | 'refusal'
  | 'diskFault'
  | 'arrivals'
>;

export interface PromotionPlan {
  request: PromotionRequest;
  /** Those that restart on the standby's node. */
  services: Readonly<Service>[];
  copiedAtMs: number;
  /** Why the last changes cannot be sent. Absent if nothing is lost. */
  lossReason?: string;
  /** True if the cluster cannot rule out that the old node is still writing. */
  needsOldNodeOff: boolean;
  warnings: string[];
}

const hasNewerCopy = (view: ClusterView, volume: string, { copy }: { copy: StandbyCopy }): boolean =>
  completeStandbysOf(view, volume).some((other) => other.copy.atMs > copy.atMs);

/** `loss` is the home's own answer, if it has lost a volume. The cluster may not know that yet. */
export function planPromotion(view: ClusterView, volume: string, loss?: VolumeLoss): PromotionPlan {
  const refuse = (reason: string): EnxameError =>
    new EnxameError('conflict', `cannot promote the standby of volume ${volume}: ${reason}`);
  const [home] = dataNodesOf(view, volume);
  const complete = completeStandbysOf(view, volume).filter(
    ({ node }) => !home || !isSameNode(view, node, home),
  );
  const row = complete.find(({ node }) => isUp(resolveNode(view, node))) ?? complete[0];
  const group = groupsIn(view).find(({ volumes }) => volumes.includes(volume));
  if (row === undefined && group !== undefined) {
    const isPromoted = home !== undefined && latestPromotionOf(view, volume)?.state === 'done';
    const note = isPromoted ? `. The last promotion has succeeded, and the home is ${home.hostname}` : '';
    throw refuse(`it has no complete copy yet${note}`);
  }
  if (row === undefined && home === undefined && standbyOwners(view).has(volume))
    throw refuse('no task has put data in it yet');
  if (row === undefined)
    throw new EnxameError(
      'not-found',
      `volume ${volume} has no standby. To keep one, add the label ${serviceLabels.standby.intervalMs.name}=1m to its service`,
    );
  const node = resolveNode(view, row.node);
  if (!isUp(node))
    throw refuse(`its node ${row.node.hostname} ${node ? 'cannot be reached' : 'has left the cluster'}`);
  // Until its next round, the copy still has a volume that has left the group, and may have a newer standby by now.
  const isOutdated = (name: string): boolean =>
    name !== volume && !group?.volumes.includes(name) && hasNewerCopy(view, name, row);
  const copied = Object.keys(row.copy.volumes).filter(
    (name) => home && dataNodesOf(view, name).some(({ id }) => id === home.id) && !isOutdated(name),
  );
  const known = sourceOf(view, copied);
  const source: Source =
    known.state === 'usable' && loss !== undefined
      ? { state: 'missing', home: known.home, loss, reason: describeLoss(loss) }
      : known;
  if (source.state === 'busy' && !isUp(resolveNode(view, source.home)))
    throw refuse(
      `${source.reason}. Try again when it is back or counts as down, usually within half a minute`,
    );
  if (source.state === 'unclear' || source.state === 'busy') throw refuse(source.reason);
  if (source.state === 'usable' && group === undefined)
    throw refuse(`no service with a standby mounts it any more. Use "enxame volume move ${volume}"`);
  const volumes = source.state === 'usable' ? group!.volumes : copied;
  const whole = sourceOf(view, volumes);
  if (source.state === 'usable' && (whole.state === 'unclear' || whole.state === 'missing')) {
    const split = group && splitOf(view, group);
    throw refuse(
      split
        ? `${whole.reason}. ${split.parts.join(' ')} First run: ${split.commands.join(' && ')}`
        : whole.reason,
    );
  }
  // Fall back to the earlier version only for a failover, because a handover can wait for a standby that suits the update.
  const versionOf = (each: Readonly<Service>) =>
    (source.state !== 'usable' && fallbackOf(view, each, row)) || each;
  const isLeftOut = (each: Readonly<Service>): boolean =>
    isFinished(view, each) || (group !== undefined && usersOf(view, group.volumes).includes(each));
  const services = usersOf(view, volumes)
    .flatMap((each) => group?.services.find(({ id }) => id === each.id) ?? (isLeftOut(each) ? [] : each))
    .map(versionOf);
  const obstacle = takesTasks(node)
    ? whyUnsuitable(view, services, node)
    : `it takes no tasks. Run "docker node update --availability active ${row.node.hostname}"`;
  const cannotRun = `the services cannot run on ${row.node.hostname}: ${obstacle}`;
  const request = { id: row.id, volumes, from: source.home, to: referenceTo(node) };
  const { restarting, waits } = outcomeFor(
    view,
    [
      ...(group?.services.map(versionOf) ?? []),
      ...services.filter(({ id }) => !group?.services.some((each) => each.id === id)),
    ],
    request,
  );
  for (const { spec } of services.filter((each) => fallbackOf(view, each, row)))
    waits.push(`the update of service ${spec.Name} cannot start, and will be rolled back`);
  const plan = { services: restarting, copiedAtMs: row.copy.atMs };
  const leftBehind = services
    .flatMap((service) => uncopiedDataOf(view, service, source.state === 'usable'))
    .map((data) => `${data} are not copied, and stay on ${source.home.hostname}`);
  if (source.state === 'usable') {
    if (obstacle !== undefined) throw refuse(cannotRun);
    const [job] = jobsCutShortBy(view, services);
    if (job !== undefined)
      throw refuse(
        `that would cut job ${job.spec.Name} short. Try again when it has ended: enxame stack status ${job.spec.Labels![stackLabel]} --watch`,
      );
    return {
      ...plan,
      request: { ...request, cause: 'request' },
      needsOldNodeOff: false,
      warnings: [...leftBehind, ...waits],
    };
  }
  const main = group ? mainServicesOf(view, { services, volumes }) : services;
  const stranded = strandedOutcome(view, { group, services: main }, node);
  for (const service of services.filter((each) => !main.includes(each))) {
    const reason = whyUnsuitable(view, [service], node);
    if (reason) waits.push(`service ${service.spec.Name} cannot run on ${row.node.hostname}: ${reason}`);
  }
  return {
    ...plan,
    ...(stranded !== undefined && { services: [] }),
    request: { ...request, cause: 'failover', ...(source.state === 'missing' && { isDataMissing: true }) },
    lossReason: source.reason,
    needsOldNodeOff: source.state === 'down' && !hasStoppedWriting(view, source.home, volumes),
    warnings: [
      ...[rebootWarning(view, source.home, group), rejoinAdvice(view, volumes[0]!)].filter(
        (warning) => warning !== undefined,
      ),
      ...leftBehind,
      ...[stranded, standbyFaultsOf(row).obstacle?.error, corruptionWarning(row)].filter(
        (warning) => warning !== undefined,
      ),
      ...(standbyFaultsOf(row).disk?.startsNothing
        ? [`node ${row.node!.hostname} cannot start containers until its disk has room and works`]
        : []),
      ...waits,
      ...volumes.flatMap((name) => {
        const { backup } = volumeDataOf(view, name);
        return backup !== undefined && backup.atMs > (row.copy.stampedAtMs ?? row.copy.atMs)
          ? `volume ${name} has a backup that is newer than this copy. To use that instead: ${backup.command}`
          : [];
      }),
      ...replacedVolumesOf(view, row.copy).map(
        (name) => `this copy ${beforeReplacement} ${name}, so promoting it brings back the earlier data`,
      ),
      ...missingImagesOf(row, services).map(
        ({ what, error }) => `${row.node.hostname} lacks ${what}: ${error}`,
      ),
    ],
  };
}

/** Warns that the copy may be damaged too, because a disk can return wrong data before its file system notices. */
export const corruptionWarning = (row: Readonly<Standby>): string | undefined =>
  standbyFaultsOf(row).homeDisk?.problem === 'corrupt'
    ? "the home's file system was found damaged after the last round, so the copy may be damaged too. Check the data, and restore a backup if needed"
    : undefined;

/** Without a quorum, a home announces its reboot only to its standbys' nodes. The leader learns of it when one refuses to take over. */
export function rebootWarning(
  view: ClusterView,
  home: NodeReference,
  group: VolumeGroup | undefined,
): string | undefined {
  const isRefusal = ({ from, faultKind, version }: Readonly<Promotion>): boolean =>
    from.id === home.id &&
    version > (view.nodes.get(home.id)?.version ?? Infinity) &&
    faultKind === 'reboot-awaited';
  if (!isRebooting(view, home) && ![...promotions.rows(view).all()].some(isRefusal)) return undefined;
  const limit =
    group?.maxLossMs === undefined
      ? ''
      : `. After five minutes the standby may take over by itself, unless you set ${serviceLabels.standby.failover.name}=manual`;
  return `${home.hostname} is rebooting. If you wait for it, nothing is lost${limit}`;
}

/** A service restarts only if all of its data is then on the standby's node. `waits` has a warning for each that cannot. */
function outcomeFor(
  view: ClusterView,
  services: readonly Readonly<Service>[],
  { volumes, from, to }: Pick<Promotion, 'volumes' | 'from' | 'to'>,
): { restarting: Readonly<Service>[]; waits: string[] } {
  const restarting: Readonly<Service>[] = [];
  const waits: string[] = [];
  for (const service of services) {
    const copies = copiesUsedBy(view, service);
    const promoted = copies.filter(({ volume, node }) => node.id === from.id && volumes.includes(volume));
    const left = copies.filter(
      ({ volume, node }) => node.id !== to.id && !promoted.some((each) => each.volume === volume),
    );
    if (promoted.length > 0 && left.length === 0) restarting.push(service);
    for (const { volume, node } of left) {
      const wait = `service ${service.spec.Name} will wait, because`;
      if (node.id === from.id) {
        if (promoted.length > 0 || !isUp(resolveNode(view, from)))
          waits.push(
            completeStandbysOf(view, volume).length > 0
              ? `${wait} volume ${volume} has a standby of its own. Afterwards, run: enxame volume promote ${volume}`
              : `${wait} the standby has no copy of volume ${volume}`,
          );
      } else if (promoted.length > 0)
        waits.push(
          `${wait} volume ${volume} stays on ${node.hostname}. ${isUp(resolveNode(view, node)) ? 'Afterwards,' : 'When that node is back,'} run: enxame volume move ${volume} --to ${to.hostname}`,
        );
    }
  }
  return { restarting, waits };
}

/** How long a promotion may be mistaken for one that was interrupted, and repeated. */
const repeatMs = 600_000;

/** Warns of a recent promotion, so that a user whose command was interrupted does not move the volumes twice. */
export function repeatWarnings(view: ClusterView, volume: string, nowMs: number): string[] {
  const last = latestPromotionOf(view, volume);
  if (last?.state !== 'done' || last.isReturn || dataNodesOf(view, volume)[0]?.id !== last.to.id) return [];
  const ageMs = Math.max(0, nowMs - (last.loss?.untilMs ?? last.updatedAtMs));
  return ageMs > repeatMs
    ? []
    : [
        `a promotion to ${last.to.hostname} succeeded ${formatSpan(ageMs)} ago. This one moves the volumes again`,
      ];
}

/** True if the node announced its shutdown, and reported the end of every task with these volumes. */
function hasStoppedWriting(view: ClusterView, home: NodeReference, volumes: readonly string[]): boolean {
  const node = resolveNode(view, home);
  if (node?.status.stopping === undefined) return false;
  return view
    .tasksOfNode(node.id)
    .filter((task) => dataMountsOf(view, task).some(({ localVolume = '' }) => volumes.includes(localVolume)))
    .every((task) => task.status.state !== 'orphaned' && (!isTold(task) || isTerminal(task.status.state)));
}

export interface Consent {
  acceptsLoss?: boolean | undefined;
  isOldNodeOff?: boolean | undefined;
}

/** Returns no change if the promotion is under way already, so a request can be repeated. */
export function planRequest(
  view: ClusterView,
  volume: string,
  { acceptsLoss, isOldNodeOff }: Consent,
  loss?: VolumeLoss,
): Change[] {
  const { request, lossReason, needsOldNodeOff } = planPromotion(view, volume, loss);
  if ([...promotions.rows(view).all()].some((each) => each.state === 'running' && overlap(each, request)))
    return [];
  if (lossReason !== undefined && !acceptsLoss)
    throw new EnxameError(
      'conflict',
      `promoting the standby of volume ${volume} loses the latest writes, because ${lossReason}. Review the plan again, and confirm the loss`,
    );
  if (needsOldNodeOff && !isOldNodeOff)
    throw new EnxameError(
      'conflict',
      `node ${request.from.hostname} may still be writing to volume ${volume}. Switch it off, and confirm that it is off`,
    );
  return [storePromotion(view, request)];
}

/** Marks the running promotion as failed, so that the tasks start again on the old node. */
export function planCancel(view: ClusterView, volume: string): Change[] {
  const promotion = latestPromotionOf(view, volume);
  if (promotion?.state !== 'running')
    throw new EnxameError('not-found', `the standby of volume ${volume} is not being promoted`);
  // A promotion for a drain cannot be cancelled, because the leader would start it again at once.
  if (promotion.cause === 'drain')
    throw new EnxameError(
      'conflict',
      view.nodes.get(promotion.from.id)?.status.stopping
        ? `the standby of volume ${volume} must take over, because ${promotion.from.hostname} is shutting down`
        : `the standby of volume ${volume} is taking over from a drained node. To end that, run "docker node update --availability active ${promotion.from.hostname}"`,
    );
  if (promotion.isAutomatic)
    throw new EnxameError(
      'conflict',
      `the standby of volume ${volume} is taking over by itself. To end that, set the label ${serviceLabels.standby.failover.name}=manual`,
    );
  return [promotions.patch(promotion, { state: 'failed', error: 'it was cancelled' })];
}

export function latestPromotionOf(view: ClusterView, volume: string): Readonly<Promotion> | undefined {
  const own = [...promotions.rows(view).all()].filter(({ volumes }) => volumes.includes(volume));
  const byStart = (a: Readonly<Promotion>, b: Readonly<Promotion>): number =>
    a.startIndex && b.startIndex ? b.startIndex - a.startIndex : 0;
  // Without an index, order a failover by the end of its data loss, not by `updatedAtMs`. Its row changes again when the old node
  // returns, which may be after later promotions.
  const endOf = ({ loss, updatedAtMs }: Readonly<Promotion>): number => loss?.untilMs ?? updatedAtMs;
  return (
    own.find(({ state }) => state === 'running') ??
    own.sort((a, b) => byStart(a, b) || endOf(b) - endOf(a) || b.version - a.version)[0]
  );
}

export function storePromotion(view: ClusterView, request: PromotionRequest): Change {
  const last = promotions.rows(view).get(request.id);
  const row = {
    arrivals: arrivalsOf(view, request),
    ...request,
    state: 'running',
    startIndex: view.index,
  } as const;
  return last === undefined
    ? promotions.put(row)
    : promotions.patch(last, {
        isDataMissing: undefined,
        isAutomatic: undefined,
        isReturn: undefined,
        refusal: undefined,
        diskFault: undefined,
        ...row,
        error: undefined,
        faultKind: undefined,
      });
}
