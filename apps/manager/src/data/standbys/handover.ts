/**
 * Promotes a standby without losing data. The tasks are stopped only while the last changes are sent. After a failure at
 * any step, they start again on the old node. A new leader goes on from the step that the lock records.
 */
import { EnxameError, type ClusterStore, type ClusterView } from '#libs/model';
import { promotions, type Standby, type StandbyCopy } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { checkOnlyTasksUse } from '../volumes/move-rules.js';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import type { HeldLock, LockRequest } from '../volumes/volume-locks.js';
import { sendAnonymousVolumes } from './anonymous-volumes.js';
import type { FailedStops } from './failed-stops.js';
import { pullImages } from './image-pulls.js';
import { stretchedIntervalMs, type Job } from './plan-standbys.js';
import { findObstacle } from './start-obstacles.js';
import { hasWriterOn, sparedByStep } from './stop-order.js';
import { mainServicesOf } from './volume-groups.js';

export type Round = Extract<Job, { group: unknown; to: unknown }>;
/** In a `thorough` round, both nodes read all files. The `last` one follows the stop of the tasks. */
export type RoundKind = 'usual' | 'thorough' | 'last';

interface Dependencies {
  store: ClusterStore;
  nodes: Pick<NodeVolumes, 'ask' | 'facts' | 'copy'>;
  steadyClock: Clock;
  stops: FailedStops;
  row(): Readonly<Standby>;
  sendRound(kind: RoundKind): Promise<StandbyCopy>;
  storeCopy(copy: StandbyCopy): Promise<void>;
  killUsers(): Promise<void>;
  promote(lastRound: StandbyCopy): Promise<void>;
}

/** How long a reader may outlive the writers on a machine that shuts down. */
const readerGraceMs = 5_000;

/** Names one attempt to promote the standby. */
export const resumeKeyOf = (view: ClusterView, standbyId: string): string =>
  `${standbyId} ${promotions.rows(view).get(standbyId)?.startIndex}`;

/** A node's state is `unknown` until it has connected to a new leader. The database waits for no other absence. */
export const resumptionOf = (store: ClusterStore, { standbyId, to }: Round): LockRequest['resume'] => ({
  key: resumeKeyOf(store.view(), standbyId),
  isExpected: () =>
    promotions.rows(store.view()).get(standbyId)?.state === 'running' &&
    ['ready', 'unknown'].includes(store.view().nodes.get(to.id)?.status.state ?? ''),
});

export async function handOver(deps: Dependencies, job: Round, lock: HeldLock): Promise<void> {
  const { store, nodes, steadyClock, stops } = deps;
  const { standbyId, group, from, to } = job;
  const { signal, inherited } = lock;
  if (inherited.lastRound !== undefined) return deps.promote(inherited.lastRound);
  let sentAtMs = -Infinity;
  const catchUp = async (kind: RoundKind = 'usual'): Promise<void> => {
    await deps.storeCopy(await deps.sendRound(kind));
    sentAtMs = steadyClock.nowMs();
  };
  const isShuttingDown = (): boolean => store.view().nodes.get(from.id)?.status.stopping !== undefined;
  // Even if the handover is refused, this copy may be all that is left of a machine that shuts down.
  const sendsFirst = isShuttingDown();
  const { cause, isReturn, diskFault } = promotions.rows(store.view()).get(standbyId) ?? {};
  const isUrgent = sendsFirst || diskFault !== undefined;
  if (inherited.stopsTasksOn === undefined) {
    if (sendsFirst) await catchUp();
    else if (
      cause === 'drain' ||
      isReturn ||
      (group.maxLossMs !== undefined && deps.row().copy?.readOnlyVolume)
    )
      stops.requireTurn(standbyId);
    // On a failed disk the services are down already, so other containers are killed rather than waited for.
    for (const node of diskFault ? [to] : [from, to])
      for (const name of group.volumes)
        checkOnlyTasksUse(node, (await nodes.facts(node, name, signal)).volume, group.services);
    await requireStartable(deps, job, { isUrgent, signal });
    // The original is overwritten afterwards, so the copy must be proven equal. A shutdown leaves no time for that.
    if (!isShuttingDown()) await catchUp('thorough');
    if (!sendsFirst) await catchUp();
  }
  // A task may write for minutes before it stops, and the home can be lost meanwhile.
  let writtenAtMs = steadyClock.nowMs();
  const keepUp = async (): Promise<void> => {
    if (hasWriterOn(store.view(), group.volumes, from)) writtenAtMs = steadyClock.nowMs();
    else if (steadyClock.nowMs() - writtenAtMs > readerGraceMs && (isUrgent || isShuttingDown()))
      return deps.killUsers();
    if (steadyClock.nowMs() - sentAtMs >= stretchedIntervalMs(deps.row(), group)) await catchUp();
  };
  // What an earlier leader has stopped must not start again.
  for (const spares of isUrgent ? [] : sparedByStep(group))
    if (inherited.stopsTasksOn === undefined || spares.every((id) => inherited.spares?.includes(id)))
      await lock.stopTasks([from, to], keepUp, { spares });
  await lock.stopTasks([from, to], keepUp);
  await stops.attempt(standbyId, async () => {
    if (diskFault) await deps.killUsers();
    const lastRound = await deps.sendRound('last');
    await sendAnonymousVolumes(nodes, store.view(), job, signal);
    await lock.record({ lastRound });
    await deps.promote(lastRound);
  });
}

async function requireStartable(
  deps: Dependencies,
  job: Round,
  { isUrgent, signal }: { isUrgent: boolean; signal: AbortSignal },
): Promise<void> {
  const { store, nodes } = deps;
  const services = isUrgent ? mainServicesOf(store.view(), job.group) : job.group.services;
  const missing = await pullImages(deps, { services, node: job.to, signal });
  if (missing.length > 0)
    throw new EnxameError(
      'unavailable',
      missing.map(({ image, error }) => `image ${image}: ${error}`).join('; '),
    );
  const { error, sparesMainServices } = (await findObstacle(nodes, store.view(), job, signal)) ?? {};
  if (error !== undefined && !(isUrgent && sparesMainServices))
    throw new EnxameError('conflict', error, { fault: { kind: 'obstacle', sparesMainServices } });
}
