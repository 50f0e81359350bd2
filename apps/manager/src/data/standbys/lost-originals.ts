/**
 * Asks a home whether it still has the volumes that a standby was copied from. Without a task, the cluster does not
 * notice that a volume is gone, and even a task accepts a new volume of the same name.
 */
import { describeError, type ClusterView } from '#libs/model';
import {
  completeStandbysOf,
  dataNodesOf,
  isStandbyLastCopy,
  planRescuedStandbys,
  planStandbysKept,
  standbys,
  type NodeReference,
  type StandbyCopy,
} from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { diskLoss } from './failed-disks.js';
import { isDiskFailure } from './failover-rules.js';
import { newestFirst } from './plan-standbys.js';

type Originals = StandbyCopy['volumes'];

const answerWaitMs = 30_000;

/**
 * Returns the creation time of each original volume, as recorded by the newest standby that has a copy of it. A new
 * standby without a copy thus cannot hide a loss and replace the last good copy.
 */
export function originalsOf(view: ClusterView, volumes: readonly string[]): Originals {
  const rows = newestFirst([...standbys.rows(view).all()].filter(({ isDiscarded }) => !isDiscarded));
  return Object.fromEntries(
    rows
      .reverse()
      .flatMap(({ copy, handedOver }) => Object.entries((copy ?? handedOver)?.volumes ?? {}))
      .filter(([name]) => volumes.includes(name)),
  );
}

/** A volume from a move, a restore or a promotion is newer than the original, but came with its data. */
export const isCreatedAgain = (
  { createdAtMs, moveId }: { createdAtMs?: number | undefined; moveId?: string | undefined },
  originalAtMs = createdAtMs,
): boolean => createdAtMs !== originalAtMs && moveId === undefined;

/**
 * Returns a message if the home node has lost a volume. `recordedLossOf` recognizes these messages by their last words.
 */
export async function findLoss(
  nodes: Pick<NodeVolumes, 'facts'>,
  home: NodeReference,
  originals: Originals,
  signal: AbortSignal,
  { wasUnreadable = false } = {},
): Promise<string | undefined> {
  for (const [name, createdAtMs] of Object.entries(originals)) {
    const { volume } = await nodes.facts(home, name, signal);
    if (volume?.diskFault === 'failed' || (volume?.diskFault && wasUnreadable)) return diskLoss(name, home);
    if (volume?.lacksMount)
      return `volume ${name} lacks a disk that was mounted at ${volume.lostMount ?? 'its directory'} on ${home.hostname}`;
    if (volume === undefined || volume.hasNoDirectory)
      return `the data of volume ${name} is missing on ${home.hostname}`;
    if (isCreatedAgain(volume, createdAtMs))
      return `volume ${name} was removed and created again on ${home.hostname}`;
  }
  return undefined;
}

/**
 * Call it before a move, a restore or an import replaces the volume, which the standby then accepts. Returns the planner
 * for the transaction that records that. The copy is kept unless the home shows that it still has the original.
 */
export async function prepareRescue(
  nodes: Pick<NodeVolumes, 'facts'>,
  view: ClusterView,
  volume: string,
  cancelled: AbortSignal,
): Promise<typeof planRescuedStandbys> {
  const [home] = dataNodesOf(view, volume);
  if (home === undefined || isStandbyLastCopy(view, volume)) return planStandbysKept;
  // The original may be there, but damaged.
  if (
    completeStandbysOf(view, volume).some(
      ({ failure }) => failure && !failure.isFull && isDiskFailure(failure.error),
    )
  )
    return planStandbysKept;
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(answerWaitMs)]);
  const loss = await findLoss(nodes, home, originalsOf(view, [volume]), signal, {
    wasUnreadable: true,
  }).catch(describeError);
  return loss === undefined ? planRescuedStandbys : planStandbysKept;
}

/** True if a volume is not the one that was copied, wherever it has come from. */
export async function isAnyReplaced(
  nodes: Pick<NodeVolumes, 'facts'>,
  home: NodeReference,
  originals: Originals,
  signal: AbortSignal,
): Promise<boolean> {
  for (const [name, createdAtMs] of Object.entries(originals))
    if ((await nodes.facts(home, name, signal)).volume?.createdAtMs !== createdAtMs) return true;
  return false;
}
