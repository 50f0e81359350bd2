/** The ways in which volumes get another home or other data, and the one transaction that records each. Pure. */
import type { Change, ClusterView } from '#libs/model';
import {
  hasStandbyOrLease,
  homeOf,
  isActiveMove,
  isMovedBy,
  isNode,
  isStandbyLastCopy,
  locationsOfVolume,
  planFound,
  planStandbysKept,
  standbyOwners,
  volumeHomes,
  volumeLocations,
  volumeMoves,
  type NodeReference,
  type VolumeMove,
} from '#libs/orchestrator';
import { planFreshStarts } from '../standbys/failed-arrivals.js';
import { firstLocation, storeMove } from '../volumes/move-rules.js';

interface ModeRules {
  /** Only data from the `home` is read again after the writers have stopped, and takes the anonymous volumes along. */
  source: 'home' | 'standby' | 'backup' | 'archive' | 'snapshot';
  /**
   * How it is known that nothing writes on the old home any more.
   * `idle`: that node sends the last changes only while no container uses the volumes.
   * `ended`: the tasks have ended. If the node is down instead, new tasks wait for its lease (`abandoned-leases.ts`).
   * `outlasted`: its lease has run out, or a user has confirmed that it is off (`promotion-commit.ts`).
   */
  proof: 'idle' | 'ended' | 'outlasted';
  /** What becomes of the data on a former home. A volume that is in the way on the target is always renamed. */
  oldData: 'old-copy' | 'next-standby' | 'diverged';
}

export const transferModes = {
  move: { source: 'home', proof: 'idle', oldData: 'old-copy' },
  /** A drain, a shutdown, a promotion from a node that is up, or a return after a failed start. */
  handover: { source: 'home', proof: 'idle', oldData: 'next-standby' },
  failover: { source: 'standby', proof: 'outlasted', oldData: 'diverged' },
  restore: { source: 'backup', proof: 'ended', oldData: 'old-copy' },
  import: { source: 'archive', proof: 'ended', oldData: 'old-copy' },
  undo: { source: 'snapshot', proof: 'ended', oldData: 'old-copy' },
} as const satisfies Record<string, ModeRules>;

export type TransferMode = keyof typeof transferModes;

/** One volume of a transfer. `from` and `to` are the same node if only the data is replaced. */
export interface Part {
  volume: string;
  from: NodeReference;
  to: NodeReference;
  /** Marks the new volume on `to`. */
  moveId: string;
  /** A volume of this name that `from` creates later is not the old copy. By default, the time of the commit. */
  sourceCreatedByMs?: number | undefined;
  /** The volume's standby may have the only good copy of the old data, so it must not be overwritten. */
  keepsStandby?: boolean;
  /** Once installed: the new name of the volume that was in the way on `to`. */
  replacedVolume?: string | undefined;
}

export const changesNode = ({ from, to }: Part): boolean => from.id !== to.id;

export function planCommit(
  view: ClusterView,
  mode: TransferMode,
  parts: readonly Part[],
  nowMs: number,
): Change[] {
  const { source, oldData } = transferModes[mode];
  // A promotion ends the standbys itself.
  const rescued = parts
    .filter(
      ({ volume, keepsStandby }) =>
        oldData === 'old-copy' && (keepsStandby || isStandbyLastCopy(view, volume)),
    )
    .flatMap(({ volume }) => planStandbysKept(view, volume));
  const restarted = parts
    .filter(
      (part) =>
        changesNode(part) && (standbyOwners(view).has(part.volume) || hasStandbyOrLease(view, part.volume)),
    )
    .flatMap(({ volume, from }) => planFreshStarts(view, [volume], from));
  // Volumes share standbys and tasks, and a transaction changes a row only once.
  const shared = new Map([...rescued, ...restarted].map((change) => [JSON.stringify(change), change]));
  return [
    ...shared.values(),
    ...parts.flatMap((part) => [
      ...relocate(view, { ...part, id: part.volume }),
      // A move keeps the lost mark, because it may only have moved the half of an unfinished restore.
      ...(source === 'home' && oldData === 'old-copy' ? [] : planFound(view, part.volume)),
      ...(changesNode(part) && oldData !== 'diverged'
        ? [recordMove(view, part, nowMs)]
        : forgetDeparture(view, part)),
    ]),
  ];
}

/** The record makes the former node mark its copy as old, whenever that node comes back. No task then uses that copy. */
function recordMove(view: ClusterView, part: Part, nowMs: number): Change {
  const { volume: id, from, to, moveId, replacedVolume, sourceCreatedByMs = nowMs } = part;
  const [last, done] = [volumeMoves.rows(view).get(id), { state: 'done', sourceCreatedByMs } as const];
  return isActiveMove(last)
    ? volumeMoves.patch(last, { ...done, replacedVolume })
    : storeMove(view, { id, moveId, from, to, replace: true, copiedBytes: 0, totalBytes: 0, ...done });
}

/** Deletes the record of an earlier move away from the target, which would mark the new data as an old copy. */
export function forgetDeparture(view: ClusterView, { volume, to }: Part): Change[] {
  const last = volumeMoves.rows(view).get(volume);
  return last && isNode(view, last.from, to.id) ? [volumeMoves.delete(volume, last.version)] : [];
}

/** Returns the changes that update the volume's home and locations. */
export function relocate(view: ClusterView, move: Pick<VolumeMove, 'id' | 'from' | 'to'>): Change[] {
  const all = locationsOfVolume(view, move.id);
  const changes = all
    .filter((location) => isMovedBy(view, location, move))
    .map((location) => volumeLocations.patch(location, { node: move.to, standIn: undefined }));
  const home = homeOf(view, move.id);
  if (home !== undefined && (!home.hasData || isNode(view, home.node, move.from.id)))
    changes.push(volumeHomes.patch(home, { node: move.to, hasData: true }));
  return all.length > 0 || home !== undefined ? changes : [firstLocation(move.id, move.to)];
}
