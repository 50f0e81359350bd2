/**
 * The order in which operations get the locks of their volumes. All volumes share one order, so operations on several
 * volumes cannot wait for each other in a circle. Pure.
 */
import { EnxameError, type ClusterView } from '#libs/model';
import {
  operationOn,
  volumeOperations,
  volumeTurns,
  type VolumeOperation,
  type VolumeTurn,
} from '#libs/orchestrator';
import { activeOperations, placeOf, touchedBy } from '../volume-backups/tables.js';

type Entry = Pick<VolumeTurn, 'id' | 'volumes' | 'operation' | 'place'>;

/** The place behind everything that is in the queue now. */
export const lastPlace = (view: ClusterView): number => view.index + 1;

/** Backups, drills and restores have rows of their own, which count as their turns. */
function queueOf(view: ClusterView): Entry[] {
  const operations = activeOperations(view).map(
    (each): Entry => ({
      id: each.id,
      volumes: touchedBy(each),
      operation: each.restore ? 'restore' : 'backup',
      place: placeOf(each),
    }),
  );
  return [...operations, ...volumeTurns.rows(view).all()].sort((a, b) => a.place - b.place);
}

/**
 * Returns an operation that must end before these volumes can be locked: one that runs, or else one that is ahead in
 * the queue. A request without a turn is behind all others.
 */
export function operationAhead(
  view: ClusterView,
  volumes: readonly string[],
  turnId?: string,
): { volume: string; operation: VolumeOperation } | undefined {
  for (const volume of volumes) {
    const operation = operationOn(view, volume);
    if (operation !== undefined) return { volume, operation };
  }
  for (const { id, operation, volumes: wanted } of queueOf(view)) {
    if (id === turnId) break;
    const volume = wanted.find((name) => volumes.includes(name));
    if (volume !== undefined) return { volume, operation };
  }
  return undefined;
}

/** The turn of a move that has not started. A volume has at most one. */
export function waitingMoveOf(view: ClusterView, volume: string): Readonly<VolumeTurn> | undefined {
  return [...volumeTurns.rows(view).all()].find(({ move, volumes }) => move && volumes.includes(volume));
}

/** The error for a request that must wait for this operation. */
export function busy({ volume, operation }: { volume: string; operation: VolumeOperation }): EnxameError {
  return new EnxameError(
    'conflict',
    `volume ${volume} is being ${volumeOperations[operation]}. Try again when the ${operation} has ended`,
  );
}
