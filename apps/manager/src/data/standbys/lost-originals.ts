/**
 * Asks a home whether it still has the volumes that a standby was copied from. Without a task, the cluster does not
 * notice that a volume is gone, and even a task accepts a new volume of the same name.
 */
import { describeLoss, EnxameError, type ClusterView, type VolumeLoss } from '#libs/model';
import {
  completeStandbysOf,
  dataNodesOf,
  isStandbyLastCopy,
  standbyFaultsOf,
  standbys,
  type NodeReference,
  type StandbyCopy,
} from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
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

/** True for a new volume of the same name. One from a move, a restore or a promotion does not count, because it came with its data. */
export const isCreatedAgain = (
  { createdAtMs, moveId }: { createdAtMs?: number | undefined; moveId?: string | undefined },
  originalAtMs = createdAtMs,
): boolean => createdAtMs !== originalAtMs && moveId === undefined;

export const lossError = (loss: VolumeLoss): EnxameError =>
  new EnxameError('not-found', describeLoss(loss), { fault: { kind: 'volume-lost', loss } });

/** Returns the first volume that the home has lost. */
export async function findLoss(
  nodes: Pick<NodeVolumes, 'facts'>,
  home: NodeReference,
  originals: Originals,
  signal: AbortSignal,
  { wasUnreadable = false } = {},
): Promise<VolumeLoss | undefined> {
  for (const [name, createdAtMs] of Object.entries(originals)) {
    const { volume } = await nodes.facts(home, name, signal);
    const place = { volume: name, hostname: home.hostname };
    if (volume?.diskFault === 'failed' || (volume?.diskFault && wasUnreadable))
      return { ...place, how: 'disk-failed' };
    if (volume?.lacksMount) return { ...place, how: 'unmounted', mount: volume.lostMount };
    if (volume === undefined || volume.hasNoDirectory) return { ...place, how: 'missing' };
    if (isCreatedAgain(volume, createdAtMs)) return { ...place, how: 'created-again' };
  }
  return undefined;
}

/** True unless the home shows that it still has the original. The next round would otherwise overwrite the last good copy. */
export async function mustKeepStandby(
  nodes: Pick<NodeVolumes, 'facts'>,
  view: ClusterView,
  volume: string,
  cancelled: AbortSignal,
): Promise<boolean> {
  const [home] = dataNodesOf(view, volume);
  if (home === undefined || isStandbyLastCopy(view, volume)) return true;
  // The original may be there, but damaged.
  if (completeStandbysOf(view, volume).some((row) => standbyFaultsOf(row).homeDisk)) return true;
  const signal = AbortSignal.any([cancelled, AbortSignal.timeout(answerWaitMs)]);
  return findLoss(nodes, home, originalsOf(view, [volume]), signal, { wasUnreadable: true }).then(
    Boolean,
    () => true,
  );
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
